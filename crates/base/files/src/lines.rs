//! Finds the line of a key in a YAML file, for errors that are found after parsing.

use serde::de::{IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_saphyr::Spanned;
use std::fmt;

/// The keys or indexes below a value, each with its line.
#[derive(Debug, Default)]
pub struct Lines(Vec<(String, u64, Lines)>);

impl Lines {
    pub fn of(yaml: &str) -> Lines {
        crate::yaml::parse(yaml).unwrap_or_default()
    }

    /// The line of the last step of `path` that exists.
    pub fn find(&self, path: &[String]) -> Option<u64> {
        let (first, rest) = path.split_first()?;
        let (_, line, below) = self.0.iter().find(|(key, ..)| key == first)?;
        Some(below.find(rest).unwrap_or(*line))
    }
}

impl<'de> Deserialize<'de> for Lines {
    fn deserialize<D: Deserializer<'de>>(yaml: D) -> Result<Lines, D::Error> {
        yaml.deserialize_any(Lines::default())
    }
}

macro_rules! scalars {
    ($($method:ident($type:ty)),*) => {$(
        fn $method<E>(self, _: $type) -> Result<Lines, E> {
            Ok(self)
        }
    )*};
}

impl<'de> Visitor<'de> for Lines {
    type Value = Lines;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Visitor::expecting(&IgnoredAny, f)
    }

    scalars!(visit_bool(bool), visit_i64(i64), visit_u64(u64), visit_i128(i128), visit_u128(u128));
    scalars!(visit_f64(f64), visit_str(&str));

    fn visit_unit<E>(self) -> Result<Lines, E> {
        Ok(self)
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut entries: A) -> Result<Lines, A::Error> {
        while let Some(key) = entries.next_key::<Spanned<String>>()? {
            self.0.push((key.value, key.referenced.line(), entries.next_value()?));
        }
        Ok(self)
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut items: A) -> Result<Lines, A::Error> {
        while let Some(item) = items.next_element::<Spanned<Lines>>()? {
            self.0.push((self.0.len().to_string(), item.referenced.line(), item.value));
        }
        Ok(self)
    }
}
