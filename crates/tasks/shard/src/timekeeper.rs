//! The time of a shard's pipeline. The clocks of entries never decrease, because they order writes, so they stand still after the
//! wall clock was set back. The leader therefore logs how far they are ahead, and the gaps in [observed time](pipeline::observed).

use crate::clock::Reading;
use crate::entry::{TaskEntry, TimeEntry};
use model::Time;
use pipeline::observed::Gap;
use serde::{Deserialize, Serialize};
use std::time::{Duration, Instant};

/// While a task judges the absence of points, a shard with timers gets a tick at least this often, because downtime is measured from its last entry.
pub const TICK_INTERVAL_MAX: Duration = Duration::from_secs(30);

/// Writes wait for a shard that is unavailable for up to this long, as in a failover.
const PAUSE_MAX: Duration = Duration::from_secs(5);

/// Nanoseconds by which clocks may differ without a correction. The clock of a write may be a second ahead of the leader's.
const SKEW_MAX: i64 = 1_500_000_000;

/// Nanoseconds by which the pipeline's time may lag while it depends on time entries.
const LAG_MAX: i64 = 50_000_000;

/// The pipeline's time, as the log determines it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ShardTime {
    pub now: Time,
    /// See [`TimeEntry::lead`]. `None` before the first such entry.
    pub lead: Option<i64>,
}

impl ShardTime {
    /// Advances to an entry with this clock, and returns its time.
    pub fn advance(&mut self, clock: Time) -> Time {
        self.now = match self.lead {
            Some(lead) => clock.saturating_sub(lead).max(self.now.saturating_add(1)),
            None => clock,
        };
        self.now
    }

    /// Advances to a time entry, and returns the gap before it.
    pub fn adjust(&mut self, entry: &TimeEntry) -> Gap {
        let time = entry.clock.saturating_sub(entry.lead);
        let difference = time.saturating_sub(self.now);

        // A leader has not seen the steps before its term.
        let was_set_back = difference < entry.step.saturating_sub(SKEW_MAX);
        let step = if was_set_back { difference } else { entry.step };

        self.now = if step == 0 { time.max(self.now) } else { time };
        self.lead = Some(entry.lead);
        Gap { now: self.now, step, unobserved: entry.unobserved }
    }
}

/// Why the leader asks for a time entry.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Occasion {
    /// No other entry follows.
    Poll,
    /// An entry with a clock follows.
    Clock,
    /// A task entry follows, which has the time of the entry before it.
    Task,
}

/// Compares a leader's wall clock with elapsed time and with the log.
pub struct Timekeeper {
    /// A task has had timers during this term.
    pub has_timers: bool,
    /// See [`crate::clock::WallClock::allow_fast_forward`].
    pub is_fast_forwarded: bool,
    /// The log's time at the start of the term, with the latest lead.
    logged: ShardTime,
    last: Reading,
    /// When the shard was last found able to accept points.
    available_at: Instant,
    /// The shard has not been available since its downtime.
    is_down: bool,
    /// The next entry is needed even without a gap.
    is_stale: bool,
    /// What is not logged yet.
    pending: TimeEntry,
}

fn nanoseconds(duration: Duration) -> i64 {
    i64::try_from(duration.as_nanos()).unwrap_or(i64::MAX)
}

impl Timekeeper {
    pub fn new(logged: ShardTime, now: Reading) -> Timekeeper {
        Timekeeper {
            has_timers: false,
            is_fast_forwarded: false,
            logged,
            last: now,
            available_at: now.instant,
            is_down: false,
            is_stale: false,
            pending: TimeEntry::default(),
        }
    }

    /// Accounts for the time since the last entry of the log. `was_down` is false after a failover.
    pub fn take_over(&mut self, was_down: bool) {
        let gap = self.last.wall.saturating_sub(self.logged.now);
        self.is_down = was_down;
        if gap < -SKEW_MAX {
            self.is_stale = true;
            if was_down {
                // The length of the downtime is unknown.
                self.note_incomplete(i64::MAX);
            }
        } else if was_down
            || (gap > nanoseconds(TICK_INTERVAL_MAX + 2 * PAUSE_MAX) && !self.is_fast_forwarded)
        {
            self.note_unobserved(gap.max(0));
        }
    }

    /// Call it about every second while the shard can accept points. A long time without a call was not observed.
    pub fn note_available(&mut self, now: Instant) {
        let pause = now.saturating_duration_since(self.available_at);
        if self.is_down || pause > PAUSE_MAX {
            self.note_unobserved(nanoseconds(pause));
        }
        self.available_at = now;
        self.is_down = false;
    }

    /// Notes that the log has refused an entry, as it does while the disk is full.
    pub fn note_unavailable(&mut self) {
        self.is_down = true;
    }

    /// Notes that the counts of deadmen lack the points of this many nanoseconds.
    pub fn note_incomplete(&mut self, length: i64) {
        self.pending.incomplete = self.pending.incomplete.max(length);
    }

    fn note_unobserved(&mut self, length: i64) {
        self.pending.unobserved = self.pending.unobserved.saturating_add(length);
        self.note_incomplete(self.pending.unobserved);
    }

    /// Takes back an entry of [`Self::next_entry`] that the log has refused.
    pub fn note_refused(&mut self, entry: &TaskEntry) {
        self.note_unavailable();
        if let TaskEntry::Time(entry) = entry {
            self.is_stale = true;
            // The next entry reveals a step back by itself, and may have done so already.
            self.pending.step += entry.step.max(0);
            self.note_unobserved(entry.unobserved);
            self.note_incomplete(entry.incomplete);
        }
    }

    /// The entry that must be logged now, if any. `last_clock` is that of the last entry.
    pub fn next_entry(&mut self, now: Reading, last_clock: Time, occasion: Occasion) -> Option<TaskEntry> {
        self.detect_step(now);
        if !self.has_timers {
            self.pending = TimeEntry { step: self.pending.step, ..TimeEntry::default() };
        }

        let clock = now.entries.max(last_clock.saturating_add(1));
        let ahead = clock.saturating_sub(now.wall);
        let lead = if ahead > SKEW_MAX { ahead } else { 0 };

        let is_first = self.has_timers && self.logged.lead.is_none();
        let has_news = is_first || self.is_stale || self.pending != TimeEntry::default();
        let has_drifted = (lead - self.logged.lead.unwrap_or_default()).abs() > LAG_MAX;
        let is_needed = match occasion {
            Occasion::Poll => has_news && self.has_timers,
            Occasion::Clock => has_news || has_drifted,
            Occasion::Task => has_news || has_drifted || (self.has_timers && clock - last_clock > LAG_MAX),
        };
        if !is_needed {
            return None;
        }

        self.is_stale = false;
        self.logged.lead = Some(lead);
        Some(TaskEntry::Time(TimeEntry { clock, lead, ..std::mem::take(&mut self.pending) }))
    }

    fn detect_step(&mut self, now: Reading) {
        let elapsed = nanoseconds(now.instant.saturating_duration_since(self.last.instant));
        let step = now.wall.saturating_sub(self.last.wall).saturating_sub(elapsed);
        if step.saturating_abs() > SKEW_MAX && !self.is_fast_forwarded {
            self.pending.step = self.pending.step.saturating_add(step);
        }
        self.last = now;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::units::SECOND;

    const START: Time = 100_000 * SECOND;

    #[test]
    fn the_pipeline_follows_a_clock_that_was_set_back_and_an_idle_shard_logs_nothing() {
        let start = Reading { wall: START, entries: START, instant: Instant::now() };
        let mut time = ShardTime { now: START, lead: Some(0) };
        let mut keeper = Timekeeper::new(time, start);
        assert!(keeper.next_entry(start, START, Occasion::Clock).is_none());

        for (seconds, step) in [(1_u32, -3600 * SECOND), (2, 0), (60, 0)] {
            let wall = START + (i64::from(seconds) - 3600) * SECOND;
            let now = Reading { wall, instant: start.instant + Duration::from_secs(seconds.into()), ..start };
            assert!(keeper.next_entry(now, START, Occasion::Poll).is_none());

            let Some(TaskEntry::Time(entry)) = keeper.next_entry(now, START, Occasion::Clock) else {
                panic!("no time entry after {seconds} seconds");
            };
            assert_eq!(time.adjust(&entry).step, step);
            assert_eq!(time.advance(entry.clock + 1), wall + 1);
        }
    }

    #[test]
    fn the_time_in_which_the_log_refuses_entries_is_not_observed() {
        let start = Reading { wall: START, entries: START, instant: Instant::now() };
        let mut keeper = Timekeeper::new(ShardTime { now: START, lead: Some(0) }, start);
        keeper.has_timers = true;
        keeper.note_unavailable();

        for seconds in 1..=3_u32 {
            let elapsed = i64::from(seconds) * SECOND;
            let wall = START + elapsed;
            let now =
                Reading { wall, entries: wall, instant: start.instant + Duration::from_secs(seconds.into()) };
            keeper.note_available(now.instant);

            let entry = keeper.next_entry(now, START, Occasion::Poll).expect("an entry");
            assert!(matches!(&entry, TaskEntry::Time(time) if time.unobserved == elapsed));
            keeper.note_refused(&entry);
        }
    }
}
