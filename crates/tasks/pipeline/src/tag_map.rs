//! The tags of a point as templates see them.

use model::TagSet;
use template::{Element, Map, Value};

/// Tags are not copied, because templates use only one or two of them.
pub(crate) struct TagMap<'a>(pub &'a TagSet);

impl Map for TagMap<'_> {
    fn len(&self) -> usize {
        self.0.len()
    }

    fn get(&self, key: &str) -> Option<Value<'_>> {
        self.0.get(key).map(Value::from)
    }

    fn entry(&self, index: usize) -> Option<(&str, Value<'_>)> {
        self.0.iter().nth(index).map(|(key, value)| (key, Value::from(value)))
    }

    fn element(&self) -> Element {
        Element::Text
    }
}
