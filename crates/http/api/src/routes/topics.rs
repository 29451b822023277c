//! Shows alert topics, their events and their handlers, and deletes topics.

pub(super) mod events;
pub mod handlers;

use crate::call::{Call, number};
use crate::handler_request::specs;
use crate::json::{link, pretty_list, rfc3339};
use crate::path;
use crate::reply::Reply;
use alert_types::HandlerSpec;
use alerting::Topic;
use api_types::{BASE, Event, Handler, Handlers, Topics};
use catalog::Catalog;
use engine::Engine;
use gofmt::glob::Glob;
use http::StatusCode;
use model::{EventState, Level};
use serde_json::{Value, json};
use std::sync::Arc;

const PREFIX: &str = "/kapacitor/v1/alerts/topics/";

/// Limits the events in one response.
const EVENTS_MAX: usize = 100_000;

/// GET /alerts/topics
pub async fn list(call: Call) -> Result<Reply, Reply> {
    let min_level = min_level(&call)?;
    let pattern = pattern(&call)?;
    let mut topics = Vec::new();
    for (name, topic) in call.server.engine.catalog().topics() {
        if pattern.as_ref().is_none_or(|glob| glob.matches(name)) && topic.level() >= min_level {
            topics.push(show_topic(name, topic));
        }
    }

    Ok(Reply::object(Topics { link: link("self", &own_url(&call)), topics }))
}

/// GET below /alerts/topics/
pub async fn show(call: Call) -> Result<Reply, Reply> {
    let rest = call.rest(PREFIX);
    let (topic, below) = rest.split_once('/').unwrap_or((rest, ""));
    let (kind, id) = below.split_once('/').unwrap_or((below, ""));
    if (kind, id) == ("events", "") {
        let topic = topic.to_owned();
        return list_events(call, topic).await;
    }

    let catalog = call.server.engine.catalog();
    match (kind, id) {
        ("events", id) => event(&catalog, topic, id),
        ("handlers", "") => list_handlers(&call, &catalog, topic),
        ("handlers", id) => handler(&call.server.engine, &catalog, topic, id),
        // As in Kapacitor, anything else below the topic is ignored.
        _ => topic_reply(&catalog, topic),
    }
}

/// POST /alerts/topics/T/events and /alerts/topics/T/handlers
pub async fn create(call: Call) -> Result<Reply, Reply> {
    match call.rest(PREFIX).split_once('/') {
        Some((topic, "events")) => {
            let topic = topic.to_owned();
            events::restore(call, &topic).await
        }
        _ => handlers::create(call).await,
    }
}

/// DELETE /alerts/topics/T and /alerts/topics/T/handlers/H
pub async fn delete(call: Call) -> Reply {
    let topic = call.rest(PREFIX);
    if let Some((topic, id)) = topic.split_once("/handlers/") {
        let topic = topic.to_owned();
        let id = id.to_owned();
        return call
            .into_actor()
            .delete_handler(&topic, &id)
            .await
            .map_or_else(Reply::from, |()| Reply::no_content());
    }

    if topic.is_empty() || topic.contains('/') {
        return Reply::not_found();
    }

    match call.server.engine.delete_topic(topic).await {
        Ok(()) => Reply::no_content(),
        Err(error) => Reply::error(StatusCode::SERVICE_UNAVAILABLE, &error.to_string()),
    }
}

fn topic_reply(catalog: &Catalog, name: &str) -> Result<Reply, Reply> {
    let unknown = || not_found(format!("unknown topic: {}", tick::quote(name)));
    let topic = open(catalog, name).ok_or_else(unknown)?;
    Ok(Reply::object(show_topic(name, topic)))
}

async fn list_events(call: Call, topic: String) -> Result<Reply, Reply> {
    let id = call.param("id").into_owned();
    if !id.is_empty() {
        return event(&call.server.engine.catalog(), &topic, &id);
    }

    let bytes = select_events(&call, &topic)?.iter().map(|state| event_bytes(state)).sum();
    let share = call.server.response_memory.reserve(bytes).await?;
    let members = json!({"link": link("self", &format!("{PREFIX}{topic}/events")), "topic": topic});
    let events = select_events(&call, &topic)?;
    let events = events.into_iter().map(move |state| show_event(&topic, &state));
    Ok(Reply::pieces(&call.parts.headers, pretty_list(&members, "events", events), share))
}

fn select_events(call: &Call, name: &str) -> Result<Vec<Arc<EventState>>, Reply> {
    let min_level = min_level(call)?;
    let offset = usize::try_from(number(call, "offset", 0)?).unwrap_or(0);
    let limit = usize::try_from(number(call, "limit", -1)?).unwrap_or(usize::MAX);
    let catalog = call.server.engine.catalog();
    let topic = open(&catalog, name).ok_or_else(|| {
        not_found(format!("failed to get topic events: unknown topic {}", tick::quote(name)))
    })?;
    let events: Vec<_> =
        topic.events(min_level).skip(offset).take(limit.min(EVENTS_MAX + 1)).cloned().collect();

    if events.len() > EVENTS_MAX {
        return Err(Reply::bad_request(&format!(
            "the topic has more than {EVENTS_MAX} such events: paginate with limit and offset"
        )));
    }
    Ok(events)
}

/// About how many bytes an event takes in memory.
fn event_bytes(state: &EventState) -> usize {
    size_of::<EventState>() + state.id.len() + state.message.len() + state.details.len()
}

fn event(catalog: &Catalog, name: &str, id: &str) -> Result<Reply, Reply> {
    let unknown = || not_found(format!("unknown event {} in topic {}", tick::quote(id), tick::quote(name)));
    let state = open(catalog, name).and_then(|topic| topic.event(id)).ok_or_else(unknown)?;
    Ok(Reply::object(show_event(name, state)))
}

fn list_handlers(call: &Call, catalog: &Catalog, name: &str) -> Result<Reply, Reply> {
    let pattern = pattern(call)?;
    let mut handlers = Vec::new();
    for spec in specs(catalog, name) {
        if pattern.as_ref().is_none_or(|glob| glob.matches(&spec.id)) {
            handlers.push(show_handler(name, spec, Vec::new()));
        }
    }

    let link = link("self", &own_url(call));
    Ok(Reply::object(Handlers { link, topic: name.into(), handlers: Some(handlers) }))
}

fn handler(engine: &Engine, catalog: &Catalog, name: &str, id: &str) -> Result<Reply, Reply> {
    let spec = specs(catalog, name).find(|spec| *spec.id == *id).ok_or_else(|| unknown_handler(id))?;
    Ok(Reply::object(show_handler(name, spec, engine.handler_warnings(spec))))
}

fn unknown_handler(id: &str) -> Reply {
    not_found(format!("unknown handler: {}", tick::quote(id)))
}

/// Finds a topic that is not closed.
fn open<'c>(catalog: &'c Catalog, name: &str) -> Option<&'c Topic> {
    catalog.topic(name).filter(|topic| topic.is_open())
}

fn show_topic(name: &str, topic: &Topic) -> api_types::Topic {
    let href = format!("{PREFIX}{name}");
    api_types::Topic {
        link: link("self", &href),
        id: name.into(),
        level: topic.level().name().into(),
        collected: topic.collected(),
        events_link: link("events", &format!("{href}/events")),
        handlers_link: link("handlers", &format!("{href}/handlers")),
    }
}

/// A path cannot end with an id such as `..`, which stands for another path.
fn event_path(topic: &str, id: &str) -> String {
    let path = format!("{PREFIX}{topic}/events/{id}");
    if path::cleaned(&path).is_none() {
        return path;
    }
    format!("{PREFIX}{topic}/events?id={}", gofmt::url::escape_except(id, ""))
}

fn show_event(topic: &str, state: &EventState) -> Event {
    Event {
        link: link("self", &event_path(topic, &state.id)),
        id: state.id.clone(),
        state: api_types::EventState {
            message: state.message.clone(),
            details: state.details.clone(),
            time: rfc3339(state.time),
            duration: gofmt::duration(state.duration),
            level: state.level.name().into(),
        },
    }
}

fn show_handler(topic: &str, spec: &HandlerSpec, warnings: Vec<String>) -> Handler {
    let mut options = Value::Object(handler::shown_options(spec));
    // Go writes maps sorted by key.
    options.sort_all_objects();
    Handler {
        link: link("self", &format!("{PREFIX}{topic}/handlers/{}", spec.id)),
        id: spec.id.to_string(),
        kind: spec.kind.to_string(),
        options,
        matching: spec.matching.clone(),
        warnings,
    }
}

fn not_found(text: String) -> Reply {
    Reply::error(StatusCode::NOT_FOUND, &text)
}

fn min_level(call: &Call) -> Result<Level, Reply> {
    let given = call.param("min-level");
    let unknown = || Reply::bad_request(&format!("unknown alert level '{}'", given.to_uppercase()));
    Level::parse(&given).ok_or_else(unknown)
}

/// Returns `None` if the request has no pattern.
fn pattern(call: &Call) -> Result<Option<Glob>, Reply> {
    let pattern = call.param("pattern");
    if pattern.is_empty() {
        return Ok(None);
    }
    Glob::parse(&pattern)
        .map(Some)
        .map_err(|_| Reply::bad_request("invalid pattern: syntax error in pattern"))
}

/// The requested URL, under Kapacitor's base.
fn own_url(call: &Call) -> String {
    debug_assert!(call.path.starts_with(BASE));
    match call.query() {
        "" => call.path.clone(),
        query => format!("{}?{query}", call.path),
    }
}
