//! Lists in the JSON of discovery services. `[{},{}]` takes many times its length when it is parsed, so all lists of a
//! response share a memory limit.

use serde::de::{DeserializeOwned, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use std::cell::Cell;
use std::fmt::{self, Formatter};
use std::marker::PhantomData;

/// Memory limit for the lists of a response.
const LISTS_BYTES_MAX: usize = 32 << 20;

thread_local!(static BYTES_LEFT: Cell<usize> = const { Cell::new(0) });

/// The elements of a list, or the names in an object. `null` has none.
#[derive(Debug)]
pub struct List<T>(pub Vec<T>);

/// Parses a response. All lists in `T` must be a [`List`] for the limit to apply.
pub fn parse<T: DeserializeOwned>(response: &[u8]) -> serde_json::Result<T> {
    BYTES_LEFT.set(LISTS_BYTES_MAX);
    serde_json::from_slice(response)
}

impl<T> Default for List<T> {
    fn default() -> List<T> {
        List(Vec::new())
    }
}

impl<T> List<T> {
    fn push<E: Error>(&mut self, element: T) -> Result<(), E> {
        let before = self.0.capacity();
        self.0.push(element);
        let taken = (self.0.capacity() - before) * size_of::<T>();
        let left = BYTES_LEFT.get().checked_sub(taken);
        BYTES_LEFT
            .set(left.ok_or_else(|| E::custom(format!("its lists take more than {LISTS_BYTES_MAX} bytes")))?);
        Ok(())
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for List<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<List<T>, D::Error> {
        deserializer.deserialize_any(Elements(PhantomData))
    }
}

struct Elements<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for Elements<T> {
    type Value = List<T>;

    fn expecting(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        formatter.write_str("a list")
    }

    fn visit_unit<E: Error>(self) -> Result<List<T>, E> {
        Ok(List::default())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<List<T>, A::Error> {
        let mut list = List::default();
        while let Some(element) = elements.next_element()? {
            list.push(element)?;
        }
        Ok(list)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<List<T>, A::Error> {
        let mut list = List::default();
        while let Some((name, IgnoredAny)) = entries.next_entry()? {
            list.push(name)?;
        }
        Ok(list)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_share_their_memory() {
        for (text, expected) in [("[[1, 2], null, []]", "2 0 0"), ("null", ""), ("[{\"3\": [{}]}]", "1")] {
            let List(lists) = parse::<List<List<u8>>>(text.as_bytes()).expect(text);
            let lengths: Vec<String> = lists.iter().map(|list| list.0.len().to_string()).collect();
            assert_eq!(lengths.join(" "), expected, "{text}");
        }
        // Each inner list allocates capacity for several numbers as soon as it has one.
        let many = format!("[{}[]]", "[1],".repeat(1_000_000));
        let error = parse::<List<List<u64>>>(many.as_bytes()).expect_err("too much");
        assert!(error.to_string().starts_with("its lists take more than 33554432 bytes"), "{error}");
    }
}
