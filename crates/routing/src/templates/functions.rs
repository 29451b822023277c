//! The functions and methods of Alertmanager's templates.

use super::{Alerts, Data, Labels, Pair};
use template::{Content, Extension, List, Time, TimeZone, Value};
use typed_arena::Arena;

pub(super) const NAMES: &[&str] = &[
    "toUpper",
    "toLower",
    "title",
    "trimSpace",
    "join",
    "match",
    "safeHtml",
    "safeUrl",
    "urlUnescape",
    "reReplaceAll",
    "stringSlice",
    "date",
    "tz",
    "now",
    "since",
    "humanizeDuration",
    "toJson",
];

/// Owns the lists and maps that functions return, because values only borrow them.
#[derive(Default)]
pub(super) struct Arenas {
    labels: Arena<Labels>,
    pairs: Arena<Pairs>,
    strings: Arena<Strings>,
}

struct Pairs(Vec<Pair>);

const PAIRS: &str = "template.Pairs";

impl List for Pairs {
    fn len(&self) -> usize {
        self.0.len()
    }

    fn get(&self, index: usize) -> Option<Value<'_>> {
        self.0.get(index).map(|pair| Value::Object(pair))
    }

    fn type_name(&self) -> &str {
        PAIRS
    }
}

struct Strings(Vec<String>);

const STRINGS: &str = "[]string";

impl List for Strings {
    fn len(&self) -> usize {
        self.0.len()
    }

    fn get(&self, index: usize) -> Option<Value<'_>> {
        self.0.get(index).map(|text| Value::from(text.as_str()))
    }

    fn type_name(&self) -> &str {
        STRINGS
    }
}

impl Extension for Data {
    fn call<'a>(&'a self, function: &str, args: &[Value<'a>]) -> Result<Value<'a>, String> {
        let regex =
            |pattern: &Value<'_>| tick::re2::compile(text(pattern)?).map_err(|error| error.to_string());
        let result = match (function, args) {
            ("toUpper", [value]) => text(value)?.to_uppercase(),
            ("toLower", [value]) => text(value)?.to_lowercase(),
            ("title", [value]) => title(text(value)?),
            ("trimSpace", [value]) => text(value)?.trim().to_owned(),
            ("join", [separator, list]) => strings(list)?.join(text(separator)?),
            ("match", [pattern, value]) => return Ok(Value::Bool(regex(pattern)?.is_match(text(value)?))),
            ("safeHtml", [value]) => return Ok(Value::Safe(Content::Html, text(value)?.to_owned().into())),
            ("safeUrl", [value]) => return Ok(Value::Safe(Content::Url, text(value)?.to_owned().into())),
            ("urlUnescape", [value]) => {
                gofmt::url::unescape(text(value)?, true).ok_or("invalid URL escape")?.into_owned()
            }
            ("reReplaceAll", [pattern, new, value]) => {
                regex(pattern)?.replace_all(text(value)?, text(new)?).into_owned()
            }
            ("stringSlice", values) => {
                return Ok(self.strings(
                    values.iter().map(|one| Ok(text(one)?.to_owned())).collect::<Result<_, String>>()?,
                ));
            }
            ("date", [layout, Value::Time(time)]) => time.format(text(layout)?),
            ("tz", [name, Value::Time(time)]) => {
                let zone = TimeZone::get(text(name)?).map_err(|_| "unknown time zone")?;
                return Ok(Value::Time(time.in_zone(Some(&zone))));
            }
            ("now", []) => return Ok(Value::time(self.now)),
            ("since", [Value::Time(time)]) => {
                return Ok(Value::Duration(Time::from_unix_nanos(self.now).sub(*time)));
            }
            ("humanizeDuration", [value]) => {
                humanized(seconds(value).ok_or("expected a number or a duration")?)
            }
            ("toJson", [value]) => {
                let mut json = String::new();
                template::json::encode(&mut json, value).map_err(|_| "the value has no JSON form")?;
                json
            }
            _ => return Err(WRONG_ARGUMENTS.to_owned()),
        };
        Ok(Value::Str(result.into()))
    }

    fn has_method(&self, receiver: &Value<'_>, name: &str) -> bool {
        match name {
            "Firing" | "Resolved" => receiver.type_name() == Alerts::ALL,
            "SortedPairs" | "Remove" => matches!(receiver, Value::Map(_)),
            "Names" | "Values" | "String" => {
                matches!(receiver, Value::Map(_)) || receiver.type_name() == PAIRS
            }
            "Join" => receiver.type_name() == STRINGS,
            _ => false,
        }
    }

    fn call_method<'a>(&'a self, name: &str, args: &[Value<'a>]) -> Result<Value<'a>, String> {
        Ok(match (name, args) {
            ("Firing", [_]) => Value::list(&self.firing),
            ("Resolved", [_]) => Value::list(&self.resolved),
            ("SortedPairs", [map]) => Value::list(self.arenas.pairs.alloc(Pairs(pairs(map)))),
            ("Names", [all]) => self.strings(pairs(all).into_iter().map(|pair| pair.0).collect()),
            ("Values", [all]) => self.strings(pairs(all).into_iter().map(|pair| pair.1).collect()),
            ("String", [all]) => {
                let texts: Vec<String> =
                    pairs(all).iter().map(|Pair(name, value)| format!("{name}={value}")).collect();
                Value::Str(texts.join(", ").into())
            }
            ("Remove", [map, names]) => {
                let (mut kept, names) = (pairs(map), strings(names)?);
                kept.retain(|pair| !names.contains(&pair.0));
                kept.sort_by(|one, other| one.0.cmp(&other.0));
                Value::Map(self.arenas.labels.alloc(Labels(kept)))
            }
            ("Join", [list, separator]) => Value::Str(strings(list)?.join(text(separator)?).into()),
            _ => return Err(WRONG_ARGUMENTS.to_owned()),
        })
    }
}

const WRONG_ARGUMENTS: &str = "wrong number or types of arguments";

impl Data {
    fn strings(&self, strings: Vec<String>) -> Value<'_> {
        Value::list(self.arenas.strings.alloc(Strings(strings)))
    }
}

fn text<'v>(value: &'v Value<'_>) -> Result<&'v str, String> {
    value.text().ok_or_else(|| format!("expected string; got {}", value.type_name()))
}

fn strings(value: &Value<'_>) -> Result<Vec<String>, String> {
    let Value::List(list) = value else {
        return Err(format!("expected []string; got {}", value.type_name()));
    };
    (0..list.len()).filter_map(|at| list.get(at)).map(|item| Ok(text(&item)?.to_owned())).collect()
}

/// The pairs of a list, or those of a map with `alertname` first.
fn pairs(value: &Value<'_>) -> Vec<Pair> {
    let owned = |value: Value<'_>| value.text().unwrap_or_default().to_owned();
    match value {
        Value::Map(map) => {
            let entries = (0..map.len()).filter_map(|at| map.entry(at));
            let mut pairs: Vec<Pair> =
                entries.map(|(name, value)| Pair(name.to_owned(), owned(value))).collect();
            pairs.sort_by_key(|pair| pair.0 != "alertname");
            pairs
        }
        Value::List(list) => (0..list.len())
            .filter_map(|at| match list.get(at)? {
                Value::Object(pair) => Some(Pair(owned(pair.field("Name")?), owned(pair.field("Value")?))),
                _ => None,
            })
            .collect(),
        _ => Vec::new(),
    }
}

/// Capitalizes each word, and lowers its other letters.
fn title(text: &str) -> String {
    let (mut out, mut is_in_word) = (String::new(), false);
    for c in text.chars() {
        if is_in_word {
            out.extend(c.to_lowercase())
        } else {
            out.extend(c.to_uppercase())
        }
        is_in_word = c.is_alphanumeric() || is_in_word && "_'.:".contains(c);
    }
    out
}

fn seconds(value: &Value<'_>) -> Option<f64> {
    match value {
        Value::Duration(nanos) => Some(*nanos as f64 / 1e9),
        Value::Float(number) => Some(*number),
        other => other.integer().map(|number| number as f64).or_else(|| other.text()?.parse().ok()),
    }
}

/// Such as `1d 2h 3m 4s` or `1.5ms`.
fn humanized(seconds: f64) -> String {
    let (sign, whole) = (if seconds < 0.0 { "-" } else { "" }, seconds.abs() as u64);
    if whole >= 60 {
        let parts =
            [(whole / 86_400, 'd'), (whole / 3600 % 24, 'h'), (whole / 60 % 60, 'm'), (whole % 60, 's')];
        let parts =
            parts.iter().skip_while(|(count, _)| *count == 0).map(|(count, unit)| format!("{count}{unit}"));
        return format!("{sign}{}", parts.collect::<Vec<_>>().join(" "));
    }
    let units = [(1.0, "s"), (1e3, "ms"), (1e6, "us"), (1e9, "ns")];
    let (factor, unit) =
        units.into_iter().find(|(factor, _)| seconds.abs() * factor >= 1.0).unwrap_or(units[0]);
    let rounded: f64 = format!("{:.3e}", seconds * factor).parse().unwrap_or(seconds);
    format!("{rounded}{unit}")
}
