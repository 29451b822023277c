//! Defines, lists, shows, changes and deletes tasks, and shows their endpoints.

use crate::call::{Call, one_of};
use crate::json::pieces::{Frame, pieces};
use crate::listing;
use crate::reply::Reply;
use crate::state::Server;
use crate::task_json::{FIELDS, Format, NODE_ERRORS, PLACEMENT, field, whole};
use crate::task_request::Request;
use bytes::Bytes;
use catalog::{Dbrp, Status, TaskKind};
use engine::task_stats::Ingress;
use engine::{Engine, Reloaded, TaskError, TaskView};
use http::StatusCode;
use model::{Name, Row};
use pipeline::graph::DotView;
use serde_json::{Value, json};
use std::sync::Arc;

const PREFIX: &str = "/kapacitor/v1/tasks/";

/// GET /tasks
pub async fn list(call: Call) -> Reply {
    let engine = call.server.engine.clone();
    let views = engine.task_views().await;
    let permit = call.server.cpu.acquire().await;
    permit.run(|| listed(&call, views)).unwrap_or_else(|reply| reply)
}

fn listed(call: &Call, views: Vec<TaskView>) -> Result<Reply, Reply> {
    let format = format(call)?;
    let tasks = listing::page(call, views, |view| &view.task.id)?;
    let fields = listing::fields(call, &FIELDS, &[PLACEMENT, NODE_ERRORS])?;
    let item = |view: TaskView| listing::item(&fields, |name| field(&view, name, format));
    Ok(Reply::json(&json!({"tasks": tasks.map(item).collect::<Vec<_>>()})))
}

fn format(call: &Call) -> Result<Format, Reply> {
    let raw = one_of(call, "script-format", &["formatted", "raw"])? == "raw";
    let dot = match one_of(call, "dot-view", &["attributes", "labels"])? {
        "labels" => DotView::Labels,
        _ => DotView::Attributes,
    };
    Ok(Format { raw, dot })
}

/// GET /tasks/ID and /tasks/ID/ENDPOINT
pub async fn show(call: Call) -> Reply {
    let rest = call.rest(PREFIX).to_owned();
    match rest.split_once('/') {
        Some((id, endpoint)) => show_endpoint(call, id, endpoint).await.unwrap_or_else(|reply| reply),
        None => {
            let (engine, replay) = (call.server.engine.clone(), call.param("replay-id"));
            let view = match find(&call.server.jobs, &rest, &replay).await {
                Ok(view) => view,
                Err(reply) => return reply,
            };
            let warning = other_policy(&engine, idle_places(&view)).await;
            let permit = call.server.cpu.acquire().await;
            permit.run(|| show_one(&call, view, warning)).unwrap_or_else(|reply| reply)
        }
    }
}

/// A task, or the same as a replay runs it.
async fn find(jobs: &jobs::Jobs, id: &str, replay: &str) -> Result<TaskView, Reply> {
    if id.is_empty() {
        return Err(no_id());
    }
    let view = jobs.engine.task(id).await.ok_or_else(no_task)?;
    if replay.is_empty() {
        return Ok(view);
    }
    let view = jobs.replayed_task(id, replay).await.map_err(|error| failed(&error))?;
    view.ok_or_else(|| Reply::bad_request(&format!("no running replay with ID: {replay}")))
}

fn show_one(call: &Call, view: TaskView, warning: Option<String>) -> Result<Reply, Reply> {
    let format = format(call)?;
    let reply = Reply::json(&whole(&call.server.engine, &view, format, warning));
    Ok(reply.missing(&view.missing))
}

/// The databases and retention policies of a running stream task that gets no points. Empty for other tasks.
pub(super) fn idle_places(view: &TaskView) -> &[Dbrp] {
    let task = &view.task;
    let runs = task.status == Status::Enabled && view.executing();
    if runs && task.kind == TaskKind::Stream && view.throughput <= 0.0 { &task.dbrps } else { &[] }
}

/// Says that databases are written to, but only with other retention policies than these.
pub(super) async fn other_policy(engine: &Engine, dbrps: &[Dbrp]) -> Option<String> {
    if dbrps.is_empty() {
        return None;
    }
    let mut ingress = engine.ingress().await;
    ingress.retain(|taken| taken.points > 0 && dbrps.iter().any(|one| *one.db == *taken.db));
    let is_read = |taken: &Ingress| dbrps.iter().any(|one| *one.db == *taken.db && *one.rp == *taken.rp);
    let other = ingress.first().filter(|_| !ingress.iter().any(is_read))?;
    let (db, rp) = (&other.db, &other.rp);
    Some(format!(
        "The task receives no points: they are written to \"{db}\".\"{rp}\". Add dbrp \"{db}\".\"{rp}\" to its script."
    ))
}

async fn show_endpoint(call: Call, id: &str, endpoint: &str) -> Result<Reply, Reply> {
    let engine = &call.server.engine;
    let mut name = endpoint.to_owned();
    let mut bytes = engine.endpoint_bytes(id, &name).await;
    if bytes.is_none() && !endpoint.is_empty() {
        // A script may write the name with a leading slash.
        name.insert(0, '/');
        bytes = engine.endpoint_bytes(id, &name).await;
    }
    let share = call.server.answer_memory.reserve(bytes.ok_or_else(no_task)?).await?;
    let (rows, missing) = engine.endpoint(id, &name).await.ok_or_else(no_task)?;
    Ok(Reply::pieces(&call.parts.headers, series(rows), share).missing(&missing))
}

/// `{"series":[...]}` with a row per group. Without groups the list is null, as Go writes it.
fn series(rows: Vec<Option<Arc<Row>>>) -> impl Iterator<Item = Bytes> + Send + 'static {
    let (begin, end) = if rows.is_empty() { ("{\"series\":null", "}") } else { ("{\"series\":[", "]}") };
    let frame = Frame { begin: begin.into(), separator: ",", end };
    pieces(frame, rows, |out, row| match row {
        Some(row) => alert::row_json(&row, out),
        None => out.extend_from_slice(b"null"),
    })
}

/// POST /tasks
pub async fn create(mut call: Call) -> Reply {
    let request = match read(&mut call).await {
        Ok(request) => request,
        Err(reply) => return reply,
    };
    let (server, engine) = (call.server.clone(), call.server.engine.clone());
    let created = async move {
        let _reservation = call.memory;
        let task = engine.create_task(request.into_new()).await?;
        Ok(engine.task(&task.id).await)
    };
    defined(&server, detached(&server.engine, created).await).await
}

/// PATCH /tasks/ID
pub async fn update(mut call: Call) -> Reply {
    let id = call.rest(PREFIX).to_owned();
    if id.is_empty() {
        return no_id();
    }
    let request = match read(&mut call).await {
        Ok(request) => request,
        Err(reply) => return reply,
    };
    let (server, engine) = (call.server.clone(), call.server.engine.clone());
    if engine.catalog().task(&id).is_none() {
        return Reply::error(StatusCode::NOT_FOUND, "task does not exist, cannot update");
    }
    if !request.id.is_empty() && request.id != id && engine.catalog().task(&request.id).is_some() {
        let text = "failed to create new task during ID change: object already exists";
        return Reply::bad_request(text);
    }
    let updated = async move {
        let _reservation = call.memory;
        let task = engine.update_task(&id, request.into_change()).await?;
        Ok(engine.task(&task.id).await)
    };
    defined(&server, detached(&server.engine, updated).await).await
}

/// POST /tasks/ID/reload: has a task run as it is now defined. Nodes that are unchanged keep their state.
pub async fn reload(call: Call) -> Reply {
    let Some(id) = call.rest(PREFIX).strip_suffix("/reload").map(str::to_owned) else {
        return Reply::not_found();
    };
    let reset = match one_of(&call, "reset", &["false", "true"]) {
        Ok(reset) => reset == "true",
        Err(reply) => return reply,
    };
    let engine = call.server.engine.clone();
    match detached(&call.server.engine, async move { engine.reload_task(&id, reset).await }).await {
        Ok(reloaded) => Reply::json(&show_reloaded(&reloaded)),
        Err(error) => failed(&error),
    }
}

pub(super) fn show_reloaded(reloaded: &Reloaded) -> Value {
    let names = |nodes: &[Name]| -> Vec<String> { nodes.iter().map(|node| node.to_string()).collect() };
    json!(api_types::Reloaded { kept: names(&reloaded.kept), new: names(&reloaded.anew) })
}

/// DELETE /tasks/ID
pub async fn delete(call: Call) -> Reply {
    let id = call.rest(PREFIX).to_owned();
    if id.is_empty() {
        return no_id();
    }
    let engine = call.server.engine.clone();
    match detached(&call.server.engine, async move { engine.delete_task(&id).await }).await {
        Ok(()) => Reply::no_content(),
        Err(error) => failed(&error),
    }
}

async fn read(call: &mut Call) -> Result<Request, Reply> {
    let body = call.read_valid_json().await?;
    Request::read(&body)
}

/// Carries out a change when it is the client's turn, and to its end even when the client does not wait for it.
pub(super) async fn detached<T: Send + 'static>(
    engine: &Engine,
    change: impl Future<Output = Result<T, TaskError>> + Send + 'static,
) -> Result<T, TaskError> {
    let permit = engine.begin_change().await?;
    let change = async move {
        let _permit = permit;
        change.await
    };
    tokio::spawn(change).await.unwrap_or_else(|_| {
        Err(TaskError::Unavailable("the change failed: the server's log has the details".into()))
    })
}

async fn defined(server: &Server, result: Result<Option<TaskView>, TaskError>) -> Reply {
    match result {
        Ok(Some(view)) => {
            let format = Format { raw: false, dot: DotView::Attributes };
            server.cpu.acquire().await.run(|| Reply::json(&whole(&server.engine, &view, format, None)))
        }
        // Somebody deleted it meanwhile.
        Ok(None) => no_task(),
        Err(error) => failed(&error),
    }
}

pub(super) fn failed(error: &TaskError) -> Reply {
    let status = match error {
        TaskError::Invalid(_) | TaskError::Script { .. } => StatusCode::BAD_REQUEST,
        TaskError::NoTask | TaskError::NoTemplate | TaskError::NoRecording => StatusCode::NOT_FOUND,
        TaskError::Start(_) => StatusCode::INTERNAL_SERVER_ERROR,
        TaskError::Unavailable(_) => StatusCode::SERVICE_UNAVAILABLE,
        TaskError::TooLarge { .. } => StatusCode::PAYLOAD_TOO_LARGE,
    };
    let reply = Reply::error(status, &error.to_string());
    if status == StatusCode::SERVICE_UNAVAILABLE { reply.retry_after(1) } else { reply }
}

pub(super) fn no_task() -> Reply {
    Reply::error(StatusCode::NOT_FOUND, "no task exists")
}

fn no_id() -> Reply {
    Reply::bad_request("must specify task id on path")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::path::BASE;

    #[test]
    fn the_prefix_is_the_routes() {
        assert_eq!(PREFIX, format!("{BASE}/tasks/"));
    }

    #[test]
    fn groups_without_a_row_are_null() {
        let series = |rows| series(rows).collect::<Vec<_>>().concat();
        assert_eq!(series(Vec::new()), b"{\"series\":null}");
        let tags = model::TagSet::new::<&str, &str>([]);
        let row = Row { name: "m".into(), tags, columns: Vec::new(), values: Vec::new() };
        assert_eq!(series(vec![None, Some(row.into())]), b"{\"series\":[null,{\"name\":\"m\"}]}");
    }
}
