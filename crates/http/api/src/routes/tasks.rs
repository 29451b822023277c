//! Defines, lists, shows, changes and deletes tasks, and shows their endpoints.

use crate::call::{Call, named, one_of};
use crate::json::pieces::{Frame, pieces};
use crate::json::strings;
use crate::listing;
use crate::query;
use crate::reply::Reply;
use crate::state::Server;
use crate::task_json::{EXTRA_FIELDS, FIELDS, Format, listed, whole};
use crate::task_request::{new_task, task_change};
use bytes::Bytes;
use engine::tasks::misplaced_sources;
use engine::{ReloadSummary, TaskError, TaskView};
use model::Row;
use pipeline::graph::DotView;
use std::sync::Arc;

const PREFIX: &str = "/kapacitor/v1/tasks/";

/// GET /tasks
pub async fn list(call: Call) -> Result<Reply, Reply> {
    let views = call.server.engine.task_views().await;
    let engine = &call.server.engine;
    let wants_warnings = query::all(call.query(), "fields").any(|field| field == "warnings");
    let writes = if wants_warnings { Some(engine.writes().await) } else { None };

    let permit = call.server.cpu.acquire().await;
    let format = format(&call)?;
    permit.run(|| {
        let views = listing::page(&call, views, |view| &view.task.id)?;
        let fields = listing::fields(&call, FIELDS, EXTRA_FIELDS)?;
        let tasks = views.map(|view| api_types::Task {
            warnings: writes.as_ref().map_or_default(|writes| engine.diagnose_with(&view, writes)),
            ..listed(&view, format, |name| fields.contains(&name))
        });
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

    let engine = call.server.engine.clone();
    let replay = call.param("replay-id");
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
    let view = jobs.engine.task(named(id, "task id")?).await.ok_or(TaskError::NoTask)?;
    if replay.is_empty() {
        return Ok(view);
    }
    let view = jobs.replayed_task(id, replay).await?;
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

    let share = call.server.response_memory.reserve(bytes.ok_or(TaskError::NoTask)?).await?;
    let (rows, missing) = engine.endpoint(id, &name).await.ok_or(TaskError::NoTask)?;
    Ok(Reply::pieces(&call.parts.headers, series(rows), share).missing(&missing))
}

/// `{"series":[...]}` with a row per group. Without groups the list is null, as Go writes it.
fn series(rows: Vec<Option<Arc<Row>>>) -> impl Iterator<Item = Bytes> + Send + 'static {
    let (begin, end) = if rows.is_empty() { ("{\"series\":null", "}") } else { ("{\"series\":[", "]}") };
    let frame = Frame { begin: begin.into(), separator: ",", end };
    pieces(frame, rows, |out, row| match row {
        Some(row) => alert_types::row_json(&row, out),
        None => out.extend_from_slice(b"null"),
    })
}

/// POST /tasks
pub async fn create(mut call: Call) -> Result<Reply, Reply> {
    let new = new_task(call.read().await?)?;
    let actor = call.into_actor();
    defined(&actor.server, &actor.create_task(new).await?.id).await
}

/// PATCH /tasks/ID
pub async fn update(mut call: Call) -> Result<Reply, Reply> {
    let id = named(call.rest(PREFIX), "task id")?.to_owned();
    let change = task_change(call.read().await?)?;
    let actor = call.into_actor();
    defined(&actor.server, &actor.update_task(&id, change).await?.id).await
}

/// POST /tasks/ID/reload
pub async fn reload(call: Call) -> Result<Reply, Reply> {
    let id = call.rest(PREFIX).strip_suffix("/reload").ok_or_else(Reply::not_found)?.to_owned();
    let reset = one_of(&call, "reset", &["false", "true"])? == "true";
    Ok(Reply::object(show_reloaded(&call.into_actor().reload_task(&id, reset).await?)))
}

pub(super) fn show_reloaded(reloaded: &ReloadSummary) -> api_types::Reloaded {
    api_types::Reloaded { kept: strings(&reloaded.kept), new: strings(&reloaded.reset) }
}

/// DELETE /tasks/ID
pub async fn delete(call: Call) -> Result<Reply, Reply> {
    let id = named(call.rest(PREFIX), "task id")?.to_owned();
    call.into_actor().delete_task(&id).await?;
    Ok(Reply::no_content())
}

async fn defined(server: &Server, id: &str) -> Result<Reply, Reply> {
    // It may have been deleted in the meantime.
    let view = server.engine.task(id).await.ok_or(TaskError::NoTask)?;
    let format = Format { raw: false, dot: DotView::Attributes };

    // The other members are asked only to confirm a suspicion, so that they do not slow every definition.
    let engine = &server.engine;
    let mut diagnoses = server.cpu.acquire().await.run(|| misplaced_sources(&view, &engine.local_ingress()));
    if !diagnoses.is_empty() {
        diagnoses = misplaced_sources(&view, &engine.ingress().await);
    }

    Ok(server.cpu.acquire().await.run(|| Reply::object(whole(engine, &view, format, diagnoses))))
}

#[cfg(test)]
mod tests {
    use super::*;
    use api_types::BASE;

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
