//! A member that was alone has told receivers of alerts. While its points come in, the cluster finds the same alerts again, and
//! must not tell them twice.

use model::{Event, Level, Name, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Stands in the place of a silence for events that a member that was alone has told of.
pub const HEALING: &str = "healing";

/// The last that receivers heard of an event id of a topic.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heard {
    /// The member that told them.
    pub member: u64,
    pub level: Level,
    /// The time of that event. Older ones are no news.
    pub time: Time,
    /// It counts until then, by the proposers' clocks: the member may not come back.
    pub until: Time,
}

/// By topic and event id.
#[derive(Clone, Debug, Default)]
pub struct HeardEvents(BTreeMap<(Name, Name), Heard>);

impl HeardEvents {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn get(&self, topic: &Name, id: &Name) -> Option<&Heard> {
        self.0.get(&(topic.clone(), id.clone()))
    }

    /// Of two members that were alone the later event counts.
    pub fn put(&mut self, topic: &Name, id: &Name, heard: Heard) {
        let known = self.0.entry((topic.clone(), id.clone())).or_insert_with(|| heard.clone());
        if known.time <= heard.time {
            *known = heard;
        }
    }

    pub fn remove(&mut self, topic: &Name, id: &Name) -> Option<Heard> {
        self.0.remove(&(topic.clone(), id.clone()))
    }

    /// Sorted by topic and event id.
    pub fn iter(&self) -> impl Iterator<Item = (&Name, &Name, &Heard)> {
        self.0.iter().map(|((topic, id), heard)| (topic, id, heard))
    }

    /// Forgets what a newer event replaces. Returns true if there was something.
    pub(crate) fn replace(&mut self, topic: &Name, event: &Event) -> bool {
        if self.0.is_empty() {
            return false;
        }
        let key = (topic.clone(), event.state.id.as_str().into());
        let is_older = self.0.get(&key).is_some_and(|heard| heard.time < event.state.time);
        is_older && self.0.remove(&key).is_some()
    }
}
