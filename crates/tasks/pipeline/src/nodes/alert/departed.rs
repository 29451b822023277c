//! The state that an alert keeps of groups that have ended. If a group with the same id comes again, it
//! continues from the level that the topics still have. Alerts that the group inhibited must be released.

use model::{Level, Name, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Most groups that are kept in one shard. If there are more, the older half is dropped.
const GROUPS_MAX: usize = 10_000;

/// State of a group that must outlive it.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Legacy {
    /// The group's id.
    pub group: Name,
    /// The topics or an earlier group with the same id knew its level.
    pub found: bool,
    /// The alert inhibits other alerts.
    pub inhibits: bool,
    /// The last event that the topics got of it has a level other than OK.
    pub open: bool,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct EndedGroups {
    /// For each group id, the last level and when it last triggered. `None` means that the group was OK. This
    /// must be known, because the state that the topics had when the task started is outdated.
    groups: BTreeMap<Name, Option<(Level, Time)>>,
    /// Groups that still inhibit other alerts.
    holding: Vec<Name>,
}

impl EndedGroups {
    /// Adds a group. `known` is its level and when it last triggered, or `None` if it was OK.
    pub fn add(&mut self, legacy: Legacy, known: Option<(Level, Time)>) {
        if legacy.inhibits {
            self.holding.push(legacy.group.clone());
        }
        if known.is_some() || legacy.found {
            self.groups.insert(legacy.group, known);
        }

        if self.groups.len() > GROUPS_MAX {
            let mut times: Vec<Time> = self.groups.values().map(last).collect();
            let (_, &mut middle, _) = times.select_nth_unstable(GROUPS_MAX / 2);
            self.groups.retain(|_, known| last(known) > middle);
        }
    }

    /// One of two levels may be an outdated copy. The lower one may repeat an alert, but suppresses none.
    pub fn copy_levels(&mut self, from: &EndedGroups) {
        for (group, known) in &from.groups {
            self.groups.entry(group.clone()).and_modify(|own| *own = (*own).min(*known)).or_insert(*known);
        }
    }

    pub fn take_holding(&mut self, from: &mut EndedGroups) {
        self.holding.append(&mut from.holding);
    }

    /// Removes and returns the state of a group that has come again.
    pub fn take(&mut self, group: &str) -> Option<Option<(Level, Time)>> {
        self.groups.remove(group)
    }

    pub fn contains(&self, group: &str) -> bool {
        self.groups.contains_key(group)
    }

    pub fn is_empty(&self) -> bool {
        self.groups.is_empty()
    }

    /// Returns the groups that still inhibit other alerts, and clears the list.
    pub fn release_inhibited(&mut self) -> Vec<Name> {
        std::mem::take(&mut self.holding)
    }
}

fn last(known: &Option<(Level, Time)>) -> Time {
    known.map_or(Time::MIN, |(_, time)| time)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn legacy(group: &str, found: bool, inhibits: bool) -> Legacy {
        Legacy { group: group.into(), found, inhibits, open: false }
    }

    #[test]
    fn remembers_what_matters() {
        let mut departed = EndedGroups::default();
        departed.add(legacy("bad", false, true), Some((Level::Critical, 1)));
        departed.add(legacy("well", false, false), None);
        departed.add(legacy("well again", true, false), None);
        assert_eq!(departed.take("bad"), Some(Some((Level::Critical, 1))));
        assert_eq!((departed.take("bad"), departed.take("well")), (None, None));
        assert_eq!(departed.take("well again"), Some(None));
        assert!(departed.is_empty());
        assert_eq!(departed.release_inhibited(), ["bad".into()]);
        assert!(departed.release_inhibited().is_empty());
    }

    #[test]
    fn is_bounded() {
        let mut departed = EndedGroups::default();
        for time in 0..=GROUPS_MAX as i64 {
            departed.add(legacy(&time.to_string(), false, false), Some((Level::Info, time)));
        }
        assert_eq!(departed.groups.len(), GROUPS_MAX / 2);
        assert!(departed.take(&GROUPS_MAX.to_string()).is_some() && departed.take("0").is_none());
    }
}
