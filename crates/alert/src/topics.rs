//! All topics, and what concerns several of them.

use crate::{Inhibitors, Silences, Topic, UnsettledAlerts};
use model::{Event, Identity, Level, Name, Time};
use std::collections::BTreeMap;
use std::ops::Bound;

/// All topics, the inhibitors, and the last event that was taken from each shard.
#[derive(Clone, Debug, Default)]
pub struct Topics {
    topics: BTreeMap<Name, Topic>,
    taken: BTreeMap<u32, Identity>,
    /// By shard and task, the last event that was taken before earlier ones of other tasks.
    pub ahead: BTreeMap<u32, BTreeMap<Name, Identity>>,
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

    /// The last event taken of each shard.
    pub fn taken(&self) -> impl Iterator<Item = &Identity> {
        self.taken.values()
    }

    pub fn taken_of(&self, shard: u32) -> Option<Identity> {
        self.taken.get(&shard).copied()
    }

    /// Takes events of a shard behind `index` again. Returns false when none was taken.
    pub fn forget_taken_behind(&mut self, shard: u32, index: u64) -> bool {
        let ahead = self.ahead.get_mut(&shard).into_iter().flat_map(BTreeMap::values_mut);
        let later = self.taken.get_mut(&shard).into_iter().chain(ahead).filter(|taken| taken.index > index);
        later.map(|taken| *taken = Identity { shard, index, sequence: u32::MAX }).count() > 0
    }

    /// The last log entry of a shard from which an event was taken; 0 if there is none.
    pub fn last_taken_index(&self, shard: u32) -> u64 {
        let ahead = self.ahead.get(&shard).into_iter().flat_map(BTreeMap::values);
        self.taken.get(&shard).into_iter().chain(ahead).map(|taken| taken.index).max().unwrap_or(0)
    }

    pub fn is_taken(&self, event: &Event) -> bool {
        let shard = event.identity.shard;
        let ahead = self.ahead.get(&shard).and_then(|tasks| tasks.get(&event.task));
        self.taken.get(&shard).max(ahead) >= Some(&event.identity)
    }

    /// Drops the marks of the tasks that the shard's own mark has reached. Returns false if there were none.
    pub fn prune_ahead(&mut self, shard: u32) -> bool {
        let Some(tasks) = self.ahead.get_mut(&shard) else { return false };
        let before = tasks.len();
        tasks.retain(|_, last| self.taken.get(&shard) < Some(last));
        let has_pruned = tasks.len() < before;
        if tasks.is_empty() {
            self.ahead.remove(&shard);
        }
        has_pruned
    }

    /// Marks an event and all earlier ones of its shard as taken. Returns false when it was taken before.
    pub fn take(&mut self, identity: Identity) -> bool {
        let new = self.taken.get(&identity.shard).is_none_or(|last| *last < identity);
        if new {
            self.taken.insert(identity.shard, identity);
        }
        new
    }
}
