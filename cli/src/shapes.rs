//! Responses that `api_types` does not describe. Fields may be missing.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

/// The part of a response to a change that a user must see. Kapacitor's responses have none.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct ChangeResponse {
    pub warnings: Vec<String>,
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
