//! Owns the lists and maps that functions build during one rendering, because values only borrow them.

use std::collections::BTreeMap;

use typed_arena::Arena;

use crate::value::{Element, List, Map, Value};

#[derive(Default)]
pub struct Collections<'a> {
    lists: Arena<BuiltList<'a>>,
    maps: Arena<BuiltMap<'a>>,
}

impl<'a> Collections<'a> {
    /// `type_name` is the list's type in Go.
    pub fn list(&'a self, type_name: &'static str, items: Vec<Value<'a>>) -> Value<'a> {
        Value::list(self.lists.alloc(BuiltList { type_name, items }))
    }

    /// A `map[string]interface {}`.
    pub fn map(&'a self, entries: BTreeMap<String, Value<'a>>) -> Value<'a> {
        Value::Map(self.maps.alloc(BuiltMap(entries.into_iter().collect())))
    }
}

struct BuiltList<'a> {
    type_name: &'static str,
    items: Vec<Value<'a>>,
}

impl List for BuiltList<'_> {
    fn len(&self) -> usize {
        self.items.len()
    }

    fn get(&self, index: usize) -> Option<Value<'_>> {
        List::get(&self.items, index)
    }

    fn type_name(&self) -> &str {
        self.type_name
    }
}

/// Sorted by key.
struct BuiltMap<'a>(Vec<(String, Value<'a>)>);

impl Map for BuiltMap<'_> {
    fn len(&self) -> usize {
        self.0.len()
    }

    fn get(&self, key: &str) -> Option<Value<'_>> {
        self.0.iter().find(|(name, _)| name == key).map(|(_, value)| value.clone())
    }

    fn entry(&self, index: usize) -> Option<(&str, Value<'_>)> {
        self.0.get(index).map(|(key, value)| (key.as_str(), value.clone()))
    }

    fn element(&self) -> Element {
        Element::Any
    }
}
