//! `.for()` and `.keepFiringFor()`: delays between a condition and the level of its alert, in the time of the data.

use model::{Level, Row, TagSet, Time, Value};
use serde::{Deserialize, Serialize};

/// In nanoseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Delays {
    pub pending: i64,
    pub keep_firing: i64,
}

/// The clocks of a group whose condition holds, or whose alert is firing.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Clocks {
    /// Since when each level or a higher one has been reached without a break, from INFO to CRITICAL.
    reached: [Option<Time>; 3],
    /// Since when the alert's level has no longer been reached.
    left: Option<Time>,
    /// The alert's id and tags, for the list of pending alerts.
    id: String,
    tags: TagSet,
}

impl Clocks {
    pub fn new(id: String, tags: TagSet) -> Clocks {
        Clocks { reached: [None; 3], left: None, id, tags }
    }

    /// Returns the alert's next level, given its `current` one and the one that the conditions give at `time`.
    pub fn advance(&mut self, delays: Delays, current: Level, reached: Level, time: Time) -> Level {
        let mut level = reached.min(current);
        for (since, candidate) in self.reached.iter_mut().zip(&Level::ALL[1..]) {
            *since = start(*since, time, reached >= *candidate);
            if since.is_some_and(|since| time.saturating_sub(since) >= delays.pending) {
                level = level.max(*candidate);
            }
        }

        self.left = start(self.left, time, level < current);
        if self.left.is_some_and(|left| time.saturating_sub(left) < delays.keep_firing) {
            return current;
        }

        self.left = None;
        level
    }

    /// Moves the start of each running period to `time`, or by [`start`] to the next point if that is earlier.
    pub fn restart(&mut self, time: Time) {
        for since in self.reached.iter_mut().flatten() {
            *since = time;
        }
    }

    pub fn id(&self) -> &str {
        &self.id
    }

    /// Each level that is reached, and since when.
    pub fn starts(&self) -> impl Iterator<Item = (Level, Time)> {
        Level::ALL.into_iter().skip(1).zip(self.reached).filter_map(|(level, since)| Some((level, since?)))
    }

    /// Whether the period of a level above `current` is running.
    pub fn is_pending(&self, current: Level) -> bool {
        self.reached[current as usize..].iter().any(Option::is_some)
    }

    /// The start of the earliest such period.
    pub fn pending_since(&self, current: Level) -> Option<Time> {
        self.reached[current as usize..].iter().flatten().min().copied()
    }

    /// The highest level above `current` that is pending, as a row with the columns `time`, `id` and `level`.
    pub fn pending(&self, current: Level, is_complete: impl Fn(Time) -> bool) -> Option<Row> {
        let mut waiting = self.reached.iter().zip(&Level::ALL[1..]).filter(|(_, level)| **level > current);
        let (since, level) = waiting.rfind(|(since, _)| since.is_some_and(|since| !is_complete(since)))?;
        Some(Row {
            name: "pending".into(),
            tags: self.tags.clone(),
            columns: ["time", "id", "level"].map(Into::into).into(),
            values: vec![vec![
                since.map(Value::Time),
                Some(Value::str(&self.id)),
                Some(Value::str(level.name())),
            ]],
        })
    }
}

/// The start of a state that `holds` at `time`. It follows an earlier point, so that one wrong timestamp cannot stop the clock.
fn start(since: Option<Time>, time: Time, holds: bool) -> Option<Time> {
    holds.then(|| since.map_or(time, |since| since.min(time)))
}
