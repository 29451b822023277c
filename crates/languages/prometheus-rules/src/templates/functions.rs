//! The functions of Prometheus' templates.

use super::title::{Rest, title};
use super::{Patterns, RuleData, humanize};
use std::net::IpAddr;
use template::{Budget, Collections, Content, Extension, MarkedText, Value};

pub(super) const NAMES: &[&str] = &[
    "args",
    "externalURL",
    "first",
    "graphLink",
    "humanize",
    "humanize1024",
    "humanizeDuration",
    "humanizePercentage",
    "humanizeTimestamp",
    "label",
    "match",
    "now",
    "parseDuration",
    "pathPrefix",
    "query",
    "reReplaceAll",
    "safeHtml",
    "sortByLabel",
    "stripDomain",
    "stripPort",
    "strvalue",
    "tableLink",
    "title",
    "toDuration",
    "toLower",
    "toTime",
    "toUpper",
    "urlQueryEscape",
    "value",
];

pub const WRONG_ARGUMENTS: &str = "wrong number or types of arguments";

const QUERY_RESULT: &str = "template.queryResult";

/// An expression outlives its rendering, so it costs more than other strings.
const QUERY_BYTES_PER_STEP: usize = 4;

/// Calls one of the functions that Alertmanager has too.
pub fn call_shared<'a>(
    function: &str,
    args: &[Value<'a>],
    patterns: &Patterns,
    budget: &Budget,
) -> Result<Value<'a>, String> {
    let regex = |pattern: &Value<'_>| patterns.compile(text(pattern)?, budget);
    let result = match (function, args) {
        ("toUpper", [value]) => text(value)?.to_uppercase(),
        ("toLower", [value]) => text(value)?.to_lowercase(),
        ("match", [pattern, value]) => {
            return Ok(Value::Bool(regex(pattern)?.is_match(text(value)?, budget)?));
        }
        ("safeHtml", [value]) => return Ok(Value::Safe(Content::Html, text(value)?.to_owned().into())),
        ("reReplaceAll", [pattern, new, value]) => {
            regex(pattern)?.replace_all(text(value)?, text(new)?, budget)?
        }
        ("humanizeDuration", [value]) => humanize::duration(number(value)?),
        _ => return Err(WRONG_ARGUMENTS.to_owned()),
    };
    Ok(Value::Str(result.into()))
}

impl Extension for RuleData<'_> {
    fn call<'a>(
        &'a self,
        function: &str,
        args: &[Value<'a>],
        built: &'a Collections<'a>,
    ) -> Result<Value<'a>, String> {
        let context = self.context;
        let budget = built.budget();
        let string = |text: String| Value::Str(text.into());

        Ok(match (function, args) {
            ("query", [expr]) => built.list(QUERY_RESULT, self.query(text(expr)?, budget)?),
            ("first", [Value::List(all)]) => all.get(0).ok_or("first() called on vector with no elements")?,
            ("label", [name, sample]) => label(sample, text(name)?)?,
            ("value", [sample]) => field(sample, "Value")?,
            ("strvalue", [sample]) => label(sample, "__value__")?,
            ("sortByLabel", [name, Value::List(all)]) => {
                built.list(QUERY_RESULT, sorted_by_label(all.iter(), text(name)?, budget)?)
            }
            ("args", values) => built.map(
                values.iter().enumerate().map(|(at, value)| (format!("arg{at}"), value.clone())).collect(),
            ),

            ("humanize", [value]) => string(humanize::number(number(value)?)),
            ("humanize1024", [value]) => string(humanize::bytes(number(value)?)),
            ("humanizePercentage", [value]) => string(humanize::percentage(number(value)?)),
            ("humanizeTimestamp", [value]) => string(humanize::timestamp(number(value)?)?),
            ("toTime", [value]) => Value::Time(humanize::time(number(value)?)?),
            ("toDuration", [value]) => Value::Duration((number(value)? * 1e9) as i64),
            ("parseDuration", [value]) => Value::Float(parse_seconds(text(value)?)?),
            ("now", []) => Value::Float((context.time / 1_000_000) as f64 / 1e3),

            ("title", [value]) => string(title(text(value)?, Rest::Kept)),
            ("stripPort", [value]) => string(split_port(text(value)?).0.to_owned()),
            ("stripDomain", [value]) => string(strip_domain(text(value)?)),
            ("urlQueryEscape", [value]) => string(gofmt::url::query_escape(text(value)?)),
            ("graphLink", [expr]) => string(link(text(expr)?, Tab::Graph)),
            ("tableLink", [expr]) => string(link(text(expr)?, Tab::Table)),
            ("externalURL", []) => Value::from(context.external_url.as_str()),
            ("pathPrefix", []) => Value::from(path_of(&context.external_url)),
            _ => call_shared(function, args, &context.patterns, budget)?,
        })
    }

    fn mark(&self, _function: &str, _args: &[Value<'_>], _origins: &[MarkedText]) -> Option<MarkedText> {
        None
    }

    fn has_method(&self, _receiver: &Value<'_>, _name: &str) -> bool {
        false
    }

    fn call_method<'a>(
        &'a self,
        _name: &str,
        _args: &[Value<'a>],
        _built: &'a Collections<'a>,
    ) -> Result<Value<'a>, String> {
        Err(WRONG_ARGUMENTS.to_owned())
    }
}

impl RuleData<'_> {
    /// A missing result counts as empty, so that one pass finds as many queries as possible.
    fn query(&self, expr: &str, budget: &Budget) -> Result<Vec<Value<'_>>, String> {
        match self.context.queries.get(expr) {
            Some(Ok(result)) => Ok(result.iter().map(|series| Value::Object(series)).collect()),
            Some(Err(why)) => Err(why.clone()),
            None => {
                if self.context.missing_queries.borrow_mut().insert(expr.to_owned()) {
                    budget.charge(expr.len() / QUERY_BYTES_PER_STEP)?;
                }
                Ok(Vec::new())
            }
        }
    }
}

pub fn text<'v>(value: &'v Value<'_>) -> Result<&'v str, String> {
    value.text().ok_or_else(|| format!("expected string; got {}", value.type_name()))
}

/// A duration counts in seconds.
fn number(value: &Value<'_>) -> Result<f64, String> {
    let number = match value {
        Value::Duration(nanos) => Some(*nanos as f64 / 1e9),
        Value::Float(number) => Some(*number),
        other => other.integer().map(|number| number as f64).or_else(|| other.text()?.parse().ok()),
    };
    number.ok_or_else(|| "expected a number or a duration".to_owned())
}

fn field<'a>(sample: &Value<'a>, name: &str) -> Result<Value<'a>, String> {
    let found = if let Value::Object(object) = sample { object.field(name) } else { None };
    found.ok_or_else(|| format!("expected a sample; got {}", sample.type_name()))
}

fn label<'a>(sample: &Value<'a>, name: &str) -> Result<Value<'a>, String> {
    let Value::Map(labels) = field(sample, "Labels")? else { return Err(WRONG_ARGUMENTS.to_owned()) };
    Ok(labels.get(name).unwrap_or(Value::from("")))
}

fn sorted_by_label<'a>(
    samples: impl Iterator<Item = Value<'a>>,
    name: &str,
    budget: &Budget,
) -> Result<Vec<Value<'a>>, String> {
    let mut keyed = Vec::new();
    for sample in samples {
        let key = label(&sample, name).unwrap_or(Value::Nil);
        budget.charge_bytes(key.text().map_or(0, str::len))?;
        keyed.push((key, sample));
    }

    keyed.sort_by(|(key, _), (other, _)| key.text().cmp(&other.text()));
    Ok(keyed.into_iter().map(|(_, sample)| sample).collect())
}

fn parse_seconds(text: &str) -> Result<f64, String> {
    let (sign, positive) = text.strip_prefix('-').map_or((1.0, text), |rest| (-1.0, rest));
    let nanos =
        crate::duration::parse(positive).ok_or_else(|| format!("not a valid duration string: {text:?}"))?;
    Ok(sign * nanos as f64 / 1e9)
}

/// Splits `host:port` or `[address]:port`. Anything else is all host.
fn split_port(address: &str) -> (&str, Option<&str>) {
    let Some((host, port)) = address.rsplit_once(':') else { return (address, None) };
    match host.strip_prefix('[').and_then(|inner| inner.strip_suffix(']')) {
        Some(inner) => (inner, Some(port)),
        None if host.contains(':') => (address, None),
        None => (host, Some(port)),
    }
}

fn strip_domain(address: &str) -> String {
    let (host, port) = split_port(address);
    let without_zone = host.split_once('%').map_or(host, |(ip, _)| ip);
    if without_zone.parse::<IpAddr>().is_ok() {
        return address.to_owned();
    }

    let name = host.split('.').next().unwrap_or_default();
    match port {
        Some(port) if !port.is_empty() => format!("{name}:{port}"),
        _ => name.to_owned(),
    }
}

/// A view of Prometheus' query page, by its number there.
#[derive(Clone, Copy)]
pub enum Tab {
    Graph = 0,
    Table = 1,
}

/// The path at which Prometheus shows an expression.
pub fn link(expr: &str, tab: Tab) -> String {
    format!("/graph?g0.expr={}&g0.tab={}", gofmt::url::query_escape(expr), tab as u8)
}

fn path_of(url: &str) -> &str {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    rest.find('/').map_or("", |at| &rest[at..])
}
