//! A counter of a node's statistics. It can include a count that many tasks share, so that a point which the task index keeps
//! from all of them is counted once instead of once per task.

use model::Time;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The points that have arrived for several tasks, whether or not they were passed to them.
#[derive(Debug)]
pub(crate) struct Tally {
    pub points: AtomicU64,
    /// The clock of the last entry with a point that was withheld from a task, whose filter would have dropped it.
    pub skipped_at: AtomicI64,
}

impl Default for Tally {
    fn default() -> Tally {
        Tally { points: AtomicU64::new(0), skipped_at: AtomicI64::new(Time::MIN) }
    }
}

pub(crate) type SharedTally = Arc<Tally>;

#[derive(Debug, Default)]
pub struct Counter {
    own: AtomicU64,
    /// The counts that it follows, each with its value at the beginning.
    followed: Mutex<Vec<(SharedTally, u64)>>,
}

impl Counter {
    pub fn get(&self) -> u64 {
        let followed = self.followed();
        let growth = followed.iter().map(|(shared, start)| shared.points.load(Relaxed) - start);
        growth.fold(self.own.load(Relaxed), u64::wrapping_add)
    }

    #[inline]
    pub fn add(&self, count: u64) {
        self.own.fetch_add(count, Relaxed);
    }

    pub(crate) fn subtract(&self, count: u64) {
        self.own.fetch_sub(count, Relaxed);
    }

    /// Moves what `old` has counted itself to this counter.
    pub(crate) fn take_over(&self, old: &Counter) {
        self.add(old.own.swap(0, Relaxed));
    }

    /// Includes the growth of `shared` from now on.
    pub(crate) fn follow(&self, shared: &SharedTally) {
        self.followed().push((shared.clone(), shared.points.load(Relaxed)));
    }

    /// Stops following `shared`, and keeps its growth so far.
    pub(crate) fn unfollow(&self, shared: &SharedTally) {
        let mut followed = self.followed();
        if let Some(at) = followed.iter().position(|(tally, _)| Arc::ptr_eq(tally, shared)) {
            self.add(shared.points.load(Relaxed) - followed.swap_remove(at).1);
        }
    }

    /// The latest [`Tally::skipped_at`] of the counts that it follows.
    pub(crate) fn skipped_at(&self) -> Option<Time> {
        self.followed().iter().map(|(shared, _)| shared.skipped_at.load(Relaxed)).max()
    }

    fn followed(&self) -> MutexGuard<'_, Vec<(SharedTally, u64)>> {
        // A panic with the lock held leaves the list intact.
        self.followed.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
