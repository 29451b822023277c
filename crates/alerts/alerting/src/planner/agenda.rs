//! When each group must be planned again: at a time, or when something changes that its last plan waited for.

use crate::Hold;
use crate::log::GroupKey;
use crate::plan::Reason;
use alert_types::EventKey;
use model::Time;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Trigger {
    Hold(Hold),
    Alert(EventKey),
}

/// The planner's record of a group's last plan.
#[derive(Clone, Debug, Default)]
pub struct Watch {
    pub due: Option<Time>,
    pub triggers: Vec<Trigger>,
    pub reason: Reason,
    /// The number of held alerts, except for unconfirmed ones.
    pub held: usize,
    /// When the first hold may end by the clock.
    pub held_until: Option<Time>,
    /// See [`crate::plan::Context::released`].
    pub released: Option<Time>,
    /// The group has not been planned since this member became its owner.
    pub is_inherited: bool,
}

impl Watch {
    pub fn is_held(&self) -> bool {
        self.triggers.iter().any(|trigger| matches!(trigger, Trigger::Hold(_)))
    }
}

#[derive(Debug, Default)]
pub struct Agenda {
    watches: BTreeMap<GroupKey, Watch>,
    by_time: BTreeSet<(Time, GroupKey)>,
    by_trigger: BTreeMap<Trigger, BTreeSet<GroupKey>>,
}

impl Agenda {
    pub fn get(&self, key: &GroupKey) -> Option<&Watch> {
        self.watches.get(key)
    }

    pub fn keys(&self) -> impl Iterator<Item = &GroupKey> {
        self.watches.keys()
    }

    pub fn next(&self) -> Option<Time> {
        self.by_time.first().map(|(due, _)| *due)
    }

    pub fn due(&self, now: Time) -> impl Iterator<Item = &GroupKey> {
        self.by_time.iter().take_while(move |(due, _)| *due <= now).map(|(_, key)| key)
    }

    pub fn waiting_for(&self, trigger: &Trigger) -> Vec<GroupKey> {
        self.by_trigger.get(trigger).into_iter().flatten().cloned().collect()
    }

    /// Makes a group due no later than `at`.
    pub fn wake(&mut self, key: &GroupKey, at: Time) -> &mut Watch {
        let watch = self.watches.entry(key.clone()).or_default();
        if watch.due.is_none_or(|due| due > at) {
            if let Some(due) = watch.due.replace(at) {
                self.by_time.remove(&(due, key.clone()));
            }
            self.by_time.insert((at, key.clone()));
        }
        watch
    }

    pub fn take(&mut self, key: &GroupKey) -> Watch {
        let watch = self.watches.remove(key).unwrap_or_default();
        if let Some(due) = watch.due {
            self.by_time.remove(&(due, key.clone()));
        }

        for trigger in &watch.triggers {
            if self.by_trigger.get_mut(trigger).is_some_and(|keys| keys.remove(key) && keys.is_empty()) {
                self.by_trigger.remove(trigger);
            }
        }
        watch
    }

    /// The group must be taken out.
    pub fn put(&mut self, key: &GroupKey, watch: Watch) {
        self.by_time.extend(watch.due.map(|due| (due, key.clone())));
        for trigger in &watch.triggers {
            self.by_trigger.entry(trigger.clone()).or_default().insert(key.clone());
        }
        self.watches.insert(key.clone(), watch);
    }
}
