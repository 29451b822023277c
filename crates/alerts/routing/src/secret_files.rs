//! The files from which the secrets of a routing tree were read. The tree has the secrets themselves too, so a member that lacks
//! a file can still notify. Responses and exports do not show the files.

use serde_json::Value;
use std::collections::BTreeMap;

/// The key at the top of a tree's document.
pub const KEY: &str = "secret_files";

/// The absolute path of each file, by the JSON pointer of the string that has its content.
pub type SecretFiles = BTreeMap<String, String>;

pub fn of(document: &Value) -> SecretFiles {
    let entries = document[KEY].as_object().into_iter().flatten();
    entries.filter_map(|(place, path)| Some((place.clone(), path.as_str()?.to_owned()))).collect()
}

/// Removes the files from a document.
pub fn take(document: &mut Value) -> SecretFiles {
    let files = of(document);
    if let Some(sections) = document.as_object_mut() {
        sections.shift_remove(KEY);
    }
    files
}

pub fn without(document: &Value) -> Value {
    let mut document = document.clone();
    take(&mut document);
    document
}

/// Replaces the files of a document.
pub fn put(document: &mut Value, files: SecretFiles) {
    take(document);
    if let Some(sections) = document.as_object_mut()
        && !files.is_empty()
    {
        sections.insert(KEY.to_owned(), files.into_iter().collect());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::secrets::{for_alertmanager, hidden};
    use serde_json::json;

    const HTTP: &str = "/receivers/0/webhook_configs/0/http_config";

    fn stored() -> Value {
        let http = json!({
            "basic_auth": { "username": "me", "password": "s3cret" },
            "http_headers": { "X-Key": { "secrets": ["inline", "from a file"] } },
        });
        let mut stored =
            json!({ "receivers": [{ "name": "ops", "webhook_configs": [{ "http_config": http }] }] });
        let files = [
            ("basic_auth/password", "/password"),
            ("basic_auth/username", "/user"),
            ("http_headers/X-Key/secrets/1", "/key"),
        ];
        put(&mut stored, files.map(|(place, file)| (format!("{HTTP}/{place}"), file.to_owned())).into());
        stored
    }

    #[test]
    fn hidden_secrets_keep_their_files_when_their_receiver_moves() {
        let mut export = hidden(&stored());
        assert!(export.get(KEY).is_none() && for_alertmanager(&stored()).get(KEY).is_none());
        export["receivers"].as_array_mut().unwrap().insert(0, json!({ "name": "new" }));

        let moved = of(&stored()).into_iter().map(|(place, file)| (place.replacen("/0/", "/1/", 1), file));
        assert_eq!(crate::secrets::files_of_hidden(&export, &stored()), moved.collect::<SecretFiles>());
    }

    #[test]
    fn a_value_that_is_given_replaces_its_file() {
        for (key, expected) in [("username", &["/password", "/key"][..]), ("password", &["/key"])] {
            let mut export = hidden(&stored());
            export.pointer_mut(HTTP).unwrap()["basic_auth"][key] = json!("other");
            let kept: Vec<String> =
                crate::secrets::files_of_hidden(&export, &stored()).into_values().collect();
            assert_eq!(kept, expected, "{key}");
        }
    }
}
