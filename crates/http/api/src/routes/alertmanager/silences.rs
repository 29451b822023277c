//! Silences as Alertmanager's API has them.

use super::{filters, is_excluded, list_pieces, refused};
use crate::call::Call;
use crate::fields::instant;
use crate::go_json::{member, text};
use crate::json::time;
use crate::merged_alerts::matchers;
use crate::reply::{Content, Reply};
use crate::routes::alerts::long_list;
use alert_types::labels::{self, Matcher};
use alert_types::{Silence, SilenceSpec, SilenceState};
use catalog::Catalog;
use http::StatusCode;
use model::Time;
use serde_json::{Value, json};
use std::sync::Arc;

const PREFIX: &str = "/api/v2/silence/";

const ANNOTATIONS_IGNORED: &str = "the annotations of a silence are not stored: put them into its comment";

/// GET /api/v2/silences: those that have all matchers of the filters, unless their state is excluded.
pub async fn all(call: Call) -> Reply {
    let now = engine::clock::wall();
    let write = move |silences: Vec<Arc<Silence>>| list_pieces(silences, move |silence| view(&silence, now));
    long_list(call, selected, write).await.unwrap_or_else(refused)
}

/// The silences that a request selects, and their size in bytes.
fn selected(call: &Call) -> Result<(usize, Vec<Arc<Silence>>), Reply> {
    let filters = matchers(&filters(call))?;
    let now = engine::clock::wall();
    let is_wanted = |silence: &&Arc<Silence>| {
        let has = |wanted| silence.matchers().iter().any(|matcher| matcher.alertmanager_parts() == wanted);
        !is_excluded(call, silence.spec.state(now).name())
            && filters.iter().map(Matcher::alertmanager_parts).all(has)
    };

    let catalog = call.server.engine.catalog();
    let silences: Vec<Arc<Silence>> = catalog.silences().iter().filter(is_wanted).cloned().collect();
    Ok((silences.iter().map(|silence| silence.spec.bytes()).sum(), silences))
}

/// GET /api/v2/silence/ID
pub async fn show(call: Call) -> Reply {
    match call.server.engine.catalog().silences().get(call.rest(PREFIX)) {
        Some(silence) => Reply::json(&view(silence, engine::clock::wall())),
        None => unknown(call.rest(PREFIX)),
    }
}

fn unknown(id: &str) -> Reply {
    refused(Reply::error(StatusCode::NOT_FOUND, &format!("unknown silence: {}", tick::quote(id))))
}

/// Of a repeated silence, the times are those of its next window.
fn view(silence: &Silence, now: Time) -> Value {
    let spec = &silence.spec;
    let (start, end) = spec.window(now);
    let matchers = silence.matchers().iter().map(|matcher| {
        let (name, value, is_pattern, negated) = matcher.alertmanager_parts();
        json!({"name": name, "value": value, "isRegex": is_pattern, "isEqual": !negated})
    });

    json!({
        "id": &*spec.id,
        "status": {"state": spec.state(now).name()},
        "matchers": matchers.collect::<Vec<_>>(),
        "startsAt": time(Some(start)),
        "endsAt": time(Some(end)),
        "updatedAt": time(Some(start.min(now))),
        "createdBy": spec.author,
        "comment": spec.comment,
        "annotations": {},
    })
}

/// POST /api/v2/silences: defines a silence, or changes the one whose id is given.
pub async fn create(mut call: Call) -> Result<Reply, Reply> {
    let body = call.read_object().await.map_err(refused)?;
    let spec = spec(&body)?;
    let actor = call.into_actor();
    let engine = &actor.server.engine;

    let id = match &*spec.id {
        // Some clients of Alertmanager accept no other form.
        "" => uuid::Uuid::new_v4().to_string().into(),
        known if engine.catalog().silences().get(known).is_some() => spec.id.clone(),
        other => return Err(unknown(other)),
    };

    let matchers = stored_matchers(&engine.catalog(), &spec);
    let spec = SilenceSpec { id: id.clone(), matchers, ..spec };
    actor.put_silence(spec).await.map_err(|error| refused(error.into()))?;

    let reply = Reply::json(&json!({"silenceID": &*id}));
    if member(&body, "annotations").and_then(Value::as_object).is_some_and(|given| !given.is_empty()) {
        tracing::warn!(silence = &*id, "{ANNOTATIONS_IGNORED}");
        return Ok(reply.warning(ANNOTATIONS_IGNORED));
    }
    Ok(reply)
}

/// The matchers of a posted silence as they are stored. Those that an update leaves unchanged keep their meaning.
fn stored_matchers(catalog: &Catalog, spec: &SilenceSpec) -> Vec<String> {
    let before = catalog.silences().get(&spec.id).map_or(&[][..], |silence| silence.matchers());
    let write = |matcher: &Matcher| {
        let (name, value, is_pattern, negated) = matcher.parts();
        labels::write(&name, value, is_pattern, negated)
    };
    let before: Vec<String> = before.iter().map(write).collect();
    let stored =
        |text: &String| if before.contains(text) { text.clone() } else { labels::from_alertmanager(text) };
    spec.matchers.iter().map(stored).collect()
}

/// "Forever" is often written as a year beyond 2262, the last that a time can have.
fn end(body: &Value) -> Result<Time, Reply> {
    let given = text(body, "endsAt")?;
    let is_distant =
        given.get(..4).and_then(|year| year.parse::<u16>().ok()).is_some_and(|year| year >= 2262);
    let end = if is_distant { Some(Time::MAX) } else { instant(body, "endsAt")? };
    end.ok_or_else(|| Reply::bad_request("must provide endsAt, such as 2026-12-24T18:00:00Z"))
}

fn spec(body: &Value) -> Result<SilenceSpec, Reply> {
    let read = || -> Result<SilenceSpec, Reply> {
        let given = member(body, "matchers").and_then(Value::as_array).map_or_default(Vec::as_slice);
        Ok(SilenceSpec {
            id: text(body, "id")?.into(),
            matchers: given.iter().map(matcher).collect::<Result<_, Reply>>()?,
            start: instant(body, "startsAt")?.unwrap_or_else(engine::clock::wall),
            end: end(body)?,
            every: 0,
            until: Time::MAX,
            zone: None,
            author: text(body, "createdBy")?,
            comment: text(body, "comment")?,
        })
    };
    read().map_err(refused)
}

fn matcher(given: &Value) -> Result<String, Reply> {
    let is = |name: &str, default: bool| match member(given, name) {
        None => Ok(default),
        Some(Value::Bool(value)) => Ok(*value),
        Some(_) => Err(Reply::bad_request(&format!("{name} of a matcher must be true or false"))),
    };

    let name = text(given, "name")?;
    if name.contains(['=', '!']) {
        return Err(Reply::bad_request("the name of a label must not contain = or !"));
    }
    Ok(labels::write(&name, &text(given, "value")?, is("isRegex", false)?, !is("isEqual", true)?))
}

/// DELETE /api/v2/silence/ID: ends a silence. One that has expired stays in the list.
pub async fn expire(call: Call) -> Reply {
    let id = &call.rest(PREFIX).to_owned();
    let state = {
        let catalog = call.server.engine.catalog();
        catalog.silences().get(id).map(|silence| silence.spec.state(engine::clock::wall()))
    };

    let ended = match state {
        None => return unknown(id),
        Some(SilenceState::Expired) => Ok(()),
        Some(_) => call.into_actor().end_silence(id).await,
    };

    match ended {
        Ok(()) => Reply::new(StatusCode::OK, Content::Json, ""),
        Err(error) => refused(Reply::from(error)),
    }
}
