//! The recent values of one group of an alert node, for its chart. A trace has a fixed number of samples: the longer an
//! alert fires, the further apart they are.

use model::units::SECOND;
use model::{Level, Name, Time};
use serde::{Deserialize, Serialize};

const SAMPLES_MAX: usize = 64;

/// Seconds that a full trace covers while its alert is not firing.
const SPAN_MIN: u32 = 30 * 60;

/// Samples from before an alert began that are not dropped, only thinned.
const LEAD_SAMPLES: usize = 12;

/// Seconds since 1970, and a value.
type Sample = (u32, f32);

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Trace {
    samples: Vec<Sample>,
    /// Shortest time between two samples with the same level, in seconds.
    gap: u32,
    /// The latest value that was computed, which may be newer than the last sample.
    latest: Option<(Time, f64)>,
    /// The thresholds from INFO to CRITICAL at that time.
    limits: [Option<f64>; 3],
    level: Level,
    /// The id of the group's last alert, while the trace shows a part of it.
    alert: Option<Name>,
    /// The second at which that alert began, or ended if `level` is OK.
    changed: u32,
}

/// What an alert node has computed for a point.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reading {
    pub time: Time,
    pub value: f64,
    pub limits: [Option<f64>; 3],
    pub level: Level,
}

fn seconds(time: Time) -> u32 {
    (time / SECOND).clamp(0, u32::MAX.into()) as u32
}

impl Trace {
    /// About the memory of a full trace.
    pub const BYTES: usize = SAMPLES_MAX * size_of::<Sample>() + 2 * size_of::<Trace>();

    /// The samples and the latest value, in order of time.
    pub fn points(&self) -> Vec<(Time, f64)> {
        let latest = self.latest.map_or(u32::MAX, |(time, _)| seconds(time));
        let earlier = self.samples.iter().filter(|(at, _)| *at < latest);
        earlier.map(|(at, value)| (Time::from(*at) * SECOND, f64::from(*value))).chain(self.latest).collect()
    }

    pub fn thresholds(&self) -> impl Iterator<Item = (Level, f64)> {
        Level::ALL[1..].iter().zip(self.limits).filter_map(|(level, threshold)| Some((*level, threshold?)))
    }

    pub(crate) fn alert(&self) -> Option<&Name> {
        self.alert.as_ref()
    }

    pub(crate) fn is_firing(&self) -> bool {
        self.level != Level::Ok
    }

    /// From when on a point becomes a sample even without a change of the level.
    pub(crate) fn next_sample(&self) -> Time {
        self.samples
            .last()
            .map_or(Time::MIN, |(at, _)| Time::from(at.saturating_add(self.gap.max(1))) * SECOND)
    }

    /// Returns true if the reading became a sample. `id` is called when an alert begins.
    pub(crate) fn add(&mut self, reading: Reading, id: impl FnOnce() -> Option<Name>) -> bool {
        let Reading { time, value, limits, level } = reading;
        let is_late = self.latest.is_some_and(|(latest, _)| time < latest);
        if !is_late {
            self.latest = Some((time, value));
            self.limits = limits;
        }

        let was_firing = self.is_firing();
        let is_change = self.level != level;
        self.level = level;
        if was_firing != self.is_firing() {
            self.changed = seconds(time);
            self.alert = if was_firing { self.alert.take() } else { id() };
        }

        if is_late || (!is_change && time < self.next_sample()) {
            return is_change;
        }
        if self.samples.len() >= SAMPLES_MAX {
            self.thin(seconds(time));
        }

        self.samples.push((seconds(time), value as f32));
        true
    }

    /// Drops the oldest sample if it is no longer needed, and otherwise every second one.
    fn thin(&mut self, now: u32) {
        let has_lead = !self.is_firing() || self.samples[LEAD_SAMPLES].0 < self.changed;
        if has_lead && now.saturating_sub(self.samples[1].0) >= SPAN_MIN {
            self.samples.remove(0);
            if !self.is_firing() {
                self.gap = self.gap.min(2 * SPAN_MIN / SAMPLES_MAX as u32);
                self.alert.take_if(|_| self.samples[0].0 > self.changed);
            }
            return;
        }

        // Of each pair, the one further from the mean stays, so that peaks do. So does the first, which precedes the alert.
        let mean = self.samples.iter().map(|(_, value)| value / SAMPLES_MAX as f32).sum::<f32>();
        for at in 1..SAMPLES_MAX / 2 {
            let a = self.samples[2 * at];
            let b = self.samples[2 * at + 1];
            self.samples[at] = if (a.1 - mean).abs() > (b.1 - mean).abs() { a } else { b };
        }

        self.samples.truncate(SAMPLES_MAX / 2);
        self.gap = now.saturating_sub(self.samples[0].0) / (SAMPLES_MAX / 2) as u32;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Adds a point every ten seconds.
    fn feed(trace: &mut Trace, minutes: std::ops::Range<i64>, value: f64) {
        let level = if value > 90.0 { Level::Critical } else { Level::Ok };
        for second in (minutes.start * 60..minutes.end * 60).step_by(10) {
            let reading = Reading { time: second * SECOND, value, limits: [None, None, Some(90.0)], level };
            trace.add(reading, || Some("a".into()));
            assert!(trace.samples.capacity() <= SAMPLES_MAX);
        }
    }

    fn minutes(trace: &Trace) -> Vec<i64> {
        trace.points().iter().map(|(time, _)| time / SECOND / 60).collect()
    }

    #[test]
    fn a_trace_reaches_from_before_its_alert_until_now() {
        for end in [601, 640, 900, 600 + 7 * 24 * 60] {
            let mut trace = Trace::default();
            feed(&mut trace, 0..600, 50.0);
            assert!((530..=571).contains(&minutes(&trace)[0]), "{:?}", minutes(&trace));

            feed(&mut trace, 600..end, 95.0);
            let points = trace.points();
            let minutes = minutes(&trace);
            assert!(minutes[0] < 600 && points[0].1 == 50.0 && minutes.is_sorted(), "{points:?}");
            assert_eq!(points.last(), Some(&((end * 60 - 10) * SECOND, 95.0)));

            let longest =
                minutes.array_windows().map(|[before, after]| after - before).max().expect("samples");
            assert!(longest <= (end - minutes[0]) / 8, "the samples are spread evenly: {minutes:?}");
            assert_eq!(trace.thresholds().collect::<Vec<_>>(), [(Level::Critical, 90.0)]);
        }
    }

    #[test]
    fn a_short_alert_is_visible_until_it_scrolls_out() {
        let mut trace = Trace::default();
        feed(&mut trace, 0..10, 50.0);
        feed(&mut trace, 10..11, 99.0);
        feed(&mut trace, 11..30, 50.0);
        assert!(trace.alert().is_some() && trace.points().iter().any(|(_, value)| *value == 99.0));
        feed(&mut trace, 30..120, 50.0);
        assert_eq!(trace.alert(), None);
    }

    #[test]
    fn late_points_are_ignored() {
        let mut trace = Trace::default();
        feed(&mut trace, 10..12, 50.0);
        let before = trace.clone();
        feed(&mut trace, 0..2, 60.0);
        assert_eq!(trace, before);
    }
}
