//! Line protocol as people write it in tests: with times after the start, and with a whole series in a line.
//!
//! | Line | Points |
//! |---|---|
//! | `cpu,host=a usage=10 30s` | one, 30 seconds after the start |
//! | `cpu,host=a usage=10+1x60` | 10, 11, … 70: one each interval, 61 in all |
//! | `cpu,host=a usage=10x5 _x3 90 from 1h every 1m` | six times 10, a gap of three, then 90 |

use crate::Fact;
use model::{Time, Value};
use std::str::SplitWhitespace;

/// Maximum points in one test. Larger inputs need `kapacitor run`.
pub(crate) const POINTS_MAX: usize = 1_000_000;

/// Times before this are most likely meant to be seconds, or values of a series.
const TIME_MIN: i64 = 1_000_000_000_000_000;

/// The origin of the times in a test.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    pub start: Time,
    /// Between the points of a series.
    pub interval: i64,
}

impl Default for Clock {
    /// 2026-01-01T00:00:00Z, a Thursday, and Telegraf's interval.
    fn default() -> Clock {
        Clock { start: 1_767_225_600_000_000_000, interval: 10_000_000_000 }
    }
}

impl Clock {
    /// Reads `1m30s` after the start, an RFC 3339 time, or nanoseconds since 1970.
    pub fn time(self, text: &str) -> Result<Time, String> {
        if let Ok(after) = tick::duration::parse_influx(text) {
            return Ok(self.start.saturating_add(after));
        }

        if let Ok(nanos) = text.parse::<i64>() {
            return match nanos {
                0 => Ok(self.start),
                TIME_MIN.. => Ok(nanos),
                _ => Err(format!("the time {text} needs a unit: write {text}s for seconds after the start")),
            };
        }

        let time = text.parse::<jiff::Timestamp>().ok();
        time.and_then(|time| time.as_nanosecond().try_into().ok()).ok_or_else(|| {
            format!("{text:?} is not a time: write 30s or 1h30m after the start, or 2026-12-24T18:00:00Z")
        })
    }
}

/// A point as line protocol, with its time.
pub type Line = (Time, String);

/// Adds the points of a line. Comments and empty lines have none.
pub fn expand(line: &str, clock: Clock, out: &mut Vec<Line>) -> Result<(), String> {
    let line = line.trim();
    if line.is_empty() || line.starts_with('#') {
        return Ok(());
    }

    let (key, rest) = cut(line, b' ', false);
    let (fields, suffix) = cut(rest.unwrap_or_default().trim_start(), b' ', true);
    refuse_gap(key, false)?;
    refuse_gap(fields, true)?;

    if !fields.contains('=') {
        return Err("the line has no fields: write it as in cpu,host=a usage=10 30s".to_owned());
    }

    let suffix = suffix.unwrap_or_default().trim();
    // A piece without a name is a further value.
    let is_value = |field: &str| cut(field, b'=', true).1.is_none_or(is_repeated);
    let is_series = suffix.contains(' ') || pieces(fields, true).any(is_value);
    if is_series {
        return Series::read(fields, suffix, clock)?.expand(key, out);
    }
    if suffix.is_empty() {
        return Err("the line has no time: write 30s after the fields, for example".to_owned());
    }

    let time = clock.time(suffix)?;
    out.push((time, format!("{key} {fields} {time}")));
    Ok(())
}

/// Refuses tags or fields that end with a comma, because a blank ends them.
fn refuse_gap(text: &str, quotes: bool) -> Result<(), String> {
    match pieces(text, quotes).skip(1).last() {
        Some("") => Err(format!(
            "a space follows the comma of {text:?}: write tags and fields without one, as in cpu,host=a usage=10,idle=90 30s"
        )),
        _ => Ok(()),
    }
}

/// Reads a point, of which the fields and the time can be left out.
pub fn fact(line: &str, clock: Clock) -> Result<Fact, String> {
    let (key, rest) = cut(line.trim(), b' ', false);
    refuse_gap(key, false)?;
    let mut fact = Fact::default();
    let mut parts = pieces(key, false);
    fact.values.insert(String::new(), Value::str(&unescaped(parts.next().unwrap_or_default())));

    for tag in parts {
        let (name, value) = cut(tag, b'=', false);
        let value = value.ok_or_else(|| format!("the tag {tag:?} has no value"))?;
        fact.values.insert(format!(",{}", unescaped(name)), Value::str(&unescaped(value)));
    }

    let mut suffix = rest.unwrap_or_default().trim();
    let (fields, time) = cut(suffix, b' ', true);
    if cut(fields, b'=', true).1.is_some() {
        for field in pieces(fields, true) {
            let (name, value) = cut(field, b'=', true);
            let value =
                value.and_then(value_from).ok_or_else(|| format!("{field:?} is not a field with a value"))?;
            fact.values.insert(format!("={}", unescaped(name)), value);
        }
        suffix = time.unwrap_or_default().trim();
    }

    if !suffix.is_empty() {
        fact.time = Some(clock.time(suffix)?);
    }
    Ok(fact)
}

/// The text before and after the first separator that is neither escaped nor in quotes, if these count.
pub fn cut(text: &str, separator: u8, quotes: bool) -> (&str, Option<&str>) {
    let mut quoted = false;
    let mut escaped = false;
    for (at, byte) in text.bytes().enumerate() {
        match byte {
            _ if escaped => escaped = false,
            b'\\' => escaped = true,
            b'"' if quotes => quoted = !quoted,
            byte if byte == separator && !quoted => return (&text[..at], Some(&text[at + 1..])),
            _ => {}
        }
    }
    (text, None)
}

fn pieces(text: &str, quotes: bool) -> impl Iterator<Item = &str> {
    let mut rest = Some(text);
    std::iter::from_fn(move || {
        let (piece, after) = cut(rest?, b',', quotes);
        rest = after;
        Some(piece)
    })
}

fn unescaped(text: &str) -> String {
    text.replace("\\,", ",").replace("\\=", "=").replace("\\ ", " ")
}

/// Reads a value of line protocol.
pub fn value_from(text: &str) -> Option<Value> {
    if let Some(inner) = text.strip_prefix('"') {
        let inner = inner.strip_suffix('"')?;
        return Some(Value::str(&inner.replace("\\\"", "\"").replace("\\\\", "\\")));
    }

    Some(match text {
        "t" | "T" | "true" | "True" | "TRUE" => Value::Bool(true),
        "f" | "F" | "false" | "False" | "FALSE" => Value::Bool(false),
        _ => match text.strip_suffix('i') {
            Some(digits) => Value::Int(digits.parse().ok()?),
            None => Value::Float(text.parse().ok().filter(|number: &f64| number.is_finite())?),
        },
    })
}

/// Splits `10+1x60` into `10+1` and 60.
fn count(text: &str) -> (&str, Option<usize>) {
    match text.rsplit_once('x') {
        Some((body, digits)) if !body.is_empty() && is_number(digits) => {
            // A number that is too long is too many in any case.
            (body, Some(digits.parse().unwrap_or(usize::MAX)))
        }
        _ => (text, None),
    }
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn is_repeated(value: &str) -> bool {
    value == "_" || count(value).1.is_some()
}

/// The points of a line, each value as text.
struct Series<'a> {
    fields: Vec<(&'a str, Vec<Option<String>>)>,
    from: Time,
    every: i64,
}

impl<'a> Series<'a> {
    fn read(fields: &'a str, suffix: &'a str, clock: Clock) -> Result<Series<'a>, String> {
        let mut series = Series { fields: Vec::new(), from: clock.start, every: clock.interval };
        for part in pieces(fields, true) {
            match cut(part, b'=', true) {
                (name, Some(value)) => series.fields.push((name, values(value)?)),
                (more, None) => series.extend(more)?,
            }
        }

        let mut words: SplitWhitespace<'_> = suffix.split_whitespace();
        while let Some(word) = words.next() {
            match word {
                "from" => series.from = clock.time(words.next().unwrap_or_default())?,
                "every" => {
                    let every = words.next().unwrap_or_default();
                    let length = tick::duration::parse_influx(every).ok().filter(|length| *length > 0);
                    series.every =
                        length.ok_or_else(|| format!("{every:?} is not an interval: write every 10s"))?;
                }
                more => series.extend(more)?,
            }
        }
        Ok(series)
    }

    /// Adds values to the last field.
    fn extend(&mut self, more: &str) -> Result<(), String> {
        let (_, known) = self.fields.last_mut().ok_or("the line has no fields")?;
        known.extend(values(more)?);
        Ok(())
    }

    fn expand(&self, key: &str, out: &mut Vec<Line>) -> Result<(), String> {
        let rows = self.fields.iter().map(|(_, values)| values.len()).max().unwrap_or_default();
        if out.len() + rows > POINTS_MAX {
            return Err(TOO_MANY.to_owned());
        }

        for row in 0..rows {
            let value = |(name, values): &(&str, Vec<Option<String>>)| {
                values.get(row)?.as_ref().map(|value| format!("{name}={value}"))
            };
            let fields: Vec<String> = self.fields.iter().filter_map(value).collect();
            if !fields.is_empty() {
                let time = self.from.saturating_add(self.every.saturating_mul(row as i64));
                out.push((time, format!("{key} {} {time}", fields.join(","))));
            }
        }
        Ok(())
    }
}

pub(crate) const TOO_MANY: &str =
    "a test or table has at most 1,000,000 points: use kapacitor run with line protocol for more";

/// The values of one part of a series. Missing ones are `None`.
fn values(text: &str) -> Result<Vec<Option<String>>, String> {
    let (body, count) = count(text);
    let more = count.unwrap_or(0);
    if more >= POINTS_MAX {
        return Err(TOO_MANY.to_owned());
    }
    if body == "_" {
        return Ok(vec![None; count.unwrap_or(1)]);
    }

    let wrong = || format!("{text:?} is not a value: write 10, 10x5, 10+1x60 or _x3");
    // A sign after an exponent belongs to the number.
    let is_step = |(at, sign): &(usize, char)| {
        *at > 0 && matches!(sign, '+' | '-') && !body[..*at].ends_with(['e', 'E']) && !body.starts_with('"')
    };
    let Some((at, _)) = body.char_indices().rfind(is_step) else {
        value_from(body).ok_or_else(wrong)?;
        return Ok(vec![Some(body.to_owned()); more + 1]);
    };
    let step = body[at..].trim_start_matches('+');

    match (value_from(&body[..at]), value_from(step)) {
        (Some(Value::Int(start)), Some(step)) => {
            let step = match step {
                Value::Int(step) => step,
                Value::Float(step) if step.fract() == 0.0 => step as i64,
                _ => return Err(wrong()),
            };
            let value = |k: i64| Some(format!("{}i", start.saturating_add(step.saturating_mul(k))));
            Ok((0..=more as i64).map(value).collect())
        }
        (Some(Value::Float(start)), Some(Value::Float(step))) => {
            Ok((0..=more).map(|k| Some(format!("{:?}", start + step * k as f64))).collect())
        }
        _ => Err(wrong()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLOCK: Clock = Clock { start: 1_700_000_000_000_000_000, interval: 10_000_000_000 };

    fn shown(line: &str) -> Result<Vec<String>, String> {
        let mut out = Vec::new();
        expand(line, CLOCK, &mut out)?;
        Ok(out
            .iter()
            .map(|(time, line)| {
                let line = line.strip_suffix(&time.to_string()).expect("it ends with its time");
                format!("{line}{}", crate::fact::after(CLOCK.start, *time))
            })
            .collect())
    }

    #[test]
    fn lines() {
        for (line, expected) in [
            ("cpu,host=a usage=10 30s", &["cpu,host=a usage=10 30s"][..]),
            (r#"cpu s="a b, c=d",n=1i 1h30m"#, &[r#"cpu s="a b, c=d",n=1i 1h30m"#]),
            ("# a comment", &[]),
            ("cpu usage=10+1x2", &["cpu usage=10.0 0s", "cpu usage=11.0 10s", "cpu usage=12.0 20s"]),
            ("cpu usage=10x1 _x2 -5", &["cpu usage=10 0s", "cpu usage=10 10s", "cpu usage=-5 40s"]),
            ("cpu n=3i-1x1,up=truex0 from 1m every 1s", &["cpu n=3i,up=true 1m", "cpu n=2i 1m1s"]),
            (r#"cpu s="x2"x1"#, &[r#"cpu s="x2" 0s"#, r#"cpu s="x2" 10s"#]),
            ("cpu v=1e-3+1x1", &["cpu v=0.001 0s", "cpu v=1.001 10s"]),
            ("cpu a=1,2", &["cpu a=1 0s", "cpu a=2 10s"]),
            ("cpu a=1,_,3,b=2x1", &["cpu a=1,b=2 0s", "cpu b=2 10s", "cpu a=3 20s"]),
        ] {
            assert_eq!(
                shown(line).as_deref(),
                Ok(&expected.iter().map(|&l| l.to_owned()).collect::<Vec<_>>()[..]),
                "{line}"
            );
        }
    }

    #[test]
    fn errors_suggest_a_fix() {
        for (line, part) in [
            ("cpu", "no fields"),
            ("cpu usage=10", "no time"),
            ("cpu usage=10 20", "write 20s"),
            ("cpu usage=10 soon", "is not a time"),
            ("cpu usage=1+ax3", "is not a value"),
            ("cpu usage=1x99999999", "1,000,000"),
            ("cpu usage=1x3 every day", "write every 10s"),
            ("cpu, host=a usage=1 10s", "a space follows the comma of \"cpu,\""),
            ("cpu,host=a usage=1, idle=2 10s", "a space follows the comma of \"usage=1,\""),
        ] {
            let error = shown(line).expect_err(line);
            assert!(error.contains(part), "{line}: {error}");
        }
    }

    #[test]
    fn expected_points_name_what_matters() {
        for (line, shown, time) in [
            ("cpu,host=a mean=5 10s", "cpu,host=a mean=5", Some("10s")),
            ("cpu,host=a 10s", "cpu,host=a", Some("10s")),
            ("cpu", "cpu", None),
            (r#"m\ x s="a=b""#, r#"m\ x s="a=b""#, None),
        ] {
            let fact = fact(line, CLOCK).expect(line);
            let time_of = fact.time.map(|time| crate::fact::after(CLOCK.start, time));
            assert_eq!((fact.to_string().as_str(), time_of.as_deref()), (shown, time));
        }
    }
}
