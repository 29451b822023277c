//! Responses that the client reads in another form than `api_types` has. Fields may be missing, because lists have
//! only the requested ones.

use std::collections::BTreeMap;

use api_types::{Link, Reloaded};
use serde::Deserialize;
use serde_json::Value;

/// The part of an answer to a change that a user must see. Kapacitor's answers have none.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Changed {
    pub warnings: Vec<String>,
}

/// Mistakes and warnings that a server finds in definitions.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Checked {
    pub refused: Vec<Finding>,
    pub warnings: Vec<Finding>,
}

#[derive(Debug, Deserialize)]
pub struct Finding {
    /// `template`, `task` or `handler`.
    pub kind: String,
    /// That of a handler is `TOPIC/ID`.
    pub id: String,
    #[serde(alias = "warning")]
    pub error: String,
}

/// Answer to a change of a template.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct TemplateChange {
    /// By task. Kapacitor does not send them.
    pub reloaded: BTreeMap<String, Reloaded>,
}

/// A recording or a replay.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Job {
    pub link: Link,
    pub id: String,
    pub r#type: String,
    pub task: String,
    pub recording: String,
    pub clock: String,
    pub execute: bool,
    pub size: u64,
    pub date: String,
    pub error: String,
    pub status: String,
    /// From 0 to 1.
    pub progress: f64,
    /// Of a replay that has ended. Kapacitor does not send them.
    pub effects: Option<Effects>,
}

/// The effects of a task in a replay.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Effects {
    pub counts: BTreeMap<String, u64>,
    pub failures: BTreeMap<String, u64>,
    pub list: Vec<Effect>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Effect {
    pub time: String,
    pub kind: String,
    pub level: String,
    pub to: Vec<String>,
    pub text: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct DebugVars {
    pub cluster_id: String,
    pub server_id: String,
    pub host: String,
    pub kapacitor: BTreeMap<String, Stat>,
    pub num_enabled_tasks: i64,
    pub num_subscriptions: i64,
    pub num_tasks: i64,
    pub version: String,
    pub platform: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Stat {
    pub name: String,
    pub tags: BTreeMap<String, String>,
    pub values: BTreeMap<String, Value>,
}
