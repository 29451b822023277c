//! Charts of values over time, as SVG for the console and as PNG for notifications.

mod axes;
mod clock;
mod draw;

pub use axes::{Unit, number, unit_of};
pub use draw::{png, svg};

use model::{Level, Time};

/// The number of lines with distinct colors. Further ones are drawn in grey.
pub const COLORS: usize = 8;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Chart {
    /// The name of the plotted value, such as that of a field.
    pub title: String,
    /// The word that follows the value in the alert's message.
    pub unit_word: String,
    pub lines: Vec<Line>,
    pub thresholds: Vec<Threshold>,
    /// Level changes of an alert, in order of time. The time between them is shaded.
    pub changes: Vec<LevelMark>,
    /// The present, at which the time axis ends. Without it, the axis ends at the latest point.
    pub now: Option<Time>,
}

impl Chart {
    pub fn unit(&self) -> Unit {
        unit_of(&self.title, &self.unit_word)
    }

    /// The points of all lines that can be drawn.
    pub fn points(&self) -> impl Iterator<Item = (Time, f64)> {
        self.lines.iter().flat_map(|line| &line.points).copied().filter(|(_, value)| value.is_finite())
    }

    /// The start and the end of the time axis. `None` without points.
    pub fn span(&self) -> Option<(Time, Time)> {
        let times = || self.points().map(|(time, _)| time);
        Some((times().min()?, times().chain(self.now).max()?))
    }
}

/// One group's values.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Line {
    pub name: String,
    /// In order of time. A value that is not finite leaves a gap, and so does an unusually long interval.
    pub points: Vec<(Time, f64)>,
}

/// A shorter time without points is never a gap.
const GAP_MIN: i64 = 60_000_000_000;

/// A gap is more than this many times as long as the intervals beside it.
const GAP_FACTOR: i64 = 4;

impl Line {
    /// The runs of points between gaps.
    pub(crate) fn parts(&self) -> Vec<&[(Time, f64)]> {
        let points = &self.points;
        let interval = |at: usize| Some(points.get(at)?.0.saturating_sub(points.get(at.checked_sub(1)?)?.0));
        let follows_gap = |at: &usize| {
            let own = interval(*at).unwrap_or(0);
            let beside = interval(at - 1).max(interval(at + 1));
            own > GAP_MIN && beside.is_some_and(|beside| own / GAP_FACTOR > beside)
        };
        let ends = (1..points.len()).filter(follows_gap).chain([points.len()]);
        let runs = ends.scan(0, |start, end| Some(&points[std::mem::replace(start, end)..end]));
        runs.flat_map(|run| run.split(|(_, value)| !value.is_finite())).collect()
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Threshold {
    pub level: Level,
    pub value: f64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LevelMark {
    pub time: Time,
    pub level: Level,
}
