//! Gathers the page of one alert.

use super::alerts::ACKNOWLEDGE;
use super::firing::{Firing, Found, distinct, plain};
use super::{Asked, Page, history};
use crate::reply::Reply;
use crate::routes::alerts::{Alert, silences_of};
use crate::state::Server;
use alert::{Handler, Hold, Lost, RECEIVER_PREFIX, Role};
use catalog::explain::{Explained, Withheld};
use catalog::received::RECEIVED;
use catalog::{Catalog, Status};
use console::Place;
use console::alert::{Detail, Receiver, Silence};
use http::Method;
use model::{Event, Name, Time};
use serde_json::{Map, Value};
use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

const CHANGES_MAX: usize = 20;
const RELATED_MAX: usize = 8;

/// The member that has the chart may hang. A later update of the page then brings it.
const CHART_TIMEOUT: Duration = Duration::from_secs(1);

pub async fn alert(server: &Arc<Server>, asked: &Asked) -> Result<Page, Reply> {
    let (topic, id) = (asked.query.get("topic"), asked.query.get("id"));
    let permit = server.cpu.acquire().await;
    let found = permit.run(|| {
        let catalog = server.engine.catalog_in_turn();
        let firing = Firing::new(server, &catalog);
        firing.get(topic, id).map(|found| detail(server, &firing, &found))
    });
    // A link in an old notification can outlive its alert.
    let Some(mut detail) = found else {
        let search = format!("id={}", alert::labels::quoted(id));
        return Err(Reply::see_other(&console::url::page(&["history"], &[("q", &search)])));
    };
    detail.chart =
        timeout(CHART_TIMEOUT, server.engine.alert_chart(&detail.alert.topic, id)).await.ok().flatten();
    detail.may_act = asked.may(server, &Method::POST, ACKNOWLEDGE);
    Ok(Page::new(Place::Alerts, id, console::alert::alert(&detail)).live())
}

fn detail(server: &Server, firing: &Firing<'_>, found: &Found<'_>) -> Detail {
    let (catalog, now, whole, state) = (firing.catalog, firing.now, firing.whole(found), found.state);
    let (condition, fields) = firing.cause(found);
    let mut annotations: Map<String, Value> = if **found.topic == *RECEIVED {
        let current = server.engine.annotations(catalog, &state.id, now);
        current.and_then(|json| serde_json::from_str(&json).ok()).unwrap_or(fields)
    } else {
        let named = |(name, text): (String, Value)| {
            Some((name.strip_prefix(Event::ANNOTATION_PREFIX)?.to_owned(), text))
        };
        fields.into_iter().filter_map(named).collect()
    };
    annotations.retain(|_, text| *text != state.message && *text != state.details);
    let silence = |id: &Name| {
        let spec = &catalog.silences().get(id)?.spec;
        Some(Silence {
            id: id.to_string(),
            author: spec.author.clone(),
            comment: spec.comment.clone(),
            until: spec.window(now).1,
        })
    };
    let ack = whole.topics.iter().find_map(|name| catalog.topic(name)?.ack(&state.id));
    let changes =
        catalog.history().of_alert(&state.id).rev().filter(|(_, change)| change.topics.contains(found.topic));
    Detail {
        alert: firing.row(found),
        since: state.begun(),
        task: firing.task(found.topic, &state.id).unwrap_or_default().to_owned(),
        is_stopped: catalog.task(found.rule).is_some_and(|task| task.status == Status::Disabled),
        condition,
        details: state.description().to_owned(),
        runbook: annotations.get(Event::RUNBOOK).map(plain).unwrap_or_default(),
        annotations: annotations.iter().map(|(name, text)| (name.clone(), plain(text))).collect(),
        acknowledged: ack.map(|ack| (ack.author.clone(), ack.comment.clone(), ack.time)),
        silences: silences_of(catalog, &whole, now).into_iter().filter_map(silence).collect(),
        receivers: receivers(catalog, &whole, now),
        history: changes
            .take(CHANGES_MAX)
            .map(|(number, change)| history::row(catalog, number, change))
            .collect(),
        related: related(firing, found),
        ..Detail::default()
    }
}

/// Other alerts of the same host or instance, and then those of the same rule.
fn related(firing: &Firing<'_>, found: &Found<'_>) -> Vec<console::alerts::Alert> {
    let source = ["host", "instance", "pod"].into_iter().find_map(|key| Some((key, found.tags.get(key)?)));
    let others = || firing.all().filter(|other| other.rule != found.rule || other.state.id != found.state.id);
    let of_source =
        others().filter(|other| source.is_some_and(|(key, value)| other.tags.get(key) == Some(value)));
    let all = distinct(of_source.chain(others().filter(|other| other.rule == found.rule)));
    let mut rows: Vec<_> = all.take(RELATED_MAX).map(|other| firing.row(&other)).collect();
    rows.sort_by_key(|row| Reverse(row.level));
    rows
}

/// The handlers of the alert's topics, and the receivers of its groups in the routing tree.
fn receivers(catalog: &Catalog, alert: &Alert<'_>, now: Time) -> Vec<Receiver> {
    let Alert { state, topics, .. } = alert;
    let lost: Vec<&Lost> = topics.iter().flat_map(|topic| catalog.lost(topic, &state.id)).collect();
    let explained = catalog.explain(&state.id, now);
    let own = || explained.iter().filter(|one| topics.contains(&one.topic));
    let mut receivers: Vec<Receiver> = own().flat_map(|one| handlers(one, &lost)).collect();
    let dispatcher = catalog.dispatcher();
    let tracked = own()
        .filter_map(|one| Some((one, dispatcher.firing(&(one.topic.clone(), state.id.as_str().into()))?)));
    for (source, (group, is_listed)) in
        tracked.flat_map(|(source, one)| one.groups().map(move |group| (source, group)))
    {
        let Some(group) = dispatcher.groups().get(&group) else { continue };
        let topic = format!("{RECEIVER_PREFIX}{}", group.receiver);
        if is_listed {
            let explained = catalog.explain(&group.key, now);
            let own = explained.iter().filter(|one| **one.topic == *topic);
            receivers.extend(own.flat_map(|one| handlers(one, &lost)));
            continue;
        }
        let status = match &source.hold {
            Some(hold) => format!("Held back: {}.", why(Withheld::Held, Some(hold))),
            None => {
                let wait = console::text::span(group.due.saturating_sub(now));
                format!("Waits for its group, which is due in {wait}, unless it is inhibited or muted then.")
            }
        };
        let waiting = |handler| Receiver { status: status.clone(), ..named(&topic, handler) };
        receivers.extend(catalog.topic(&topic).into_iter().flat_map(|one| one.handlers()).map(waiting));
    }
    receivers
}

fn named(topic: &str, handler: &Handler) -> Receiver {
    let spec = &handler.spec;
    let channel = spec.options.get("channel").and_then(Value::as_str).unwrap_or_default();
    let name = match topic.strip_prefix(RECEIVER_PREFIX) {
        Some(receiver) => format!("{receiver}/{}", spec.id),
        None if handler.defined => format!("{} ({}) on {topic}", spec.id, spec.kind),
        None => format!("{} {channel}", spec.kind),
    };
    Receiver { name, topic: topic.to_owned(), handler: spec.id.to_string(), ..Receiver::default() }
}

fn handlers(explained: &Explained<'_>, lost: &[&Lost]) -> Vec<Receiver> {
    let topic = explained.topic;
    let receiver = |one: &catalog::explain::Receiver<'_>| {
        let spec = &one.handler.spec;
        let lost = lost.iter().find(|lost| lost.topic == *topic && lost.handler == spec.id);
        let (status, error) = match (&one.next, one.withheld, lost) {
            (Some((next, error)), ..) => (format!("{} is pending.", next.event.state.level.name()), *error),
            (_, Some(withheld), _) => (format!("Held back: {}.", why(withheld, explained.hold.as_ref())), ""),
            (_, _, Some(lost)) => ("Dropped.".to_owned(), lost.why()),
            _ if one.sent.is_some() => ("Delivered.".to_owned(), ""),
            _ if !spec.matching.is_empty() => (format!("Accepts only alerts with {}.", spec.matching), ""),
            _ => ("Nothing is pending.".to_owned(), ""),
        };
        let sent = one.sent.map(|sent| (sent.level, sent.at));
        Receiver { sent, status, error: error.to_owned(), ..named(topic, one.handler) }
    };
    // The topics and the receivers that these forward to are listed instead.
    let is_final =
        |one: &&catalog::explain::Receiver<'_>| !matches!(one.handler.role, Role::Route | Role::Publish(_));
    explained.receivers.iter().filter(is_final).map(receiver).collect()
}

fn why(withheld: Withheld, hold: Option<&Hold>) -> &'static str {
    match (withheld, hold) {
        (Withheld::Rejoining, _) => "a member is rejoining",
        (Withheld::QueueFull, _) => "the receiver's queue is full",
        (Withheld::Held, Some(Hold::Acknowledged)) => "the alert is acknowledged",
        (Withheld::Held, Some(Hold::Silence(..))) => "the alert is silenced",
        (Withheld::Held, Some(Hold::Inhibitor(_))) => "another alert inhibits it",
        (Withheld::Held, Some(Hold::Closed)) => "its task is stopped",
        (Withheld::Held, None) | (Withheld::Due, _) => "it is about to be queued",
    }
}
