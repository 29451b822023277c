//! Durations as Prometheus and Alertmanager write them, such as `1h30m` or `2w`.

use model::units::{DAY, MILLISECOND, SECOND};
use serde::{Deserialize, Serialize};

/// In the order in which they must be written.
const UNITS: [(&str, i64); 7] = [
    ("y", 365 * DAY),
    ("w", 7 * DAY),
    ("d", DAY),
    ("h", 3600 * SECOND),
    ("m", 60 * SECOND),
    ("s", SECOND),
    ("ms", MILLISECOND),
];

/// Returns nanoseconds.
pub fn parse(text: &str) -> Option<i64> {
    if text == "0" {
        return Some(0);
    }

    let mut units = UNITS.iter();
    let mut rest = text;
    let mut total = None;
    while !rest.is_empty() {
        let (number, after) = rest.split_at(rest.find(|c: char| !c.is_ascii_digit())?);
        let unit;
        (unit, rest) = after.split_at(after.find(|c: char| c.is_ascii_digit()).unwrap_or(after.len()));
        let (_, unit_nanos) = units.find(|(name, _)| *name == unit)?;
        let nanos = number.parse::<i64>().ok()?.checked_mul(*unit_nanos)?;
        total = Some(nanos.checked_add(total.unwrap_or(0))?);
    }
    total
}

/// Uses no unit above days, and drops fractions of a millisecond.
pub fn format(nanos: i64) -> String {
    let mut text = String::new();
    let mut rest = nanos;
    for (name, unit) in UNITS.into_iter().skip_while(|(_, unit)| *unit > DAY) {
        if rest >= unit {
            text.push_str(&format!("{}{name}", rest / unit));
            rest %= unit;
        }
    }

    if text.is_empty() { "0s".to_owned() } else { text }
}

/// Nanoseconds, which a file has as text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Duration(pub i64);

impl TryFrom<String> for Duration {
    type Error = String;

    fn try_from(text: String) -> Result<Duration, String> {
        parse(&text)
            .map(Duration)
            .ok_or_else(|| format!("{text:?} is not a duration such as 30s, 5m or 1h30m"))
    }
}

impl From<Duration> for String {
    fn from(duration: Duration) -> String {
        format(duration.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_read_and_written() {
        for (text, written) in [("0", "0s"), ("90m", "1h30m"), ("1y2w", "379d"), ("1500ms", "1s500ms")] {
            assert_eq!(parse(text).map(format).as_deref(), Some(written));
        }
        for invalid in ["", "5", "1.5h", "30m1h", "-5m", "5 m", "9999y"] {
            assert_eq!(parse(invalid), None, "{invalid}");
        }
    }
}
