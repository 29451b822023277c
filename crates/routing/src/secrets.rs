//! The secrets in a routing file: responses and exports hide them, and a file that hides one keeps the stored value.

use crate::Problem;
use serde_json::Value;

/// Stands for a secret in responses, errors and logs.
pub const HIDDEN: &str = "(hidden)";

/// Keys that end like this hold secrets. So does any key of an HTTP header.
const ENDINGS: [&str; 9] = [
    "_key",
    "token",
    "token_id",
    "password",
    "secret",
    "credentials",
    "webhook_url",
    "slack_api_url",
    "proxy_url",
];

/// `list` is the nearest key above, such as `slack_configs`.
pub fn is_secret(list: &str, key: &str) -> bool {
    match (list, key) {
        ("slack_configs", "api_url") | ("webhook_configs" | "incidentio_configs", "url") => true,
        (_, "secrets" | "values") => true,
        _ => ENDINGS.iter().any(|ending| key.ends_with(ending)),
    }
}

/// Calls `visit` with the path of each secret key and its value.
fn each(value: &mut Value, list: &str, path: &mut Vec<String>, visit: &mut dyn FnMut(&[String], &mut Value)) {
    match value {
        Value::Array(items) => {
            for (at, item) in items.iter_mut().enumerate() {
                path.push(at.to_string());
                each(item, list, path, visit);
                path.pop();
            }
        }
        Value::Object(members) => {
            for (key, member) in members {
                path.push(key.clone());
                if is_secret(list, key) && !member.is_null() {
                    visit(path, member)
                } else {
                    each(member, key, path, visit)
                }
                path.pop();
            }
        }
        _ => {}
    }
}

fn each_secret(document: &mut Value, mut visit: impl FnMut(&[String], &mut Value)) {
    for top in ["global", "receivers"] {
        if let Some(value) = document.get_mut(top) {
            each(value, top, &mut vec![top.to_owned()], &mut visit);
        }
    }
}

fn hidden_like(value: &Value) -> Value {
    if value.is_array() { vec![HIDDEN].into() } else { HIDDEN.into() }
}

pub fn hidden(document: &Value) -> Value {
    let mut document = document.clone();
    each_secret(&mut document, |_, value| *value = hidden_like(value));
    document
}

/// Replaces hidden secrets by those in the same place of `stored`. Receivers are found by name. Returns those that it lacks.
pub fn restore(document: &mut Value, stored: &Value) -> Vec<Problem> {
    let receivers = document["receivers"].clone();
    let mut missing = Vec::new();
    each_secret(document, |path, value| {
        if *value != hidden_like(value) {
            return;
        }
        let (start, rest) = match path {
            [top, at, rest @ ..] if top == "receivers" => {
                let name = &receivers[at.parse::<usize>().unwrap_or_default()]["name"];
                (stored[top].as_array().into_iter().flatten().find(|one| one["name"] == *name), rest)
            }
            _ => (Some(stored), path),
        };
        let step = |value: &Value, key: &String| {
            value.get(key).or_else(|| value.get(key.parse::<usize>().ok()?)).cloned()
        };
        match start.and_then(|start| rest.iter().try_fold(start.clone(), |value, key| step(&value, key))) {
            Some(secret) => *value = secret,
            None => {
                let message =
                    format!("{HIDDEN} stands for a secret that this server does not have: provide it");
                missing.push(Problem { path: path.to_vec(), message });
            }
        }
    });
    missing
}
