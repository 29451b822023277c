//! Makes untrusted strings safe to print. Control characters in the comment of a silence could change what else the
//! terminal shows.

use serde::de::DeserializeOwned;
use serde_json::Value;
use std::mem::take;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lines {
    /// Line breaks and tabs stay, as in scripts.
    Many,
    /// For strings in a table.
    One,
}

/// Reads JSON, and escapes the control characters in all of its strings.
pub fn decode<T: DeserializeOwned>(json: &[u8], lines: Lines) -> serde_json::Result<T> {
    escaped(serde_json::from_slice(json)?, lines)
}

/// Escapes the control characters in all strings of a value.
pub fn escaped<T: DeserializeOwned>(mut value: Value, lines: Lines) -> serde_json::Result<T> {
    escape_all(&mut value, lines);
    serde_json::from_value(value)
}

/// JSON for programs, which a terminal can show as well.
pub fn json(value: &Value) -> String {
    let escape = |char| match char {
        // JSON has escaped the line breaks of strings.
        char if is_control(char) && char != '\n' => format!("\\u{:04x}", u32::from(char)),
        char => char.to_string(),
    };
    format!("{value:#}\n").chars().map(escape).collect()
}

/// Also those that change the order in which a terminal shows the characters.
fn is_control(char: char) -> bool {
    char.is_control() || matches!(char, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

fn escape_all(value: &mut Value, lines: Lines) {
    match value {
        Value::String(text) => *text = escape(text, lines),
        Value::Array(items) => {
            for item in items {
                escape_all(item, lines);
            }
        }
        Value::Object(members) => {
            let all = take(members).into_iter().map(|(name, mut value)| {
                escape_all(&mut value, lines);
                (escape(&name, lines), value)
            });
            *members = all.collect();
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// Writes control characters as in `\u{1b}`.
pub fn escape(text: &str, lines: Lines) -> String {
    let mut out = String::with_capacity(text.len());
    let mut chars = text.chars().peekable();
    while let Some(char) = chars.next() {
        let is_layout = matches!(char, '\n' | '\t') || (char == '\r' && chars.peek() == Some(&'\n'));
        if is_control(char) && !(is_layout && lines == Lines::Many) {
            out.extend(char.escape_default());
        } else {
            out.push(char);
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn control_characters_are_escaped() {
        let text = "é\\ a\tb\r\nc\rd\u{1b}[2J\u{9b}\u{7f}\u{202e}";
        let end = r"c\rd\u{1b}[2J\u{9b}\u{7f}\u{202e}";
        assert_eq!(escape(text, Lines::Many), format!("é\\ a\tb\r\n{end}"));
        assert_eq!(escape(text, Lines::One), format!(r"é\ a\tb\r\n{end}"));
        let value: Value = decode(br#"{"a\u001b": ["\n", 1]}"#, Lines::One).expect("JSON");
        assert_eq!(value, json!({r"a\u{1b}": [r"\n", 1]}));
        let shown = json(&json!({"a": "é\n\u{1b}\u{9b}\u{202e}"}));
        assert_eq!(shown, "{\n  \"a\": \"é\\n\\u001b\\u009b\\u202e\"\n}\n");
    }
}
