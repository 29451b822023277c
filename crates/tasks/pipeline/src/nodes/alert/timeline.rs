//! When the points of a group were taken, so that a pending period counts only the time that was observed.

use crate::per_series;
use model::units::MINUTE;
use model::{TagSet, Time};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// A gap of this length is observed time for every series: Prometheus' lookback of five minutes, with a margin for jitter.
pub(super) const GAP_MAX: i64 = 11 * MINUTE / 2;

/// A series that reports rarely may have a gap of this many of its intervals.
const INTERVALS_MAX: i64 = 4;

/// A timestamp that is further ahead of the server's clock is wrong, and does not make the following points late.
const SKEW_MAX: i64 = MINUTE;

/// Gaps that restart one pending period. More show that the series reports in bursts.
const RESTARTS_MAX: u8 = 2;

/// The series that a group tracks. A point of any other counts as the first of its series.
const SERIES_MAX: usize = 64;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Arrival {
    InOrder,
    /// The time since the previous point was not observed.
    AfterGap,
    /// The point's series has had a newer point, or it is a whole gap behind its group.
    Late,
}

/// Identifies a series within its group. The hash is stored in checkpoints.
#[inline]
pub(super) fn series_key(measurement: &str, tags: &TagSet) -> u64 {
    xxh3_64_with_seed(measurement.as_bytes(), per_series::key(tags))
}

/// The longest time without a point that is not a gap.
fn tolerance(interval: i64, latency: i64) -> i64 {
    GAP_MAX.max(interval.max(latency).saturating_mul(INTERVALS_MAX))
}

/// The timing of one series. The series of a group have their own intervals, and arrive with different delays.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct SeriesTiming {
    key: u64,
    newest: Time,
    /// Nanoseconds between the two newest timestamps, or 0 if there was only one.
    interval: i64,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Timeline {
    /// The timestamp of the newest point, and the server's clock when it arrived.
    newest: Option<(Time, Time)>,
    /// The server's clock at the first of the late points since then.
    late_since: Option<Time>,
    /// Nanoseconds between the two newest timestamps.
    interval: i64,
    /// The gaps that have restarted the current pending period.
    restarts: u8,
    /// A checkpoint of an earlier release may lack these.
    /// A `PerSeries` would take a whole tree node for each group, although most have one series.
    #[serde(default)]
    pub(crate) series: Vec<SeriesTiming>,
}

impl Timeline {
    /// Adds a point with its [`series_key`]. `latency` is the longest time between two points that the script itself causes.
    #[inline]
    pub(super) fn add(&mut self, key: u64, time: Time, now: Time, latency: i64) -> Arrival {
        let (newest, arrived) = *self.newest.get_or_insert((time, now));
        if self.series.is_empty() {
            // Most groups have one series, so the group's past is taken to be that of this one.
            self.series = vec![SeriesTiming { key, newest, interval: self.interval }];
        }
        let previous = self.add_to_series(key, time, latency);

        // A series that only lags behind another one is in order.
        if time < newest && previous.is_none_or(|series| series.newest <= time) {
            let lag_max = tolerance(previous.map_or(0, |series| series.interval), latency);
            if newest.saturating_sub(time) <= lag_max {
                self.late_since = None;
                return Arrival::InOrder;
            }
        }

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
        if time < newest {
            // Timestamps of the wrong clock must not make further points late.
            self.series.retain(|series| series.newest <= time);
            return Arrival::AfterGap;
        }

        // A gap is unusual both for the group and for the series. A first interval has nothing to be compared with.
        let gap = time.saturating_sub(newest);
        let longest_after =
            |interval: i64| if interval == 0 { i64::MAX } else { tolerance(interval, latency) };
        let mut gap_max = longest_after(self.interval);
        if let Some(series) = previous {
            gap_max = gap_max.max(longest_after(series.interval));
        }
        if is_ahead(time) {
            // Time that has not passed yet was not observed.
            gap_max = gap_max.min(now.saturating_sub(arrived).saturating_add(SKEW_MAX.max(latency)));
        }

        if gap > 0 {
            self.interval = gap;
        }
        if gap <= gap_max { Arrival::InOrder } else { Arrival::AfterGap }
    }

    /// Returns the timing of the series before this point, if it was tracked.
    #[inline]
    fn add_to_series(&mut self, key: u64, time: Time, latency: i64) -> Option<SeriesTiming> {
        if let Some(series) = self.series.iter_mut().find(|series| series.key == key) {
            let previous = *series;
            if time > series.newest {
                series.interval = time.saturating_sub(series.newest);
                series.newest = time;
            }
            return Some(previous);
        }

        let new = SeriesTiming { key, newest: time, interval: 0 };
        let has_stopped =
            |series: &SeriesTiming| time.saturating_sub(series.newest) > tolerance(series.interval, latency);
        if self.series.len() < SERIES_MAX {
            self.series.push(new);
        } else if let Some(stopped) = self.series.iter().position(has_stopped) {
            self.series[stopped] = new;
        }
        None
    }

    /// After downtime of the server or of a query, the next interval does not show how often a new series reports.
    pub(super) fn note_downtime(&mut self) {
        if self.newest.is_some() {
            self.interval = self.interval.max(1);
        }
        for series in &mut self.series {
            series.interval = series.interval.max(1);
        }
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
        points.iter().map(|(time, now)| timeline.add(0, time * MINUTE, now * MINUTE, 0)).collect()
    }

    /// Each point is its series and its timestamp in minutes. All are in the past.
    fn add_all(timeline: &mut Timeline, points: &[(u64, i64)]) -> Vec<Arrival> {
        points.iter().map(|(key, time)| timeline.add(*key, time * MINUTE, 10_000 * MINUTE, 0)).collect()
    }

    #[test]
    fn downtime_is_no_first_interval() {
        let mut timeline = Timeline::default();
        timeline.add(1, 0, 0, 0);
        timeline.note_downtime();
        assert_eq!(timeline.add(1, 600 * MINUTE, 600 * MINUTE, 0), AfterGap);
    }

    #[test]
    fn the_first_interval_defines_what_a_gap_is() {
        assert_eq!(arrivals(&[(0, 0), (60, 60), (400, 400)]), [InOrder, InOrder, AfterGap]);
    }

    #[test]
    fn a_lagging_series_is_late_only_behind_its_own_points() {
        let points = [(1, 10), (2, 8), (1, 11), (2, 9), (2, 8), (1, 10)];
        assert_eq!(
            add_all(&mut Timeline::default(), &points),
            [InOrder, InOrder, InOrder, InOrder, Late, Late]
        );
    }

    #[test]
    fn an_outage_of_several_series_is_a_gap_and_their_backlog_is_late() {
        let mut timeline = Timeline::default();
        add_all(&mut timeline, &[(1, 0), (2, 0), (1, 1), (2, 1)]);
        assert_eq!(
            add_all(&mut timeline, &[(1, 60), (2, 2), (2, 3), (2, 59)]),
            [AfterGap, Late, Late, InOrder]
        );
    }

    #[test]
    fn a_checkpoint_without_series_keeps_gaps_and_late_points() {
        let mut saved = Timeline::default();
        add_all(&mut saved, &[(1, 0), (1, 1)]);
        saved.series.clear();

        for (time, arrival) in [(0, Late), (2, InOrder), (60, AfterGap)] {
            let mut loaded = saved.clone();
            assert_eq!(add_all(&mut loaded, &[(1, time)]), [arrival]);
        }
    }

    #[test]
    fn a_full_group_replaces_only_series_that_have_stopped() {
        let mut timeline = Timeline::default();
        let fleet: Vec<(u64, i64)> = (0..1000).map(|key| (key, 10)).collect();
        add_all(&mut timeline, &fleet);
        assert_eq!(add_all(&mut timeline, &[(0, 9), (999, 9)]), [Late, InOrder]);
        assert_eq!(add_all(&mut timeline, &[(999, 20), (999, 19)]), [InOrder, Late]);
        assert_eq!(timeline.series.len(), SERIES_MAX);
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
