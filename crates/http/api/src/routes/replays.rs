//! Begins, lists, shows and deletes replays.

use super::recordings::{needed, progress, range, status};
use crate::call::Call;
use crate::json::{link, rfc3339};
use crate::listing;
use crate::operations::detached;
use crate::reply::Reply;
use api_types::{BASE, BatchReplay, Effect, Effects, Entries, QueryReplay, Replay, TaskStats};
use engine::TaskError;
use http::StatusCode;
use jobs::{NewReplay, Outcome, ReplayData, ReplayView, Report};
use serde_json::json;

const PREFIX: &str = "/kapacitor/v1/replays/";

/// The fields of lists.
const FIELDS: &str = "link id task recording recording-time clock execute date error status progress";

/// GET /replays
pub async fn list(call: Call) -> Result<Reply, Reply> {
    let views = call.server.jobs.replays().await;
    let replays = listing::page(&call, views, |view| &view.replay.id)?.map(|view| listed(&view));
    Ok(listing::reply("replays", &listing::fields(&call, FIELDS, "")?, replays))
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
    let stats = Some(stats(&outcome));
    let effects = Some(effects(outcome.report));
    Reply { status, ..Reply::object(Replay { stats, effects, ..listed(view) }) }
}

/// A replay without its results.
fn listed(view: &ReplayView) -> Replay {
    let replay = &view.replay;
    Replay {
        link: link("self", &format!("{BASE}/replays/{}", replay.id)),
        id: replay.id.to_string(),
        task: replay.task.to_string(),
        recording: replay.recording.to_string(),
        recording_time: replay.recording_time,
        clock: if replay.real_clock { "real" } else { "fast" }.into(),
        execute: replay.executes,
        date: rfc3339(replay.date),
        error: view.error.clone(),
        status: replay.status.name().into(),
        progress: progress(view.progress.done),
        ..Replay::default()
    }
}

/// Kapacitor's statistics of the task. There are none before the end.
fn stats(outcome: &Outcome) -> TaskStats {
    if outcome.nodes.is_empty() {
        return TaskStats::default();
    }
    TaskStats { task_stats: json!({"throughput": 0}), node_stats: json!(outcome.nodes) }
}

/// What the task has sent, or would have sent.
fn effects(report: Report) -> Effects {
    let counts = report.counts.iter().map(|(kind, count)| (kind.name().to_owned(), *count));
    let list = report.effects.into_iter().map(|jobs::Effect { kind, time, node, level, id, to, text }| {
        Effect { time: rfc3339(time), kind: kind.name().into(), node: node.to_string(), level, id, to, text }
    });
    Effects { counts: Entries(counts.collect()), failures: report.failures, list: list.collect() }
}

/// POST /replays
pub async fn create(mut call: Call) -> Result<Reply, Reply> {
    let api_types::NewReplay { id, task, recording, recording_time, clock, execute } = call.read().await?;
    let data = ReplayData::Recording(needed(recording, "recording")?);
    let real_clock = is_real(&clock)?;
    let task = needed(task, "task")?;
    begin(call, NewReplay { id, task, data, recording_time, real_clock, executes: execute }).await
}

/// POST /replays/batch
pub async fn batch(mut call: Call) -> Result<Reply, Reply> {
    let BatchReplay { id, task, start, stop, recording_time, clock, execute } = call.read().await?;
    let data = range(&start, &stop).map(|(start, stop)| ReplayData::Past { start, stop })?;
    let real_clock = is_real(&clock)?;
    let task = needed(task, "task")?;
    begin(call, NewReplay { id, task, data, recording_time, real_clock, executes: execute }).await
}

/// POST /replays/query
pub async fn query(mut call: Call) -> Result<Reply, Reply> {
    let QueryReplay { id, task, query, cluster, recording_time, clock, execute } = call.read().await?;
    let data = ReplayData::Query { text: needed(query, "query")?, cluster };
    let real_clock = is_real(&clock)?;
    let task = needed(task, "task")?;
    begin(call, NewReplay { id, task, data, recording_time, real_clock, executes: execute }).await
}

async fn begin(call: Call, new: NewReplay) -> Result<Reply, Reply> {
    let actor = call.into_actor();
    let engine = &actor.server.engine;
    if new.executes
        && let Ok(task) = engine.stored_task(&new.task)
    {
        actor.admit_executing_replay(&task).await?;
    }

    let jobs = actor.server.jobs.clone();
    let begun = async move {
        match jobs.replay(new).await {
            Err(TaskError::NoTask) => Ok(None),
            begun => begun.map(Some),
        }
    };
    let no_task = || Reply::error(StatusCode::NOT_FOUND, "task load: no task exists");
    Ok(whole(&detached(engine, begun).await?.ok_or_else(no_task)?, StatusCode::CREATED))
}

fn is_real(clock: &str) -> Result<bool, Reply> {
    match clock {
        "" | "fast" => Ok(false),
        "real" => Ok(true),
        other => {
            Err(Reply::bad_request(&format!("invalid clock {}: expected fast or real", tick::quote(other))))
        }
    }
}

/// DELETE /replays/ID
pub async fn delete(call: Call) -> Result<Reply, Reply> {
    let jobs = call.server.jobs.clone();
    let id = call.rest(PREFIX).to_owned();
    detached(&call.server.engine, async move { jobs.delete_replay(&id).await }).await?;
    Ok(Reply::no_content())
}
