//! Levels that a topic has and its alert node has not, because a user resolved the alert or the topic ignored an event. The
//! shards give them to the nodes.

use crate::Catalog;
use crate::key::Key;
use alert::AlertKey;
use model::{Level, Name, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A reset stays until the alert's next event, which may never come. Beyond this number the oldest are dropped.
pub const RESETS_MAX: usize = 10_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reset {
    /// It applies to a node whose last event for the alert has this time.
    pub after: Time,
    pub level: Level,
    /// When the alert left OK.
    pub begun: Time,
    /// The index of the command that made it.
    index: u64,
}

pub type Resets = BTreeMap<AlertKey, Reset>;

impl Catalog {
    /// The pointer changes whenever the content does, for as long as the caller keeps it.
    pub fn resets(&self) -> &Arc<Resets> {
        &self.resets
    }

    /// Has the node, whose last event has the time `after`, continue from the state in the topic.
    pub(crate) fn reset_node(&mut self, topic: &Name, id: &Name, after: Time) {
        let state = self.topics.get(topic).and_then(|topic| topic.event(id));
        let (level, begun) = state.map_or((Level::Ok, after), |state| (state.level, state.begun()));
        self.put_reset(topic, id, Reset { after, level, begun, index: self.applied });
    }

    /// Resets the node of an alert whose last event the topic has ignored, once all backfilled points are processed.
    pub(crate) fn reset_if_ignored(&mut self, topic: &Name, id: &Name) {
        let ignored = self.unsettled().get(topic, id).and_then(|unsettled| unsettled.ignored);
        if let Some((level, time)) = ignored.filter(|_| self.topics.rejoining.is_empty())
            && level.max(self.topics.level(topic, id)) != Level::Ok
        {
            self.reset_node(topic, id, time);
        }
    }

    pub(crate) fn put_reset(&mut self, topic: &Name, id: &Name, reset: Reset) {
        Arc::make_mut(&mut self.resets).insert((topic.clone(), id.clone()), reset);
        self.dirty.insert(Key::Reset(topic.clone(), id.clone()));
        if self.resets.len() > RESETS_MAX {
            let mut by_age: Vec<_> =
                self.resets.iter().map(|(key, reset)| (reset.index, key.clone())).collect();
            by_age.sort_unstable();
            for (_, (topic, id)) in by_age.into_iter().take(RESETS_MAX / 10) {
                self.take_reset(&topic, &id);
            }
        }
    }

    pub(crate) fn take_reset(&mut self, topic: &Name, id: &Name) -> Option<Reset> {
        let key = (topic.clone(), id.clone());
        self.resets.get(&key)?;
        self.dirty.insert(Key::Reset(topic.clone(), id.clone()));
        Arc::make_mut(&mut self.resets).remove(&key)
    }

    /// The ids of a topic's alerts that have a reset.
    pub(crate) fn resets_of(&self, topic: &Name) -> Vec<Name> {
        let from = self.resets.range((topic.clone(), Name::from(""))..);
        from.take_while(|((of, _), _)| of == topic).map(|((_, id), _)| id.clone()).collect()
    }
}
