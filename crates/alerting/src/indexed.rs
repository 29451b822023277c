//! Collections with an entry for each alert. An event looks its alert up dozens of times, and a tree would compare dozens of IDs
//! for each lookup.

use foldhash::HashMap;
use std::borrow::Borrow;
use std::collections::BTreeSet;
use std::hash::Hash;
use std::ops::RangeBounds;

/// Keys in the order of their first change.
pub type Changed<K> = indexmap::IndexSet<K, foldhash::fast::RandomState>;

/// A hash map that iterates in the order of its keys.
#[derive(Clone, Debug)]
pub struct IndexedMap<K, V> {
    values: HashMap<K, V>,
    keys: BTreeSet<K>,
}

impl<K, V> Default for IndexedMap<K, V> {
    fn default() -> Self {
        IndexedMap { values: HashMap::default(), keys: BTreeSet::new() }
    }
}

impl<K: Ord + Hash + Clone, V> IndexedMap<K, V> {
    pub fn len(&self) -> usize {
        self.keys.len()
    }

    pub fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    pub fn get<Q: Hash + Eq + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.values.get(key)
    }

    pub(crate) fn stored_key<Q: Hash + Eq + ?Sized>(&self, key: &Q) -> Option<&K>
    where
        K: Borrow<Q>,
    {
        self.values.get_key_value(key).map(|(key, _)| key)
    }

    pub(crate) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        self.values.get_mut(key)
    }

    /// Inserts, replaces or removes a value, and returns the previous one.
    pub(crate) fn set(&mut self, key: &K, value: Option<V>) -> Option<V> {
        let Some(value) = value else { return self.remove(key) };
        let before = self.values.insert(key.clone(), value);
        if before.is_none() {
            self.keys.insert(key.clone());
        }
        before
    }

    fn remove(&mut self, key: &K) -> Option<V> {
        let before = self.values.remove(key)?;
        self.keys.remove(key);
        if self.len() < self.values.capacity() / 8 {
            self.values.shrink_to_fit();
        }
        Some(before)
    }

    pub fn keys(&self) -> impl Iterator<Item = &K> {
        self.keys.iter()
    }

    pub(crate) fn range(&self, keys: impl RangeBounds<K>) -> impl Iterator<Item = (&K, &V)> {
        self.keys.range(keys).map(|key| (key, &self.values[key]))
    }

    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.range(..)
    }

    pub fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }
}
