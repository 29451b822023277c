//! Compares the alerts of two versions of a script over the same data.

use crate::{Episode, Timeline};
use model::Time;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Difference {
    /// Only the new version alerts.
    Appears,
    /// Only the old version alerts.
    Disappears,
    /// Both alert, with different worst levels.
    Level,
    /// Both alert up to the same level, at different times.
    Moves,
    Same,
}

impl Difference {
    pub fn name(self) -> &'static str {
        match self {
            Difference::Appears => "appears",
            Difference::Disappears => "disappears",
            Difference::Level => "level",
            Difference::Moves => "moves",
            Difference::Same => "same",
        }
    }
}

/// An alert in both versions, or in one of them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AlertComparison {
    pub id: String,
    pub old: Option<Episode>,
    pub new: Option<Episode>,
    pub difference: Difference,
}

impl AlertComparison {
    fn new(id: &str, old: Option<Episode>, new: Option<Episode>) -> AlertComparison {
        let difference = match (&old, &new) {
            (None, _) => Difference::Appears,
            (_, None) => Difference::Disappears,
            (Some(old), Some(new)) if old == new => Difference::Same,
            (Some(old), Some(new)) if old.level() == new.level() => Difference::Moves,
            _ => Difference::Level,
        };
        AlertComparison { id: id.to_owned(), old, new, difference }
    }

    /// How often the level changes in the two together.
    pub fn changes(&self) -> usize {
        self.old.iter().chain(&self.new).map(|episode| episode.levels.len()).sum()
    }

    /// When the first of the two begins.
    pub fn from(&self) -> Time {
        self.old.iter().chain(&self.new).map(|episode| episode.from).min().unwrap_or_default()
    }
}

/// Pairs the alerts of two versions, in time order. Two are paired if they have the same ID and overlap. A long one may
/// be paired with several of the other version.
pub fn compare(old: &Timeline, new: &Timeline) -> Vec<AlertComparison> {
    let ids: BTreeSet<&String> = old.ids().chain(new.ids()).collect();
    let mut all = Vec::new();
    for id in ids {
        let mut left = new.episodes(id).into_iter().peekable();
        let mut last_old: Option<Episode> = None;
        let mut last_new: Option<Episode> = None;
        for episode in old.episodes(id) {
            while let Some(earlier) =
                left.next_if(|other| other.from < episode.from && !other.overlaps(&episode))
            {
                all.push(AlertComparison::new(id, overlapping(&last_old, &earlier), Some(earlier)));
            }
            last_new = left.next_if(|other| other.overlaps(&episode)).or(last_new);
            all.push(AlertComparison::new(id, Some(episode.clone()), overlapping(&last_new, &episode)));
            last_old = Some(episode);
        }

        all.extend(left.map(|later| AlertComparison::new(id, overlapping(&last_old, &later), Some(later))));
    }

    all.sort_by_key(AlertComparison::from);
    all
}

fn overlapping(last: &Option<Episode>, episode: &Episode) -> Option<Episode> {
    last.clone().filter(|last| last.overlaps(episode))
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Level::{self, Critical as C, Ok as O, Warning as W};

    fn timeline(changes: &[(&str, Time, Level)]) -> Timeline {
        let mut timeline = Timeline::default();
        for (id, time, level) in changes.iter() {
            timeline.change(id, *time, *level);
        }
        timeline
    }

    #[test]
    fn overlapping_alerts_are_paired() {
        let old = timeline(&[
            ("a", 10, C),
            ("a", 20, O),
            ("a", 50, W),
            ("a", 55, O),
            ("b", 10, W),
            ("b", 30, O),
            ("c", 5, C),
            ("d", 1, C),
            ("d", 2, O),
        ]);

        let new = timeline(&[
            ("a", 12, C),
            ("a", 20, O),
            ("a", 30, C),
            ("a", 31, O),
            ("b", 10, W),
            ("b", 15, C),
            ("b", 30, O),
            ("c", 5, C),
            ("e", 3, C),
        ]);
        let compared = compare(&old, &new);
        let shown: Vec<(&str, Time, &str)> =
            compared.iter().map(|alert| (alert.id.as_str(), alert.from(), alert.difference.name())).collect();

        let expected = [
            ("d", 1, "disappears"),
            ("e", 3, "appears"),
            ("c", 5, "same"),
            ("a", 10, "moves"),
            ("b", 10, "level"),
            ("a", 30, "appears"),
            ("a", 50, "disappears"),
        ];
        assert_eq!(shown, expected);
    }

    #[test]
    fn a_long_alert_belongs_to_several_short_ones() {
        let long = timeline(&[("a", 10, W), ("a", 60, O), ("a", 80, W), ("a", 90, O)]);
        let short = [10, 30, 50, 70].map(|from| [("a", from, W), ("a", from + 5, O)]).concat();
        let short = timeline(&short);
        let differences =
            |old, new| compare(old, new).iter().map(|alert| alert.difference.name()).collect::<Vec<_>>();
        assert_eq!(differences(&long, &short), ["moves", "moves", "moves", "appears", "disappears"]);
        assert_eq!(differences(&short, &long), ["moves", "moves", "moves", "disappears", "appears"]);
    }
}
