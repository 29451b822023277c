//! Owns the lists and maps that functions build during one rendering, because values only borrow them.

use std::borrow::Cow;
use std::collections::BTreeMap;

use typed_arena::Arena;

use crate::budget::{BYTES_PER_STEP, Budget};
use crate::value::{Element, List, Map, Value};

/// Everything in it stays in memory until the end of the rendering, and is charged to its budget.
pub struct Collections<'a> {
    budget: &'a Budget,
    lists: Arena<BuiltList<'a>>,
    maps: Arena<BuiltMap<'a>>,
    custom_lists: Arena<Box<dyn List>>,
    custom_maps: Arena<Box<dyn Map>>,
}

impl<'a> Collections<'a> {
    pub(crate) fn new(budget: &'a Budget) -> Collections<'a> {
        Collections {
            budget,
            lists: Arena::new(),
            maps: Arena::new(),
            custom_lists: Arena::new(),
            custom_maps: Arena::new(),
        }
    }

    pub fn budget(&self) -> &'a Budget {
        self.budget
    }

    /// `type_name` is the list's type in Go.
    pub fn list(&'a self, type_name: &'static str, items: Vec<Value<'a>>) -> Value<'a> {
        let bytes: usize = items.iter().map(bytes_kept).sum();
        self.budget.add(bytes / BYTES_PER_STEP);
        Value::list(self.lists.alloc(BuiltList { type_name, items }))
    }

    /// A `map[string]interface {}`.
    pub fn map(&'a self, entries: BTreeMap<String, Value<'a>>) -> Value<'a> {
        let bytes: usize = entries.iter().map(|(key, value)| key.len() + bytes_kept(value)).sum();
        self.budget.add(bytes / BYTES_PER_STEP);
        Value::Map(self.maps.alloc(BuiltMap(entries.into_iter().collect())))
    }

    /// A list of the extension's own type. The caller charges for long strings in it.
    pub fn custom_list(&'a self, list: impl List + 'static) -> Value<'a> {
        self.budget.add(list.len());
        Value::list(&**self.custom_lists.alloc(Box::new(list)))
    }

    /// A map of the extension's own type. The caller charges for long strings in it.
    pub fn custom_map(&'a self, map: impl Map + 'static) -> Value<'a> {
        self.budget.add(map.len());
        Value::Map(&**self.custom_maps.alloc(Box::new(map)))
    }
}

/// An element takes about half a step, without the text that it owns.
fn bytes_kept(value: &Value<'_>) -> usize {
    match value {
        Value::Str(Cow::Owned(text)) | Value::Safe(_, Cow::Owned(text)) => BYTES_PER_STEP / 2 + text.len(),
        _ => BYTES_PER_STEP / 2,
    }
}

/// Returns an element without copying its text, so that reading it needs no charge.
fn borrowed<'v>(value: &'v Value<'_>) -> Value<'v> {
    match value {
        Value::Str(text) => Value::Str(Cow::Borrowed(text)),
        Value::Safe(content, text) => Value::Safe(*content, Cow::Borrowed(text)),
        other => other.clone(),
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
        self.items.as_slice().get(index).map(borrowed)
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
        let index = self.0.binary_search_by(|(name, _)| name.as_str().cmp(key)).ok()?;
        Some(borrowed(&self.0[index].1))
    }

    fn entry(&self, index: usize) -> Option<(&str, Value<'_>)> {
        self.0.as_slice().get(index).map(|(key, value)| (key.as_str(), borrowed(value)))
    }

    fn element(&self) -> Element {
        Element::Any
    }
}
