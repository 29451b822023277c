//! Runs of Flux tasks and their logs.

use super::{BASE, failed, links, request};
use crate::call::Call;
use crate::json::rfc3339;
use crate::reply::Reply;
use api_types::{FluxLog, FluxLogs, FluxRuns, NewFluxRun};
use catalog::FluxRun;
use http::StatusCode;
use jobs::FluxFilter;
use jobs::Jobs;

/// Names the missing part of a response when InfluxDB does not respond.
const HISTORY: &str = "the history of runs in InfluxDB";

fn log(run: &FluxRun) -> impl Iterator<Item = FluxLog> {
    let id = format!("{:016x}", run.id);
    run.log.iter().map(move |log| FluxLog {
        run_id: id.clone(),
        time: rfc3339(log.time),
        message: log.message.clone(),
    })
}

fn view(task: u64, run: &FluxRun) -> api_types::FluxRun {
    let task_id = format!("{task:016x}");
    let id = format!("{:016x}", run.id);
    let own = format!("{BASE}/{task_id}/runs/{id}");
    let mut links = links(&own, &[("logs", "/logs"), ("retry", "/retry"), ("self", "")]);
    links.insert("task".into(), format!("{BASE}/{task_id}"));

    api_types::FluxRun {
        links,
        id,
        task_id,
        status: run.status.name().into(),
        scheduled_for: rfc3339(run.scheduled_for),
        started_at: run.started.map(rfc3339),
        finished_at: run.finished.map(rfc3339),
        requested_at: run.requested.map(rfc3339),
        log: log(run).collect(),
    }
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

/// The runs that a request selects.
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
    let links = links(&format!("{BASE}/{task:016x}"), &[("self", "/runs"), ("task", "")]);
    let runs = runs.iter().map(|run| view(task, run)).collect();
    Ok(Reply::object(FluxRuns { links, runs }).missing(&missing))
}

/// GET /api/v2/tasks/ID/logs
pub async fn logs(jobs: &Jobs, task: u64) -> Result<Reply, Reply> {
    let filter = FluxFilter { limit: super::LIMIT, ..FluxFilter::default() };
    let (runs, missing) = find(jobs, task, filter).await?;
    Ok(Reply::object(FluxLogs { events: runs.iter().flat_map(log).collect() }).missing(&missing))
}

async fn find_one(jobs: &Jobs, task: u64, run: u64) -> Result<FluxRun, Reply> {
    let found = jobs.flux_run(task, run).await;
    found.map_err(|why| failed("failed to find run", &why))
}

/// GET /api/v2/tasks/ID/runs/RUN
pub async fn show(jobs: &Jobs, task: u64, run: u64) -> Result<Reply, Reply> {
    Ok(Reply::object(view(task, &find_one(jobs, task, run).await?)))
}

/// GET /api/v2/tasks/ID/runs/RUN/logs
pub async fn logs_of(jobs: &Jobs, task: u64, run: u64) -> Result<Reply, Reply> {
    let run = find_one(jobs, task, run).await?;
    Ok(Reply::object(FluxLogs { events: log(&run).collect() }))
}

/// POST /api/v2/tasks/ID/runs
pub async fn begin(call: &mut Call, task: u64) -> Result<Reply, Reply> {
    let NewFluxRun { scheduled_for } = request::read(call, true).await?;
    let at = request::instant(&scheduled_for)?;
    let jobs = call.server.jobs.clone();
    let begun = jobs.run_flux_task(task, at.unwrap_or_else(engine::clock::wall)).await;
    let run = begun.map_err(|why| failed("failed to force run", &why))?;
    Ok(Reply { status: StatusCode::CREATED, ..Reply::object(view(task, &run)) })
}

/// POST /api/v2/tasks/ID/runs/RUN/retry
pub async fn retry(jobs: &Jobs, task: u64, run: u64) -> Result<Reply, Reply> {
    let begun = jobs.retry_flux_run(task, run).await;
    let run = begun.map_err(|why| failed("failed to retry run", &why))?;
    Ok(Reply::object(view(task, &run)))
}
