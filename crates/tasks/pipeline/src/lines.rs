//! Writes points as line protocol that parses back to the same points.

#[cfg(test)]
mod tests;

use model::{Name, TagSet, Time, Value};
use std::io::Write;

/// Appends the line of a point, without nulls and empty tags. If a field had to be left out, returns the
/// reason. If the whole point cannot be written, returns an error, and `out` may hold part of the line.
pub fn put<'v>(
    out: &mut Vec<u8>,
    name: &str,
    tags: &TagSet,
    fields: impl Iterator<Item = (&'v Name, Value)>,
    time: Time,
) -> Result<Option<String>, String> {
    if name.is_empty() || name.starts_with(['#', '\u{feff}']) {
        return Err(format!("no line of line protocol can have the measurement {name:?}"));
    }

    word(out, name, b", ", "measurement")?;
    for (tag, value) in tags.iter().filter(|(_, value)| !value.is_empty()) {
        out.push(b',');
        word(out, tag, b",= ", "tag")?;
        out.push(b'=');
        word(out, value, b",= ", "tag value")?;
    }

    let mut separator = b' ';
    let mut left_out = None;
    for (field, value) in fields {
        match &value {
            Value::Null => continue,
            Value::Float(number) if !number.is_finite() => {
                left_out = Some(format!("field {field:?} is {number}, which line protocol does not have"));
                continue;
            }
            _ => {}
        }

        out.push(separator);
        separator = b',';
        word(out, field, b",= ", "field")?;
        out.push(b'=');
        put_value(out, &value);
    }

    if separator == b' ' {
        return Err(left_out.unwrap_or_else(|| "the point has no fields".into()));
    }

    writeln!(out, " {time}").map_err(|error| error.to_string())?;
    Ok(left_out)
}

/// Appends a string, escaping each of the characters `ends` with a backslash. A backslash in the string is
/// literal. If it would be parsed as an escape, the string cannot be written.
fn word(out: &mut Vec<u8>, text: &str, ends: &[u8], what: &str) -> Result<(), String> {
    let bytes = text.as_bytes();
    let refused = || format!("no line of line protocol can have the {what} {text:?}");

    // Parsers skip a tab before a word as white space.
    let blank = bytes.first().is_none_or(|first| *first == b'\t');
    if blank || bytes.iter().any(|byte| matches!(byte, b'\n' | b'\r' | 0)) {
        return Err(refused());
    }

    for (at, &byte) in bytes.iter().enumerate() {
        if byte == b'\\'
            && bytes.get(at + 1).is_none_or(|next| ends.contains(next) || b",= \\\"".contains(next))
        {
            return Err(refused());
        }
        if ends.contains(&byte) {
            out.push(b'\\');
        }
        out.push(byte);
    }
    Ok(())
}

fn put_value(out: &mut Vec<u8>, value: &Value) {
    let written = match value {
        Value::Null => Ok(()),
        Value::Float(number) => write!(out, "{number:?}"),
        Value::Int(number) | Value::Duration(number) | Value::Time(number) => write!(out, "{number}i"),
        Value::Bool(truth) => write!(out, "{truth}"),
        Value::Str(text) => {
            out.push(b'"');
            for &byte in text.as_bytes() {
                if matches!(byte, b'"' | b'\\') {
                    out.push(b'\\');
                }
                out.push(byte);
            }
            out.push(b'"');
            Ok(())
        }
    };
    written.expect("a vector takes all bytes");
}
