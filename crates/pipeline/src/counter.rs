//! A counter of a node's statistics. It can include a count that many tasks share, so that a point which the task index keeps
//! from all of them is counted once instead of once per task.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// A count that only grows, and that counters can follow.
pub(crate) type Shared = Arc<AtomicU64>;

#[derive(Debug, Default)]
pub struct Counter {
    own: AtomicU64,
    /// The counts that it follows, each with its value at the beginning.
    followed: Mutex<Vec<(Shared, u64)>>,
}

impl Counter {
    pub fn get(&self) -> u64 {
        let followed = self.followed();
        let growth = followed.iter().map(|(shared, start)| shared.load(Relaxed) - start);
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
    pub(crate) fn follow(&self, shared: &Shared) {
        self.followed().push((shared.clone(), shared.load(Relaxed)));
    }

    /// Stops following `shared`, and keeps its growth so far.
    pub(crate) fn unfollow(&self, shared: &Shared) {
        let mut followed = self.followed();
        if let Some(at) = followed.iter().position(|(one, _)| Arc::ptr_eq(one, shared)) {
            self.add(shared.load(Relaxed) - followed.swap_remove(at).1);
        }
    }

    fn followed(&self) -> MutexGuard<'_, Vec<(Shared, u64)>> {
        // A panic with the lock held leaves the list intact.
        self.followed.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
