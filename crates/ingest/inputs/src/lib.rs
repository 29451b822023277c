//! Parsers for metric formats other than line protocol. Each converts its input to line protocol ([`Lines`]), which then
//! follows the normal write path. Measurements, tags and fields are named as in InfluxDB 1.x, Telegraf or Kapacitor.

pub mod collectd;
mod error;
pub mod graphite;
mod json;
mod lines;
pub mod opentsdb;
pub mod otlp;
mod packed;
pub mod prometheus;
mod protobuf;
pub mod remote_write;
mod staleness;

pub use error::Error;
pub use lines::{ConversionStats, Lines, Series, Value};
pub use packed::EncodedBody;
pub use staleness::Staleness;

const NANOS_PER_SECOND: i64 = 1_000_000_000;
const NANOS_PER_MILLI: i64 = 1_000_000;

/// A time in seconds since 1970, such as `1356998400.5`, in nanoseconds. `None` if it is not a number or out of range.
fn seconds(text: &str) -> Option<i64> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    if !fraction.bytes().all(|byte| byte.is_ascii_digit()) || whole.parse::<i64>().is_err() {
        // With an exponent, such as `1.5e9`.
        let seconds: f64 = text.parse().ok()?;
        let nanos = seconds * NANOS_PER_SECOND as f64;
        return (nanos.abs() < i64::MAX as f64).then_some(nanos as i64);
    }

    let nanos: i64 = format!("{fraction:0<9.9}").parse().ok()?;
    let nanos = if whole.starts_with('-') { -nanos } else { nanos };
    whole.parse::<i64>().ok()?.checked_mul(NANOS_PER_SECOND)?.checked_add(nanos)
}
