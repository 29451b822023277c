//! The schema of a test file, with source locations for errors.

use serde::Deserialize;
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer, StrDeserializer};
use serde::de::{Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};
use serde_saphyr::{Location, Spanned};
use std::collections::BTreeMap;
use std::fmt;
use std::marker::PhantomData;

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct File {
    /// A path relative to the test file's directory.
    #[serde(alias = "template")]
    pub script: Spanned<String>,
    #[serde(default)]
    pub vars: BTreeMap<String, Value>,
    pub dbrp: Option<Spanned<Many<String>>>,
    /// Files that define handlers of topics.
    pub handlers: Option<Spanned<Many<String>>>,
    /// A routing tree.
    pub routes: Option<Spanned<String>>,
    /// The content for `sideload` nodes: a directory, or paths with values.
    pub sideload: Option<Value>,
    /// A `kapacitor.conf` with user-defined functions.
    pub config: Option<Spanned<String>>,
    pub start: Option<Spanned<String>>,
    pub interval: Option<Spanned<String>>,
    pub time_zone: Option<Spanned<String>>,
    pub tests: Vec<Spanned<Case>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Case {
    pub name: String,
    #[serde(default)]
    pub vars: BTreeMap<String, Value>,
    pub input: Option<Spanned<Many<TextOr<Table>>>>,
    #[serde(default)]
    pub queries: Vec<Spanned<Query>>,
    /// The clock advances to this time after the input.
    pub until: Option<Spanned<String>>,
    /// How long the test may take.
    pub timeout: Option<Spanned<String>>,
    pub expect: Option<Spanned<TextOr<Expect>>>,
}

/// Data in a file or in a table.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Table {
    pub file: Option<String>,
    pub csv: Option<String>,
    #[serde(default)]
    pub measurement: String,
    #[serde(default)]
    pub tags: Vec<String>,
}

/// The result of a query.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Query {
    pub time: Spanned<String>,
    /// Can be left out if the script has one query.
    pub node: Option<String>,
    pub result: Spanned<Many<String>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Expect {
    pub events: Option<Spanned<Vec<Spanned<Record>>>>,
    pub changes: Option<Spanned<Vec<Spanned<Record>>>>,
    pub deliveries: Option<Spanned<Vec<Spanned<Record>>>>,
    #[serde(default)]
    pub results: BTreeMap<String, Spanned<Many<String>>>,
    /// By database and retention policy.
    #[serde(default)]
    pub written: BTreeMap<String, Spanned<Many<String>>>,
    /// Parts of the errors that nodes report.
    pub errors: Option<Spanned<Many<String>>>,
}

/// An expected event or delivery. Only the given keys are compared.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Record {
    pub time: Option<String>,
    pub to: Option<String>,
    pub level: Option<String>,
    pub id: Option<String>,
    pub message: Option<String>,
    pub details: Option<String>,
    pub node: Option<String>,
    pub topic: Option<String>,
    #[serde(default)]
    pub options: Map<String, Value>,
}

/// One thing, or a list of them.
pub enum Many<T> {
    One(T),
    List(Vec<Spanned<T>>),
}

impl<T> Many<T> {
    /// All of them with their places. `at` is that of the whole.
    pub fn list(self, at: Location) -> Vec<(Location, T)> {
        match self {
            Many::One(item) => vec![(at, item)],
            Many::List(list) => list.into_iter().map(|item| (item.referenced, item.value)).collect(),
        }
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Many<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Many<T>, D::Error> {
        struct Either<T>(PhantomData<T>);
        impl<'de, T: Deserialize<'de>> Visitor<'de> for Either<T> {
            type Value = Many<T>;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a string or a list")
            }
            fn visit_str<E: Error>(self, text: &str) -> Result<Many<T>, E> {
                T::deserialize(StrDeserializer::new(text)).map(Many::One)
            }
            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Many<T>, A::Error> {
                T::deserialize(MapAccessDeserializer::new(map)).map(Many::One)
            }
            fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<Many<T>, A::Error> {
                Vec::deserialize(SeqAccessDeserializer::new(list)).map(Many::List)
            }
        }

        deserializer.deserialize_any(Either(PhantomData))
    }
}

pub enum TextOr<T> {
    Text(String),
    Other(T),
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for TextOr<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<TextOr<T>, D::Error> {
        struct Either<T>(PhantomData<T>);
        impl<'de, T: Deserialize<'de>> Visitor<'de> for Either<T> {
            type Value = TextOr<T>;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a string or a mapping")
            }
            fn visit_str<E: Error>(self, text: &str) -> Result<TextOr<T>, E> {
                Ok(TextOr::Text(text.to_owned()))
            }
            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<TextOr<T>, A::Error> {
                T::deserialize(MapAccessDeserializer::new(map)).map(TextOr::Other)
            }
        }

        deserializer.deserialize_any(Either(PhantomData))
    }
}
