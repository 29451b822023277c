//! The functions and methods of Alertmanager's templates.

use super::{Alerts, Data, Labels, Pair};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE;
use prometheus_rules::templates::title::{Rest, title};
use prometheus_rules::templates::{WRONG_ARGUMENTS, call_shared, text};
use std::collections::{BTreeMap, BTreeSet};
use template::{Budget, Collections, Content, Extension, List, MarkedText, Origin, Time, TimeZone, Value};
use tick::re2::{self, Piece, Regex};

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
    "list",
    "append",
    "dict",
    "addDuration",
    "base64decode",
    "base64encode",
    "mustToDate",
    "routeLabels",
    "toDate",
];

/// Members of cluster version 5 know this many of the first [`NAMES`].
pub(super) const COUNT_IN_VERSION_5: usize = 20;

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

    fn string(&self) -> Option<String> {
        Some(joined(&Value::list(self)))
    }
}

const LABELS: &str = "map[string]string";
const STRINGS: &str = "[]string";
const ANYTHING: &str = "[]interface {}";

impl Extension for Data {
    fn call<'a>(
        &'a self,
        function: &str,
        args: &[Value<'a>],
        built: &'a Collections<'a>,
    ) -> Result<Value<'a>, String> {
        let budget = built.budget();
        let result = match (function, args) {
            ("title", [value]) => title(text(value)?, Rest::Lowered),
            ("trimSpace", [value]) => text(value)?.trim().to_owned(),
            ("join", [separator, list]) => join(list, text(separator)?, budget)?,
            ("safeUrl", [value]) => return Ok(Value::Safe(Content::Url, text(value)?.to_owned().into())),
            ("urlUnescape", [value]) => {
                gofmt::url::unescape(text(value)?, true).ok_or("invalid URL escape")?.into_owned()
            }
            ("stringSlice", values) => {
                values.iter().try_for_each(|item| text(item).map(drop))?;
                return Ok(built.list(STRINGS, values.to_vec()));
            }
            ("list", values) => return Ok(built.list(ANYTHING, values.to_vec())),
            ("append", [Value::List(list), more @ ..]) => {
                return Ok(built.list(ANYTHING, list.iter().chain(more.iter().cloned()).collect()));
            }
            ("dict", values) if values.len() % 2 == 0 => {
                let entries = values.chunks(2).map(|pair| Ok((text(&pair[0])?.to_owned(), pair[1].clone())));
                return Ok(built.map(entries.collect::<Result<BTreeMap<_, _>, String>>()?));
            }
            ("date", [layout, Value::Time(time)]) => time.format(text(layout)?),
            ("tz", [name, Value::Time(time)]) => {
                let zone = TimeZone::get(text(name)?).map_err(|_| "unknown time zone")?;
                return Ok(Value::Time(time.in_zone(Some(&zone))));
            }
            ("toDate", [layout, value]) => {
                return Ok(Value::Time(Time::parse(text(layout)?, text(value)?).unwrap_or(Time::ZERO)));
            }
            ("mustToDate", [layout, value]) => {
                let time = Time::parse(text(layout)?, text(value)?);
                return Ok(Value::Time(time.ok_or("the text is not a valid time in this layout")?));
            }
            ("addDuration", [duration, Value::Time(time)]) => {
                return Ok(Value::Int(time.add(signed_nanos(text(duration)?)?).unix_in(1000)));
            }
            ("base64encode", [value]) => URL_SAFE.encode(text(value)?),
            ("base64decode", [value]) => {
                let bytes = URL_SAFE.decode(text(value)?.replace(['\r', '\n'], ""));
                String::from_utf8_lossy(&bytes.map_err(|_| "the text is not URL-safe base64")?).into_owned()
            }
            ("routeLabels", [name]) => return self.resolver.resolve(text(name)?).map(Value::from),
            ("now", []) => return Ok(Value::time(self.now)),
            ("since", [Value::Time(time)]) => {
                return Ok(Value::Duration(Time::from_unix_nanos(self.now).sub(*time)));
            }
            ("toJson", [value]) => {
                budget.charge_printing(args)?;
                let mut json = String::new();
                template::json::encode(&mut json, value).map_err(|_| "the value has no JSON form")?;
                json
            }
            _ => return call_shared(function, args, &self.patterns, budget),
        };
        Ok(Value::Str(result.into()))
    }

    fn mark(&self, function: &str, args: &[Value<'_>], origins: &[MarkedText]) -> Option<MarkedText> {
        let is_authors =
            |marked: &MarkedText| marked.parts().iter().all(|(origin, _)| *origin == Origin::Author);
        match (function, origins) {
            ("join", [separator, _]) if is_authors(separator) => {
                let mut marked = MarkedText::default();
                for (index, item) in printed(&args[1]).ok()?.iter().enumerate() {
                    marked.push(Origin::Author, if index == 0 { "" } else { separator.text() });
                    marked.push(Origin::Value, item);
                }
                Some(marked)
            }
            ("reReplaceAll", [pattern, new, input]) if is_authors(new) => {
                Some(replaced(&self.patterns.find(pattern.text())?.regex, new.text(), input))
            }
            ("routeLabels", [name]) => self.resolver.rendered(name.text()).cloned(),
            _ => None,
        }
    }

    fn has_method(&self, receiver: &Value<'_>, name: &str) -> bool {
        match name {
            "Firing" | "Resolved" => receiver.type_name() == Alerts::ALL,
            "SortedPairs" | "Remove" => receiver.type_name() == LABELS,
            "Names" | "Values" | "String" => [LABELS, PAIRS].contains(&receiver.type_name()),
            "Join" => receiver.type_name() == STRINGS,
            _ => false,
        }
    }

    fn call_method<'a>(
        &'a self,
        name: &str,
        args: &[Value<'a>],
        built: &'a Collections<'a>,
    ) -> Result<Value<'a>, String> {
        let budget = built.budget();
        if !matches!(name, "Firing" | "Resolved") {
            // The other methods copy their receiver.
            budget.charge_printing(args)?;
        }

        let list = |strings: Vec<String>| {
            built.list(STRINGS, strings.into_iter().map(|item| Value::Str(item.into())).collect())
        };
        Ok(match (name, args) {
            ("Firing" | "Resolved", [Value::List(part)]) if part.len() < self.alerts.len() => {
                budget.charge(part.len() / 2)?;
                let has_status = |alert: &Value<'_>| {
                    let status = if let Value::Object(alert) = alert { alert.field("Status") } else { None };
                    status
                        .as_ref()
                        .and_then(Value::text)
                        .is_some_and(|status| status.eq_ignore_ascii_case(name))
                };
                built.list(Alerts::SOME, part.iter().filter(has_status).collect())
            }
            ("Firing", [_]) => Value::list(&self.firing),
            ("Resolved", [_]) => Value::list(&self.resolved),
            ("SortedPairs", [map]) => built.custom_list(Pairs(pairs(map))),
            ("Names", [all]) => list(pairs(all).into_iter().map(|pair| pair.0).collect()),
            ("Values", [all]) => list(pairs(all).into_iter().map(|pair| pair.1).collect()),
            ("String", [all]) => Value::Str(joined(all).into()),
            ("Remove", [map, names]) => {
                let mut kept = pairs(map);
                let names = BTreeSet::from_iter(strings(names)?);
                kept.retain(|pair| !names.contains(&pair.0));
                kept.sort_by(|pair, other| pair.0.cmp(&other.0));
                built.custom_map(Labels(kept))
            }
            ("Join", [list, separator]) => Value::Str(join(list, text(separator)?, budget)?.into()),
            _ => return Err(WRONG_ARGUMENTS.to_owned()),
        })
    }
}

/// Such as `alertname=Down, host=db1`.
pub(super) fn joined(labels: &Value<'_>) -> String {
    let parts: Vec<String> =
        pairs(labels).iter().map(|Pair(name, value)| format!("{name}={value}")).collect();
    parts.join(", ")
}

/// The result of `reReplaceAll`, in which the literal parts of the replacement are the author's.
fn replaced(pattern: &Regex, replacement: &str, input: &MarkedText) -> MarkedText {
    let mut marked = MarkedText::default();
    let mut end = 0;
    for groups in pattern.captures_iter(input.text()) {
        let whole = groups.get_match();
        marked.push_part(input, end..whole.start());
        end = whole.end();
        re2::for_each_piece(replacement, &groups, |piece| match piece {
            Piece::Literal(text) => marked.push(Origin::Author, text),
            Piece::Group(group) => marked.push_part(input, group.range()),
        });
    }

    marked.push_part(input, end..input.text().len());
    marked
}

fn join(list: &Value<'_>, separator: &str, budget: &Budget) -> Result<String, String> {
    budget.charge_printing(std::slice::from_ref(list))?;
    let items = printed(list)?;
    budget.check_length(separator.len().saturating_mul(items.len().saturating_sub(1)))?;
    Ok(items.join(separator))
}

/// Parses a duration such as `-1h30m`.
fn signed_nanos(text: &str) -> Result<i64, String> {
    if text == "0" {
        return Ok(0);
    }
    let duration = text.parse::<jiff::SignedDuration>().ok();
    let nanos = duration.and_then(|duration| i64::try_from(duration.as_nanos()).ok());
    nanos.ok_or_else(|| format!("{text:?} is not a duration such as -30m"))
}

/// The items of a list of any type, as `print` shows them.
fn printed(value: &Value<'_>) -> Result<Vec<String>, String> {
    match value {
        Value::Nil => Ok(Vec::new()),
        Value::List(list) => Ok(list.iter().map(|item| template::print(&[item])).collect()),
        other => Err(format!("expected a list; got {}", other.type_name())),
    }
}

fn strings(value: &Value<'_>) -> Result<Vec<String>, String> {
    let Value::List(list) = value else {
        return Err(format!("expected []string; got {}", value.type_name()));
    };
    list.iter().map(|item| Ok(text(&item)?.to_owned())).collect()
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
