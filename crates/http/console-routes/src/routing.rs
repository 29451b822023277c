//! Gathers the routing tree, and tests labels against it.

use super::{Page, PageRequest};
use alert_types::Role;
use api::Server;
use api::reply::Reply;
use catalog::Catalog;
use catalog::received::RECEIVED;
use console_pages::Place;
use console_pages::routing::{self as view, Destination, Inhibition, Interval, Settings};
use model::{Name, TagSet};
use routing::{Route, Routes};
use serde_json::Value;
use std::sync::Arc;

pub async fn show(server: &Arc<Server>, request: &PageRequest) -> Result<Page, Reply> {
    let permit = server.cpu.acquire().await;
    let content = permit.run(|| {
        let catalog = server.engine.catalog_in_turn();
        let Some(routes) = catalog.routes().cloned() else { return view::empty() };
        let topics = routed_topics(&catalog);
        drop(catalog);
        view::routes(&gather(&routes, topics, request.query.get("labels")))
    });
    Ok(Page::new(Place::Routes, "Routes", content))
}

fn routed_topics(catalog: &Catalog) -> Vec<String> {
    let routed = catalog.topics().filter(|(name, topic)| {
        let has_route = topic.handlers().iter().any(|handler| matches!(handler.role, Role::Route));
        ***name != *RECEIVED && (has_route || ***name == *prometheus_rules::TOPIC)
    });
    [RECEIVED.to_owned()].into_iter().chain(routed.map(|(name, _)| name.to_string())).collect()
}

fn gather(routes: &Routes, topics: Vec<String>, typed: &str) -> view::Routes {
    let current = routes.intervals_at(engine::clock::wall());
    let tested = (!typed.trim().is_empty()).then(|| labels(typed));
    let labels = tested.as_ref().and_then(|labels| labels.as_ref().ok());
    let ends = labels.map_or_default(|labels| routes.root.route(labels));

    let destination = |end: &&Route| Destination {
        receiver: end.receiver.to_string(),
        integrations: routes
            .receivers
            .get(&end.receiver)
            .into_iter()
            .flatten()
            .map(|integration| integration.kind.clone())
            .collect(),
        settings: settings(end, &current),
    };

    let inhibitions = routes.inhibit_rules.iter().map(|rule| Inhibition {
        source: rule.source.to_strings(),
        target: rule.target.to_strings(),
        equal: rule.equal.clone(),
        applies: labels.is_some_and(|labels| rule.target.matches(labels)),
    });

    view::Routes {
        root: route(&routes.root, &ends, &current),
        topics,
        inhibitions: inhibitions.collect(),
        intervals: intervals(&routes.document, &current),
        labels: typed.to_owned(),
        outcome: tested.map(|labels| labels.map(|_| ends.iter().map(destination).collect())),
    }
}

/// Reads labels with spaces or commas between them, also in Prometheus' form `{a="1", b="2"}`.
fn labels(typed: &str) -> Result<TagSet, String> {
    let is_closed = typed.replace(r"\\", "").replace("\\\"", "").matches('"').count().is_multiple_of(2);
    let pairs: Vec<_> =
        super::search::split(typed).into_iter().map(routing::parse_label).collect::<Result<_, _>>()?;
    if is_closed { Ok(TagSet::new(pairs)) } else { Err("a quotation mark is not closed".to_owned()) }
}

fn route(own: &Route, ends: &[&Route], current: &[Name]) -> view::Route {
    let children: Vec<view::Route> = own.children.iter().map(|child| route(child, ends, current)).collect();
    let is_destination = ends.iter().any(|end| std::ptr::eq(*end, own));
    view::Route {
        matchers: own.matchers.to_strings(),
        receiver: own.receiver.to_string(),
        settings: settings(own, current),
        continues: own.continues,
        is_destination,
        is_taken: is_destination || children.iter().any(|child| child.is_taken),
        children,
    }
}

fn settings(route: &Route, current: &[Name]) -> Settings {
    let timing = &route.timing;
    let names = |names: &[Name]| names.iter().map(ToString::to_string).collect();
    Settings {
        group_by: route.group_by.clone(),
        wait: timing.wait,
        interval: timing.interval,
        repeat: timing.repeat,
        muted_in: names(&timing.muted_in),
        active_in: names(&timing.active_in),
        is_muted: timing.is_muted(current),
    }
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// The time intervals as the file words them.
fn intervals(document: &Value, current: &[Name]) -> Vec<Interval> {
    let all = ["time_intervals", "mute_time_intervals"].into_iter().flat_map(|key| items(&document[key]));
    let interval = |entry: &Value| {
        let name = words(&entry["name"]);
        Interval {
            is_current: current.iter().any(|known| **known == *name),
            ranges: items(&entry["time_intervals"]).iter().map(range).collect(),
            name,
        }
    };
    all.map(interval).collect()
}

fn range(range: &Value) -> String {
    let keys = ["weekdays", "days_of_month", "months", "years", "times"].into_iter();
    let parts = keys.filter(|key| !range[*key].is_null());
    let parts: Vec<String> =
        parts.map(|key| format!("{} {}", key.replace('_', " "), words(&range[key]))).collect();
    if parts.is_empty() {
        "always".to_owned()
    } else {
        format!("{} ({})", parts.join("; "), range["location"].as_str().unwrap_or("UTC"))
    }
}

fn words(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(items) => items.iter().map(words).collect::<Vec<_>>().join(", "),
        Value::Object(_) => format!("{}–{}", words(&value["start_time"]), words(&value["end_time"])),
        other => other.to_string(),
    }
}
