//! A line of the server's log, as logfmt and as JSON.

use pipeline::logfmt::{pair, pairs};
use serde_json::{Map, Value, json};
use std::borrow::Cow;
use std::fmt;
use std::time::{SystemTime, UNIX_EPOCH};
use template::number::format_time_rfc3339nano;
use tracing::field::{Field, Visit};
use tracing::{Event, Level};

/// Shown as `ts=2026-11-20T10:00:44.353Z lvl=error msg="encountered error" key=value`.
pub struct LogLine {
    timestamp: String,
    pub level: Level,
    /// Everything after the time, as logfmt.
    pub text: String,
    /// Keys of numbers and booleans.
    scalars: Vec<&'static str>,
}

impl LogLine {
    /// `fields` are logfmt.
    pub fn new(level: Level, message: &str, fields: &str) -> LogLine {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let millis = i64::try_from(since.as_millis()).unwrap_or(i64::MAX / 1_000_000);
        let mut timestamp = String::new();
        format_time_rfc3339nano(&mut timestamp, millis * 1_000_000);

        let name = match level {
            Level::ERROR => "error",
            Level::WARN => "warn",
            Level::INFO => "info",
            _ => "debug",
        };
        let mut text = format!(" lvl={name}");
        pair(&mut text, "msg", message);
        text.push_str(fields);
        LogLine { timestamp, level, text, scalars: Vec::new() }
    }

    pub fn of(event: &Event<'_>) -> LogLine {
        let mut parts = Parts::default();
        event.record(&mut parts);
        let line = LogLine::new(*event.metadata().level(), &parts.message, &parts.fields);
        LogLine { scalars: parts.scalars, ..line }
    }

    /// Adds a pair at the end.
    pub fn add(&mut self, key: &str, value: &str) {
        pair(&mut self.text, key, value);
    }

    pub fn value(&self, key: &str) -> Option<Cow<'_, str>> {
        pairs(&self.text).find(|(found, _)| *found == key).map(|(_, value)| value)
    }

    /// Kapacitor's form, in which the tags and the fields of a point are nested objects.
    pub fn json(&self) -> String {
        let mut line = Map::new();
        line.insert("ts".to_owned(), json!(self.timestamp));
        for (key, text) in pairs(&self.text) {
            match key.split_once('_') {
                Some(("tag", tag)) => insert(&mut line, "tag", tag, json!(text)),
                Some(("field", field)) => insert(&mut line, "field", field, scalar(&text)),
                _ if self.scalars.contains(&key) => drop(line.insert(key.to_owned(), scalar(&text))),
                _ => drop(line.insert(key.to_owned(), json!(text))),
            }
        }

        Value::Object(line).to_string()
    }
}

impl fmt::Display for LogLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ts={}{}", self.timestamp, self.text)
    }
}

fn insert(line: &mut Map<String, Value>, group: &str, key: &str, value: Value) {
    if let Value::Object(group) = line.entry(group).or_insert_with(|| json!({})) {
        group.insert(key.to_owned(), value);
    }
}

/// Reads a value back from logfmt. A string that looks like a number becomes one.
fn scalar(text: &str) -> Value {
    let read = serde_json::from_str(text).ok();
    let read = read.filter(|value: &Value| {
        (value.is_number() || value.is_boolean())
            && serde_json::to_string(value).is_ok_and(|json| json == text)
    });
    read.unwrap_or_else(|| json!(text))
}

/// The message of an event, and its other fields as logfmt.
#[derive(Default)]
struct Parts {
    message: String,
    fields: String,
    scalars: Vec<&'static str>,
}

impl Parts {
    fn take(&mut self, field: &Field, text: &str) {
        match field.name() {
            "message" => self.message = text.to_owned(),
            // Pairs whose names are data, such as those of `|log()`: they are logfmt already.
            "pairs" => self.fields.push_str(text),
            name => pair(&mut self.fields, name, text),
        }
    }

    fn take_scalar(&mut self, field: &Field, value: &dyn ToString) {
        self.scalars.push(field.name());
        self.take(field, &value.to_string());
    }
}

impl Visit for Parts {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.take(field, value);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.take_scalar(field, &value);
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.take_scalar(field, &value);
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.take_scalar(field, &value);
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.take(field, &format!("{value:?}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_forms() {
        let point =
            " prefix=1 name=m group=h=b dimension_0=h tag_h=2 field_n=1.5 field_s=\"a b\" field_v=1.10";
        for (fields, json) in [
            ("", ""),
            (" service=http status=204", r#","service":"http","status":204"#),
            (
                point,
                r#","prefix":"1","name":"m","group":"h=b","dimension_0":"h","tag":{"h":"2"},"field":{"n":1.5,"s":"a b","v":"1.10"}"#,
            ),
        ] {
            let line = LogLine { scalars: vec!["status"], ..LogLine::new(Level::INFO, "a \"b\"", fields) };
            let time = &line.timestamp;
            assert_eq!(line.to_string(), format!(r#"ts={time} lvl=info msg="a \"b\""{fields}"#));
            assert_eq!(line.json(), format!(r#"{{"ts":"{time}","lvl":"info","msg":"a \"b\""{json}}}"#));
        }
    }
}
