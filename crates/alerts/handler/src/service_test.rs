//! Service tests (`kapacitor service-tests`): the service's handler sends one event, bypassing the queue.

use crate::kapacitor::{Start, Target};
use crate::{HandlerKind, KINDS, hosts, sample, settings};
use alert_types::{Delivery, HandlerSpec};
use config::Config;
use model::{Event, Level, TagSet, Time};
use serde_json::{Map, Value};

#[derive(Clone, Debug, PartialEq)]
pub struct ServiceTest {
    /// The name of the section in the configuration.
    pub name: &'static str,
    pub options: Map<String, Value>,
}

/// All tests with the options that they run with unless the user gives others, sorted by name.
pub fn all(config: &Config) -> Vec<ServiceTest> {
    let kinds = KINDS.iter().filter(|kind| !kind.section.is_empty());
    let mut tests: Vec<ServiceTest> =
        kinds.map(|kind| ServiceTest { name: kind.section, options: shown(config, kind) }).collect();
    tests.sort_by_key(|test| test.name);
    tests
}

/// The options without the secrets of the configuration.
fn shown(config: &Config, kind: &HandlerKind) -> Map<String, Value> {
    let mut options = options(config, kind);
    for (name, target, _) in kind.test {
        let hide =
            kind.options.iter().find(|def| *target == Target::Option(def.name)).and_then(|def| def.hide);
        if let (Some(hide), Some(value)) = (hide, options.get_mut(*name)) {
            *value = hide(value);
        }
    }
    options
}

fn options(config: &Config, kind: &HandlerKind) -> Map<String, Value> {
    let value = |start| match start {
        Start::Json(text) => serde_json::from_str(text).expect("kinds hold valid JSON"),
        Start::Setting(key) => match settings::value(config, kind.section, key) {
            // As Go shows a list that is not set.
            Value::Array(list) if list.is_empty() => Value::Null,
            value => value,
        },
    };
    kind.test.iter().map(|&(name, _, start)| (name.to_owned(), value(start))).collect()
}

/// Returns the delivery that makes the test `name`, or `None` if there is no such test. As in Go, letter case does
/// not matter in the names of options, and unknown ones are ignored.
pub(crate) fn delivery(
    config: &Config,
    name: &str,
    given: &Map<String, Value>,
    now: Time,
) -> Option<Result<Delivery, String>> {
    let kind = KINDS.iter().find(|kind| !kind.section.is_empty() && kind.section == name)?;
    let mut options = options(config, kind);
    let shown = shown(config, kind);
    for (name, value) in given {
        // Clients send back what they were shown.
        if shown.get(name) == Some(value) {
            continue;
        }
        if let Some((_, option)) = options.iter_mut().find(|(known, _)| known.eq_ignore_ascii_case(name)) {
            *option = value.clone();
        }
    }

    let mut event = sample::event(now);
    let mut handler = Map::new();
    for (name, target, _) in kind.test {
        let value = options.remove(*name).unwrap_or_default();
        if let Err(why) = set(&mut event, &mut handler, *target, value) {
            return Some(Err(format!("option {name:?}: {why}")));
        }
    }

    let handler = HandlerSpec::new("service-test", kind.name, handler);
    if let Some(secret) = hosts::borrowed_secrets(&handler, config).first() {
        return Some(Err(format!(
            "the {secret} of [{name}] is stored for another host than that of the url"
        )));
    }
    Some(Ok(sample::delivery_of(event, handler)))
}

fn set(
    event: &mut Event,
    handler: &mut Map<String, Value>,
    target: Target,
    value: Value,
) -> Result<(), &'static str> {
    if let Target::Option(name) = target {
        handler.insert(name.to_owned(), value);
        return Ok(());
    }

    if target == Target::Data {
        let text = |name: &str| value.get(name).and_then(Value::as_str).unwrap_or_default().to_owned();
        event.name = text("Name").into();
        event.task = text("TaskName").into();
        let tags = value.get("Tags").and_then(Value::as_object).into_iter().flatten();
        event.tags = TagSet::new(tags.filter_map(|(name, value)| Some((name, value.as_str()?))));
        return Ok(());
    }

    if target == Target::Nothing {
        return Ok(());
    }

    let text = value.as_str().ok_or("must be a string")?.to_owned();
    match target {
        Target::Id => event.state.id = text,
        Target::Message => event.state.message = text,
        Target::Details => event.state.details = text,
        _ if text == "RECOVERY" => event.state.level = Level::Ok,
        _ => event.state.level = Level::parse(&text).ok_or("must be OK, INFO, WARNING or CRITICAL")?,
    }
    Ok(())
}
