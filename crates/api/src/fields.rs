//! Reads times, durations and lists from the members of a request's body.

use crate::go_json::member;
use crate::reply::Reply;
use crate::task_request::text;
use model::Time;
use serde_json::Value;
use tick::duration::parse_influx;

/// A time in RFC 3339. Go's zero time is none.
pub fn instant(body: &Value, name: &str) -> Result<Option<Time>, Reply> {
    moment(&text(body, name)?, name)
}

pub fn moment(given: &str, name: &str) -> Result<Option<Time>, Reply> {
    if given.is_empty() {
        return Ok(None);
    }
    let wrong =
        || Reply::bad_request(&format!("{name} must be a time such as 2026-12-24T18:00:00Z, not {given}"));
    let time: jiff::Timestamp = given.parse().map_err(|_| wrong())?;
    Ok(Time::try_from(time.as_nanosecond()).ok())
}

/// A duration above zero; nothing for an empty text.
pub fn span(given: &str, name: &str) -> Result<Option<i64>, Reply> {
    let wrong =
        || Reply::bad_request(&format!("{name} must be a duration such as 90m, 2h or 1w, not {given}"));
    match given {
        "" => Ok(None),
        text => parse_influx(text).ok().filter(|nanos| *nanos > 0).map(Some).ok_or_else(wrong),
    }
}

/// A list of texts; empty when it is missing.
pub fn texts(body: &Value, name: &str) -> Result<Vec<String>, Reply> {
    let wrong = || Reply::bad_request(&format!("{name} must be a list of strings"));
    match member(body, name) {
        None | Some(Value::Null) => Ok(Vec::new()),
        Some(Value::Array(list)) => {
            list.iter().map(|one| one.as_str().map(str::to_owned)).collect::<Option<_>>().ok_or_else(wrong)
        }
        Some(_) => Err(wrong()),
    }
}
