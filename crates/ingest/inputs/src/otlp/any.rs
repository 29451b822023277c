//! Converts attribute values, which may be nested, to tag values.

use crate::Error;
use crate::protobuf::{Message, Wire, text};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value};
use std::borrow::Cow;

/// Longest value in bytes. A longer one would not fit into the key of a series.
const BYTES_MAX: usize = 1 << 16;

/// Deepest nesting of a value.
const DEPTH_MAX: usize = 16;

/// Fails when a value is too long: a short text can stand for nested values that take a hundred times as much memory.
pub fn check_length(bytes: usize) -> Result<(), Error> {
    if bytes > BYTES_MAX {
        return Err(Error::Rejected(format!("an attribute is longer than {BYTES_MAX} bytes")));
    }
    Ok(())
}

/// The text of a value: that of lists and maps is JSON.
pub fn tag(value: Value) -> Cow<'static, str> {
    match value {
        Value::Null => "".into(),
        Value::String(text) => text.into(),
        Value::Number(number) if number.is_f64() => number.as_f64().unwrap_or_default().to_string().into(),
        other => other.to_string().into(),
    }
}

/// Reads an `AnyValue` in protobuf. Strings, by far the most common kind, are borrowed.
pub fn from_protobuf(message: &[u8]) -> Result<Cow<'_, str>, Error> {
    check_length(message.len())?;
    let mut value = Cow::default();
    for field in Message(message) {
        value = match field? {
            (1, Wire::Bytes(bytes)) => text(bytes),
            field => tag(plain(field, DEPTH_MAX)?),
        };
    }
    Ok(value)
}

fn plain(field: (u64, Wire<'_>), depth: usize) -> Result<Value, Error> {
    let depth = depth
        .checked_sub(1)
        .ok_or_else(|| Error::Rejected("an attribute is nested too deeply".to_owned()))?;
    let nested = |message: &[u8]| {
        let mut value = Value::Null;
        for field in Message(message) {
            value = plain(field?, depth)?;
        }
        Ok::<_, Error>(value)
    };

    Ok(match field {
        (1, Wire::Bytes(bytes)) => text(bytes).into(),
        (2, Wire::Varint(flag)) => (flag != 0).into(),
        (3, Wire::Varint(number)) => number.cast_signed().into(),
        (4, Wire::Fixed64(bits)) => f64::from_bits(bits).into(),
        (5, Wire::Bytes(list)) => {
            let mut values = Vec::new();
            for field in Message(list) {
                if let (1, Wire::Bytes(value)) = field? {
                    values.push(nested(value)?);
                }
            }
            values.into()
        }
        (6, Wire::Bytes(list)) => {
            let mut values = Map::new();
            for field in Message(list) {
                if let (1, Wire::Bytes(pair)) = field? {
                    let (key, value) = key_and_value(pair)?;
                    values.insert(key.into_owned(), nested(value)?);
                }
            }
            Value::Object(values)
        }
        (7, Wire::Bytes(bytes)) => STANDARD.encode(bytes).into(),
        _ => Value::Null,
    })
}

/// The plain value of an `AnyValue` in JSON, such as `{"intValue":"5"}`.
pub fn from_json(value: Value) -> Value {
    let Value::Object(object) = value else { return Value::Null };
    let Some((kind, value)) = object.into_iter().next() else { return Value::Null };
    let values = |value: Value| match value {
        Value::Object(mut object) => match object.remove("values") {
            Some(Value::Array(values)) => values,
            _ => Vec::new(),
        },
        _ => Vec::new(),
    };

    match (&*kind, value) {
        // 64-bit integers are written as strings.
        ("intValue", Value::String(text)) => text.parse::<i64>().map_or(Value::Null, Value::from),
        ("arrayValue", list) => values(list).into_iter().map(from_json).collect(),
        ("kvlistValue", list) => {
            let pair = |pair: Value| match pair {
                Value::Object(mut pair) => {
                    let key = pair.remove("key")?.as_str()?.to_owned();
                    Some((key, from_json(pair.remove("value").unwrap_or_default())))
                }
                _ => None,
            };
            Value::Object(values(list).into_iter().filter_map(pair).collect())
        }
        (_, value) => value,
    }
}

/// The key of a `KeyValue`, and its value as a message.
pub fn key_and_value(message: &[u8]) -> Result<(Cow<'_, str>, &[u8]), Error> {
    let mut pair: (_, &[u8]) = (Cow::default(), &[]);
    for field in Message(message) {
        match field? {
            (1, Wire::Bytes(key)) => pair.0 = text(key),
            (2, Wire::Bytes(value)) => pair.1 = value,
            _ => {}
        }
    }
    Ok(pair)
}
