//! The alerts of a run in the order of time.

use model::{Event, Level, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Memory limit for the level changes and IDs. Later changes are only counted.
const BYTES_MAX: usize = 24 << 20;

/// When alerts have changed their level.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Timeline {
    /// By the id of the alert.
    alerts: BTreeMap<String, Vec<(Time, Level)>>,
    bytes: usize,
    /// The number of changes that exceeded the memory limit.
    pub left_out: u64,
}

/// A time in which an alert was not OK.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Episode {
    pub from: Time,
    /// `None` if the alert never recovered.
    pub to: Option<Time>,
    /// Each level that it had, with the time of the change. The first is that of `from`.
    pub levels: Vec<(Time, Level)>,
}

impl Episode {
    /// The worst level.
    pub fn level(&self) -> Level {
        self.levels.iter().map(|(_, level)| *level).max().unwrap_or_default()
    }

    /// `CRITICAL`, or `up to CRITICAL` if it had lower levels as well.
    pub fn level_text(&self) -> String {
        let up_to = if self.levels.len() > 1 { "up to " } else { "" };
        format!("{up_to}{}", self.level())
    }

    /// True if the two have a moment in common.
    pub fn overlaps(&self, other: &Episode) -> bool {
        let begins_before_end =
            |episode: &Episode, other: &Episode| other.to.is_none_or(|to| episode.from < to);
        begins_before_end(self, other) && begins_before_end(other, self)
    }
}

impl Timeline {
    /// Adds an event. Only changes of the level count.
    pub fn add(&mut self, event: &Event) {
        self.change(&event.state.id, event.state.time, event.state.level);
    }

    pub fn change(&mut self, id: &str, time: Time, level: Level) {
        let known = self.alerts.get(id);
        let last = known.and_then(|changes| changes.last()).map_or(Level::Ok, |(_, level)| *level);
        if last == level {
            return;
        }

        let bytes = size_of::<(Time, Level)>() + if known.is_some() { 0 } else { id.len() };
        if self.bytes + bytes > BYTES_MAX {
            self.left_out += 1;
            return;
        }

        self.bytes += bytes;
        self.alerts.entry(id.to_owned()).or_default().push((time, level));
    }

    pub fn ids(&self) -> impl Iterator<Item = &String> {
        self.alerts.keys()
    }

    /// The times in which an alert was not OK.
    pub fn episodes(&self, id: &str) -> Vec<Episode> {
        let mut episodes: Vec<Episode> = Vec::new();
        for &(time, level) in self.alerts.get(id).into_iter().flatten() {
            match episodes.last_mut().filter(|episode| episode.to.is_none()) {
                Some(open) if level == Level::Ok => open.to = Some(time),
                Some(open) => open.levels.push((time, level)),
                None => episodes.push(Episode { from: time, to: None, levels: vec![(time, level)] }),
            }
        }
        episodes
    }

    /// The first and the last change.
    pub fn span(&self) -> Option<(Time, Time)> {
        let times = || self.alerts.values().flatten().map(|(time, _)| *time);
        Some((times().min()?, times().max()?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_worst_level_is_not_that_of_the_whole_time() {
        let mut timeline = Timeline::default();
        for (time, level) in
            [(10, Level::Critical), (70, Level::Warning), (90, Level::Ok), (95, Level::Critical)]
        {
            timeline.change("a", time, level);
        }
        let levels: Vec<String> = timeline.episodes("a").iter().map(Episode::level_text).collect();
        assert_eq!(levels, ["up to CRITICAL", "CRITICAL"]);
    }

    #[test]
    fn memory_is_bounded() {
        let mut timeline = Timeline::default();
        let long = "x".repeat(BYTES_MAX / 2);
        for (id, left_out) in [("a", 0), ("b", 1)] {
            timeline.change(&format!("{id}{long}"), 1, Level::Critical);
            assert_eq!(timeline.left_out, left_out);
        }
        timeline.change("c", 1, Level::Critical);
        assert_eq!((timeline.ids().count(), timeline.left_out), (2, 1), "a short ID still fits");
    }
}
