//! Reads lists in JSON one element after the other. A list of short elements would take many times the memory of its text.

use crate::Error;
use crate::error::shown;
use serde::de::{Deserialize, Deserializer, SeqAccess, Visitor};
use serde_json::value::RawValue;
use std::fmt;
use std::str::FromStr;

/// A number, which may be written as a string.
#[derive(Clone, Copy, Debug, Default)]
pub struct Number<T>(pub T);

impl<'de, T: FromStr> Deserialize<'de> for Number<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Number<T>, D::Error> {
        let text = <&RawValue>::deserialize(deserializer)?.get().trim_matches('"');
        let number = text.parse().map(Number);
        number.map_err(|_| serde::de::Error::custom(format!("{} is not a number in range", shown(text))))
    }
}

/// Longest element that is read into a structure, which may take several times the memory of its text.
const ELEMENT_BYTES_MAX: usize = 1 << 20;

/// Fails when a point is too long to be read into a structure.
pub fn check_length(point: &str) -> Result<(), Error> {
    if point.len() > ELEMENT_BYTES_MAX {
        return Err(Error::Rejected(format!("a point has more than {ELEMENT_BYTES_MAX} bytes of JSON")));
    }
    Ok(())
}

/// Calls `visit` with the text of every element of a list.
pub fn elements<'a>(list: &'a str, visit: impl FnMut(&'a str) -> Result<(), Error>) -> Result<(), Error> {
    let mut elements = Elements { visit, failed: None };
    let mut json = serde_json::Deserializer::from_str(list);
    let read = json.deserialize_seq(&mut elements).and_then(|()| json.end());
    match elements.failed {
        Some(error) => Err(error),
        None => read.map_err(|error| Error::new(format!("invalid JSON: {error}"))),
    }
}

struct Elements<F> {
    visit: F,
    /// The error of `visit`, which serde cannot carry.
    failed: Option<Error>,
}

impl<'a, F: FnMut(&'a str) -> Result<(), Error>> Visitor<'a> for &mut Elements<F> {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a list")
    }

    fn visit_seq<A: SeqAccess<'a>>(self, mut list: A) -> Result<(), A::Error> {
        while let Some(element) = list.next_element::<&'a RawValue>()? {
            if let Err(error) = (self.visit)(element.get()) {
                self.failed = Some(error);
                return Err(serde::de::Error::custom("refused"));
            }
        }
        Ok(())
    }
}
