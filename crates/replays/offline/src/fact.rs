//! Events, deliveries and points in the form in which tests compare and show them.

use model::{Name, TagSet, Time, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display, Formatter};

/// A time with named values.
///
/// Those of an event are called `id`, `level` and so on. A point has its measurement under the empty name, its tags under
/// `,NAME` and its fields under `=NAME`. So their order is that of line protocol.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Fact {
    pub time: Option<Time>,
    pub values: BTreeMap<String, Value>,
}

/// The order in which an event is shown. Others follow.
const ORDER: [&str; 4] = ["to", "level", "id", "message"];

/// The relative tolerance for floats, so that a test need not spell out all digits.
const TOLERANCE: f64 = 1e-9;

impl Fact {
    pub fn point<'v>(
        name: &str,
        tags: &TagSet,
        fields: impl IntoIterator<Item = (&'v Name, Value)>,
        time: Time,
    ) -> Fact {
        let tags = tags.iter().map(|(tag, value)| (format!(",{tag}"), Value::str(value)));
        let fields = fields.into_iter().map(|(field, value)| (format!("={field}"), plain(value)));
        let values = std::iter::once((String::new(), Value::str(name))).chain(tags).chain(fields);
        Fact { time: Some(time), values: values.collect() }
    }

    pub fn is_point(&self) -> bool {
        self.values.contains_key("")
    }

    /// True if `actual` has the time and the values that this fact specifies.
    pub fn matches(&self, actual: &Fact) -> bool {
        let has =
            |(name, value): (&String, &Value)| actual.values.get(name).is_some_and(|own| alike(value, own));
        self.time.is_none_or(|time| actual.time == Some(time)) && self.values.iter().all(has)
    }

    /// Keeps only the values that `others` specify, or the main ones if they specify none.
    pub fn like(&self, others: &[Fact]) -> Fact {
        let mut named = others.iter().flat_map(|other| other.values.keys()).peekable();
        let names: BTreeSet<&str> = match named.peek() {
            Some(_) => named.map(String::as_str).collect(),
            None if self.is_point() => self.values.keys().map(String::as_str).collect(),
            None => ORDER.into(),
        };
        let values = self.values.iter().filter(|(name, _)| names.contains(name.as_str()));
        Fact { time: self.time, values: values.map(|(name, value)| (name.clone(), value.clone())).collect() }
    }

    pub fn in_order(&self) -> impl Iterator<Item = (&String, &Value)> {
        let first = ORDER.iter().filter_map(|name| self.values.get_key_value(*name));
        first.chain(self.values.iter().filter(|(name, _)| !ORDER.contains(&name.as_str())))
    }
}

/// Without the time.
impl Display for Fact {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if !self.is_point() {
            for (at, (_, value)) in self.in_order().enumerate() {
                let gap = if at > 0 { " " } else { "" };
                match value {
                    Value::Str(text) => write!(f, "{gap}{text}")?,
                    other => write!(f, "{gap}{}", literal(other))?,
                }
            }
            return Ok(());
        }

        let mut separator = ' ';
        for (name, value) in &self.values {
            match (name.chars().next(), value) {
                (None, Value::Str(measurement)) => f.write_str(&escaped(measurement))?,
                (Some(','), Value::Str(tag)) => write!(f, ",{}={}", escaped(&name[1..]), escaped(tag))?,
                _ => {
                    write!(f, "{separator}{}={}", escaped(name.trim_start_matches('=')), literal(value))?;
                    separator = ',';
                }
            }
        }
        Ok(())
    }
}

fn alike(wanted: &Value, actual: &Value) -> bool {
    match (wanted, actual) {
        (Value::Float(a), Value::Float(b)) => a == b || (a - b).abs() <= TOLERANCE * a.abs().max(b.abs()),
        _ => wanted.same(actual),
    }
}

/// Line protocol has no times and durations.
fn plain(value: Value) -> Value {
    match value {
        Value::Time(nanos) | Value::Duration(nanos) => Value::Int(nanos),
        other => other,
    }
}

/// A value as line protocol has it.
fn literal(value: &Value) -> String {
    match value {
        Value::Null => "null".to_owned(),
        Value::Float(number) => number.to_string(),
        Value::Int(number) | Value::Time(number) | Value::Duration(number) => format!("{number}i"),
        Value::Bool(truth) => truth.to_string(),
        Value::Str(text) => format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"")),
    }
}

fn escaped(text: &str) -> String {
    text.replace(',', "\\,").replace('=', "\\=").replace(' ', "\\ ")
}

/// A time as tests write it, such as `1m30s` after the start.
pub fn after(start: Time, time: Time) -> String {
    const UNITS: [(u64, &str); 6] = [
        (3_600_000_000_000, "h"),
        (60_000_000_000, "m"),
        (1_000_000_000, "s"),
        (1_000_000, "ms"),
        (1_000, "u"),
        (1, "ns"),
    ];

    let nanos = time.saturating_sub(start);
    let mut rest = nanos.unsigned_abs();
    if rest == 0 {
        return "0s".to_owned();
    }

    let mut text = if nanos < 0 { "-" } else { "" }.to_owned();
    for (unit, name) in UNITS {
        if rest >= unit {
            text += &format!("{}{name}", rest / unit);
            rest %= unit;
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_back() {
        for (nanos, text) in
            [(0, "0s"), (90_000_000_000, "1m30s"), (3_600_000_000_001, "1h1ns"), (-1_500_000_000, "-1s500ms")]
        {
            assert_eq!(after(5, 5 + nanos), text);
            assert_eq!(tick::duration::parse_influx(text), Ok(nanos));
        }
    }

    #[test]
    fn only_what_is_named_is_compared() {
        let tags = TagSet::new([("host", "a b"), ("dc", "x")]);
        let fields = [(Name::from("mean"), Value::Float(100.0 / 3.0)), (Name::from("n"), Value::Duration(2))];
        let actual = Fact::point("cpu", &tags, fields.iter().map(|(name, value)| (name, value.clone())), 7);
        assert_eq!(actual.to_string(), "cpu,dc=x,host=a\\ b mean=33.333333333333336,n=2i");

        let mut wanted = actual.clone();
        wanted.values.remove(",dc");
        wanted.values.insert("=mean".to_owned(), Value::Float(33.3333333333));
        assert!(wanted.matches(&actual) && !actual.matches(&wanted));
        assert!(!Fact { time: Some(8), ..wanted.clone() }.matches(&actual));

        wanted.values.insert("=n".to_owned(), Value::Float(2.0));
        assert!(!wanted.matches(&actual), "an integer is not a float, as in scripts");
    }
}
