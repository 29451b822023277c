//! Levels that a topic has and its alert node has not, because a user resolved the alert or the topic ignored an event. The
//! shards give them to the nodes.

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
