//! Levels that a topic has and its alert node has not, because a user resolved the alert, the topic ignored an event, or a
//! shard lost the entry that caused one. The shards give them to the nodes.

use crate::record::Origin;
use crate::{Alert, Alerting};
use alert_types::EventKey;
use model::{EventState, Level, Name, Time};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A reset stays until the alert's next event, which may never come. Beyond this number the oldest are dropped.
pub const RESETS_MAX: usize = 10_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reset {
    /// It applies to a node whose last event for the alert has this time. With `Time::MIN`, to one without an event since `begun`.
    pub after: Time,
    pub level: Level,
    /// When the alert left OK.
    pub begun: Time,
    /// The index of the command that made it.
    index: u64,
}

pub type Resets = BTreeMap<EventKey, Reset>;

#[derive(Clone, Debug, Default)]
pub struct PendingResets {
    resets: Arc<Resets>,
    pub changed: BTreeSet<EventKey>,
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

impl Alerting {
    /// [Repeats](Reset::repeats) the last events of the alerts whose levels have changed since a time of the cluster's clock.
    /// Records do not name their shards, so this includes events that the nodes still have and will ignore.
    pub fn reset_changed_since(&mut self, since: Time) {
        let mut changed = Vec::new();
        for (topic, _) in self.topics.iter() {
            for id in self.topics.ids(topic) {
                let Some(alert) = self.topics.latest(topic, &id) else { continue };
                if alert.phase.since >= since && is_from_node(alert) {
                    changed.push(((topic.clone(), id), alert));
                }
            }
        }

        // Pending resets are newer than these events, and must not be replaced.
        changed.retain(|(key, _)| !self.resets.all().contains_key(key));
        changed.sort_by_key(|(key, alert)| (alert.phase.since, key.clone()));

        for ((topic, id), alert) in changed.into_iter().rev().take(RESETS_MAX / 2) {
            self.resets.put(&topic, &id, Reset::to(Some(&*alert.state), alert.state.time, self.revision));
        }
    }
}

impl PendingResets {
    /// The pointer changes whenever the content does, for as long as the caller keeps it.
    pub fn all(&self) -> &Arc<Resets> {
        &self.resets
    }

    pub fn put(&mut self, topic: &Name, id: &Name, reset: Reset) {
        Arc::make_mut(&mut self.resets).insert((topic.clone(), id.clone()), reset);
        self.changed.insert((topic.clone(), id.clone()));
        if self.resets.len() > RESETS_MAX {
            let mut by_age: Vec<_> =
                self.resets.iter().map(|(key, reset)| (reset.index, key.clone())).collect();
            by_age.sort_unstable();
            for (_, (topic, id)) in by_age.into_iter().take(RESETS_MAX / 10) {
                self.take(&topic, &id);
            }
        }
    }

    pub fn take(&mut self, topic: &Name, id: &Name) -> Option<Reset> {
        let key = (topic.clone(), id.clone());
        self.resets.get(&key)?;
        self.changed.insert((topic.clone(), id.clone()));
        Arc::make_mut(&mut self.resets).remove(&key)
    }

    /// The ids of a topic's alerts that have a reset.
    pub fn of_topic(&self, topic: &Name) -> Vec<Name> {
        let from = self.resets.range((topic.clone(), Name::from(""))..);
        from.take_while(|((name, _), _)| name == topic).map(|((_, id), _)| id.clone()).collect()
    }
}
