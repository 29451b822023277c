//! Errors about the types of options, in the words of the decoder that Kapacitor uses.

use super::OptionKind;
use serde_json::Value;

/// Checks the type of a value that is not null. Strings for durations and modes are read later.
pub(super) fn type_errors(name: &str, kind: OptionKind, value: &Value) -> Vec<String> {
    let error_if =
        |wrong: bool, expected| wrong.then(|| unconvertible(name, expected, value)).into_iter().collect();
    match kind {
        OptionKind::Text => error_if(!value.is_string(), "string"),
        OptionKind::Id => error_if(!value.is_string() && !value.is_i64(), "string"),
        OptionKind::Flag => error_if(!value.is_boolean(), "bool"),
        OptionKind::Int => error_if(!value.is_number(), "int64"),
        OptionKind::Choice(_) => error_if(!value.is_number() && !value.is_string(), "uint8"),
        OptionKind::Duration => error_if(!value.is_number() && !value.is_string(), "time.Duration"),
        OptionKind::Mode => error_if(!value.is_number() && !value.is_string(), "fs.FileMode"),
        OptionKind::Strings => match value {
            Value::Array(items) => {
                let wrong = items.iter().enumerate().filter(|(_, item)| !item.is_string() && !item.is_null());
                wrong.map(|(at, item)| unconvertible(&format!("{name}[{at}]"), "string", item)).collect()
            }
            other => vec![format!("'{name}': source data must be an array or slice, got {}", go_kind(other))],
        },
        OptionKind::Map => match value {
            Value::Object(fields) => {
                let wrong = fields.iter().filter(|(_, item)| !item.is_string() && !item.is_null());
                wrong.map(|(key, item)| unconvertible(&format!("{name}[{key}]"), "string", item)).collect()
            }
            other => vec![no_map(name, other)],
        },
        OptionKind::Values if value.is_object() => Vec::new(),
        OptionKind::Values => vec![no_map(name, value)],
        OptionKind::Objects(fields) => match value {
            Value::Array(items) => {
                let items = items.iter().enumerate();
                items
                    .flat_map(|(at, item)| object_type_errors(&format!("{name}[{at}]"), fields, item))
                    .collect()
            }
            other => vec![format!("'{name}': source data must be an array or slice, got {}", go_kind(other))],
        },
    }
}

fn no_map(name: &str, value: &Value) -> String {
    format!("'{name}' expected a map, got '{}'", go_kind(value))
}

fn object_type_errors(name: &str, fields: &[&str], value: &Value) -> Vec<String> {
    let Value::Object(given) = value else { return vec![no_map(name, value)] };
    let (known, unknown): (Vec<_>, Vec<_>) =
        given.iter().partition(|(key, _)| fields.iter().any(|field| super::is_same(field, key)));
    let wrong = known.into_iter().filter(|(_, value)| !value.is_string() && !value.is_null());
    let mut problems: Vec<String> =
        wrong.map(|(key, value)| unconvertible(&format!("{name}.{key}"), "string", value)).collect();

    if !unknown.is_empty() {
        let mut keys: Vec<&str> = unknown.into_iter().map(|(key, _)| key.as_str()).collect();
        keys.sort_unstable();
        problems.push(format!("'{name}' has invalid keys: {}", keys.join(", ")));
    }
    problems
}

fn unconvertible(name: &str, expected: &str, value: &Value) -> String {
    format!(
        "'{name}' expected type '{expected}', got unconvertible type '{}', value: '{}'",
        go_type(value),
        go_value(value)
    )
}

/// The type that JSON becomes in Go.
fn go_type(value: &Value) -> &'static str {
    match value {
        Value::Null => "<nil>",
        Value::Bool(_) => "bool",
        Value::Number(_) => "float64",
        Value::String(_) => "string",
        Value::Array(_) => "[]interface {}",
        Value::Object(_) => "map[string]interface {}",
    }
}

fn go_kind(value: &Value) -> &'static str {
    match value {
        Value::Array(_) => "slice",
        Value::Object(_) => "map",
        plain => go_type(plain),
    }
}

/// As Go's `%v` prints it.
fn go_value(value: &Value) -> String {
    match value {
        Value::Null => "<nil>".to_owned(),
        Value::String(text) => text.clone(),
        Value::Array(items) => {
            let items: Vec<String> = items.iter().map(go_value).collect();
            format!("[{}]", items.join(" "))
        }
        Value::Object(fields) => {
            let fields: Vec<String> =
                fields.iter().map(|(key, value)| format!("{key}:{}", go_value(value))).collect();
            format!("map[{}]", fields.join(" "))
        }
        plain => plain.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn errors_match_kapacitors() {
        for (kind, value, expected) in [
            (OptionKind::Text, json!("x"), ""),
            (
                OptionKind::Text,
                json!(1),
                "'o' expected type 'string', got unconvertible type 'float64', value: '1'",
            ),
            (
                OptionKind::Text,
                json!(["a", true]),
                "'o' expected type 'string', got unconvertible type '[]interface {}', value: '[a true]'",
            ),
            (
                OptionKind::Flag,
                json!("x"),
                "'o' expected type 'bool', got unconvertible type 'string', value: 'x'",
            ),
            (OptionKind::Duration, json!("1s"), ""),
            (
                OptionKind::Duration,
                json!({"a": null}),
                "'o' expected type 'time.Duration', got unconvertible type 'map[string]interface {}', value: 'map[a:<nil>]'",
            ),
            (OptionKind::Strings, json!(["a", null]), ""),
            (OptionKind::Strings, json!("a"), "'o': source data must be an array or slice, got string"),
            (
                OptionKind::Strings,
                json!([1]),
                "'o[0]' expected type 'string', got unconvertible type 'float64', value: '1'",
            ),
            (OptionKind::Map, json!([]), "'o' expected a map, got 'slice'"),
            (
                OptionKind::Map,
                json!({"k": 1}),
                "'o[k]' expected type 'string', got unconvertible type 'float64', value: '1'",
            ),
            (
                OptionKind::Int,
                json!("1"),
                "'o' expected type 'int64', got unconvertible type 'string', value: '1'",
            ),
            (OptionKind::Values, json!({"k": [1]}), ""),
            (OptionKind::Values, json!(true), "'o' expected a map, got 'bool'"),
            (OptionKind::Objects(&["a"]), json!([{"A": "x"}, {}]), ""),
            (OptionKind::Objects(&["a"]), json!(["x"]), "'o[0]' expected a map, got 'string'"),
            (
                OptionKind::Objects(&["a"]),
                json!([{"a": 1, "b": "x"}]),
                "'o[0].a' expected type 'string', got unconvertible type 'float64', value: '1'; \
                 'o[0]' has invalid keys: b",
            ),
        ] {
            assert_eq!(type_errors("o", kind, &value).join("; "), expected, "{value}");
        }
    }
}
