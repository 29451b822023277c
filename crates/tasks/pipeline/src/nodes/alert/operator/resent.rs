//! Finds the resent points of an isolated member. The writes that have waited for an isolation arrive in any order, and their
//! writers may have repeated them.

use model::Time;
use std::collections::BTreeMap;

/// A point that is further behind its alert is no retry. Its source's clock may have been set back.
const RETRY_AGE_MAX: Time = 300_000_000_000;

/// The latest timestamp of each series that an alert node has recently evaluated. It is not stored, so a restarted
/// member knows only the points since its last checkpoint.
#[derive(Default)]
pub(super) struct SeenSeries {
    latest: BTreeMap<u64, Seen>,
    pruned_at: Time,
}

struct Seen {
    timestamp: Time,
    at: Time,
}

impl SeenSeries {
    /// Notes a point, and returns whether it repeats a part of its series from before the last event of its group.
    pub(super) fn is_resent(
        &mut self,
        series: u64,
        timestamp: Time,
        last_event: Option<Time>,
        now: Time,
    ) -> bool {
        self.prune(now);

        let is_repeated =
            self.latest.get(&series).is_some_and(|seen| is_shortly_before(timestamp, seen.timestamp));
        if !is_repeated {
            self.latest.insert(series, Seen { timestamp, at: now });
        }

        is_repeated
            && last_event.is_some_and(|event| timestamp != event && is_shortly_before(timestamp, event))
    }

    fn prune(&mut self, now: Time) {
        if now.abs_diff(self.pruned_at) > RETRY_AGE_MAX.unsigned_abs() {
            self.latest.retain(|_, seen| is_shortly_before(seen.at, now));
            self.pruned_at = now;
        }
    }
}

fn is_shortly_before(earlier: Time, later: Time) -> bool {
    (earlier..=earlier.saturating_add(RETRY_AGE_MAX)).contains(&later)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_series_own_past_before_an_event_is_resent() {
        let mut seen = SeenSeries::default();
        let mut is_resent = |series, timestamp, event| seen.is_resent(series, timestamp, event, 0);
        assert!(!is_resent(1, 20, None));
        assert!(is_resent(1, 10, Some(20)));
        assert!(!is_resent(1, 10, Some(5)), "it may show a level that has not been notified");
        assert!(!is_resent(2, 10, Some(20)), "this series lags");
        assert!(is_resent(2, 10, Some(20)));
        assert!(!is_resent(1, -RETRY_AGE_MAX, Some(20)), "its clock was set back");
    }

    #[test]
    fn a_series_that_has_ended_is_forgotten() {
        let mut seen = SeenSeries::default();
        seen.is_resent(1, 0, None, 0);
        seen.is_resent(2, 0, None, 2 * RETRY_AGE_MAX);
        assert_eq!(Vec::from_iter(seen.latest.into_keys()), [2]);
    }
}
