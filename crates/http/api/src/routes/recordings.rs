//! Makes, lists, shows and deletes recordings.

use crate::call::Call;
use crate::fields::{moment, span};
use crate::json::{link, rfc3339};
use crate::listing;
use crate::operations::detached;
use crate::reply::Reply;
use crate::task_request::given;
use api_types::{BASE, BatchRecording, QueryRecording, Recording, StreamRecording};
use catalog::{JobStatus, TaskKind};
use http::StatusCode;
use jobs::RecordingView;
use model::Time;
use std::time::Duration;

const PREFIX: &str = "/kapacitor/v1/recordings/";

/// The fields of lists.
const FIELDS: &str = "link id type size date error status progress";

/// GET /recordings
pub async fn list(call: Call) -> Result<Reply, Reply> {
    let views = call.server.jobs.recordings().await;
    let recordings = listing::page(&call, views, |view| &view.recording.id)?.map(|view| recording(&view));
    Ok(listing::reply("recordings", &listing::fields(&call, FIELDS, "")?, recordings))
}

/// GET /recordings/ID
pub async fn show(call: Call) -> Reply {
    match call.server.jobs.recording(call.rest(PREFIX)).await {
        Some(view) => whole(&view, status(view.recording.status)),
        None => Reply::error(StatusCode::NOT_FOUND, "error finding recording: no recording exists"),
    }
}

/// 202 as long as a recording or a replay runs.
pub(super) fn status(status: JobStatus) -> StatusCode {
    if status == JobStatus::Running { StatusCode::ACCEPTED } else { StatusCode::OK }
}

/// From 0 to 1, with three digits.
pub(super) fn progress(done: f64) -> f64 {
    (done * 1000.0).round() / 1000.0
}

fn whole(view: &RecordingView, status: StatusCode) -> Reply {
    Reply { status, ..Reply::object(recording(view)) }
}

fn recording(view: &RecordingView) -> Recording {
    let recording = &view.recording;
    Recording {
        link: link("self", &format!("{BASE}/recordings/{}", recording.id)),
        id: recording.id.to_string(),
        r#type: recording.kind.name().into(),
        size: view.progress.bytes,
        date: rfc3339(recording.date),
        error: view.error.clone(),
        status: recording.status.name().into(),
        progress: progress(view.progress.done),
    }
}

/// The period that a stream recording covers.
enum StreamTime {
    Until(Time),
    Past(Duration),
}

/// POST /recordings/stream
pub async fn stream(mut call: Call) -> Result<Reply, Reply> {
    let StreamRecording { id, task, stop, past } = call.read().await?;
    let time = match (moment(&stop, "stop")?, span(&past, "past")?) {
        (Some(stop), None) => StreamTime::Until(stop),
        (None, Some(past)) => StreamTime::Past(Duration::from_nanos(past.unsigned_abs())),
        (None, None) => return Err(missing("stop")),
        _ => return Err(Reply::bad_request("cannot set both stop and past")),
    };

    let task = needed(task, "task")?;
    let jobs = call.server.jobs.clone();
    let recorded = async move {
        match time {
            StreamTime::Until(stop) => jobs.record_stream(id, &task, stop).await,
            StreamTime::Past(past) => jobs.record_past(id, &task, past).await,
        }
    };
    Ok(whole(&detached(&call.server.engine, recorded).await?, StatusCode::CREATED))
}

/// POST /recordings/batch
pub async fn batch(mut call: Call) -> Result<Reply, Reply> {
    let BatchRecording { id, task, start, stop } = call.read().await?;
    let (start, stop) = range(&start, &stop)?;
    let task = needed(task, "task")?;
    let jobs = call.server.jobs.clone();
    let recorded = async move { jobs.record_batches(id, &task, start, stop).await };
    Ok(whole(&detached(&call.server.engine, recorded).await?, StatusCode::CREATED))
}

/// POST /recordings/query
pub async fn query(mut call: Call) -> Result<Reply, Reply> {
    let QueryRecording { id, r#type, query, cluster } = call.read().await?;
    let kind = match needed(r#type, "type")?.as_str() {
        "stream" => TaskKind::Stream,
        "batch" => TaskKind::Batch,
        other => {
            let text = format!("invalid type {}: expected stream or batch", tick::quote(other));
            return Err(Reply::bad_request(&text));
        }
    };

    let query = needed(query, "query")?;
    let jobs = call.server.jobs.clone();
    let recorded = async move { jobs.record_query(id, query, cluster, kind).await };
    Ok(whole(&detached(&call.server.engine, recorded).await?, StatusCode::CREATED))
}

/// DELETE /recordings/ID
pub async fn delete(call: Call) -> Result<Reply, Reply> {
    let jobs = call.server.jobs.clone();
    let id = call.rest(PREFIX).to_owned();
    detached(&call.server.engine, async move { jobs.delete_recording(&id).await }).await?;
    Ok(Reply::no_content())
}

pub(super) fn needed(text: String, name: &str) -> Result<String, Reply> {
    given(text).ok_or_else(|| missing(name))
}

fn missing(name: &str) -> Reply {
    Reply::bad_request(&format!("must provide {name}"))
}

/// `stop` defaults to now.
pub(super) fn range(start: &str, stop: &str) -> Result<(Time, Time), Reply> {
    let start = moment(start, "start")?.ok_or_else(|| missing("start time"))?;
    Ok((start, moment(stop, "stop")?.unwrap_or_else(engine::clock::wall)))
}
