//! Reads times and durations from the members of a request's body.

use crate::error::ApiError;
use crate::go_json::text;
use model::Time;
use serde_json::Value;
use tick::duration::parse_influx;

/// A time in RFC 3339. Go's zero time is none.
pub fn instant(body: &Value, name: &str) -> Result<Option<Time>, ApiError> {
    moment(&text(body, name)?, name)
}

pub fn moment(given: &str, name: &str) -> Result<Option<Time>, ApiError> {
    if given.is_empty() {
        return Ok(None);
    }
    let wrong =
        || ApiError::Invalid(format!("{name} must be a time such as 2026-12-24T18:00:00Z, not {given}"));
    let time: jiff::Timestamp = given.parse().map_err(|_| wrong())?;
    Ok(Time::try_from(time.as_nanosecond()).ok())
}

/// A duration above zero; nothing for an empty text.
pub fn span(given: &str, name: &str) -> Result<Option<i64>, ApiError> {
    let wrong = || ApiError::Invalid(format!("{name} must be a duration such as 90m, 2h or 1w, not {given}"));
    match given {
        "" => Ok(None),
        text => parse_influx(text).ok().filter(|nanos| *nanos > 0).map(Some).ok_or_else(wrong),
    }
}
