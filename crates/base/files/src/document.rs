//! A YAML or JSON file whose values are read by the type of their target, and the warnings about it.

use crate::{SyntaxError, json, yaml};
use serde_json::{Map, Value};

/// A bare number below this many nanoseconds was almost certainly meant as seconds.
const BARE_NANOS_MIN: i64 = 1_000_000;

/// A mapping of keys to values.
#[derive(Clone, Debug, Default)]
pub struct Document {
    /// With the types that YAML infers: `NO` is false and `007` is 7.
    pub values: Map<String, Value>,
    /// The same tree as it was written, for targets that are strings. See [`respell`].
    pub spelling: Value,
    /// Input that is valid, but probably not what the author meant.
    pub warnings: Vec<String>,
}

impl Document {
    /// An empty file is an empty mapping.
    pub fn from_yaml(text: &str) -> Result<Document, SyntaxError> {
        let (text, repair) = crate::spaces::repair_yaml(text);
        let text = yaml::without_final_separator(&text);
        let values = yaml::values(text)?;
        let spelling = yaml::spelling(text, &values);
        let warnings = repair.into_iter().chain(commented_values(text, &values)).collect();
        Ok(Document { values: mapping(values)?, spelling, warnings })
    }

    pub fn from_json(text: &str) -> Result<Document, SyntaxError> {
        let values: Value = json::parse(text)?;
        // JSON is YAML, except for oddities such as repeated keys.
        let spelling = yaml::spelling(text, &values);
        Ok(Document { values: mapping(values)?, spelling, warnings: Vec::new() })
    }

    /// For targets of unknown type: numbers and booleans that JSON would write differently, such as `NO` and `007`, become
    /// strings.
    pub fn into_written(self) -> Value {
        let mut values = Value::Object(self.values);
        respell_if(&mut values, &self.spelling, |value, written| format!("{value}") != written);
        values
    }

    /// Reads the keys for which `is_string` is true as strings.
    pub fn respell(&mut self, is_string: impl Fn(&str) -> bool) {
        for (key, value) in self.values.iter_mut().filter(|(key, _)| is_string(key)) {
            respell(value, &self.spelling[key]);
        }
    }
}

fn mapping(values: Value) -> Result<Map<String, Value>, SyntaxError> {
    match values {
        Value::Object(values) => Ok(values),
        Value::Null => Ok(Map::new()),
        _ => Err(SyntaxError::of_file("it must be a mapping of keys to values")),
    }
}

/// Replaces the numbers and booleans in `value` by the strings that were written. `spelling` is the corresponding part of
/// [`Document::spelling`].
pub fn respell(value: &mut Value, spelling: &Value) {
    respell_if(value, spelling, |_, _| true);
}

fn respell_if(value: &mut Value, spelling: &Value, is_wanted: fn(&Value, &str) -> bool) {
    match value {
        Value::Array(items) => {
            for (index, item) in items.iter_mut().enumerate() {
                respell_if(item, &spelling[index], is_wanted);
            }
        }
        Value::Object(members) => {
            for (key, child) in members.iter_mut() {
                respell_if(child, &spelling[key], is_wanted);
            }
        }
        _ if spelling.as_str().is_some_and(|written| is_wanted(value, written)) => value.clone_from(spelling),
        _ => {}
    }
}

/// Warns about a duration that is a number of nanoseconds too small to be meant.
pub fn bare_duration_warning(name: &str, value: &Value) -> Option<String> {
    let number = value.as_f64().filter(|number| *number > 0.0 && *number < BARE_NANOS_MIN as f64)?;
    let whole = number.round().max(1.0);
    Some(format!(
        "{name}: {number} has no unit, so it means {number} nanoseconds: write a duration such as {whole}s"
    ))
}

/// Warns about `channel: #db`, which is an empty value and a comment.
fn commented_values(text: &str, values: &Value) -> Vec<String> {
    let mut empty = Vec::new();
    empty_keys(values, &mut empty);
    empty.sort_unstable();

    let warning = |(row, line): (usize, &str)| {
        let (before, comment) = line.split_once(" #")?;
        let word = comment.split(char::is_whitespace).next().filter(|word| !word.is_empty())?;
        let key = match before.trim() {
            LIST_ITEM => LIST_ITEM,
            key => key.trim_start_matches(['-', ' ']).strip_suffix(':')?,
        };
        empty.binary_search(&key).ok()?;
        Some(format!(
            "line {}: # begins a comment, so the value is empty: write '#{word}' in quotes",
            row + 1
        ))
    };
    text.lines().enumerate().filter_map(warning).collect()
}

/// Stands for the key of a list's item.
const LIST_ITEM: &str = "-";

fn empty_keys<'v>(value: &'v Value, found: &mut Vec<&'v str>) {
    let members = value.as_object().into_iter().flatten().map(|(key, member)| (key.as_str(), member));
    let items = value.as_array().into_iter().flatten().map(|item| (LIST_ITEM, item));
    for (key, child) in members.chain(items) {
        match child {
            Value::Null => found.push(key),
            child => empty_keys(child, found),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn values_are_read_by_the_type_of_their_target() {
        let mut yaml = Document::from_yaml("team: NO\nrack: [007]\nmuted: no\n").expect("YAML");
        yaml.respell(|key| key != "muted");
        assert_eq!(Value::Object(yaml.values), json!({"team": "NO", "rack": ["007"], "muted": false}));
        let mut json = Document::from_json("{\n\t\"version\": 1.10,\n\t\"limit\": 1.10\n}").expect("JSON");
        json.respell(|key| key == "version");
        assert_eq!(Value::Object(json.values), json!({"version": "1.10", "limit": 1.1}));
        assert!(Document::from_yaml("# nothing\n").expect("YAML").values.is_empty());
        assert!(Document::from_yaml("- 1").is_err());
    }

    #[test]
    fn a_value_that_is_a_comment_is_reported() {
        let text = "options: #slack\n  channel: #db\n  to:\n  - #ops\n  icon: # none\n  user: bot #why\n";
        assert_eq!(
            Document::from_yaml(text).expect("YAML").warnings,
            [
                "line 2: # begins a comment, so the value is empty: write '#db' in quotes",
                "line 4: # begins a comment, so the value is empty: write '#ops' in quotes"
            ]
        );
    }

    #[test]
    fn bare_durations_below_a_millisecond() {
        let expected = "after: 900 has no unit, so it means 900 nanoseconds: write a duration such as 900s";
        assert_eq!(bare_duration_warning("after", &json!(900)).as_deref(), Some(expected));
        for fine in [json!(0), json!(1_000_000), json!("900s")] {
            assert_eq!(bare_duration_warning("after", &fine), None);
        }
    }
}
