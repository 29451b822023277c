//! Input and output of agents of user-defined functions, as plain values. The crate `udf` sends them to the agents.

use crate::edge::EdgeKind;
use model::{Kind, Name, TagSet, Time, Value};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Edges and options that an agent reports.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Info {
    pub wants: EdgeKind,
    pub provides: EdgeKind,
    /// The types of each option's arguments.
    pub options: BTreeMap<String, Vec<Kind>>,
}

/// The functions that scripts can use, by name. The error of a configured one explains why its agent is unavailable.
pub type Functions = BTreeMap<String, Result<Info, String>>;

/// The configuration with which an agent is started.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Init {
    pub task: String,
    pub node: String,
    /// The options that the script sets, in its order, with their arguments.
    pub options: Vec<(String, Vec<Value>)>,
}

/// A point, or one end of a batch. Between its two ends all points belong to the batch.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Data {
    Begin(Begin),
    Point(Point),
    End(End),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Begin {
    pub name: Name,
    /// Agents use it as the key of what they remember. What they send back means nothing.
    pub group: Name,
    /// The tags of the group.
    pub tags: TagSet,
    /// Number of points that follow; 0 if it is unknown. An agent may send any number.
    pub size: i64,
    pub by_name: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Point {
    pub time: Time,
    /// The measurement. Like all but `time`, `group`, `tags` and `fields` it is not set within a batch.
    pub name: Name,
    pub database: Name,
    pub retention_policy: Name,
    /// See [`Begin::group`].
    pub group: Name,
    /// The tags by which the points are grouped.
    pub dimensions: Vec<Name>,
    pub by_name: bool,
    pub tags: TagSet,
    pub fields: BTreeMap<Name, Value>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct End {
    pub name: Name,
    /// See [`Begin::group`].
    pub group: Name,
    /// The time of the batch.
    pub time: Time,
    pub tags: TagSet,
    pub by_name: bool,
}

impl Data {
    /// Adds the encoded data to others.
    pub fn encode(&self, to: &mut Vec<u8>) {
        postcard::to_extend(self, to).expect("plain values always encode");
    }

    /// Decodes everything that [`Self::encode`] has added.
    pub fn decode_all(mut bytes: &[u8]) -> Result<Vec<Data>, String> {
        let mut all = Vec::new();
        while !bytes.is_empty() {
            let (data, rest) = postcard::take_from_bytes(bytes).map_err(|error| error.to_string())?;
            all.push(data);
            bytes = rest;
        }
        Ok(all)
    }
}
