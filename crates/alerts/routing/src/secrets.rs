//! The secrets in a routing file: responses and exports hide them, and a file that hides one keeps the stored value.

use crate::secret_files::SecretFiles;
use crate::{Problem, secret_files};
use serde_json::Value;

/// Stands for a secret in responses, errors and logs.
pub const HIDDEN: &str = "(hidden)";

/// The text that Alertmanager shows instead of a secret. Its tools accept it in place of a URL.
const ALERTMANAGER_HIDDEN: &str = "<secret>";

/// Keys that end like this hold secrets. So does any key of an HTTP header.
const ENDINGS: [&str; 10] = [
    "_key",
    "token",
    "token_id",
    "password",
    "secret",
    "credentials",
    "webhook_url",
    "slack_api_url",
    "proxy_url",
    "token_url",
];

/// Settings that are not secrets, but belong to one and may come from files too.
pub const COMPANIONS: [&str; 2] = ["chat_id", "username"];

/// `list` is the nearest key above, such as `slack_configs`.
pub fn is_secret(list: &str, key: &str) -> bool {
    match (list, key) {
        ("slack_configs", "api_url") | ("webhook_configs" | "incidentio_configs", "url") => true,
        ("tls_config" | "smtp_tls_config", "key") | ("proxy_connect_header", _) => true,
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
    let mut document = secret_files::without(document);
    each_secret(&mut document, |_, value| *value = hidden_like(value));
    document
}

/// The file without secrets and without Farad's own keys, so that Alertmanager's tools can read it.
pub fn for_alertmanager(document: &Value) -> Value {
    let mut document = secret_files::without(document);
    each_secret(&mut document, |path, value| {
        *value = match path.last().map(String::as_str) {
            // Alertmanager does not count it as a secret.
            Some("proxy_url") => "http://hidden.invalid".into(),
            Some("url") if path.iter().any(|key| key == "incidentio_configs") => {
                "http://hidden.invalid".into()
            }
            _ if value.is_array() => vec![ALERTMANAGER_HIDDEN].into(),
            _ => ALERTMANAGER_HIDDEN.into(),
        };
    });

    let receivers = document.get_mut("receivers").and_then(Value::as_array_mut).into_iter().flatten();
    let lists = receivers.filter_map(Value::as_object_mut).flat_map(|receiver| receiver.values_mut());
    for integration in lists.filter_map(Value::as_array_mut).flatten().filter_map(Value::as_object_mut) {
        integration.shift_remove("send_acknowledged");
    }

    if let Some(sections) = document.as_object_mut() {
        sections.retain(|key, _| {
            !["severities", "default_urgency", "default_titles", "external_url", "templates"]
                .contains(&key.as_str())
        });
    }
    document
}

/// Finds the secrets that look like placeholders which nothing has replaced.
pub fn placeholders(document: &Value) -> Vec<Problem> {
    let mut found = Vec::new();
    each_secret(&mut document.clone(), |path, value| {
        let text = value.as_str().unwrap_or_default();
        if text == ALERTMANAGER_HIDDEN || (text.starts_with("${") && text.ends_with('}')) {
            let message = "this looks like a placeholder, and is sent as it is written".to_owned();
            found.push(Problem { path: path.to_vec(), message });
        }
    });
    found
}

/// The entry of the list `stored` that the entry `at` of `new` continues. Both are as responses show them. A secret must not
/// move to another integration, so position only counts if the list keeps its length.
fn predecessor(new: &[Value], at: usize, stored: &[Value]) -> Option<usize> {
    let mut same = (0..stored.len()).filter(|other| stored[*other] == new[at]);
    match (same.next(), same.next()) {
        (Some(only), None) if new.iter().filter(|other| **other == new[at]).count() == 1 => Some(only),
        _ => {
            (new.len() == stored.len() && (stored[at] == new[at] || !new.contains(&stored[at]))).then_some(at)
        }
    }
}

/// The JSON pointer for keys and list indexes.
pub fn pointer(path: &[String]) -> String {
    path.iter().map(|key| format!("/{}", key.replace('~', "~0").replace('/', "~1"))).collect()
}

/// A secret that a file hides.
pub(crate) struct Placeholder {
    pub path: Vec<String>,
    /// The corresponding place in the stored file, if that has its integration.
    pub origin: Option<Vec<String>>,
}

/// Finds the hidden secrets of a file, and their places in `stored`. Receivers are found by name.
pub(crate) fn hidden_secrets(document: &Value, stored: &Value) -> Vec<Placeholder> {
    let shown = hidden(document);
    let shown_before = hidden(stored);
    let origin = |path: &[String]| match path {
        [top, receiver, list, at, rest @ ..] if top == "receivers" => {
            let receiver = &shown[top][receiver.parse::<usize>().ok()?];
            let before =
                stored[top].as_array()?.iter().position(|other| other["name"] == receiver["name"])?;
            let entries = shown_before[top][before][list].as_array()?;
            let at = predecessor(receiver[list].as_array()?, at.parse().ok()?, entries)?;
            Some([&[top.clone(), before.to_string(), list.clone(), at.to_string()][..], rest].concat())
        }
        _ => Some(path.to_vec()),
    };

    let mut found = Vec::new();
    each_secret(&mut document.clone(), |path, value| {
        if *value == hidden_like(value) {
            found.push(Placeholder { path: path.to_vec(), origin: origin(path) });
        }
    });
    found
}

/// Replaces hidden secrets by those of `stored`. Returns those that it lacks.
pub fn restore(document: &mut Value, stored: &Value) -> Vec<Problem> {
    let mut missing = Vec::new();
    for Placeholder { path, origin } in hidden_secrets(document, stored) {
        let secret = origin.and_then(|origin| stored.pointer(&pointer(&origin)));
        match secret.zip(document.pointer_mut(&pointer(&path))) {
            Some((secret, value)) => *value = secret.clone(),
            None => {
                let message =
                    format!("{HIDDEN} stands for a secret that this server does not have: provide it");
                missing.push(Problem { path, message });
            }
        }
    }
    missing
}

/// The files of the secrets that `given` hides, at their places in `given`. Without them, an edited export would return to
/// secrets that were revoked long ago. A user name keeps its file with its password, unless it was edited.
pub fn files_of_hidden(given: &Value, stored: &Value) -> SecretFiles {
    let stored_files = secret_files::of(stored);
    let mut kept = SecretFiles::new();
    for Placeholder { path, origin } in hidden_secrets(given, stored) {
        let Some(origin) = origin else { continue };
        let new = pointer(&path);
        let old = pointer(&origin);
        for (place, file) in &stored_files {
            // The secrets of a header are a list, and each item has its own file.
            let item = place.strip_prefix(&old).filter(|item| item.is_empty() || item.starts_with('/'));
            kept.extend(item.map(|item| (format!("{new}{item}"), file.clone())));
        }

        for key in COMPANIONS {
            let beside = |path: &[String]| format!("{}/{key}", pointer(&path[..path.len() - 1]));
            let new = beside(&path);
            let old = beside(&origin);
            if let Some(file) = stored_files.get(&old)
                && given.pointer(&new) == stored.pointer(&old)
            {
                kept.insert(new, file.clone());
            }
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn file(entries: &[(&str, &str)]) -> Value {
        let entries = entries.iter().map(|(channel, url)| json!({ "channel": channel, "api_url": url }));
        json!({ "receivers": [{ "name": "ops", "slack_configs": entries.collect::<Value>() }] })
    }

    #[test]
    fn a_secret_stays_with_its_integration() {
        let restored = |stored: &[(&str, &str)], channels: &[&str]| {
            let mut new = file(&channels.iter().map(|channel| (*channel, HIDDEN)).collect::<Vec<_>>());
            restore(&mut new, &file(stored)).is_empty().then_some(new)
        };
        let stored = [("a", "1"), ("b", "2")];
        let alike = [("a", "1"), ("a", "2")];

        assert_eq!(restored(&stored, &["b"]), Some(file(&[("b", "2")])));
        assert_eq!(restored(&stored, &["b", "a"]), Some(file(&[("b", "2"), ("a", "1")])));
        assert_eq!(restored(&stored, &["a", "c"]), Some(file(&[("a", "1"), ("c", "2")])));
        assert_eq!(restored(&alike, &["a", "a"]), Some(file(&alike)));
        assert_eq!(restored(&stored, &["b", "c"]), None);
        assert_eq!(restored(&stored, &["c"]), None);
        assert_eq!(restored(&alike, &["a"]), None);
    }
}
