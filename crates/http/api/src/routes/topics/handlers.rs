//! Defines, changes and deletes the handlers of topics.

use super::{PREFIX, show_handler};
use crate::call::Call;
use crate::go_json;
use crate::handler_request::{HandlerRequest, check_names, read, specs};
use crate::operations::firing_notice;
use crate::patch::Patch;
use crate::reply::Reply;
use alert_types::HandlerSpec;
use engine::Engine;
use serde_json::json;

/// POST /alerts/topics/T/handlers
pub async fn create(mut call: Call) -> Result<Reply, Reply> {
    let (topic, _) = names(&call);
    let body = call.read_bytes().await?;
    let invalid = |why: String| Reply::bad_request(&format!("invalid handler json: {why}"));
    let request = go_json::read(&body).and_then(|value| read(&value)).map_err(invalid)?;

    let actor = call.into_actor();
    let mut warnings = actor.create_handler(&topic, &request).await?;
    let server = &actor.server;
    warnings
        .extend(server.cpu.acquire().await.run(|| firing_notice(&server.engine, &topic, &request.spec.id)));
    Ok(Reply::object(show_handler(&topic, &request.spec, warnings)))
}

/// PUT /alerts/topics/T/handlers/H
pub async fn replace(mut call: Call) -> Result<Reply, Reply> {
    let (topic, id) = names(&call);
    let before = known(&call.server.engine, &topic, &id)?;
    let body = call.read_bytes().await?;
    let invalid = |why: String| Reply::bad_request(&format!("failed to unmarshal JSON: {why}"));
    let mut request = go_json::read(&body).and_then(|value| read(&value)).map_err(invalid)?;
    handler::restore_secrets(&mut request.spec, &before);
    update(call, &topic, &id, request).await
}

/// PATCH /alerts/topics/T/handlers/H
pub async fn patch(mut call: Call) -> Result<Reply, Reply> {
    let (topic, id) = names(&call);
    let before = known(&call.server.engine, &topic, &id)?;
    let body = call.read_bytes().await?;
    let patch = go_json::read(&body).and_then(Patch::read);
    let patch = patch.map_err(|why| Reply::bad_request(&format!("invalid patch json: {why}")))?;

    // A patch can copy and test values, so it applies to the handler as responses show it.
    let HandlerSpec { kind, matching, .. } = &before;
    let options = handler::shown_options(&before);
    let mut document =
        json!({"id": id, "topic": topic, "kind": &**kind, "options": options, "match": matching});
    patch.apply(&mut document).map_err(|why| Reply::bad_request(&format!("failed to apply patch: {why}")))?;

    let mut request = read(&document)
        .map_err(|why| Reply::bad_request(&format!("failed to unmarshal patched json: {why}")))?;
    handler::restore_secrets(&mut request.spec, &before);

    // A patch that removes the topic does not change it.
    let moved = !request.topic.is_empty() && request.topic != topic;
    if moved {
        check_names(&request.topic, &request.spec).map_err(|why| Reply::bad_request(&why))?;
        return Err(Reply::bad_request("failed to update handler: cannot change topic in update"));
    }

    update(call, &topic, &id, request).await
}

async fn update(call: Call, topic: &str, id: &str, request: HandlerRequest) -> Result<Reply, Reply> {
    let warnings = call.into_actor().replace_handler(topic, id, &request).await?;
    Ok(Reply::object(show_handler(topic, &request.spec, warnings)))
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
