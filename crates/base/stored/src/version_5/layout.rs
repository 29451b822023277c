//! The description of a postcard value.

use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer};

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Layout {
    Unit,
    Bool,
    Byte,
    /// An integer of 16 to 64 bits. Postcard's bytes do not depend on the width.
    Unsigned,
    Signed,
    F32,
    F64,
    String,
    Bytes,
    Option(Box<Layout>),
    List(Box<Layout>),
    Map(Box<Layout>, Box<Layout>),
    Tuple(Vec<Layout>),
    Struct(#[serde(deserialize_with = "in_order")] Vec<(String, Layout)>),
    /// A variant without content has `None`.
    Enum(#[serde(deserialize_with = "in_order")] Vec<(String, Option<Layout>)>),
    /// Refers to another layout of the file.
    #[serde(untagged)]
    Named(String),
}

/// Reads a JSON object whose order matters.
fn in_order<'de, D: Deserializer<'de>, T: DeserializeOwned>(
    deserializer: D,
) -> Result<Vec<(String, T)>, D::Error> {
    let object = serde_json::Map::deserialize(deserializer)?;
    let parse = |(name, value)| Ok((name, serde_json::from_value(value).map_err(D::Error::custom)?));
    object.into_iter().map(parse).collect()
}
