//! Converts the variables of tasks from and to Kapacitor's JSON.

use crate::go_json::member;
use catalog::{Var, VarKind};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use tick::VarInfo;

#[derive(Debug, PartialEq, Eq)]
pub enum VarError {
    /// It does not decode. [`shape_advice`] explains why.
    Shape,
    /// It decodes, but type and value do not match.
    Value(String),
}

/// Reads `{"name": {"type": ..., "value": ..., "description": ...}}`.
pub fn read(vars: &Value) -> Result<BTreeMap<String, Var>, VarError> {
    let vars = vars.as_object().ok_or(VarError::Shape)?;
    // Everything is decoded first, so that errors of shape are reported before mismatches.
    let decoded: Vec<(&String, DecodedVar<'_>)> =
        vars.iter().map(|(name, var)| Ok((name, decode(var)?))).collect::<Result<_, VarError>>()?;
    let read = decoded.into_iter().map(|(name, var)| {
        let wrong = |why| VarError::Value(format!("invalid var {name}: {why}"));
        Ok((name.clone(), into_var(var).map_err(wrong)?))
    });
    read.collect()
}

/// Names the first variable that does not decode, and shows the right form.
pub fn shape_advice(vars: &Value) -> String {
    let Some((name, var)) = vars.as_object().into_iter().flatten().find(|(_, var)| decode(var).is_err())
    else {
        return r#"vars must be an object such as {"limit": {"type": "float", "value": 90}}"#.to_owned();
    };

    let example = match member(var, "type").map(kind) {
        Some(Err(_)) => {
            return format!(
                "the type of var {name} must be bool, int, float, string, regex, duration, lambda, list or star"
            );
        }
        Some(Ok(Some(VarKind::Duration))) => r#"{"type": "duration", "value": "10m"}"#,
        Some(Ok(Some(VarKind::Int))) => r#"{"type": "int", "value": 3}"#,
        Some(Ok(Some(VarKind::Float))) => r#"{"type": "float", "value": 90.5}"#,
        Some(Ok(Some(VarKind::List))) => {
            r#"{"type": "list", "value": [{"type": "string", "value": "host"}]}"#
        }
        _ => r#"{"type": "string", "value": "text", "description": "optional"}"#,
    };
    format!("var {name} must have the form {example}")
}

/// A variable that has the right shape.
struct DecodedVar<'v> {
    kind: Option<VarKind>,
    value: &'v Value,
    description: String,
}

fn decode(var: &Value) -> Result<DecodedVar<'_>, VarError> {
    static NULL: Value = Value::Null;

    if !var.is_object() && !var.is_null() {
        return Err(VarError::Shape);
    }

    let kind = kind(member(var, "type").unwrap_or(&NULL))?;
    let description = match member(var, "description") {
        None | Some(Value::Null) => String::new(),
        Some(Value::String(text)) => text.clone(),
        Some(_) => return Err(VarError::Shape),
    };

    let value = member(var, "value").unwrap_or(&NULL);
    let matches_type = match (kind, value) {
        (_, Value::Null) => true,
        (Some(VarKind::Duration), Value::String(text)) => tick::duration::parse_influx(text).is_ok(),
        (Some(VarKind::Duration | VarKind::Int), value) => value.is_i64(),
        (Some(VarKind::Float), value) => value.is_number(),
        (Some(VarKind::List), value) => value.as_array().is_some_and(|items| items.iter().all(is_item)),
        _ => true,
    };
    if matches_type { Ok(DecodedVar { kind, value, description }) } else { Err(VarError::Shape) }
}

fn kind(name: &Value) -> Result<Option<VarKind>, VarError> {
    match name {
        Value::Null => Ok(None),
        Value::String(name) => VarKind::parse(name).map(Some).ok_or(VarError::Shape),
        _ => Err(VarError::Shape),
    }
}

/// An item of a list needs both its type and its value, even where the value is ignored.
fn is_item(item: &Value) -> bool {
    let Some(item) = item.as_object() else { return false };
    let known = item.get("type").and_then(Value::as_str).and_then(VarKind::parse);
    known.is_some() && item.contains_key("value")
}

fn into_var(var: DecodedVar<'_>) -> Result<Var, String> {
    let DecodedVar { kind, value, description } = var;
    let value = match (kind, value) {
        (Some(VarKind::Star), _) => Value::Null,
        (Some(VarKind::List), Value::Null) => {
            return Err("var has list type but value is not list, got <nil>".into());
        }
        (Some(VarKind::List), list) => Value::Array(items(list)?),
        (Some(VarKind::Duration), Value::String(text)) => {
            let nanos = tick::duration::parse_influx(text).map_err(|error| error.to_string())?;
            Value::from(nanos)
        }
        (Some(VarKind::Duration | VarKind::Int | VarKind::Float), Value::Number(_)) => value.clone(),
        (Some(VarKind::String | VarKind::Regex | VarKind::Lambda), Value::String(_)) => value.clone(),
        (Some(VarKind::Bool), Value::Bool(_)) => value.clone(),
        (kind, value) => return Err(mismatch(kind, value)),
    };

    // Values without a type have failed above.
    let kind = kind.ok_or_else(|| mismatch(None, &value))?;
    Ok(Var { kind, value, description })
}

fn mismatch(kind: Option<VarKind>, value: &Value) -> String {
    let name = kind.map_or("unknown", VarKind::name);
    match value {
        Value::String(_) => format!("unexpected var type {name}, value is a string"),
        Value::Bool(truth) => format!("mismatched type and value: bool {truth}"),
        Value::Null => "unsupported Var type <nil>.".into(),
        Value::Number(_) => "unsupported Var type json.Number.".into(),
        Value::Array(_) => "unsupported Var type []interface {}.".into(),
        Value::Object(_) => "unsupported Var type map[string]interface {}.".into(),
    }
}

fn items(list: &Value) -> Result<Vec<Value>, String> {
    let items = list.as_array().into_iter().flatten();
    let read = items.map(|item| {
        let decoded = decode(item).map_err(|_| "a list holds strings and stars only".to_owned())?;
        into_var(decoded).map(|var| json!(write_one(&var)))
    });
    read.collect()
}

pub fn write(vars: &BTreeMap<String, Var>) -> BTreeMap<String, api_types::Var> {
    vars.iter().map(|(name, var)| (name.clone(), write_one(var))).collect()
}

fn write_one(var: &Var) -> api_types::Var {
    typed(var.kind.name(), var.value.clone(), &var.description)
}

/// The variables that a script declares, with their defaults. Those that need a value have null.
pub fn declared(vars: &BTreeMap<String, VarInfo>) -> BTreeMap<String, api_types::Var> {
    let with_default = |var: &VarInfo| {
        let value = var.value.as_ref().map_or(Value::Null, default);
        typed(var.value_type.declared_name(), value, &var.description)
    };
    vars.iter().map(|(name, var)| (name.clone(), with_default(var))).collect()
}

/// The defaults that a script declares, as the variables of a task.
pub fn defaults(vars: &BTreeMap<String, VarInfo>) -> BTreeMap<String, Var> {
    vars.iter().filter_map(|(name, var)| Some((name.clone(), of_value(var.value.as_ref()?)?))).collect()
}

/// `None` for a type that variables cannot have.
pub fn of_value(value: &tick::Value) -> Option<Var> {
    let kind = VarKind::parse(value.value_type().declared_name())?;
    Some(Var { kind, value: default(value), description: String::new() })
}

fn default(value: &tick::Value) -> Value {
    match value {
        tick::Value::Bool(truth) => json!(truth),
        tick::Value::Int(whole) | tick::Value::Duration(whole) => json!(whole),
        tick::Value::Float(number) => json!(number),
        tick::Value::String(text) | tick::Value::Regex(text) => json!(text),
        // Kapacitor shows the node of its syntax tree.
        tick::Value::Star => json!({"typeOf": "star"}),
        tick::Value::Lambda(expr) => json!(tick::format_expr(expr)),
        tick::Value::List(items) => items
            .iter()
            .map(|item| json!(typed(item.value_type().declared_name(), default(item), "")))
            .collect(),
        // No variable that a script declares has such a value.
        tick::Value::Reference(_) | tick::Value::TimeDimension { .. } | tick::Value::Object(_) => Value::Null,
    }
}

fn typed(kind: &str, value: Value, description: &str) -> api_types::Var {
    api_types::Var { r#type: kind.into(), value, description: description.into() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_match_those_of_kapacitor() {
        let value = |text: &str| Err(VarError::Value(format!("invalid var v: {text}")));
        for (given, expected) in [
            (json!({"type": "string", "value": "x"}), Ok(json!("x"))),
            (json!({"Type": "string", "VALUE": "x", "zz": 1}), Ok(json!("x"))),
            (json!({"type": "duration", "value": "5m"}), Ok(json!(300_000_000_000_i64))),
            (json!({"type": "duration", "value": 5}), Ok(json!(5))),
            (json!({"type": "duration", "value": "zz"}), Err(VarError::Shape)),
            (json!({"type": "duration", "value": true}), Err(VarError::Shape)),
            (json!({"type": "int", "value": 1.5}), Err(VarError::Shape)),
            (json!({"type": "int", "value": "1"}), Err(VarError::Shape)),
            (json!({"type": "float", "value": 1}), Ok(json!(1))),
            (json!({"type": "star"}), Ok(json!(null))),
            (json!({"type": "star", "value": ""}), Ok(json!(null))),
            (json!({"type": "bogus", "value": 1}), Err(VarError::Shape)),
            (json!({"type": "list", "value": ["q"]}), Err(VarError::Shape)),
            (json!({"type": "list", "value": [{"type": "star"}]}), Err(VarError::Shape)),
            (
                json!({"type": "list", "value": [{"type": "star", "value": ""}]}),
                Ok(json!([{"type": "star", "value": null, "description": ""}])),
            ),
            (
                json!({"type": "list", "value": null}),
                value("var has list type but value is not list, got <nil>"),
            ),
            (json!({"type": "string", "value": 1}), value("unsupported Var type json.Number.")),
            (json!({"type": "bool", "value": "false"}), value("unexpected var type bool, value is a string")),
            (json!({"value": "x"}), value("unexpected var type unknown, value is a string")),
            (json!("x"), Err(VarError::Shape)),
            (json!({"type": "string", "value": "x", "description": 1}), Err(VarError::Shape)),
        ] {
            let read = read(&json!({"v": given})).map(|vars| vars["v"].value.clone());
            assert_eq!(read, expected, "{given}");
        }
    }
}
