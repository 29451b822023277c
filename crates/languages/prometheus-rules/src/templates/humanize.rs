//! Numbers for people, as Prometheus' template functions write them.

use template::Time;
use template::number::format_float_g;

const LARGE_PREFIXES: [&str; 8] = ["k", "M", "G", "T", "P", "E", "Z", "Y"];
const SMALL_PREFIXES: [&str; 8] = ["m", "u", "n", "p", "f", "a", "z", "y"];
const BINARY_PREFIXES: [&str; 8] = ["ki", "Mi", "Gi", "Ti", "Pi", "Ei", "Zi", "Yi"];

/// Go's `%.4g`.
fn significant(value: f64) -> String {
    let scientific = format!("{value:.3e}");
    let Some((digits, exponent)) = scientific.split_once('e') else {
        let mut special = String::new();
        format_float_g(&mut special, value);
        return special;
    };

    let exponent: i32 = exponent.parse().unwrap_or_default();
    if (-4..4).contains(&exponent) {
        return scientific.parse().unwrap_or(value).to_string();
    }
    format!("{}e{exponent:+03}", digits.trim_end_matches('0').trim_end_matches('.'))
}

/// Divides a value by `base` while it is at least that large.
fn scaled_down(mut value: f64, base: f64, prefixes: [&str; 8]) -> String {
    let mut chosen = "";
    for prefix in prefixes {
        if value.abs() < base || !value.is_finite() {
            break;
        }
        chosen = prefix;
        value /= base;
    }
    format!("{}{chosen}", significant(value))
}

/// Multiplies a value by 1000 while it is below 1.
fn scaled_up(mut value: f64) -> String {
    let mut chosen = "";
    for prefix in SMALL_PREFIXES {
        if value.abs() >= 1.0 || value == 0.0 {
            break;
        }
        chosen = prefix;
        value *= 1000.0;
    }
    format!("{}{chosen}", significant(value))
}

/// Such as `1.235M` or `1.23m`.
pub fn number(value: f64) -> String {
    if value.abs() < 1.0 { scaled_up(value) } else { scaled_down(value, 1000.0, LARGE_PREFIXES) }
}

/// Such as `1.177Mi`.
pub fn bytes(value: f64) -> String {
    scaled_down(value, 1024.0, BINARY_PREFIXES)
}

pub fn percentage(ratio: f64) -> String {
    format!("{}%", significant(ratio * 100.0))
}

/// Such as `1d 2h 3m 4s` or `1.5ms`.
pub fn duration(seconds: f64) -> String {
    if !seconds.is_finite() {
        return significant(seconds);
    }

    let whole = seconds.abs() as u64;
    if whole < 60 {
        return format!("{}s", scaled_up(seconds));
    }

    let parts = [(whole / 86_400, 'd'), (whole / 3600 % 24, 'h'), (whole / 60 % 60, 'm'), (whole % 60, 's')];
    let parts =
        parts.iter().skip_while(|(count, _)| *count == 0).map(|(count, unit)| format!("{count}{unit}"));
    let sign = if seconds < 0.0 { "-" } else { "" };
    format!("{sign}{}", parts.collect::<Vec<_>>().join(" "))
}

/// Seconds since 1970, cut off at milliseconds.
pub fn time(seconds: f64) -> Result<Time, String> {
    let nanos = seconds * 1e9;
    if !nanos.is_finite() || nanos.abs() >= i64::MAX as f64 {
        return Err(format!("{seconds} cannot be represented as a timestamp"));
    }
    Ok(Time::from_unix_nanos(nanos as i64 / 1_000_000 * 1_000_000))
}

pub fn timestamp(seconds: f64) -> Result<String, String> {
    if !seconds.is_finite() {
        return Ok(significant(seconds));
    }

    let mut text = String::new();
    time(seconds)?.put_string(&mut text);
    Ok(text)
}
