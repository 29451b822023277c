//! Records when groups were last seen, to end those that are idle for too long.

use crate::observed::Gap;
use model::Time;
use std::hash::BuildHasher;

/// The lifetime of groups, unless a script sets another.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Lifetimes {
    /// Nanoseconds without a point after which a group ends. 0 means never.
    pub ttl: i64,
    /// Idle times are recorded for all groups, because those that are idle the longest may have to
    /// end when memory is short ([`crate::Shard::oldest`]).
    pub ranked: bool,
}

impl Lifetimes {
    /// The TTL of groups whose script sets the lifetime `own`.
    pub fn ttl_of(self, own: Option<i64>) -> i64 {
        own.unwrap_or(self.ttl)
    }

    /// A record for groups whose script sets the lifetime `own`. `None` if they need no record.
    pub(crate) fn idle(self, own: Option<i64>) -> Option<Idle> {
        let ttl = self.ttl_of(own);
        (ttl > 0 || self.ranked).then(|| Idle { step: (ttl / STEPS).max(STEP_MIN), ttl, ..Idle::default() })
    }
}

/// When each group was last seen. Time is counted in coarse steps, so that a checkpoint need not
/// save a group again after each of its points.
#[derive(Debug, Default)]
pub(crate) struct Idle {
    /// Nanoseconds after which a group ends. 0 means never.
    pub ttl: i64,
    /// Nanoseconds of one step.
    step: i64,
    /// The step at which each group was last seen.
    seen: Vec<u32>,
    /// The step of the entry that is being run.
    now: u32,
    /// Hash of each chunk as the checkpoint has it.
    saved: Vec<u64>,
}

/// Number of groups in one chunk of a checkpoint.
const CHUNK: usize = 4096;

/// Number of steps in a lifetime. A group may live longer by about one step.
const STEPS: i64 = 16;

/// Shortest step, in nanoseconds.
const STEP_MIN: i64 = 1_000_000_000;

/// Shortest and longest time between searches for expired groups, in nanoseconds.
const SWEEP: (i64, i64) = (1_000_000_000, 60_000_000_000);

impl Idle {
    /// Nanoseconds between searches for expired groups. `None` if they never expire.
    pub fn sweep_every(&self) -> Option<i64> {
        (self.ttl > 0).then(|| (self.ttl / STEPS).clamp(SWEEP.0, SWEEP.1))
    }

    /// Sets the clock of the entry that is being run.
    pub fn set_now(&mut self, now: Time) {
        self.now = self.step_of(now);
    }

    /// Records that groups, all below `end`, got points.
    pub fn touch(&mut self, groups: &[u32], end: u32) {
        self.cover(end);
        for &group in groups {
            self.seen[group as usize] = self.now;
        }
    }

    /// Keeps a gap from counting as idle time of the selected groups.
    pub fn skip_gap(&mut self, gap: Gap, is_selected: impl Fn(u32) -> bool) {
        self.set_now(gap.now);
        let length = gap.length();
        let steps = if length.saturating_abs() < self.step {
            // Short gaps count when they cross the end of a step, so that a series of them adds up.
            i64::from(self.now) - i64::from(self.step_of(gap.now.saturating_sub(length)))
        } else {
            length.saturating_add(self.step - 1).div_euclid(self.step)
        };

        for (group, seen) in (0..).zip(&mut self.seen) {
            if steps != 0 && is_selected(group) {
                *seen = (i64::from(*seen) + steps).clamp(0, i64::from(self.now)) as u32;
            }
        }
    }

    /// Takes over when a group was last seen in another shard, unless `to` was seen later and is not new.
    pub fn copy(&mut self, (other, group): (&Idle, u32), to: u32, is_new: bool) {
        let seen = other.seen.get(group as usize).copied().unwrap_or(self.now);
        let own = &mut self.seen[to as usize];
        *own = if is_new { seen } else { seen.max(*own) };
    }

    /// The groups below `end` that were not seen at `time` or after it.
    pub fn not_seen_since(&mut self, time: Time, end: u32) -> impl Iterator<Item = u32> {
        self.cover(end);
        let step = self.step_of(time);
        let all = self.seen[..end as usize].iter().enumerate();
        all.filter(move |(_, seen)| **seen < step).map(|(group, _)| group as u32)
    }

    /// The times at which groups were last seen.
    pub fn times(&self) -> impl Iterator<Item = Time> {
        self.seen.iter().map(|&step| i64::from(step) * self.step)
    }

    /// Groups without a record count as seen now.
    fn cover(&mut self, end: u32) {
        if self.seen.len() < end as usize {
            self.seen.resize(end as usize, self.now);
        }
    }

    fn step_of(&self, time: Time) -> u32 {
        u32::try_from(time.div_euclid(self.step)).unwrap_or(0)
    }

    /// The chunks that changed since the last call.
    pub fn changed(&mut self) -> Vec<(u32, &[u32])> {
        let chunks = self.seen.chunks(CHUNK);
        self.saved.resize(chunks.len(), 0);
        let mut changed = Vec::new();
        for ((number, chunk), saved) in chunks.enumerate().zip(&mut self.saved) {
            let hash = foldhash::fast::FixedState::default().hash_one(chunk);
            if std::mem::replace(saved, hash) != hash {
                changed.push((number as u32, chunk));
            }
        }
        changed
    }

    /// Loads a chunk from [`Self::changed`]. Chunks must come in order.
    pub fn load(&mut self, seen: &[u32]) {
        self.seen.extend_from_slice(seen);
    }
}
