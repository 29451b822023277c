//! Settings of any structure, in which a template may yield a list, an object or a number.

use super::group::Group;
use super::setting::Setting;
use super::settings::Settings;
use serde_json::{Map, Value};
use template::{MarkedText, Origin};

/// Converts a template's output to a value.
type Convert = fn(&MarkedText, &Group<'_>) -> Value;

impl Settings<'_> {
    /// The value with all of its strings rendered, including keys. A template that yields nothing, or fails, is null.
    pub fn structured(&self, key: &str, value: &Value, convert: Convert) -> Setting<Value> {
        match value {
            Value::String(source) if source.contains("{{") => {
                let text = self.template(key, source);
                Setting::new(move |group| convert(&text.get(group).unwrap_or_default(), group))
            }
            Value::Array(items) => {
                Setting::all(items.iter().map(|item| self.structured(key, item, convert)).collect())
                    .map(Value::from)
            }
            Value::Object(fields) => {
                let field = |(name, value): (&String, _)| {
                    (self.rendered(key, name), self.structured(key, value, convert))
                };
                let fields: Vec<_> = fields.iter().map(field).collect();
                Setting::new(move |group| {
                    fields.iter().map(|(name, value)| (name.get(group), value.get(group))).collect()
                })
            }
            constant => Setting::fixed(constant.clone()),
        }
    }

    /// An empty string for each template in `details`. For the alerts of tasks, one that yields nothing is sent too.
    pub fn empty_details(&self) -> Setting<Map<String, Value>> {
        let written = self.own.value("details").and_then(Value::as_object).into_iter().flatten();
        let empty: Map<String, Value> = written
            .filter(|(name, value)| value.is_string() && !name.contains("{{"))
            .map(|(name, _)| (name.clone(), Value::from("")))
            .collect();
        Setting::fixed(empty).for_tasks().unless_plain()
    }

    /// A mapping of [`Self::structured`] values, without the empty ones.
    pub fn fields(&self, key: &str) -> Setting<Map<String, Value>> {
        self.own.section(key).accept_all();
        // The service may have fields of type text for the alerts of tasks.
        let convert: Convert = |text, group| match typed(text) {
            Value::Number(_) | Value::Bool(_) if group.has_task_alerts() => text.text().into(),
            value => value,
        };
        self.structured(key, self.own.value(key).unwrap_or(&Value::Null), convert).map(|value| match value {
            Value::Object(fields) => fields.into_iter().filter(|(_, value)| !value.is_null()).collect(),
            _ => Map::new(),
        })
    }
}

/// The JSON that a template has written, or else its text.
pub(super) fn typed(text: &MarkedText) -> Value {
    match as_json(text).and_then(|json| serde_json::from_str(&json).ok()) {
        None if text.text().is_empty() => Value::Null,
        None | Some(Value::Null) => text.text().into(),
        // Some numbers are identifiers, which must keep their digits.
        Some(Value::Number(number)) if number.to_string() != text.text().trim() => text.text().into(),
        Some(value) => value,
    }
}

/// Escapes the values in strings. Elsewhere a value can be a number or a boolean, but adds structure only through `toJson`.
fn as_json(text: &MarkedText) -> Option<String> {
    let mut json = String::new();
    let mut is_in_string = false;
    let mut is_escaped = false;
    for (origin, part) in text.parts() {
        if origin == Origin::Author {
            for c in part.chars() {
                is_in_string ^= c == '"' && !is_escaped;
                is_escaped = c == '\\' && !is_escaped;
            }
            json.push_str(part);
        } else if is_in_string {
            let quoted = Value::from(part).to_string();
            json.push_str(&quoted[1..quoted.len() - 1]);
        } else if origin == Origin::Json || is_scalar(part) {
            json.push_str(part);
        } else {
            return None;
        }
    }
    Some(json)
}

/// Strings count, because `printf "%q"` yields them.
fn is_scalar(text: &str) -> bool {
    serde_json::from_str::<Value>(text).is_ok_and(|value| !value.is_object() && !value.is_array())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn values_add_no_structure() {
        for (template, origin, value, expected) in [
            ("§", Origin::Json, r#"[{"a":1}]"#, json!([{ "a": 1 }])),
            ("§", Origin::Value, r#"[{"a":1}]"#, json!(r#"[{"a":1}]"#)),
            ("§", Origin::Value, "404", json!(404)),
            ("§", Origin::Value, "1.10", json!("1.10")),
            ("§", Origin::Json, r#""404""#, json!("404")),
            (r#""§""#, Origin::Value, "007", json!("007")),
            ("§", Origin::Value, "", Value::Null),
            ("a: §", Origin::Value, "b", json!("a: b")),
            (r#"{"a\"": "§"}"#, Origin::Value, "\", \"b\": \"\n", json!({ "a\"": "\", \"b\": \"\n" })),
            (r#"{"a": §}"#, Origin::Value, r#"1, "b": 2"#, json!(r#"{"a": 1, "b": 2}"#)),
        ] {
            let (before, after) = template.split_once('§').expect("a placeholder");
            let mut text = MarkedText::new(Origin::Author, before);
            text.push(origin, value);
            text.push(Origin::Author, after);
            assert_eq!(typed(&text), expected, "{template} {value}");
        }
    }
}
