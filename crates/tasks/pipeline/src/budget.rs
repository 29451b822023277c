//! Limits the memory that all tasks of a process hold together. Each can be within its own limit
//! while all of them are too much for the machine.

use crate::trace::Trace;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};

/// A shard reports a change when it reaches this many bytes.
const REPORTED_MIN: i64 = 1 << 20;

#[derive(Debug)]
pub struct Budget {
    max: i64,
    held: AtomicI64,
    shards: AtomicI64,
    is_memory_short: fn() -> bool,
    release: fn(),
    traces_max: i64,
    traces: AtomicI64,
    summary_bytes_max: i64,
    /// By [`SummaryPool`].
    summary_bytes: [AtomicI64; 2],
}

/// The kinds of summaries have separate limits, so that many series cannot use up the capacity for the groups of alerts.
#[derive(Clone, Copy)]
pub enum SummaryPool {
    Activity,
    Readings,
}

impl Budget {
    /// Allows `max` bytes. They may be exceeded as long as memory is not short, because events that
    /// are gone count for a while. `release` returns freed memory to the system.
    pub fn new(max: u64, is_memory_short: fn() -> bool, release: fn()) -> Budget {
        Budget {
            max: i64::try_from(max).unwrap_or(i64::MAX),
            held: AtomicI64::new(0),
            shards: AtomicI64::new(0),
            is_memory_short,
            release,
            traces_max: 0,
            traces: AtomicI64::new(0),
            summary_bytes_max: 0,
            summary_bytes: Default::default(),
        }
    }

    /// Allows `bytes` more for the traces and suppressed points of alert nodes. Without this there are none.
    pub fn with_traces(self, bytes: u64) -> Budget {
        Budget { traces_max: (bytes / Trace::BYTES as u64) as i64, ..self }
    }

    /// A quarter is reserved for groups that are firing.
    pub(crate) fn has_trace_capacity(&self, is_firing: bool) -> bool {
        self.traces.load(Relaxed) < if is_firing { self.traces_max } else { self.traces_max / 4 * 3 }
    }

    pub(crate) fn count_traces(&self, added: i64) {
        self.traces.fetch_add(added, Relaxed);
    }

    /// Allows `bytes` more for [summaries](crate::summary).
    pub fn with_summaries(self, bytes: u64) -> Budget {
        Budget { summary_bytes_max: i64::try_from(bytes).unwrap_or(i64::MAX), ..self }
    }

    pub(crate) fn has_summary_capacity(&self, pool: SummaryPool) -> bool {
        let quarters = match pool {
            SummaryPool::Activity => 1,
            SummaryPool::Readings => 3,
        };
        self.summary_bytes[pool as usize].load(Relaxed) < self.summary_bytes_max / 4 * quarters
    }

    pub(crate) fn count_summaries(&self, pool: SummaryPool, added_bytes: i64) {
        self.summary_bytes[pool as usize].fetch_add(added_bytes, Relaxed);
    }

    pub(crate) fn allows_traces(&self) -> bool {
        self.traces_max > 0
    }

    fn is_within_limit(&self) -> bool {
        self.held.load(Relaxed) <= self.max
    }

    /// Must be called after work that took much memory for a short time.
    pub fn release_if_short(&self) {
        if (self.is_memory_short)() {
            self.release();
        }
    }

    /// Must be called when a task was ended.
    pub(crate) fn release(&self) {
        (self.release)();
    }
}

/// A part of the memory for traces that holds something else. Dropping it releases the reservation.
#[derive(Debug)]
pub(crate) struct Reservation {
    budget: Arc<Budget>,
    traces: i64,
}

impl Reservation {
    pub fn new(budget: Arc<Budget>) -> Reservation {
        Reservation { budget, traces: 0 }
    }

    /// Returns false if `bytes` do not fit.
    pub fn resize(&mut self, bytes: usize) -> bool {
        let added = bytes.div_ceil(Trace::BYTES) as i64 - self.traces;
        let fits = added <= 0 || self.budget.traces.load(Relaxed) + added <= self.budget.traces_max;
        if fits && added != 0 {
            self.budget.count_traces(added);
            self.traces += added;
        }
        fits
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.budget.count_traces(-self.traces);
    }
}

/// The part of one shard in a [`Budget`]. Dropping it releases that part.
#[derive(Debug, Default)]
pub(crate) struct Share {
    /// Bytes that the shard's tasks hold.
    pub held: i64,
    reported: i64,
    budget: Option<Arc<Budget>>,
}

impl Share {
    pub fn new(budget: Arc<Budget>) -> Share {
        budget.shards.fetch_add(1, Relaxed);
        Share { held: 0, reported: 0, budget: Some(budget) }
    }

    pub fn budget(&self) -> Option<&Arc<Budget>> {
        self.budget.as_ref()
    }

    /// Reports changes. Returns the budget if it is exceeded and this shard should free memory.
    #[inline]
    pub fn exceeded(&mut self) -> Option<Arc<Budget>> {
        if (self.held - self.reported).abs() >= REPORTED_MIN {
            self.report();
        }

        let budget = self.budget.as_ref()?;
        (!budget.is_within_limit() && self.should_free_memory(budget)).then(|| budget.clone())
    }

    /// Subtracts the `bytes` of a task from the budget, if this shard should free memory and less than an eighth of the
    /// budget is free. That margin keeps the budget from being exceeded again at once. The check and the subtraction are
    /// one atomic step, so two shards never end tasks for the same excess.
    ///
    /// If this returns true, the caller must end the task and lower `held` by `bytes`.
    pub fn try_reclaim(&mut self, bytes: i64) -> bool {
        self.report();
        let Some(budget) = self.budget.as_ref().filter(|budget| self.should_free_memory(budget)) else {
            return false;
        };

        let target = budget.max - budget.max / 8;
        let subtract = |all: i64| (all > target).then_some(all - bytes);
        let is_reclaimed = budget.held.try_update(Relaxed, Relaxed, subtract).is_ok();
        if is_reclaimed {
            self.reported -= bytes;
        }
        is_reclaimed
    }

    #[cold]
    fn report(&mut self) {
        let Some(budget) = &self.budget else { return };
        budget.held.fetch_add(self.held - self.reported, Relaxed);
        self.reported = self.held;
    }

    /// Whether memory is short, and this shard holds more than half of an equal part of the budget.
    fn should_free_memory(&self, budget: &Budget) -> bool {
        let equal_part = budget.max / budget.shards.load(Relaxed).max(1);
        self.held > equal_part / 2 && (budget.is_memory_short)()
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        if let Some(budget) = &self.budget {
            budget.held.fetch_sub(self.reported, Relaxed);
            budget.shards.fetch_sub(1, Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_larger_shard_pays() {
        let budget = Arc::new(Budget::new(100 << 20, || true, || ()));
        let mut larger = Share::new(budget.clone());
        let mut other = Share::new(budget.clone());
        larger.held = 80 << 20;
        assert!(larger.exceeded().is_none());

        other.held = 22 << 20;
        assert!(other.exceeded().is_none(), "it has less than its part");

        larger.held += 1 << 20;
        assert!(larger.exceeded().is_some());

        drop(larger);
        assert_eq!(budget.held.load(Relaxed), 22 << 20);

        other.held = 99 << 20;
        assert!(other.exceeded().is_none());
        assert!(other.try_reclaim(1 << 20), "less than an eighth is free");

        let mut alone = Share::new(Arc::new(Budget::new(1 << 20, || false, || ())));
        alone.held = 9 << 20;
        assert!(alone.exceeded().is_none(), "there is memory");
        assert!(!alone.try_reclaim(9 << 20));
    }

    #[test]
    fn only_one_of_two_shards_pays_for_an_excess_that_both_notice() {
        let budget = Arc::new(Budget::new(128 << 20, || true, || ()));
        let mut first = Share::new(budget.clone());
        let mut second = Share::new(budget.clone());
        first.held = 78 << 20;
        second.held = 78 << 20;
        assert!(first.exceeded().is_none());
        assert!(second.exceeded().is_some() && first.exceeded().is_some());

        assert!(first.try_reclaim(78 << 20));
        assert!(!second.try_reclaim(78 << 20), "the first shard is ending its task");

        first.held = 0;
        assert!(!first.try_reclaim(0));
        assert_eq!(budget.held.load(Relaxed), 78 << 20);
    }
}
