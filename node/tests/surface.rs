//! Extracts what Farad offers to programs and operators from the built binaries and the sources. `interface.rs`
//! compares it with the releases, and `references.rs` generates the reference pages from it.

pub mod commands;
pub mod deploy;
pub mod keys;
pub mod metrics;
pub mod routes;
pub mod scenario;
pub mod source;

use serde_json::Value;
use std::collections::BTreeSet;

/// One line for each thing that somebody may depend on.
pub type Facts = BTreeSet<String>;

/// Ends a fact whose type is unknown, such as a field that was `null`. Every type satisfies it.
pub const ANY: &str = " any";

/// Adds the path and type of every field of a JSON document, such as `PREFIX .tasks[].id string`.
pub fn add_fields(facts: &mut Facts, prefix: &str, document: &Value) {
    walk(facts, prefix, "", document);
}

fn walk(facts: &mut Facts, prefix: &str, path: &str, value: &Value) {
    let kind = match value {
        Value::Null => ANY,
        Value::Bool(_) => " boolean",
        Value::Number(_) => " number",
        Value::String(_) => " string",
        Value::Array(items) => {
            for item in items.iter() {
                walk(facts, prefix, &format!("{path}[]"), item);
            }
            " array"
        }
        Value::Object(members) => {
            for (key, member) in members {
                // A UUID as a key is data. In /debug/vars it stands for a statistic, which has a name.
                let key = match uuid::Uuid::try_parse(key) {
                    Ok(_) => format!("<{}>", member["name"].as_str().unwrap_or("id")),
                    Err(_) => key.clone(),
                };
                walk(facts, prefix, &format!("{path}.{key}"), member);
            }
            " object"
        }
    };
    facts.insert(format!("{prefix} {}{kind}", if path.is_empty() { "." } else { path }));
}
