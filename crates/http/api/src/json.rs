//! JSON as Go's encoder writes it: HTML characters escaped, four spaces of indentation.

pub mod pieces;

use api_types::Link;
use bytes::Bytes;
use pieces::{Frame, pieces};
use serde::Serialize;
use serde_json::{Number, Value, json};
use template::number::{format_int, format_time_rfc3339nano, json_float};

const INDENT: usize = 4;

/// Go's text for a time that was never set.
pub const ZERO_TIME: &str = "0001-01-01T00:00:00Z";

/// Indented, without a newline at the end.
pub fn pretty(value: &Value) -> Vec<u8> {
    let mut out = Vec::with_capacity(1024);
    write(&mut out, value, Some(0));
    out
}

/// An object with a list as its last member, in pieces.
pub fn pretty_list<I: Iterator<Item: Serialize> + Send + 'static>(
    members: &Value,
    name: &str,
    items: I,
) -> impl Iterator<Item = Bytes> + Send + 'static + use<I> {
    let mut items = items.map(|item| json!(item)).peekable();
    let mut begin = pretty(members);

    // Removes the closing brace and its line.
    begin.truncate(begin.len() - 2);
    begin.push(b',');
    new_line(&mut begin, Some(1));
    alert_types::json::string(&mut begin, name);
    begin.extend_from_slice(b": [");

    let is_empty = items.peek().is_none();
    new_line(&mut begin, if is_empty { None } else { Some(2) });
    let end = if is_empty { "]\n}" } else { "\n    ]\n}" };
    let frame = Frame { begin, separator: ",\n        ", end };
    pieces(frame, items, |out, item| write(out, &item, Some(2)))
}

pub fn compact(value: &Value) -> Vec<u8> {
    let mut out = Vec::with_capacity(256);
    write(&mut out, value, None);
    out
}

/// A time in nanoseconds since the Unix epoch; `None` is Go's zero time.
pub fn time(nanos: Option<i64>) -> Value {
    nanos.map_or_else(|| ZERO_TIME.to_owned(), rfc3339).into()
}

/// Formats nanoseconds since the Unix epoch.
pub fn rfc3339(nanos: i64) -> String {
    let mut text = String::new();
    format_time_rfc3339nano(&mut text, nanos);
    text
}

pub fn link(rel: &str, href: &str) -> Link {
    Link { rel: rel.to_owned(), href: href.to_owned() }
}

pub fn strings(names: impl IntoIterator<Item: ToString>) -> Vec<String> {
    names.into_iter().map(|name| name.to_string()).collect()
}

/// Appends a value; `depth` is `None` to write it on one line. The recursion is bounded, because our own
/// values are shallow and the parser refuses deep ones.
fn write(out: &mut Vec<u8>, value: &Value, depth: Option<usize>) {
    match value {
        Value::Null => out.extend_from_slice(b"null"),
        Value::Bool(true) => out.extend_from_slice(b"true"),
        Value::Bool(false) => out.extend_from_slice(b"false"),
        Value::Number(number) => write_number(out, number),
        Value::String(text) => alert_types::json::string(out, text),
        Value::Array(items) => {
            let write_item = |out: &mut Vec<u8>, item: &Value, depth| write(out, item, depth);
            write_list(out, *b"[]", items, depth, write_item);
        }
        Value::Object(members) => {
            let write_member = |out: &mut Vec<u8>, (key, value): (&String, &Value), depth: Option<usize>| {
                alert_types::json::string(out, key);
                out.extend_from_slice(if depth.is_some() { b": " } else { b":" });
                write(out, value, depth);
            };
            write_list(out, *b"{}", members, depth, write_member);
        }
    }
}

fn write_list<T>(
    out: &mut Vec<u8>,
    brackets: [u8; 2],
    items: impl IntoIterator<Item = T>,
    depth: Option<usize>,
    write_item: impl Fn(&mut Vec<u8>, T, Option<usize>),
) {
    let inner = depth.map(|depth| depth + 1);
    let mut empty = true;
    out.push(brackets[0]);
    for item in items {
        if !empty {
            out.push(b',');
        }
        empty = false;
        new_line(out, inner);
        write_item(out, item, inner);
    }

    if !empty {
        new_line(out, depth);
    }
    out.push(brackets[1]);
}

fn new_line(out: &mut Vec<u8>, depth: Option<usize>) {
    if let Some(depth) = depth {
        out.push(b'\n');
        out.resize(out.len() + depth * INDENT, b' ');
    }
}

fn write_number(out: &mut Vec<u8>, number: &Number) {
    if let Some(whole) = number.as_i64() {
        format_int(out, whole);
    } else if let Some(whole) = number.as_u64() {
        out.extend_from_slice(whole.to_string().as_bytes());
    } else if !json_float(out, number.as_f64().unwrap_or(f64::NAN)) {
        out.extend_from_slice(b"null");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn as_go_writes_it() {
        let value =
            json!({"b": [], "a": {}, "c": [1, 2.5, 10.0, "x -> <y>"], "d": {"e": null, "f": u64::MAX}});
        let expected = "{\n    \"b\": [],\n    \"a\": {},\n    \"c\": [\n        1,\n        2.5,\n        10,\n        \"x -\\u003e \\u003cy\\u003e\"\n    ],\n    \"d\": {\n        \"e\": null,\n        \"f\": 18446744073709551615\n    }\n}";
        assert_eq!(String::from_utf8_lossy(&pretty(&value)), expected);
        assert_eq!(compact(&json!({"a": [1, {"b": true}]})), br#"{"a":[1,{"b":true}]}"#);

        for items in [vec![], vec![json!({"c": 1}), json!([])]] {
            let whole = pretty(&json!({"a": {"b": 1}, "items": items}));
            let pieces: Vec<Bytes> =
                pretty_list(&json!({"a": {"b": 1}}), "items", items.into_iter()).collect();
            assert_eq!(pieces.concat(), whole);
        }
    }

    #[test]
    fn times() {
        assert_eq!(time(None), json!("0001-01-01T00:00:00Z"));
        assert_eq!(time(Some(1_500_000_000)), json!("1970-01-01T00:00:01.5Z"));
    }
}
