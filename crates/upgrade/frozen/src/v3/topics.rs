//! All topics, and what concerns several of them.

use super::*;

/// All topics, the inhibitors, and the last event that was taken from each shard.
#[derive(Clone, Debug, Default)]
pub struct Topics {
    topics: BTreeMap<Name, Topic>,
    pub marks: Marks,
    pub inhibitors: Inhibitors,
    pub silences: Silences,
    pub unsettled: UnsettledAlerts,
    /// The members that are backfilling points after their isolation, and until when that is assumed without news of them.
    /// The reconciler sets that time after each merge, because the member's own clock may differ.
    pub rejoining: BTreeMap<u64, Option<Time>>,
}

impl Topics {
    /// Sorted by name, closed topics included.
    pub fn iter(&self) -> impl Iterator<Item = (&Name, &Topic)> {
        self.topics.iter()
    }

    /// The names that begin with `prefix`, sorted.
    pub fn names_with_prefix<'t>(&'t self, prefix: &'t str) -> impl Iterator<Item = &'t Name> {
        let from = self.topics.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
        from.map(|(name, _)| name).take_while(move |name| name.starts_with(prefix))
    }

    pub fn get(&self, name: &str) -> Option<&Topic> {
        self.topics.get(name)
    }

    /// Memory of all events, about.
    pub fn bytes(&self) -> usize {
        self.topics.values().map(Topic::bytes).sum()
    }

    /// Forgets the oldest events of the largest topic. Returns its name, and their ids.
    pub fn forget_oldest(&mut self) -> Option<(Name, Vec<Name>)> {
        let (name, topic) = self.topics.iter_mut().max_by_key(|(_, topic)| topic.bytes())?;
        Some((name.clone(), topic.forget_oldest()))
    }

    /// Creates the topic when it does not exist.
    pub fn entry(&mut self, name: &Name) -> &mut Topic {
        self.topics.entry(name.clone()).or_default()
    }

    pub fn get_mut(&mut self, name: &str) -> Option<&mut Topic> {
        self.topics.get_mut(name)
    }

    pub fn remove(&mut self, name: &str) -> Option<Topic> {
        self.topics.remove(name)
    }

    pub fn insert(&mut self, name: Name, topic: Topic) {
        self.topics.insert(name, topic);
    }

    /// The level of an alert in a topic. An unknown alert is OK.
    pub fn level(&self, topic: &str, id: &str) -> Level {
        self.get(topic).and_then(|topic| topic.event(id)).map_or(Level::Ok, |state| state.level)
    }
}
