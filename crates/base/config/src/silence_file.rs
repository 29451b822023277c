//! Reads the YAML or JSON file that defines a recurring silence. The name of the file is its ID.

use files::Document;
use serde_json::{Map, Value};

/// In the order in which `kapacitor export` writes them.
pub const KEYS: [&str; 8] =
    ["matchers", "start", "duration", "every", "until", "time-zone", "author", "comment"];

/// Without a start and an interval, each load would create another silence.
const REQUIRED: [&str; 4] = ["matchers", "start", "duration", "every"];

/// Returns the fields of the request that creates it, without the ID. An unknown key is an error: a misspelled `until`
/// would silence alerts indefinitely.
pub fn read(text: &str, warnings: &mut Vec<String>) -> Result<Map<String, Value>, String> {
    let mut file = Document::from_yaml(text).map_err(|error| error.to_string())?;
    file.respell(|_| true);
    warnings.append(&mut file.warnings);
    file.values.retain(|_, value| !value.is_null());

    if let Some(key) = file.values.keys().find(|key| !KEYS.contains(&key.as_str())) {
        return Err(format!("unknown key {key}: a silence has {}", KEYS.join(", ")));
    }

    match REQUIRED.iter().find(|key| !file.values.contains_key(**key)) {
        Some(key) => Err(format!("{key} is missing: a recurring silence needs {}", REQUIRED.join(", "))),
        None => Ok(file.values),
    }
}
