//! Reads times, durations and orders from the parameters and members of requests.

use crate::error::ApiError;
use crate::go_json::text;
use api_types::NoiseOrder;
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

/// Parses a time with [`api_types::past_time`]; `None` for an empty string.
pub fn past(given: &str, zone: jiff::tz::TimeZone) -> Result<Option<Time>, ApiError> {
    if given.trim().is_empty() {
        return Ok(None);
    }
    let time = api_types::past_time(given, &jiff::Timestamp::now().to_zoned_datetime(zone))
        .map_err(ApiError::Invalid)?;
    Ok(Some(time.as_nanosecond().clamp(0, Time::MAX.into()) as Time))
}

/// Parses a positive duration; `None` for an empty string.
pub fn span(given: &str, name: &str) -> Result<Option<i64>, ApiError> {
    let wrong = || ApiError::Invalid(format!("{name} must be a duration such as 90m, 2h or 1w, not {given}"));
    match given {
        "" => Ok(None),
        text => parse_influx(text).ok().filter(|nanos| *nanos > 0).map(Some).ok_or_else(wrong),
    }
}

/// An empty string ranks by notifications.
pub fn noise_order(given: &str) -> Result<NoiseOrder, ApiError> {
    let order = serde_json::from_value(if given.is_empty() { "notifications" } else { given }.into());
    order.map_err(|_| ApiError::Invalid(format!("by must be notifications, flapping or brief, not {given}")))
}
