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
    /// Both alert, and the worst level is another.
    Level,
    /// Both alert up to the same level, at other times.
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
pub struct Compared {
    pub id: String,
    pub old: Option<Episode>,
    pub new: Option<Episode>,
    pub difference: Difference,
}

impl Compared {
    fn new(id: &str, old: Option<Episode>, new: Option<Episode>) -> Compared {
        let difference = match (&old, &new) {
            (None, _) => Difference::Appears,
            (_, None) => Difference::Disappears,
            (Some(old), Some(new)) if old == new => Difference::Same,
            (Some(old), Some(new)) if old.level() == new.level() => Difference::Moves,
            _ => Difference::Level,
        };
        Compared { id: id.to_owned(), old, new, difference }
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

/// Pairs the alerts of two versions, in the order of their times. Two belong together if they have the same id and meet. A
/// long one may belong to several of the other version.
pub fn compare(old: &Timeline, new: &Timeline) -> Vec<Compared> {
    let ids: BTreeSet<&String> = old.ids().chain(new.ids()).collect();
    let mut all = Vec::new();
    for id in ids {
        let mut left = new.episodes(id).into_iter().peekable();
        let mut last_old: Option<Episode> = None;
        let mut last_new: Option<Episode> = None;
        for one in old.episodes(id) {
            while let Some(earlier) = left.next_if(|other| other.from < one.from && !other.meets(&one)) {
                all.push(Compared::new(id, meeting(&last_old, &earlier), Some(earlier)));
            }
            last_new = left.next_if(|other| other.meets(&one)).or(last_new);
            all.push(Compared::new(id, Some(one.clone()), meeting(&last_new, &one)));
            last_old = Some(one);
        }

        all.extend(left.map(|later| Compared::new(id, meeting(&last_old, &later), Some(later))));
    }

    all.sort_by_key(Compared::from);
    all
}

fn meeting(last: &Option<Episode>, one: &Episode) -> Option<Episode> {
    last.clone().filter(|last| last.meets(one))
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
    fn alerts_belong_together_when_they_meet() {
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
            compared.iter().map(|one| (one.id.as_str(), one.from(), one.difference.name())).collect();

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
            |old, new| compare(old, new).iter().map(|one| one.difference.name()).collect::<Vec<_>>();
        assert_eq!(differences(&long, &short), ["moves", "moves", "moves", "appears", "disappears"]);
        assert_eq!(differences(&short, &long), ["moves", "moves", "moves", "disappears", "appears"]);
    }
}
