//! Defines, lists, shows, changes and deletes tasks, and shows their endpoints.

use crate::call::{Call, named, one_of};
use crate::json::pieces::{Frame, pieces};
use crate::json::strings;
use crate::listing;
use crate::reply::Reply;
use crate::state::Server;
use crate::task_json::{EXTRA_FIELDS, FIELDS, Format, listed, whole};
use crate::task_request::Request;
use bytes::Bytes;
use engine::{Engine, Reloaded, TaskError, TaskView};
use http::StatusCode;
use model::Row;
use pipeline::graph::DotView;
use std::sync::Arc;

const PREFIX: &str = "/kapacitor/v1/tasks/";

/// GET /tasks
pub async fn list(call: Call) -> Result<Reply, Reply> {
    let views = call.server.engine.task_views().await;
    let permit = call.server.cpu.acquire().await;
    let format = format(&call)?;
    permit.run(|| {
        let views = listing::page(&call, views, |view| &view.task.id)?;
        let fields = listing::fields(&call, FIELDS, EXTRA_FIELDS)?;
        let tasks = views.map(|view| listed(&view, format, |name| fields.contains(&name)));
        Ok(listing::reply("tasks", &fields, tasks))
    })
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
pub async fn show(call: Call) -> Result<Reply, Reply> {
    let rest = call.rest(PREFIX).to_owned();
    if let Some((id, endpoint)) = rest.split_once('/') {
        return show_endpoint(call, id, endpoint).await;
    }
    let (engine, replay) = (call.server.engine.clone(), call.param("replay-id"));
    let view = find(&call.server.jobs, &rest, &replay).await?;
    let diagnoses = match &*call.param("diagnose") {
        _ if !replay.is_empty() => Vec::new(),
        "true" => engine.diagnose(&view).await,
        _ => engine.diagnose_sources(&view).await,
    };
    let permit = call.server.cpu.acquire().await;
    let format = format(&call)?;
    Ok(permit.run(|| Reply::object(whole(&engine, &view, format, diagnoses))).missing(&view.missing))
}

/// A task, or the same as a replay runs it.
async fn find(jobs: &jobs::Jobs, id: &str, replay: &str) -> Result<TaskView, Reply> {
    let view = jobs.engine.task(named(id, "task id")?).await.ok_or_else(no_task)?;
    if replay.is_empty() {
        return Ok(view);
    }
    let view = jobs.replayed_task(id, replay).await.map_err(|error| failed(&error))?;
    view.ok_or_else(|| Reply::bad_request(&format!("no running replay with ID: {replay}")))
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
pub async fn create(mut call: Call) -> Result<Reply, Reply> {
    let request = Request::read(&call.read_valid_json().await?)?;
    let (server, engine) = (call.server.clone(), call.server.engine.clone());
    let created = async move {
        let _reservation = call.memory;
        let task = engine.create_task(request.into_new()).await?;
        Ok(engine.task(&task.id).await)
    };
    defined(&server, detached(&server.engine, created).await?).await
}

/// PATCH /tasks/ID
pub async fn update(mut call: Call) -> Result<Reply, Reply> {
    let id = named(call.rest(PREFIX), "task id")?.to_owned();
    let request = Request::read(&call.read_valid_json().await?)?;
    let (server, engine) = (call.server.clone(), call.server.engine.clone());
    if engine.catalog().task(&id).is_none() {
        return Err(Reply::error(StatusCode::NOT_FOUND, "task does not exist, cannot update"));
    }
    if !request.id.is_empty() && request.id != id && engine.catalog().task(&request.id).is_some() {
        let text = "failed to create new task during ID change: object already exists";
        return Err(Reply::bad_request(text));
    }
    let updated = async move {
        let _reservation = call.memory;
        let task = engine.update_task(&id, request.into_change()).await?;
        Ok(engine.task(&task.id).await)
    };
    defined(&server, detached(&server.engine, updated).await?).await
}

/// POST /tasks/ID/reload: has a task run as it is now defined. Nodes that are unchanged keep their state.
pub async fn reload(call: Call) -> Result<Reply, Reply> {
    let id = call.rest(PREFIX).strip_suffix("/reload").ok_or_else(Reply::not_found)?.to_owned();
    let reset = one_of(&call, "reset", &["false", "true"])? == "true";
    let engine = call.server.engine.clone();
    let reloaded = detached(&call.server.engine, async move { engine.reload_task(&id, reset).await }).await?;
    Ok(Reply::object(show_reloaded(&reloaded)))
}

pub(super) fn show_reloaded(reloaded: &Reloaded) -> api_types::Reloaded {
    api_types::Reloaded { kept: strings(&reloaded.kept), new: strings(&reloaded.reset) }
}

/// DELETE /tasks/ID
pub async fn delete(call: Call) -> Result<Reply, Reply> {
    let id = named(call.rest(PREFIX), "task id")?.to_owned();
    let engine = call.server.engine.clone();
    detached(&call.server.engine, async move { engine.delete_task(&id).await }).await?;
    Ok(Reply::no_content())
}

/// Carries out a change when it is the client's turn, and to its end even when the client does not wait for it.
pub(super) async fn detached<T: Send + 'static>(
    engine: &Engine,
    change: impl Future<Output = Result<T, TaskError>> + Send + 'static,
) -> Result<T, Reply> {
    let permit = engine.begin_change().await.map_err(|error| failed(&error))?;
    let change = async move {
        let _permit = permit;
        change.await
    };
    let panicked =
        |_| Err(TaskError::Unavailable("the change failed: the server's log has the details".into()));
    tokio::spawn(change).await.unwrap_or_else(panicked).map_err(|error| failed(&error))
}

/// `view` is `None` if the task was deleted in the meantime.
async fn defined(server: &Server, view: Option<TaskView>) -> Result<Reply, Reply> {
    let view = view.ok_or_else(no_task)?;
    let format = Format { raw: false, dot: DotView::Attributes };
    Ok(server.cpu.acquire().await.run(|| Reply::object(whole(&server.engine, &view, format, Vec::new()))))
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
