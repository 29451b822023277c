//! Begins, lists, shows and deletes replays.

use super::recordings::{needed, progress, range, read, sorted, status};
use super::tasks::{detached, failed};
use crate::call::Call;
use crate::go_json::member;
use crate::json::{link, time};
use crate::listing;
use crate::path::BASE;
use crate::reply::Reply;
use crate::task_request::text;
use engine::TaskError;
use http::StatusCode;
use jobs::ReplayView;
use jobs::{Effect, NewReplay, Outcome, ReplayData, Report};

use serde_json::{Map, Value, json};

const PREFIX: &str = "/kapacitor/v1/replays/";

const FIELDS: [&str; 11] = [
    "link",
    "id",
    "task",
    "recording",
    "recording-time",
    "clock",
    "execute",
    "date",
    "error",
    "status",
    "progress",
];

/// Fields that only the answer for one replay has.
const RESULTS: [&str; 2] = ["stats", "effects"];

/// GET /replays
pub async fn list(call: Call) -> Reply {
    let replays = call.server.jobs.replays().await;
    listed(&call, replays).unwrap_or_else(|reply| reply)
}

fn listed(call: &Call, replays: Vec<ReplayView>) -> Result<Reply, Reply> {
    let replays = listing::page(call, replays, |view| &view.replay.id)?;
    let fields = sorted(listing::fields(call, &FIELDS, &[])?);
    let item = |view: ReplayView| listing::item(&fields, |name| field(&view, name));
    Ok(Reply::json(&json!({"replays": replays.map(item).collect::<Vec<_>>()})))
}

/// GET /replays/ID
pub async fn show(call: Call) -> Reply {
    match call.server.jobs.replay_view(call.rest(PREFIX)).await {
        Some(view) => whole(&view, status(view.replay.status)),
        None => Reply::error(StatusCode::NOT_FOUND, "could not find replay: no replay exists"),
    }
}

fn whole(view: &ReplayView, status: StatusCode) -> Reply {
    let outcome = view.outcome().unwrap_or_default();
    let value = |name: &str| match name {
        "stats" => Some(stats(&outcome)),
        "effects" => Some(effects(&outcome.report)),
        _ => field(view, name),
    };
    let names: Vec<&str> = FIELDS.into_iter().chain(RESULTS).collect();
    Reply { status, ..Reply::json(&listing::item(&names, value)) }
}

fn field(view: &ReplayView, name: &str) -> Option<Value> {
    let replay = &view.replay;
    Some(match name {
        "link" => link("self", &format!("{BASE}/replays/{}", replay.id)),
        "id" => json!(&*replay.id),
        "recording" => json!(&*replay.recording),
        "task" => json!(&*replay.task),
        "recording-time" => json!(replay.recording_time),
        "clock" => json!(if replay.real_clock { "real" } else { "fast" }),
        "execute" => json!(replay.executes),
        "date" => time(Some(replay.date)),
        "error" => json!(view.error),
        "status" => json!(replay.status.name()),
        "progress" => progress(view.progress.done),
        _ => return None,
    })
}

/// Kapacitor's statistics of the task. There are none before the end.
fn stats(outcome: &Outcome) -> Value {
    if outcome.nodes.is_empty() {
        return json!({});
    }
    json!({"task-stats": {"throughput": 0}, "node-stats": outcome.nodes})
}

/// What the task has sent, or would have sent.
fn effects(report: &Report) -> Value {
    let counts: Map<String, Value> =
        report.counts.iter().map(|(kind, count)| (kind.name().to_owned(), json!(count))).collect();
    json!({
        "counts": counts,
        "failures": report.failures,
        "list": report.effects.iter().map(effect).collect::<Vec<_>>(),
    })
}

fn effect(effect: &Effect) -> Value {
    let mut shown =
        json!({"time": time(Some(effect.time)), "kind": effect.kind.name(), "node": &*effect.node});
    for (name, text) in [("level", &effect.level), ("id", &effect.id)] {
        if !text.is_empty() {
            shown[name] = json!(text);
        }
    }
    shown["to"] = json!(effect.to);
    shown["text"] = json!(effect.text);
    shown
}

/// POST /replays
pub async fn create(mut call: Call) -> Reply {
    let read = async {
        let body = read(&mut call).await?;
        request(&body, ReplayData::Recording(needed(&body, "recording")?))
    };
    let new = read.await;
    begin(call, new).await
}

/// POST /replays/batch
pub async fn batch(mut call: Call) -> Reply {
    let read = async {
        let body = read(&mut call).await?;
        let (start, stop) = range(&body)?;
        request(&body, ReplayData::Past { start, stop })
    };
    let new = read.await;
    begin(call, new).await
}

/// POST /replays/query
pub async fn query(mut call: Call) -> Reply {
    let read = async {
        let body = read(&mut call).await?;
        let (text, cluster) = (needed(&body, "query")?, text(&body, "cluster")?);
        request(&body, ReplayData::Query { text, cluster })
    };
    let new = read.await;
    begin(call, new).await
}

async fn begin(call: Call, new: Result<NewReplay, Reply>) -> Reply {
    let new = match new {
        Ok(new) => new,
        Err(reply) => return reply,
    };
    let jobs = call.server.jobs.clone();
    match detached(&call.server.engine, async move { jobs.replay(new).await }).await {
        Ok(view) => whole(&view, StatusCode::CREATED),
        Err(TaskError::NoTask) => Reply::error(StatusCode::NOT_FOUND, "task load: no task exists"),
        Err(error) => failed(&error),
    }
}

/// What all requests for a replay have in common.
fn request(body: &Value, data: ReplayData) -> Result<NewReplay, Reply> {
    let real_clock = match text(body, "clock")?.as_str() {
        "" | "fast" => false,
        "real" => true,
        other => {
            let text = format!("invalid clock {}: expected fast or real", tick::quote(other));
            return Err(Reply::bad_request(&text));
        }
    };
    Ok(NewReplay {
        id: text(body, "id")?,
        task: needed(body, "task")?,
        data,
        recording_time: flag(body, "recording-time")?,
        real_clock,
        executes: flag(body, "execute")?,
    })
}

fn flag(body: &Value, name: &str) -> Result<bool, Reply> {
    match member(body, name) {
        None | Some(Value::Null) => Ok(false),
        Some(Value::Bool(on)) => Ok(*on),
        Some(_) => Err(Reply::bad_request(&format!("{name} must be true or false"))),
    }
}

/// DELETE /replays/ID
pub async fn delete(call: Call) -> Reply {
    let (jobs, id) = (call.server.jobs.clone(), call.rest(PREFIX).to_owned());
    match detached(&call.server.engine, async move { jobs.delete_replay(&id).await }).await {
        Ok(()) => Reply::no_content(),
        Err(error) => failed(&error),
    }
}
