//! The state that an alert keeps of groups that have ended. If a group with the same id comes again, it
//! continues from the level that the topics still have. Alerts that the group inhibited must be released.

use model::{Level, Name, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Most groups that are kept in one shard. If there are more, the older half is dropped.
const GROUPS_MAX: usize = 10_000;

/// The part of a group's state that must outlive the group.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct RetainedState {
    /// The group's id.
    pub group: Name,
    /// The topics or an earlier group with the same id knew its level.
    pub found: bool,
    /// The alert inhibits other alerts.
    pub inhibits: bool,
    /// The last event that the topics got of the alert has a level other than OK.
    pub open: bool,
}

/// The state of a group's alert when the group ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum LastState {
    Ok,
    Firing { level: Level, triggered: Time },
}

impl LastState {
    fn triggered(&self) -> Time {
        match self {
            LastState::Ok => Time::MIN,
            LastState::Firing { triggered, .. } => *triggered,
        }
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct EndedGroups {
    /// The last state of each group ID. It replaces the state that the topics had when the task started, so
    /// groups that ended OK are kept too.
    groups: BTreeMap<Name, LastState>,
    /// Groups that still inhibit other alerts.
    holding: Vec<Name>,
}

impl EndedGroups {
    pub fn add(&mut self, retained: RetainedState, last: LastState) {
        if retained.inhibits {
            self.holding.push(retained.group.clone());
        }
        if last != LastState::Ok || retained.found {
            self.groups.insert(retained.group, last);
        }

        if self.groups.len() > GROUPS_MAX {
            let mut times: Vec<Time> = self.groups.values().map(LastState::triggered).collect();
            let (_, &mut middle, _) = times.select_nth_unstable(GROUPS_MAX / 2);
            self.groups.retain(|_, last| last.triggered() > middle);
        }
    }

    /// One of two levels may be an outdated copy. The lower one may repeat an alert, but suppresses none.
    pub fn copy_levels(&mut self, from: &EndedGroups) {
        for (group, last) in &from.groups {
            self.groups.entry(group.clone()).and_modify(|own| *own = (*own).min(*last)).or_insert(*last);
        }
    }

    pub fn take_holding(&mut self, from: &mut EndedGroups) {
        self.holding.append(&mut from.holding);
    }

    /// Removes and returns the state of a group that has come again.
    pub fn take(&mut self, group: &str) -> Option<LastState> {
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

#[cfg(test)]
mod tests {
    use super::*;

    fn retained(group: &str, found: bool, inhibits: bool) -> RetainedState {
        RetainedState { group: group.into(), found, inhibits, open: false }
    }

    #[test]
    fn remembers_what_matters() {
        let mut departed = EndedGroups::default();
        let critical = LastState::Firing { level: Level::Critical, triggered: 1 };
        departed.add(retained("bad", false, true), critical);
        departed.add(retained("well", false, false), LastState::Ok);
        departed.add(retained("well again", true, false), LastState::Ok);
        assert_eq!(departed.take("bad"), Some(critical));
        assert_eq!((departed.take("bad"), departed.take("well")), (None, None));
        assert_eq!(departed.take("well again"), Some(LastState::Ok));
        assert!(departed.is_empty());
        assert_eq!(departed.release_inhibited(), ["bad".into()]);
        assert!(departed.release_inhibited().is_empty());
    }

    #[test]
    fn is_bounded() {
        let mut departed = EndedGroups::default();
        for time in 0..=GROUPS_MAX as i64 {
            let last = LastState::Firing { level: Level::Info, triggered: time };
            departed.add(retained(&time.to_string(), false, false), last);
        }
        assert_eq!(departed.groups.len(), GROUPS_MAX / 2);
        assert!(departed.take(&GROUPS_MAX.to_string()).is_some() && departed.take("0").is_none());
    }
}
