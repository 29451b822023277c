//! Defines, changes and deletes the handlers of topics.

use super::{PREFIX, show_handler};
use crate::call::Call;
use crate::go_json;
use crate::handler_request::{Asked, check_names, read, specs};
use crate::json_patch::Patch;
use crate::reply::Reply;
use alert::{CATCH_UP, HandlerSpec, Role};
use alerting::record::Origin;
use engine::{Engine, TaskError};
use http::StatusCode;
use model::Name;
use serde_json::json;

/// POST /alerts/topics/T/handlers
pub async fn create(mut call: Call) -> Result<Reply, Reply> {
    let (topic, _) = names(&call);
    let body = call.read_bytes().await?;
    let invalid = |why: String| Reply::bad_request(&format!("invalid handler json: {why}"));
    let asked = go_json::read(&body).and_then(|value| read(&value)).map_err(invalid)?;
    check(&topic, &asked.spec)?;
    let defined = call.server.engine.define_handler(&topic, asked.spec.clone()).await;
    defined.map_err(|error| failed("create", &error))?;
    let engine = &call.server.engine;
    let notice = call.server.cpu.acquire().await.run(|| firing_notice(engine, &topic, &asked.spec.id));
    Ok(accepted(engine, &topic, asked, notice))
}

/// Says how many firing alerts a new handler matches, and whether it gets them.
pub fn firing_notice(engine: &Engine, topic: &str, id: &str) -> Option<String> {
    let (catalog, topic) = (engine.catalog_in_turn(), Name::from(topic));
    let handler = catalog.alerting().handler(&topic, id);
    // The others cannot catch up.
    let handler = handler.filter(|handler| matches!(handler.role, Role::Deliver | Role::Route))?;
    let catches_up =
        matches!(handler.role, Role::Route) || matches!(alert::catches_up(&handler.spec), Ok(true));
    // Another server has sent the imported ones, so the handler misses nothing.
    let matching = catalog.alerting().matching(&topic, handler);
    let alerts = match matching.filter(|(_, alert)| catches_up || alert.origin != Origin::Imported).count() {
        0 => return None,
        1 => "1 alert that is already firing".to_owned(),
        count => format!("{count} alerts that are already firing"),
    };
    if catches_up {
        return Some(format!("it gets {alerts}"));
    }
    Some(format!("it matches {alerts}, but gets only later events unless the option {CATCH_UP} is true"))
}

/// PUT /alerts/topics/T/handlers/H
pub async fn replace(mut call: Call) -> Result<Reply, Reply> {
    let (topic, id) = names(&call);
    let before = known(&call.server.engine, &topic, &id)?;
    let body = call.read_bytes().await?;
    let invalid = |why: String| Reply::bad_request(&format!("failed to unmarshal JSON: {why}"));
    let mut asked = go_json::read(&body).and_then(|value| read(&value)).map_err(invalid)?;
    handler::restore_secrets(&mut asked.spec, &before);
    update(&call.server.engine, &topic, &id, asked).await
}

/// PATCH /alerts/topics/T/handlers/H
pub async fn patch(mut call: Call) -> Result<Reply, Reply> {
    let (topic, id) = names(&call);
    let before = known(&call.server.engine, &topic, &id)?;
    let body = call.read_bytes().await?;
    let patch = go_json::read(&body).and_then(Patch::read);
    let patch = patch.map_err(|why| Reply::bad_request(&format!("invalid patch json: {why}")))?;
    let HandlerSpec { id: _, kind, options, matching } = &before;
    let mut document =
        json!({"id": id, "topic": topic, "kind": &**kind, "options": options, "match": matching});
    patch.apply(&mut document).map_err(|why| Reply::bad_request(&format!("failed to apply patch: {why}")))?;
    let asked = read(&document)
        .map_err(|why| Reply::bad_request(&format!("failed to unmarshal patched json: {why}")))?;
    // A patch that removes the topic does not change it.
    let moved = !asked.topic.is_empty() && asked.topic != topic;
    if moved {
        check(&asked.topic, &asked.spec)?;
        return Err(Reply::bad_request("failed to update handler: cannot change topic in update"));
    }
    update(&call.server.engine, &topic, &id, asked).await
}

pub async fn delete(engine: &Engine, topic: &str, id: &str) -> Reply {
    match engine.delete_handler(topic, id).await {
        Ok(()) => Reply::no_content(),
        Err(error) => failed("delete", &error),
    }
}

async fn update(engine: &Engine, topic: &str, id: &str, asked: Asked) -> Result<Reply, Reply> {
    check(topic, &asked.spec)?;
    let replaced = engine.replace_handler(topic, id, asked.spec.clone()).await;
    replaced.map_err(|error| failed("update", &error))?;
    Ok(accepted(engine, topic, asked, None))
}

/// Logs the warnings about a definition, and responds with both.
fn accepted(
    engine: &Engine,
    topic: &str,
    Asked { spec, ignored, .. }: Asked,
    notice: Option<String>,
) -> Reply {
    let mut warnings = [ignored, engine.handler_warnings(&spec)].concat();
    for warning in &warnings {
        tracing::warn!(topic, handler = &*spec.id, warning, "a handler may not work as intended");
    }
    warnings.extend(notice);
    Reply::object(show_handler(topic, &spec, warnings))
}

/// The topic and the handler in a path; empty when missing.
fn names(call: &Call) -> (String, String) {
    let rest = call.rest(PREFIX);
    let (topic, below) = rest.split_once('/').unwrap_or((rest, ""));
    let id = below.strip_prefix("handlers/").unwrap_or_default();
    (topic.to_owned(), id.to_owned())
}

pub fn known(engine: &Engine, topic: &str, id: &str) -> Result<HandlerSpec, Reply> {
    let catalog = engine.catalog();
    let found = specs(&catalog, topic).find(|spec| *spec.id == *id).cloned();
    found.ok_or_else(|| super::unknown_handler(id))
}

fn check(topic: &str, spec: &HandlerSpec) -> Result<(), Reply> {
    check_names(topic, spec).map_err(|why| Reply::bad_request(&why))
}

fn failed(what: &str, error: &TaskError) -> Reply {
    let status = match error {
        TaskError::Unavailable(_) => StatusCode::SERVICE_UNAVAILABLE,
        TaskError::TooLarge { .. } => StatusCode::PAYLOAD_TOO_LARGE,
        _ => StatusCode::BAD_REQUEST,
    };
    Reply::error(status, &format!("failed to {what} handler: {error}"))
}
