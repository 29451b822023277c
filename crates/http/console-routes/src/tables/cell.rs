//! Converts between a table's values and the text in a form, so that values keep their types.

use serde_json::{Number, Value};

/// The text of a value. A string is quoted if a text field or [`parse`] would change it.
pub fn text(value: &Value) -> String {
    let is_plain = |text: &str| {
        !text.is_empty() && text.trim() == text && !text.starts_with('"') && !text.contains(char::is_control)
    };
    match value {
        Value::Null => String::new(),
        Value::String(text) if is_plain(text) => text.clone(),
        other => other.to_string(),
    }
}

/// Reads a value of the same type as `model`, or of any type if that is null. An empty string deletes the value.
pub fn parse(text: &str, model: &Value) -> Result<Value, &'static str> {
    let text = text.trim();
    let float = || text.parse().ok().and_then(Number::from_f64).map(Value::Number);
    let number = || text.parse::<i64>().map(Value::from).ok().or_else(float);
    let boolean = || text.parse::<bool>().map(Value::from).ok();

    match model {
        _ if text.is_empty() => Ok(Value::Null),
        _ if text.starts_with('"') => {
            serde_json::from_str::<String>(text).map(Value::from).map_err(|_| "is not a valid quoted string")
        }
        Value::Number(model) if model.is_f64() => float().ok_or("is not a number"),
        Value::Number(_) => number().ok_or("is not a number"),
        Value::Bool(_) => boolean().ok_or("is not true or false"),
        Value::String(_) => Ok(text.into()),
        // JSON has no numbers such as 007, which is more likely an identifier.
        _ if serde_json::from_str::<Number>(text).is_ok() => number().ok_or("is not a number"),
        _ => Ok(boolean().unwrap_or_else(|| text.into())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn values_keep_their_types() {
        for (typed, model, expected) in [
            ("95", json!(90.0), Ok("95.0")),
            (" 95 ", json!(90), Ok("95")),
            ("95.5", json!(90), Ok("95.5")),
            ("95", json!("x"), Ok("\"95\"")),
            ("\"95\"", json!(90), Ok("\"95\"")),
            ("", json!(90), Ok("null")),
            ("false", json!(true), Ok("false")),
            ("80.50", Value::Null, Ok("80.5")),
            ("007", Value::Null, Ok("\"007\"")),
            ("true", Value::Null, Ok("true")),
            ("9O", json!(90), Err("is not a number")),
            ("NaN", json!(90.0), Err("is not a number")),
            ("1e999", json!(90.0), Err("is not a number")),
            ("yes", json!(true), Err("is not true or false")),
            ("\"open", Value::Null, Err("is not a valid quoted string")),
        ] {
            assert_eq!(
                parse(typed, &model).map(|value| value.to_string()),
                expected.map(str::to_owned),
                "{typed}"
            );
        }
    }

    #[test]
    fn values_round_trip() {
        for value in [
            json!(1),
            json!(1.0),
            json!(1e300),
            json!(""),
            json!(" a"),
            json!("a\nb"),
            json!("\"a"),
            json!("1"),
        ] {
            assert_eq!(parse(&text(&value), &value), Ok(value));
        }
    }
}
