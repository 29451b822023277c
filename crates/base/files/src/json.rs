//! Parses JSON, and explains the errors that people make when they type it.

use crate::SyntaxError;
use serde::de::DeserializeOwned;

pub fn parse<T: DeserializeOwned>(text: &str) -> Result<T, SyntaxError> {
    serde_json::from_str(text).map_err(|error| explain(text.as_bytes(), &error))
}

/// Describes an error that parsing `text` has returned.
pub fn explain(text: &[u8], error: &serde_json::Error) -> SyntaxError {
    if text.iter().all(u8::is_ascii_whitespace) {
        return SyntaxError::of_file("it is empty");
    }

    let line = error.line();
    let column = error.column();
    let row = text.split(|byte| *byte == b'\n').nth(line.saturating_sub(1)).unwrap_or_default();
    let found =
        String::from_utf8_lossy(row.get(column.saturating_sub(1)..).unwrap_or_default()).chars().next();

    let original = error.to_string();
    let original = original.rsplit_once(" at line ").map_or(original.as_str(), |(message, _)| message);
    let is = |prefix: &str| original.starts_with(prefix);

    let message = match found {
        _ if error.is_data() => original,
        _ if error.is_eof() => "it ends before a closing quote, ] or }",
        _ if is("trailing comma") => "remove the comma before the closing bracket",
        _ if is("invalid escape") => r"write \\ for a backslash in a string",
        _ if is("control character") => {
            r"a string has no closing quote; write \n for a line break and \t for a tab"
        }
        _ if is("invalid unicode") => "a string is not UTF-8",
        Some('/' | '#') => "JSON has no comments: remove this one",
        Some('\'' | '“' | '”' | '„' | '‘' | '’') => {
            r#"write strings in straight double quotes, as in "text""#
        }
        _ if is("key must be a string") => r#"write keys in double quotes, as in {"id": "cpu"}"#,
        _ if is("expected `:`") => "a colon is missing after the key",
        _ if is("expected `,`") => "a comma or a closing bracket is missing",
        _ if is("trailing characters") => "there is more text after the end of the value",
        _ if is("expected value") || is("expected ident") => {
            "expected a string in double quotes, a number, true, false, null, [ or {"
        }
        _ => original,
    };
    SyntaxError { line, column, message: message.to_owned() }
}

#[cfg(test)]
mod tests {
    #[test]
    fn errors_show_the_right_form() {
        for (text, expected) in [
            (" \n", "it is empty"),
            ("{\"a\": 1,\n}", "line 2, column 1: remove the comma before the closing bracket"),
            ("{\n// why\n}", "line 2, column 1: JSON has no comments"),
            ("{'a': 1}", "line 1, column 2: write strings in straight double quotes"),
            ("{\"a\": “b”}", "line 1, column 7: write strings in straight double quotes"),
            ("{a: 1}", "line 1, column 2: write keys in double quotes"),
            (r#"{"a": "C:\x"}"#, r"line 1, column 11: write \\ for a backslash"),
            (r#"{"a": 1 "b": 2}"#, "line 1, column 9: a comma or a closing bracket is missing"),
            (r#"{"a": True}"#, "line 1, column 7: expected a string in double quotes"),
            (r#"{"a": [1"#, "line 1, column 8: it ends before a closing quote"),
        ] {
            let error = super::parse::<serde_json::Value>(text).expect_err(text).to_string();
            assert!(error.starts_with(expected), "{text}: {error}");
        }
    }
}
