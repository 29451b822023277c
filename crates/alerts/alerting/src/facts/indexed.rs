//! Collections with an entry for each alert. An event looks its alert up dozens of times, and a tree would compare dozens of IDs
//! for each lookup.

use foldhash::HashMap;
use slab::Slab;
use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::hash::Hash;
use std::ops::RangeBounds;

/// Keys in the order of their first change.
pub type ChangedKeys<K> = indexmap::IndexSet<K, foldhash::fast::RandomState>;

/// A hash map that iterates in the order of its keys.
#[derive(Clone, Debug)]
pub struct IndexedMap<K, V> {
    values: Slab<V>,
    slots: HashMap<K, usize>,
    /// The slots in the order of their keys, so that iterating hashes nothing.
    sorted: BTreeMap<K, usize>,
}

impl<K, V> Default for IndexedMap<K, V> {
    fn default() -> Self {
        IndexedMap { values: Slab::new(), slots: HashMap::default(), sorted: BTreeMap::new() }
    }
}

impl<K: Ord + Hash + Clone, V> IndexedMap<K, V> {
    pub fn len(&self) -> usize {
        self.values.len()
    }

    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    pub fn get<Q: Hash + Eq + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.values.get(*self.slots.get(key)?)
    }

    pub(crate) fn stored_key<Q: Hash + Eq + ?Sized>(&self, key: &Q) -> Option<&K>
    where
        K: Borrow<Q>,
    {
        self.slots.get_key_value(key).map(|(key, _)| key)
    }

    pub(crate) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        self.values.get_mut(*self.slots.get(key)?)
    }

    /// Inserts, replaces or removes a value, and returns the previous one.
    pub(crate) fn set(&mut self, key: &K, value: Option<V>) -> Option<V> {
        let Some(value) = value else { return self.remove(key) };
        if let Some(stored) = self.get_mut(key) {
            return Some(std::mem::replace(stored, value));
        }
        let slot = self.values.insert(value);
        self.slots.insert(key.clone(), slot);
        self.sorted.insert(key.clone(), slot);
        None
    }

    fn remove(&mut self, key: &K) -> Option<V> {
        let before = self.values.remove(self.slots.remove(key)?);
        self.sorted.remove(key);
        if self.len() < self.values.capacity() / 8 {
            let IndexedMap { mut values, sorted, .. } = std::mem::take(self);
            for (key, slot) in sorted {
                self.set(&key, Some(values.remove(slot)));
            }
        }
        Some(before)
    }

    pub fn keys(&self) -> impl Iterator<Item = &K> {
        self.sorted.keys()
    }

    pub(crate) fn range(&self, keys: impl RangeBounds<K>) -> impl Iterator<Item = (&K, &V)> {
        self.sorted.range(keys).map(|(key, slot)| (key, &self.values[*slot]))
    }

    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.range(..)
    }

    pub fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_equals_a_tree_while_it_grows_and_shrinks() {
        let mut map = IndexedMap::default();
        let mut tree = BTreeMap::new();
        for step in 0..590 {
            let key = step * 37 % 100;
            let value = (step / 100 % 3 < 2).then_some(step);
            assert_eq!(map.set(&key, value), tree.remove(&key));
            tree.extend(value.map(|value| (key, value)));
            assert!(map.iter().eq(&tree));
            assert!((0..100).all(|key| map.get(&key) == tree.get(&key)));
        }

        assert!(map.values.capacity() < 100);
    }
}
