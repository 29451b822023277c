//! Sets of points that are joined. They have the same group and the same rounded time.
//!
//! A point goes into the first set of its time that has no point of its parent yet. After each point only the
//! sets of the *oldest* time are checked. They are emitted from the front as long as they are complete. Once
//! every parent has passed that time, all of them are emitted, and the next time is checked. So a complete
//! set waits behind an older one that is not.

use crate::merge::limit::shrink_if_oversized;
use crate::observed::Gap;
use model::Time;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;
use std::collections::VecDeque;

/// The sets of a group.
#[derive(Debug, Serialize, Deserialize)]
pub struct Sets<P> {
    /// By parent.
    heads: SmallVec<Head, 2>,
    /// Sorted by time, then in the order in which they were begun. Of the sets of one time those
    /// that have a point of a given parent come first.
    queue: VecDeque<Set<P>>,
}

/// Progress of a parent. Both times are `Time::MIN` if it has sent nothing yet.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Head {
    /// Its last time.
    time: Time,
    /// Clock of the entry that contained it.
    heard: Time,
}

/// At most one point of each parent.
#[derive(Debug, Serialize, Deserialize)]
pub struct Set<P> {
    /// The rounded time.
    pub time: Time,
    /// Clock of the entry that contained its first point.
    since: Time,
    /// Number of points.
    filled: u32,
    /// The points by parent.
    pub points: SmallVec<Option<P>, 2>,
}

impl<P> Default for Sets<P> {
    fn default() -> Sets<P> {
        Sets { heads: SmallVec::new(), queue: VecDeque::new() }
    }
}

impl<P> Set<P> {
    pub fn is_complete(&self) -> bool {
        self.filled as usize == self.points.len()
    }
}

impl<P> Sets<P> {
    pub fn skip_gap(&mut self, gap: Gap) {
        for head in &mut self.heads {
            head.heard = gap.moved(head.heard);
        }
        for set in &mut self.queue {
            set.since = gap.moved(set.since);
        }
    }

    pub fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// Takes a point of parent `source`, one of `sources`, from an entry with the clock `now`. Calls `send`
    /// with the sets that are due.
    #[inline]
    pub fn collect(
        &mut self,
        sources: usize,
        (source, now): (usize, Time),
        time: Time,
        point: P,
        send: impl FnMut(Set<P>),
    ) {
        self.ready(sources);
        let at = self.lacking(source, time);
        if self.queue.get(at).is_none_or(|set| set.time != time) {
            let points = (0..sources).map(|_| None).collect();
            self.queue.insert(at, Set { time, since: now, filled: 0, points });
        }

        let set = &mut self.queue[at];
        set.points[source] = Some(point);
        set.filled += 1;
        self.heads[source] = Head { time, heard: now };
        self.release(send);
    }

    /// Moves parent `source` to `time` without a point.
    pub fn advance(
        &mut self,
        sources: usize,
        (source, now): (usize, Time),
        time: Time,
        send: impl FnMut(Set<P>),
    ) {
        self.ready(sources);
        self.heads[source] = Head { time, heard: now };
        self.release(send);
    }

    /// The sets that wait, in order of time.
    pub fn iter(&self) -> impl Iterator<Item = &Set<P>> {
        self.queue.iter()
    }

    /// Flushes the sets up to a time, as if every parent had passed it, and sends those that are due then.
    pub fn flush_up_to(&mut self, to: Time, mut send: impl FnMut(Set<P>)) {
        while let Some(set) = self.queue.pop_front_if(|set| set.time <= to) {
            send(set);
        }
        self.release(send);
        shrink_if_oversized(&mut self.queue);
    }

    /// Returns when the oldest set can be flushed. It must have waited for `timeout` nanoseconds, and the
    /// parents that it waits for must have been silent for as long.
    pub fn idle_at(&self, timeout: i64) -> Time {
        let Some(set) = self.queue.front() else { return Time::MAX };
        let holds_up = |(point, head): &(&Option<P>, &Head)| point.is_none() && head.time <= set.time;
        let awaited = set.points.iter().zip(&self.heads).filter(holds_up);
        awaited.map(|(_, head)| head.heard).fold(set.since, Time::max).saturating_add(timeout)
    }

    /// Flushes the oldest set, and sends those that are due then.
    pub fn flush_oldest(&mut self, mut send: impl FnMut(Set<P>)) {
        if let Some(set) = self.queue.pop_front() {
            send(set);
        }
        self.release(send);
    }

    fn ready(&mut self, sources: usize) {
        if self.heads.is_empty() {
            self.heads.resize(sources, Head { time: Time::MIN, heard: Time::MIN });
        }
    }

    /// Returns the index of the first set of that time without a point of the parent, or the index for a new
    /// one.
    #[inline]
    fn lacking(&self, source: usize, time: Time) -> usize {
        // Nearly always at most one set waits, or the newest is older.
        match self.queue.back() {
            None => 0,
            Some(last) if last.time < time => self.queue.len(),
            Some(_) => {
                let before =
                    |set: &Set<P>| set.time < time || (set.time == time && set.points[source].is_some());
                self.queue.partition_point(before)
            }
        }
    }

    fn release(&mut self, mut send: impl FnMut(Set<P>)) {
        while let Some(oldest) = self.queue.front().map(|set| set.time) {
            let reached = self.heads.iter().all(|head| head.time > oldest);
            let ready = |set: &Set<P>| set.time == oldest && (reached || set.is_complete());
            while let Some(set) = self.queue.pop_front_if(|set| ready(set)) {
                send(set);
            }
            if !reached {
                break;
            }
        }

        shrink_if_oversized(&mut self.queue);
    }

    /// Returns the parent's first point at that time for which `earlier` is false. The parent's points of one
    /// time are in the order of arrival.
    pub fn find(&mut self, source: usize, time: Time, earlier: impl Fn(&P) -> bool) -> Option<&mut P> {
        let before = |set: &Set<P>| {
            set.time < time || (set.time == time && set.points[source].as_ref().is_some_and(&earlier))
        };
        let at = self.queue.partition_point(before);
        let set = self.queue.get_mut(at).filter(|set| set.time == time)?;
        set.points[source].as_mut()
    }
}
