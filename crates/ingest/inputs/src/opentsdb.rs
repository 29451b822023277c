//! OpenTSDB: `put` lines of the telnet protocol, and the JSON of `/api/put`.

use crate::error::shown;
use crate::json::{Number, check_length, elements};
use crate::{Error, Lines, NANOS_PER_MILLI, NANOS_PER_SECOND, Series, Value};
use serde::Deserialize;
use serde_json::value::RawValue;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// Length of the points, with their errors, that [`points`] returns at most.
const FAILED_BYTES_MAX: usize = 64 << 10;

/// Reads one line, such as `put sys.cpu.user 1356998400 42.5 host=web01 cpu=0`. The point is that of InfluxDB 1.x: the metric
/// is the measurement, the field is `value`.
pub fn put(line: &str, lines: &mut Lines<'_>) -> Result<(), Error> {
    let mut words = line.split_whitespace();
    let (Some("put"), Some(metric), Some(time), Some(value)) =
        (words.next(), words.next(), words.next(), words.next())
    else {
        return Err(Error::new(format!("{} is not `put METRIC TIME VALUE TAG=VALUE...`", shown(line))));
    };

    let invalid = |what| move || Error::new(format!("{}: {what}", shown(line)));
    let nanos =
        time.parse().ok().and_then(nanos).ok_or_else(invalid("the time must be seconds or milliseconds"))?;
    let value = value.parse().map_err(|_| invalid("the value is not a number")())?;

    let mut series = Series::new(metric);
    for word in words {
        let (key, value) = word.split_once('=').ok_or_else(invalid("a tag is written NAME=VALUE"))?;
        series.tag(key, value)?;
    }
    lines.try_point(&mut series, &[("value", Value::Float(value))], Some(nanos))
}

/// A time in seconds, or in milliseconds if it is above ten digits.
fn nanos(time: i64) -> Option<i64> {
    let is_seconds = time < 10_000_000_000;
    time.checked_mul(if is_seconds { NANOS_PER_SECOND } else { NANOS_PER_MILLI })
}

#[derive(Deserialize)]
struct Point<'a> {
    #[serde(borrow)]
    metric: Cow<'a, str>,
    timestamp: Number<i64>,
    value: Number<f64>,
    #[serde(default, borrow)]
    tags: BTreeMap<Cow<'a, str>, Cow<'a, str>>,
}

/// A point that was not accepted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RejectedPoint {
    /// As it was sent, in JSON.
    pub point: String,
    pub error: String,
}

/// Reads the body of a request: one point, or a list of points. Invalid points are skipped, and returned up to a size
/// limit.
pub fn points(body: &[u8], lines: &mut Lines<'_>) -> Result<Vec<RejectedPoint>, Error> {
    let body = std::str::from_utf8(body).map_err(|_| Error::new("the body is not UTF-8"))?;
    let mut failed = Vec::new();
    let mut bytes_left = FAILED_BYTES_MAX;
    let mut read_point = |point: &str| {
        let written = json_point(point, lines);
        let Err(Error::Rejected(error)) = written else { return written };
        let why = format!("{error}: {}", shown(point));
        if let Some(left) = bytes_left.checked_sub(point.len() + error.len()) {
            bytes_left = left;
            failed.push(RejectedPoint { point: point.to_owned(), error });
        }
        lines.or_reject(Err(Error::Rejected(why)))
    };

    if body.trim_start().starts_with('[') {
        elements(body, read_point)?;
    } else {
        let point = serde_json::from_str::<&RawValue>(body);
        read_point(point.map_err(|error| Error::new(format!("invalid JSON: {error}")))?.get())?;
    }
    Ok(failed)
}

fn json_point(text: &str, lines: &mut Lines<'_>) -> Result<(), Error> {
    check_length(text)?;
    let point: Point<'_> = serde_json::from_str(text).map_err(|error| Error::Rejected(error.to_string()))?;
    let out_of_range = || Error::Rejected("the time is out of range".to_owned());
    let time = nanos(point.timestamp.0).ok_or_else(out_of_range)?;
    let mut series = Series::new(point.metric);
    for (key, value) in point.tags {
        series.tag(key, value)?;
    }
    lines.try_point(&mut series, &[("value", Value::Float(point.value.0))], Some(time))
}
