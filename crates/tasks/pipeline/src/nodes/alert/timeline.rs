//! When the points of a group were taken, so that a pending period counts only the time that was observed.

use model::Time;
use serde::{Deserialize, Serialize};

const MINUTE: i64 = 60_000_000_000;

/// A gap of this length is observed time for every series: Prometheus' lookback of five minutes, with a margin for jitter.
const GAP_MAX: i64 = 11 * MINUTE / 2;

/// A series that reports rarely may have a gap of this many of its intervals.
const INTERVALS_MAX: i64 = 4;

/// A timestamp that is further ahead of the server's clock is wrong, and does not make the following points late.
const SKEW_MAX: i64 = MINUTE;

/// Gaps that restart one pending period. More show that the series reports in bursts.
const RESTARTS_MAX: u8 = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Arrival {
    InOrder,
    /// The time since the previous point was not observed.
    AfterGap,
    /// The group has had a newer point.
    Late,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Timeline {
    /// The timestamp of the newest point, and the server's clock when it arrived.
    newest: Option<(Time, Time)>,
    /// The server's clock at the first of the late points since then.
    late_since: Option<Time>,
    /// Nanoseconds between the two newest timestamps.
    interval: i64,
    /// The gaps that have restarted the current pending period.
    restarts: u8,
}

impl Timeline {
    /// Adds a point. `latency` is the longest time between two points that the script itself causes.
    #[inline]
    pub(super) fn add(&mut self, time: Time, now: Time, latency: i64) -> Arrival {
        let Some((newest, arrived)) = self.newest else {
            self.newest = Some((time, now));
            return Arrival::InOrder;
        };

        let is_ahead = |time: Time| time.saturating_sub(now) > SKEW_MAX;
        // If only older points arrive for long, the clock of their source was set back.
        if time < newest && !is_ahead(newest) {
            let late_since = *self.late_since.get_or_insert(now);
            if now.saturating_sub(late_since) <= GAP_MAX {
                return Arrival::Late;
            }
        }

        self.newest = Some((time, now));
        self.late_since = None;

        let gap = time.saturating_sub(newest);
        let mut gap_max = GAP_MAX.max(self.interval.max(latency).saturating_mul(INTERVALS_MAX));
        if is_ahead(time) {
            // Time that has not passed yet was not observed.
            gap_max = gap_max.min(now.saturating_sub(arrived).saturating_add(SKEW_MAX.max(latency)));
        }

        if gap > 0 {
            self.interval = gap;
        }
        if (0..=gap_max).contains(&gap) { Arrival::InOrder } else { Arrival::AfterGap }
    }

    /// Counts a gap within a pending period. Returns false if the period is to continue.
    pub(super) fn restarts(&mut self) -> bool {
        self.restarts = self.restarts.saturating_add(1);
        self.restarts <= RESTARTS_MAX
    }

    pub(super) fn newest(&self) -> Option<Time> {
        self.newest.map(|(time, _)| time)
    }

    pub(super) fn end_pending_period(&mut self) {
        self.restarts = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::Arrival::{AfterGap, InOrder, Late};
    use super::*;

    /// Each point is its timestamp and the server's clock, in minutes.
    fn arrivals(points: &[(i64, i64)]) -> Vec<Arrival> {
        let mut timeline = Timeline::default();
        points.iter().map(|(time, now)| timeline.add(time * MINUTE, now * MINUTE, 0)).collect()
    }

    #[test]
    fn a_timestamp_from_the_future_does_not_make_others_late() {
        assert_eq!(arrivals(&[(0, 0), (600, 1), (2, 2), (3, 3)]), [InOrder, AfterGap, AfterGap, InOrder]);
    }

    #[test]
    fn a_clock_that_was_set_back_is_followed() {
        let points = [(100, 100), (41, 101), (46, 106), (47, 107), (48, 108)];
        assert_eq!(arrivals(&points), [InOrder, Late, Late, AfterGap, InOrder]);
    }

    #[test]
    fn a_near_future_is_not_observed_unless_the_clock_stays_ahead() {
        assert_eq!(arrivals(&[(0, 0), (4, 0), (6, 2), (8, 4)]), [InOrder, AfterGap, InOrder, InOrder]);
    }

    #[test]
    fn one_old_point_is_late_however_long_the_series_was_silent() {
        assert_eq!(arrivals(&[(100, 100), (10, 150)]), [InOrder, Late]);
    }

    #[test]
    fn a_backlog_stays_late_while_current_points_arrive() {
        let points = [(100, 100), (10, 104), (105, 105), (11, 109), (110, 110)];
        assert_eq!(arrivals(&points), [InOrder, Late, InOrder, Late, InOrder]);
    }
}
