//! The text in requests and errors: forms, basic authentication, and the causes of failures.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use reqwest::Url;
use serde_json::Value;

/// The content type of a form.
pub const FORM: &str = "application/x-www-form-urlencoded";
/// Maximum characters of a response that an error quotes.
const ERROR_CHARS_MAX: usize = 500;

/// The value of the header for basic authentication.
pub fn basic(user: &str, password: &str) -> String {
    format!("Basic {}", STANDARD.encode(format!("{user}:{password}")))
}

/// The body of a form.
pub fn form(pairs: &[(&str, &str)]) -> String {
    let mut query = Url::parse("http://form").expect("a valid URL");
    query.query_pairs_mut().extend_pairs(pairs);
    query.query().unwrap_or_default().to_owned()
}

/// The error message in a service's response.
pub fn error_message(json: &Value, body: &[u8]) -> String {
    let fields = ["error", "message", "description", "detail", "errorMessages", "errors"];
    let reasons = fields.into_iter().filter_map(|name| match json.get(name)? {
        Value::String(text) => Some(text.clone()),
        Value::Null => None,
        other => Some(other.to_string()),
    });
    let reasons: Vec<String> = reasons.collect();
    let text =
        if reasons.is_empty() { String::from_utf8_lossy(body).trim().to_owned() } else { reasons.join(": ") };
    clip(&text, ERROR_CHARS_MAX)
}

/// Truncates a string to `chars_max` characters, ending it with an ellipsis.
pub fn clip(text: &str, chars_max: usize) -> String {
    if text.chars().nth(chars_max).is_none() {
        return text.to_owned();
    }
    text.chars().take(chars_max - 1).chain(['…']).collect()
}

/// An error with its causes. The outermost one rarely explains the problem.
pub fn chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        let cause_text = cause.to_string();
        if !text.contains(&cause_text) {
            text = format!("{text}: {cause_text}");
        }
        source = cause.source();
    }
    crate::with_handshake_advice(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_messages_are_extracted_from_responses() {
        for (body, expected) in [
            (r#"{"status":"invalid event","message":"bad","errors":["a","b"]}"#, r#"bad: ["a","b"]"#),
            ("no_text\n", "no_text"),
            ("{}", "{}"),
        ] {
            let json = serde_json::from_str(body).unwrap_or_default();
            assert_eq!(error_message(&json, body.as_bytes()), expected);
        }
    }
}
