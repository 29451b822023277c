//! Levels that a topic has and its alert node has not, because a user resolved the alert, the topic ignored an event, or a
//! shard lost the entry that caused one. The shards give them to the nodes.

use crate::record::Origin;
use crate::{Alert, AlertKey, Facts};
use model::{EventState, Level, Name, Time};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A reset stays until the alert's next event, which may never come. Beyond this number the oldest are dropped.
pub const RESETS_MAX: usize = 10_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reset {
    /// The reset applies to a node whose last event for the alert has this time. With `Time::MIN`, to one
    /// without an event since `begun`.
    pub after: Time,
    pub level: Level,
    /// When the alert left OK.
    pub begun: Time,
    /// The index of the command that made it.
    index: u64,
}

pub type Resets = BTreeMap<AlertKey, Reset>;

/// The key of a reset that applies to every task with this alert ID. Before cluster version 5, all resets do.
pub fn for_all_tasks(topic: &Name, id: &Name) -> AlertKey {
    AlertKey { topic: topic.clone(), id: id.clone(), task: Name::default() }
}

fn of_topic<'a>(resets: &'a Resets, topic: &'a str) -> impl Iterator<Item = (&'a AlertKey, &'a Reset)> {
    let from_topic = resets.range(for_all_tasks(&topic.into(), &Name::default())..);
    from_topic.take_while(move |(key, _)| *key.topic == *topic)
}

/// The resets in a topic that apply to a task. An ID can have two: one [`for_all_tasks`], followed by the task's own.
pub fn of_task<'a>(
    resets: &'a Resets,
    topic: &'a str,
    task: &'a str,
) -> impl Iterator<Item = (&'a AlertKey, &'a Reset)> {
    of_topic(resets, topic).filter(move |(key, _)| key.task.is_empty() || *key.task == *task)
}

#[derive(Clone, Debug, Default)]
pub struct PendingResets {
    resets: Arc<Resets>,
    pub changed: BTreeSet<AlertKey>,
}

impl Reset {
    /// Makes the node, whose last event has the time `after`, continue from a topic's state.
    pub fn to(state: Option<&EventState>, after: Time, index: u64) -> Reset {
        let (level, begun) = state.map_or((Level::Ok, after), |state| (state.level, state.begun()));
        Reset { after, level, begun, index }
    }

    /// Whether it only repeats the alert's last event, for a node that may have lost it.
    pub fn repeats(&self, alert: &Alert) -> bool {
        is_from_node(alert) && self.after == alert.state.time && self.index > alert.revision
    }
}

/// Whether the record is that of an alert node's event.
fn is_from_node(alert: &Alert) -> bool {
    matches!(alert.origin, Origin::Reported | Origin::Silent) && !alert.source.node.is_empty()
}

impl Facts {
    /// The record that a reset was made from.
    pub fn alert_of_reset(&self, key: &AlertKey) -> Option<&Alert> {
        if key.task.is_empty() { self.topics.latest(&key.topic, &key.id) } else { self.topics.by_key(key) }
    }

    /// When an alert's node had its last event. A pending reset knows that better than the record, which it has replaced.
    pub(crate) fn last_event_time(&self, key: &AlertKey, firing: &Alert) -> Time {
        let Some(pending) = self.resets.get(key) else { return firing.state.time };

        // This alert is firing, so a reset to OK stems from another task's alert with its ID.
        let is_of_another_task = pending.level == Level::Ok;
        if is_of_another_task { firing.state.time } else { pending.after }
    }

    pub(crate) fn put_reset(&mut self, key: AlertKey, reset: Reset) {
        // Any other task may have continued the alert of a stopped one.
        let is_for_one_task = !self.scripts.is_stopped(&key.task);
        let key = if is_for_one_task { key } else { for_all_tasks(&key.topic, &key.id) };
        self.resets.put(key, reset);
    }

    /// [Repeats](Reset::repeats) the last events of the alerts whose levels have changed since a time of the cluster's clock.
    /// Records do not name their shards, so this includes events that the nodes still have and will ignore.
    pub fn reset_changed_since(&mut self, since: Time) {
        let mut changed = Vec::new();
        for (topic, _) in self.topics.iter() {
            for id in self.topics.ids(topic) {
                for alert in self.topics.with_id(topic, &id) {
                    if alert.phase.since >= since && is_from_node(alert) {
                        changed.push((AlertKey::new(topic, &id, alert), alert));
                    }
                }
            }
        }

        // Pending resets are newer than these events, and must not be replaced.
        changed.retain(|(key, _)| self.resets.get(key).is_none());
        changed.sort_by_key(|(key, alert)| (alert.phase.since, key.clone()));

        for (key, alert) in changed.into_iter().rev().take(RESETS_MAX / 2) {
            self.resets.put(key, Reset::to(Some(&*alert.state), alert.state.time, self.revision));
        }
    }
}

impl PendingResets {
    /// The pointer changes whenever the content does, for as long as the caller keeps it.
    pub fn all(&self) -> &Arc<Resets> {
        &self.resets
    }

    /// The reset of an alert's task, or else the one for all tasks.
    pub fn get(&self, alert: &AlertKey) -> Option<&Reset> {
        self.resets.get(alert).or_else(|| self.resets.get(&for_all_tasks(&alert.topic, &alert.id)))
    }

    pub fn put(&mut self, key: AlertKey, reset: Reset) {
        self.changed.insert(key.clone());
        Arc::make_mut(&mut self.resets).insert(key, reset);

        if self.resets.len() > RESETS_MAX {
            let mut by_age: Vec<_> =
                self.resets.iter().map(|(key, reset)| (reset.index, key.clone())).collect();
            by_age.sort_unstable();
            for (_, key) in by_age.into_iter().take(RESETS_MAX / 10) {
                self.remove(&key);
            }
        }
    }

    /// Replaces the resets of all tasks with an ID.
    pub(crate) fn replace_all(&mut self, topic: &Name, id: &Name, reset: Reset) {
        let key = for_all_tasks(topic, id);
        let later = self.resets.range(key.clone()..).map(|(other, _)| other);
        let with_id = later.take_while(|other| other.topic == *topic && other.id == *id);
        for other in with_id.cloned().collect::<Vec<_>>() {
            self.remove(&other);
        }

        self.put(key, reset);
    }

    fn remove(&mut self, key: &AlertKey) {
        // `make_mut` changes the pointer, which makes the shards log all resets again.
        if self.resets.contains_key(key) {
            Arc::make_mut(&mut self.resets).remove(key);
            self.changed.insert(key.clone());
        }
    }

    /// Removes the resets that apply to an alert.
    pub fn clear_alert(&mut self, alert: &AlertKey) {
        if !self.resets.is_empty() {
            self.remove(alert);
            self.remove(&for_all_tasks(&alert.topic, &alert.id));
        }
    }

    /// Removes the resets that [`of_task`] lists.
    pub(crate) fn clear_task(&mut self, topic: &str, task: &str) {
        let keys: Vec<AlertKey> = of_task(&self.resets, topic, task).map(|(key, _)| key.clone()).collect();
        for key in keys {
            self.remove(&key);
        }
    }

    pub fn clear_topic(&mut self, topic: &str) {
        let keys: Vec<AlertKey> = of_topic(&self.resets, topic).map(|(key, _)| key.clone()).collect();
        for key in keys {
            self.remove(&key);
        }
    }

    pub fn rename_topic(&mut self, from: &Name, to: &Name) {
        for (key, reset) in of_topic(&self.resets.clone(), from) {
            self.remove(key);
            self.put(AlertKey { topic: to.clone(), ..key.clone() }, *reset);
        }
    }

    pub(crate) fn rename_task(&mut self, from: &Name, to: &Name) {
        for (key, reset) in self.resets.clone().iter().filter(|(key, _)| key.task == *from) {
            self.remove(key);
            self.put(AlertKey { task: to.clone(), ..key.clone() }, *reset);
        }
    }
}
