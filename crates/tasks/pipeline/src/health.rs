//! Whether a node fails on every point. Like the counters, this is shared by the node's instances in all shards and is not
//! part of the state. Unlike them, it starts from scratch when the task is reloaded.

use model::Time;
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};

/// A node that has worked before is failing once its last success is this many nanoseconds older than its last failure.
const GRACE: i64 = 5 * 60_000_000_000;

const NEVER: Time = Time::MIN;

/// The clocks of the last entries in which the node could use a point, and in which it could use none.
#[derive(Debug)]
pub struct Health {
    succeeded: AtomicI64,
    failed: AtomicI64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// It has had no input.
    Unknown,
    Working,
    Failing,
}

impl Default for Health {
    fn default() -> Health {
        Health { succeeded: AtomicI64::new(NEVER), failed: AtomicI64::new(NEVER) }
    }
}

impl Health {
    /// Records that the node failed on `errors` of the `points` of an entry.
    #[inline]
    pub fn record(&self, points: u64, errors: u64, now: Time) {
        if points > 0 {
            let last = if errors < points { &self.succeeded } else { &self.failed };
            last.store(now, Relaxed);
        }
    }

    /// Whether the node could ever use a point.
    pub fn has_succeeded(&self) -> bool {
        self.succeeded.load(Relaxed) != NEVER
    }

    /// `skipped_at` counts as a success: the clock of the last point that the node would have dropped without an error.
    pub(crate) fn verdict(&self, skipped_at: Option<Time>) -> Verdict {
        match (self.succeeded.load(Relaxed).max(skipped_at.unwrap_or(NEVER)), self.failed.load(Relaxed)) {
            (NEVER, NEVER) => Verdict::Unknown,
            (NEVER, _) => Verdict::Failing,
            (succeeded, failed) if failed.saturating_sub(succeeded) > GRACE => Verdict::Failing,
            _ => Verdict::Working,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_failing_until_it_succeeds_and_again_after_the_grace_period() {
        let health = Health::default();
        for (points, errors, now, expected) in [
            (0, 0, 0, Verdict::Unknown),
            (3, 3, 1, Verdict::Failing),
            (3, 2, 2, Verdict::Working),
            (1, 1, 2 + GRACE, Verdict::Working),
            (1, 2, 3 + GRACE, Verdict::Failing),
            (1, 0, 4 + GRACE, Verdict::Working),
        ] {
            health.record(points, errors, now);
            assert_eq!(health.verdict(None), expected, "at {now}");
        }
    }
}
