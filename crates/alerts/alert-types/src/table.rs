//! A map and a single value that record what must be stored again.

use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;

#[derive(Clone, Debug)]
pub struct Table<K, V> {
    rows: BTreeMap<K, V>,
    changed: BTreeSet<K>,
}

impl<K, V> Default for Table<K, V> {
    fn default() -> Self {
        Table { rows: BTreeMap::new(), changed: BTreeSet::new() }
    }
}

impl<K, V> Deref for Table<K, V> {
    type Target = BTreeMap<K, V>;

    fn deref(&self) -> &BTreeMap<K, V> {
        &self.rows
    }
}

impl<K: Ord + Clone, V> Table<K, V> {
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        self.changed.insert(key.clone());
        self.rows.insert(key, value)
    }

    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let (key, value) = self.rows.remove_entry(key)?;
        self.changed.insert(key);
        Some(value)
    }

    pub fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        let value = self.rows.get_mut(key)?;
        self.changed.insert(key.clone());
        Some(value)
    }

    pub fn get_or_default(&mut self, key: K) -> &mut V
    where
        V: Default,
    {
        self.changed.insert(key.clone());
        self.rows.entry(key).or_default()
    }

    pub fn retain(&mut self, keep: impl Fn(&K, &V) -> bool) {
        let removed = self.rows.extract_if(.., |key, value| !keep(key, value));
        self.changed.extend(removed.map(|(key, _)| key));
    }

    pub fn changed(&self) -> impl Iterator<Item = &K> {
        self.changed.iter()
    }

    /// The keys that were inserted, changed or removed since the last call.
    pub fn take_changed(&mut self) -> impl Iterator<Item = K> + use<K, V> {
        std::mem::take(&mut self.changed).into_iter()
    }
}

#[derive(Clone, Debug, Default)]
pub struct TrackedValue<T> {
    value: T,
    has_changed: bool,
}

impl<T> Deref for TrackedValue<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T> TrackedValue<T> {
    pub fn edit(&mut self) -> &mut T {
        self.has_changed = true;
        &mut self.value
    }

    pub fn take_changed(&mut self) -> bool {
        std::mem::take(&mut self.has_changed)
    }
}
