//! Errors of InfluxDB, and whether another attempt can help.

use http_client::SettingError;
use reqwest::{Response, StatusCode};
use serde_json::Value;
use std::time::Duration;

/// Bytes of an error response that are read. InfluxDB 3.x describes each line that it rejected.
const REFUSAL_BYTES_MAX: usize = 1 << 20;
/// Characters of a refusal that an error shows.
const REASON_CHARS_MAX: usize = 500;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The settings cannot be used.
    #[error("{0}")]
    Settings(SettingError),
    #[error("cannot reach InfluxDB at {url}: {reason}")]
    Unreachable { url: String, reason: String },
    #[error("InfluxDB at {url} did not respond in time; see the timeout setting in [[influxdb]]")]
    TimedOut { url: String },
    #[error("InfluxDB at {url} returned {status}: {reason}{}", advice(*.status, .reason))]
    Refused {
        url: String,
        status: u16,
        reason: String,
        kind: RefusalKind,
        /// Points of a write that were dropped while the others were stored. InfluxDB 1.x does not count
        /// lines that it cannot parse.
        dropped: Option<u64>,
        /// InfluxDB asked not to be tried again before this time has passed.
        retry_after: Option<Duration>,
    },
    /// InfluxDB began to respond, then reported an error in the query.
    #[error("InfluxDB cannot execute the query: {0}")]
    Query(String),
    /// The response is truncated, or not in InfluxDB's format.
    #[error("the response from InfluxDB is incomplete or malformed: {0}")]
    InvalidResponse(String),
    /// There is no memory for the response.
    #[error("{0}")]
    OutOfMemory(String),
}

/// The meaning of an error response. Its status alone is ambiguous, so this also depends on InfluxDB's message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RefusalKind {
    /// The same request may succeed later.
    Transient,
    /// The body is invalid or too large.
    BadBody,
    /// Some points of a write are invalid, and the others were stored.
    PartialWrite,
    /// Such as a missing database or a wrong password.
    Other,
}

impl RefusalKind {
    fn of(status: u16, reason: &str) -> RefusalKind {
        match status {
            400 | 413 | 422 if reason.contains("partial write") => RefusalKind::PartialWrite,
            400 | 413 | 422 => RefusalKind::BadBody,
            // InfluxDB 1.x returns 500 when a retention policy does not exist.
            500.. if reason.contains("not found") => RefusalKind::Other,
            408 | 429 | 500.. => RefusalKind::Transient,
            _ => RefusalKind::Other,
        }
    }
}

impl Error {
    /// True if the same request may succeed later.
    pub fn is_temporary(&self) -> bool {
        match self {
            Error::Unreachable { .. }
            | Error::TimedOut { .. }
            | Error::InvalidResponse(_)
            | Error::OutOfMemory(_) => true,
            Error::Refused { kind, .. } => *kind == RefusalKind::Transient,
            Error::Settings(_) | Error::Query(_) => false,
        }
    }

    /// True if the points of a write are at fault. A missing database or a wrong password can be fixed while the points
    /// are queued.
    pub fn is_about_points(&self) -> bool {
        matches!(
            self,
            Error::Settings(_)
                | Error::Refused { kind: RefusalKind::BadBody | RefusalKind::PartialWrite, .. }
        )
    }

    /// True if InfluxDB has stored no point of a write, perhaps because of a single one.
    pub fn is_about_whole_write(&self) -> bool {
        matches!(self, Error::Refused { kind: RefusalKind::BadBody, dropped: None, .. })
    }

    /// The delay that InfluxDB requested before the next attempt.
    pub fn retry_after(&self) -> Option<Duration> {
        match self {
            Error::Refused { retry_after, .. } => *retry_after,
            _ => None,
        }
    }

    /// The error of a response that is not 2xx.
    pub(crate) async fn refused(url: String, response: Response) -> Error {
        let status = response.status();
        let retry_after = http_client::retry_after(&response);
        let body = http_client::beginning(response, REFUSAL_BYTES_MAX).await;
        let (reason, dropped) = refusal(status, &body);
        let kind = RefusalKind::of(status.as_u16(), &reason);
        Error::Refused { url, status: status.as_u16(), reason, kind, dropped, retry_after }
    }
}

/// The reason in the body of a refusal, and how many points of a write were dropped.
fn refusal(status: StatusCode, body: &[u8]) -> (String, Option<u64>) {
    let parsed: Value = serde_json::from_slice(body).unwrap_or_default();
    // 1.x and 3.x use the key `error`, 2.x uses `message`.
    let message = parsed["error"].as_str().or(parsed["message"].as_str());
    let mut reason = match message {
        Some(message) => message.to_owned(),
        None => String::from_utf8_lossy(body).trim().to_owned(),
    };
    let lines = parsed["data"].as_array().map_or(&[][..], Vec::as_slice);

    // On `/write`, 3.x rejects the whole request and describes only the first bad line, as an object.
    if let Some(first) = lines.first().or(parsed.get("data").filter(|data| data.is_object())) {
        let text = first["error_message"].as_str().unwrap_or_default();
        reason = format!("{reason}: line {}: {text}", first["line_number"]);
    }

    if reason.is_empty() {
        reason = status.canonical_reason().unwrap_or("no reason given").to_owned();
    }

    // From 1.12 and 2.7.12 on, the database follows the number.
    let counted = reason
        .rsplit_once("dropped=")
        .and_then(|(_, rest)| rest.split(|char: char| !char.is_ascii_digit()).next()?.parse().ok());
    let dropped = counted.or((!lines.is_empty()).then_some(lines.len() as u64));
    (shorten(&reason), dropped)
}

pub(crate) fn shorten(text: &str) -> String {
    match text.char_indices().nth(REASON_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// Advice for the errors that are common during setup.
fn advice(status: u16, reason: &str) -> &'static str {
    match status {
        300..=399 => "; put the address to which it redirects into urls of [[influxdb]]",
        401 => "; check username and password, or the token, in [[influxdb]]",
        _ if reason.contains("dbrp mapping") => {
            "; make one with: influx v1 dbrp create --db DATABASE --rp POLICY --bucket-id ID"
        }
        _ => "",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_of_all_versions() {
        for (body, reason, dropped) in [
            (r#"{"error":"database not found: \"x\""}"#, "database not found: \"x\"", None),
            (
                r#"{"error":"partial write: points beyond retention policy dropped=3"}"#,
                "partial write: points beyond retention policy dropped=3",
                Some(3),
            ),
            (r#"{"code":"not found","message":"no dbrp mapping found"}"#, "no dbrp mapping found", None),
            (
                r#"{"error":"partial write of line protocol occurred","data":[
                    {"original_line":"m v","line_number":2,"error_message":"No fields were provided"},
                    {"original_line":"m","line_number":4,"error_message":"No fields were provided"}]}"#,
                "partial write of line protocol occurred: line 2: No fields were provided",
                Some(2),
            ),
            (
                r#"{"error":"partial write: field type conflict dropped=1 for database: d for retention policy: r"}"#,
                "partial write: field type conflict dropped=1 for database: d for retention policy: r",
                Some(1),
            ),
            (
                r#"{"error":"line protocol parsing error","data":
                    {"original_line":"m v","line_number":2,"error_message":"No fields were provided"}}"#,
                "line protocol parsing error: line 2: No fields were provided",
                None,
            ),
            ("404 page not found\n", "404 page not found", None),
            ("", "Bad Request", None),
            ("[1]", "[1]", None),
        ] {
            assert_eq!(
                refusal(StatusCode::BAD_REQUEST, body.as_bytes()),
                (reason.to_owned(), dropped),
                "{body}"
            );
        }

        let (long, _) = refusal(StatusCode::BAD_REQUEST, "ü".repeat(10_000).as_bytes());
        assert_eq!(long.chars().count(), REASON_CHARS_MAX + 1);
    }
}
