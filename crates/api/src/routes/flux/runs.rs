//! Runs of Flux tasks and their logs.

use super::{BASE, failed, request};
use crate::call::Call;
use crate::json::time;
use crate::reply::Reply;
use catalog::FluxRun;
use http::StatusCode;
use jobs::FluxFilter;
use jobs::Jobs;
use serde_json::{Value, json};

/// What is missing when InfluxDB does not answer.
const HISTORY: &str = "the history of runs in InfluxDB";

fn log(run: &FluxRun) -> impl Iterator<Item = Value> {
    let id = format!("{:016x}", run.id);
    run.log.iter().map(move |log| json!({"runID": id, "time": time(Some(log.time)), "message": log.message}))
}

fn view(task: u64, run: &FluxRun) -> Value {
    let (task, id) = (format!("{task:016x}"), format!("{:016x}", run.id));
    let own = format!("{BASE}/{task}/runs/{id}");
    let links = json!({
        "logs": format!("{own}/logs"),
        "retry": format!("{own}/retry"),
        "self": own,
        "task": format!("{BASE}/{task}"),
    });
    let mut view = json!({
        "links": links,
        "id": id,
        "taskID": task,
        "status": run.status.name(),
        "scheduledFor": time(Some(run.scheduled_for)),
    });
    let times = [("startedAt", run.started), ("finishedAt", run.finished), ("requestedAt", run.requested)];
    for (name, at) in times.into_iter().filter(|(_, at)| at.is_some()) {
        view[name] = time(at);
    }
    if !run.log.is_empty() {
        view["log"] = log(run).collect();
    }
    view
}

/// The latest runs, and whether the history could not be read.
async fn find(jobs: &Jobs, task: u64, filter: FluxFilter) -> Result<(Vec<FluxRun>, Vec<String>), Reply> {
    let found = jobs.flux_runs(task, &filter).await;
    let (runs, missing) = found.map_err(|why| failed("failed to find runs", &why))?;
    if let Some(why) = &missing {
        tracing::warn!(why, "cannot read the history of runs of Flux tasks");
    }
    Ok((runs, missing.map(|_| HISTORY.to_owned()).into_iter().collect()))
}

/// The runs that a request asks for.
pub fn filter(call: &Call) -> Result<FluxFilter, Reply> {
    let filter = FluxFilter {
        limit: request::limit(call)?,
        after: request::id_in(call, "after")?,
        after_time: request::instant(&call.param("afterTime"))?,
        before_time: request::instant(&call.param("beforeTime"))?,
    };
    match filter.after_time.zip(filter.before_time) {
        Some((after, before)) if before <= after => {
            Err(request::undecoded("beforeTime must be later than afterTime"))
        }
        _ => Ok(filter),
    }
}

/// GET /api/v2/tasks/ID/runs
pub async fn list(jobs: &Jobs, task: u64, filter: FluxFilter) -> Result<Reply, Reply> {
    let (runs, missing) = find(jobs, task, filter).await?;
    let own = format!("{BASE}/{task:016x}");
    let links = json!({"self": format!("{own}/runs"), "task": own});
    let runs: Vec<Value> = runs.iter().map(|run| view(task, run)).collect();
    Ok(Reply::json(&json!({"links": links, "runs": runs})).missing(&missing))
}

/// GET /api/v2/tasks/ID/logs
pub async fn logs(jobs: &Jobs, task: u64) -> Result<Reply, Reply> {
    let filter = FluxFilter { limit: super::LIMIT, ..FluxFilter::default() };
    let (runs, missing) = find(jobs, task, filter).await?;
    Ok(Reply::json(&json!({"events": runs.iter().flat_map(log).collect::<Value>()})).missing(&missing))
}

async fn find_one(jobs: &Jobs, task: u64, run: u64) -> Result<FluxRun, Reply> {
    let found = jobs.flux_run(task, run).await;
    found.map_err(|why| failed("failed to find run", &why))
}

/// GET /api/v2/tasks/ID/runs/RUN
pub async fn show(jobs: &Jobs, task: u64, run: u64) -> Result<Reply, Reply> {
    Ok(Reply::json(&view(task, &find_one(jobs, task, run).await?)))
}

/// GET /api/v2/tasks/ID/runs/RUN/logs
pub async fn logs_of(jobs: &Jobs, task: u64, run: u64) -> Result<Reply, Reply> {
    let run = find_one(jobs, task, run).await?;
    Ok(Reply::json(&json!({"events": log(&run).collect::<Value>()})))
}

/// POST /api/v2/tasks/ID/runs
pub async fn begin(call: &mut Call, task: u64) -> Result<Reply, Reply> {
    let body = request::read(call, true).await?;
    let at = request::instant(&request::text(&body, "scheduledFor")?.unwrap_or_default())?;
    let jobs = call.server.jobs.clone();
    let begun = jobs.run_flux_task(task, at.unwrap_or_else(engine::clock::wall)).await;
    let run = begun.map_err(|why| failed("failed to force run", &why))?;
    Ok(Reply { status: StatusCode::CREATED, ..Reply::json(&view(task, &run)) })
}

/// POST /api/v2/tasks/ID/runs/RUN/retry
pub async fn retry(jobs: &Jobs, task: u64, run: u64) -> Result<Reply, Reply> {
    let begun = jobs.retry_flux_run(task, run).await;
    let run = begun.map_err(|why| failed("failed to retry run", &why))?;
    Ok(Reply::json(&view(task, &run)))
}
