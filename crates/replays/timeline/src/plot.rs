//! The values of a run over time, for each group, with the thresholds and level changes of its alerts. Memory is bounded:
//! a long series keeps only the lowest and the highest value of each interval, so peaks survive.

use model::{Level, Time};
use std::cmp::Reverse;
use std::collections::BTreeMap;

const GROUPS_MAX: usize = 1000;

/// Groups with longer names are left out.
const NAME_BYTES_MAX: usize = 500;

/// Intervals of all series of a plot together, as long as each has at least [`SERIES_INTERVALS_MIN`].
const INTERVALS_MAX: usize = 30_000;
const SERIES_INTERVALS_MIN: usize = 30;
const SERIES_INTERVALS_MAX: usize = 400;

/// Level changes of one group.
const CHANGES_MAX: usize = 200;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Plot {
    /// The field or expression.
    pub title: String,
    /// What follows the value in the alert's message.
    pub unit_word: String,
    /// The alert's pending period in nanoseconds.
    pub pending_period: i64,
    /// By group, as in `host=a,path=/`. The name is empty without grouping.
    pub groups: BTreeMap<String, Series>,
    /// Some groups or level changes exceeded the limits.
    pub is_partial: bool,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Series {
    /// The lowest and the highest point of each interval.
    intervals: BTreeMap<Time, [(Time, f64); 2]>,
    /// An interval lasts `2^shift` nanoseconds.
    shift: u32,
    /// The latest threshold of each level.
    pub thresholds: BTreeMap<Level, f64>,
    pub changes: Vec<(Time, Level)>,
    /// The latest point meets a condition of the alert.
    pub meets_condition: bool,
}

impl Plot {
    pub fn new(title: &str) -> Plot {
        Plot { title: title.to_owned(), ..Plot::default() }
    }

    /// Adds a point, and returns its series. `None` if the value is not finite or the group exceeds the limits.
    pub fn add(&mut self, group: &str, time: Time, value: f64) -> Option<&mut Series> {
        if !value.is_finite() {
            return None;
        }

        if !self.groups.contains_key(group) {
            if self.groups.len() >= GROUPS_MAX || group.len() > NAME_BYTES_MAX {
                self.is_partial = true;
                return None;
            }
            self.groups.insert(group.to_owned(), Series::default());
        }

        let limit = (INTERVALS_MAX / self.groups.len()).clamp(SERIES_INTERVALS_MIN, SERIES_INTERVALS_MAX);
        let series = self.groups.get_mut(group)?;
        series.insert((time, value));
        while series.intervals.len() > limit {
            series.shift += 1;
            let points = std::mem::take(&mut series.intervals).into_values().flatten();
            for point in points {
                series.insert(point);
            }
        }
        Some(series)
    }

    /// Records the level of a group's alert. Groups without points are ignored.
    pub fn set_level(&mut self, group: &str, time: Time, level: Level) {
        let Some(series) = self.groups.get_mut(group) else { return };
        if series.changes.last().map_or(Level::Ok, |(_, last)| *last) == level {
            return;
        }
        if series.changes.len() < CHANGES_MAX {
            series.changes.push((time, level))
        } else {
            self.is_partial = true;
        }
    }

    /// The groups that meet a condition at the end, but have not completed the pending period.
    pub fn pending(&self) -> impl Iterator<Item = &str> {
        let is_pending = |series: &Series| {
            let is_firing = series.changes.last().is_some_and(|(_, level)| *level != Level::Ok);
            self.pending_period > 0 && series.meets_condition && !is_firing
        };
        self.groups.iter().filter(move |(_, series)| is_pending(series)).map(|(name, _)| name.as_str())
    }

    /// The names of the groups, those with the worst alerts first, then those with the highest values.
    pub fn ranked(&self) -> Vec<&str> {
        let mut groups: Vec<_> =
            self.groups.iter().map(|(name, series)| (Reverse(series.worst()), series.peak(), name)).collect();
        groups.sort_by(|a, b| a.0.cmp(&b.0).then(b.1.total_cmp(&a.1)));
        groups.into_iter().map(|(_, _, name)| name.as_str()).collect()
    }
}

impl Series {
    fn insert(&mut self, point: (Time, f64)) {
        let [low, high] = self.intervals.entry(point.0 >> self.shift).or_insert([point; 2]);
        if point.1 < low.1 {
            *low = point;
        }
        if point.1 >= high.1 {
            *high = point;
        }
    }

    /// In order of time.
    pub fn points(&self) -> Vec<(Time, f64)> {
        let ordered =
            |&[low, high]: &[(Time, f64); 2]| if low.0 <= high.0 { [low, high] } else { [high, low] };
        let mut points: Vec<(Time, f64)> = self.intervals.values().flat_map(ordered).collect();
        points.dedup();
        points
    }

    pub fn worst(&self) -> Level {
        self.changes.iter().map(|(_, level)| *level).max().unwrap_or_default()
    }

    fn peak(&self) -> f64 {
        self.intervals.values().map(|[_, high]| high.1).fold(f64::MIN, f64::max)
    }
}

/// The changes of the worst level among several series, in order of time.
pub fn worst_changes(series: &[&Series]) -> Vec<(Time, Level)> {
    let mut all = Vec::new();
    for (at, group) in series.iter().enumerate() {
        all.extend(group.changes.iter().map(|(time, level)| (*time, at, *level)));
    }

    all.sort_by_key(|(time, ..)| *time);
    let mut levels = vec![Level::Ok; series.len()];
    let mut changes = Vec::<(Time, Level)>::new();
    for moment in all.chunk_by(|a, b| a.0 == b.0) {
        for (_, at, level) in moment.iter() {
            levels[*at] = *level;
        }
        let worst = levels.iter().copied().max().unwrap_or_default();
        if changes.last().map_or(Level::Ok, |(_, last)| *last) != worst {
            changes.push((moment[0].0, worst));
        }
    }
    changes
}

#[cfg(test)]
mod tests {
    use super::*;
    use Level::{Critical, Ok, Warning};

    #[test]
    fn long_series_are_thinned_and_keep_their_peaks() {
        let mut plot = Plot::new("v");
        for second in 0..100_000 {
            let value = match second {
                777 => 99.0,
                50_000 => -99.0,
                _ => (second % 7) as f64,
            };
            plot.add("", second * 1_000_000_000, value);
        }

        let points = plot.groups[""].points();
        assert!((SERIES_INTERVALS_MAX / 2..=SERIES_INTERVALS_MAX * 2).contains(&points.len()));
        assert!(points.is_sorted_by_key(|(time, _)| *time));
        assert!(points.contains(&(777_000_000_000, 99.0)) && points.contains(&(50_000_000_000_000, -99.0)));
    }

    #[test]
    fn groups_are_bounded_and_ranked() {
        let mut plot = Plot::new("v");
        assert!(plot.add("nan", 0, f64::NAN).is_none() && !plot.is_partial);
        for host in 0..=GROUPS_MAX {
            plot.add(&format!("h{host}"), 0, host as f64);
        }
        plot.set_level("h3", 0, Warning);
        plot.set_level("h1", 0, Critical);
        assert_eq!((plot.groups.len(), plot.is_partial), (GROUPS_MAX, true));
        assert_eq!(plot.ranked()[..4], ["h1", "h3", "h999", "h998"]);
    }

    #[test]
    fn the_worst_level_of_several_groups() {
        let series = |changes: &[(Time, Level)]| Series { changes: changes.to_vec(), ..Series::default() };
        let first = series(&[(1, Warning), (5, Ok)]);
        let second = series(&[(2, Critical), (3, Ok), (5, Warning), (9, Ok)]);
        assert_eq!(worst_changes(&[&first, &second]), [(1, Warning), (2, Critical), (3, Warning), (9, Ok)]);
    }
}
