//! Lists in which few values repeat, like the tags of waiting points. In memory equal items share a
//! value, and a checkpoint has it once: `#[serde(with = "crate::repeated")]`.

use hashbrown::HashMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error};
use std::hash::Hash;

/// The distinct values of a list, and the index of each item's value.
pub fn split<'a, T: Eq + Hash>(items: impl IntoIterator<Item = &'a T>) -> (Vec<&'a T>, Vec<u32>) {
    let mut places: HashMap<&T, u32> = HashMap::new();
    let mut values = Vec::new();
    let place = |item| {
        *places.entry(item).or_insert_with(|| {
            values.push(item);
            values.len() as u32 - 1
        })
    };
    let places = items.into_iter().map(place).collect();
    (values, places)
}

/// Reverses [`split`]. `None` if an index has no value.
pub fn join<T: Clone, L: FromIterator<T>>(values: &[T], places: &[u32]) -> Option<L> {
    places.iter().map(|&place| values.get(place as usize).cloned()).collect()
}

pub fn serialize<'a, T, L, S>(items: &'a L, serializer: S) -> Result<S::Ok, S::Error>
where
    T: Eq + Hash + Serialize + 'a,
    &'a L: IntoIterator<Item = &'a T>,
    S: Serializer,
{
    split(items).serialize(serializer)
}

pub fn deserialize<'de, T, L, D>(deserializer: D) -> Result<L, D::Error>
where
    T: Clone + Deserialize<'de>,
    L: IntoIterator<Item = T> + FromIterator<T>,
    D: Deserializer<'de>,
{
    let (values, places): (Vec<T>, Vec<u32>) = Deserialize::deserialize(deserializer)?;
    join(&values, &places).ok_or_else(|| D::Error::custom("an item of a list has a value that was not saved"))
}
