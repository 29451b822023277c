//! Flux tasks: scripts that InfluxDB runs on a schedule. The catalog holds the tasks and their latest runs, [`runner`]
//! executes each due run on one member, and [`history`] stores all runs in an InfluxDB bucket.

mod attempt;
mod history;
pub mod runner;
mod write_back;

use crate::Jobs;
use catalog::{Command, FluxLog, FluxRun, FluxRuns, FluxStatus, FluxTask};
use engine::TaskError;
use flux::{Changes, Options};
use model::Time;
use model::units::{MILLISECOND, SECOND};
use shard::clock::wall;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::MutexGuard;

const SCRIPT_BYTES_MAX: usize = 256 << 10;

/// A task with its latest runs.
pub type FluxView = (Arc<FluxTask>, Arc<FluxRuns>);

#[derive(Clone, Debug, Default)]
pub struct NewFluxTask {
    pub flux: String,
    pub description: String,
    pub active: bool,
    /// The user who defines it.
    pub owner: String,
}

/// Changes of a task. `None` leaves a value as it is.
#[derive(Clone, Debug, Default)]
pub struct FluxChange {
    pub flux: Option<String>,
    pub description: Option<String>,
    pub active: Option<bool>,
    pub options: Changes,
}

/// Selects the runs to list.
#[derive(Clone, Debug, Default)]
pub struct FluxFilter {
    pub limit: usize,
    /// Only runs with greater ids.
    pub after: Option<u64>,
    /// Only runs for later times.
    pub after_time: Option<Time>,
    /// Only runs for earlier times.
    pub before_time: Option<Time>,
}

/// An error in a Flux task operation. The messages are Kapacitor's.
#[derive(Debug, thiserror::Error)]
pub enum FluxError {
    #[error("task not found")]
    NoTask,
    #[error("run not found")]
    NoRun,
    #[error("{0}")]
    Invalid(String),
    #[error(transparent)]
    Other(#[from] TaskError),
}

/// Ids increase with time and are never 0.
fn new_id(now: Time) -> u64 {
    let milliseconds = u64::try_from(now / MILLISECOND).unwrap_or_default();
    milliseconds << 20 | u64::from(rand::random::<u32>() >> 12) | 1
}

fn new_run(scheduled_for: Time, now: Time) -> FluxRun {
    FluxRun {
        id: new_id(now),
        status: FluxStatus::Scheduled,
        member: None,
        scheduled_for,
        requested: None,
        started: None,
        finished: None,
        log: Vec::new(),
    }
}

fn whole_seconds(time: Time) -> Time {
    time - time.rem_euclid(SECOND)
}

/// The options in a script.
pub fn flux_options(script: &str) -> Result<Options, FluxError> {
    if script.len() > SCRIPT_BYTES_MAX {
        let text = format!("the script has {} bytes, and {SCRIPT_BYTES_MAX} are allowed", script.len());
        return Err(FluxError::Invalid(text));
    }
    Options::read(script).map_err(|why| FluxError::Invalid(format!("invalid options: {why}")))
}

/// Sets a task's script and the options that it declares.
fn with_script(task: FluxTask, script: String) -> Result<FluxTask, FluxError> {
    let Options { name, every, cron, offset, concurrency, retry } = flux_options(&script)?;
    Ok(FluxTask { flux: script, name, every, cron, offset, concurrency, retry, ..task })
}

impl Jobs {
    /// Rejects a Flux task that exceeds the memory limit. Other definitions wait until the returned guard is dropped.
    async fn check_flux_task(&self, task: &FluxTask) -> Result<MutexGuard<'_, ()>, TaskError> {
        let guard = self.engine.defining.lock().await;
        let bytes = |task: &FluxTask| task.flux.len() + task.description.len();
        let catalog = self.engine.catalog();
        let before = catalog.flux_task(task.id).map_or(0, |(before, _)| bytes(before));
        let existing = catalog.flux_tasks().map(|(existing, _)| (&existing.name, bytes(existing)));
        self.engine.check_memory(limits::Share::FluxScripts, existing, before, bytes(task))?;
        Ok(guard)
    }

    /// True if `[fluxtask]` is enabled.
    pub fn has_flux_tasks(&self) -> bool {
        self.engine.host.configuration.current.borrow().fluxtask.enabled
    }

    /// If the task is not found, catches up with the cluster and looks again.
    pub async fn flux_task(&self, id: u64) -> Result<FluxView, FluxError> {
        let find = || self.engine.catalog().flux_task(id).map(|(task, runs)| (task.clone(), runs.clone()));
        if let Some(found) = find() {
            return Ok(found);
        }
        self.catch_up().await?;
        find().ok_or(FluxError::NoTask)
    }

    pub async fn create_flux_task(&self, new: NewFluxTask) -> Result<FluxView, FluxError> {
        let now = wall();
        let task = FluxTask {
            id: new_id(now),
            revision: 0,
            owner: new.owner,
            description: new.description,
            active: new.active,
            flux: String::new(),
            name: String::new(),
            every: String::new(),
            cron: String::new(),
            offset: 0,
            concurrency: 1,
            retry: 1,
            created: whole_seconds(now),
            updated: None,
        };
        self.put_flux_task(with_script(task, new.flux)?, now).await
    }

    pub async fn update_flux_task(&self, id: u64, change: FluxChange) -> Result<FluxView, FluxError> {
        self.catch_up().await?;
        let (known, _) = self.flux_task(id).await?;
        let task = FluxTask::clone(&known);
        let script = change.flux.unwrap_or_else(|| task.flux.clone());
        let script = change.options.apply(&script).map_err(FluxError::Invalid)?;
        let now = wall();

        let changed = FluxTask {
            description: change.description.unwrap_or_else(|| task.description.clone()),
            active: change.active.unwrap_or(task.active),
            updated: Some(now),
            ..with_script(task, script)?
        };
        self.put_flux_task(changed, now).await
    }

    async fn put_flux_task(&self, task: FluxTask, now: Time) -> Result<FluxView, FluxError> {
        let id = task.id;
        let _guard = self.check_flux_task(&task).await?;
        self.engine.propose(Command::PutFluxTask { task, now }).await?;
        self.flux_task(id).await
    }

    pub async fn delete_flux_task(&self, id: u64) -> Result<(), FluxError> {
        self.flux_task(id).await?;
        Ok(self.engine.propose(Command::DeleteFluxTask { id }).await.map(drop)?)
    }

    /// Requests a manual run as of `scheduled_for`. Does not wait for it.
    pub async fn run_flux_task(&self, id: u64, scheduled_for: Time) -> Result<FluxRun, FluxError> {
        self.flux_task(id).await?;
        let now = wall();
        let run = FluxRun { requested: Some(now), ..new_run(whole_seconds(scheduled_for), now) };
        self.engine.propose(Command::PutFluxRun { task: id, run: run.clone(), before: None }).await?;
        Ok(run)
    }

    /// Runs a task again for the time of an earlier run.
    pub async fn retry_flux_run(&self, id: u64, run: u64) -> Result<FluxRun, FluxError> {
        let earlier = self.flux_run(id, run).await?;
        self.run_flux_task(id, earlier.scheduled_for).await
    }

    /// Cancels a queued or running run.
    pub async fn cancel_flux_run(&self, id: u64, run: u64) -> Result<(), FluxError> {
        let (_, runs) = self.flux_task(id).await?;
        let mut run = runs.open().find(|open| open.id == run).cloned().ok_or(FluxError::NoRun)?;
        let before = Some((run.status, run.member));
        let now = wall();
        run.status = FluxStatus::Canceled;
        run.finished = Some(now);
        run.log.push(FluxLog { time: now, message: "Run canceled".to_owned() });
        self.engine.propose(Command::PutFluxRun { task: id, run: run.clone(), before }).await?;

        let host = self.engine.host.clone();
        self.engine.spawn(async move { history::record(&host, id, &run).await });
        Ok(())
    }

    /// Finds a run in the catalog, or else in the history.
    pub async fn flux_run(&self, id: u64, run: u64) -> Result<FluxRun, FluxError> {
        let (_, runs) = self.flux_task(id).await?;
        if let Some(known) = runs.runs.get(&run) {
            return Ok(known.clone());
        }
        let found = history::read(&self.engine.host, id, Some(run), 1).await;
        let found =
            found.map_err(|why| TaskError::Unavailable(format!("cannot read the history of runs: {why}")))?;
        found.into_iter().next().ok_or(FluxError::NoRun)
    }

    /// The runs of a task, latest first, and the error if older ones are missing because the history cannot be read.
    pub async fn flux_runs(
        &self,
        id: u64,
        filter: &FluxFilter,
    ) -> Result<(Vec<FluxRun>, Option<String>), FluxError> {
        let (_, runs) = self.flux_task(id).await?;
        let wanted = |run: &FluxRun| {
            filter.after.is_none_or(|after| run.id > after)
                && filter.after_time.is_none_or(|after| run.scheduled_for > after)
                && filter.before_time.is_none_or(|before| run.scheduled_for < before)
        };

        let mut found: BTreeMap<u64, FluxRun> =
            runs.runs.values().filter(|run| wanted(run)).map(|run| (run.id, run.clone())).collect();
        let mut missing = None;
        if found.len() < filter.limit {
            let filters =
                filter.after.is_some() || filter.after_time.is_some() || filter.before_time.is_some();
            let limit = if filters { history::RUNS_MAX } else { filter.limit };
            match history::read(&self.engine.host, id, None, limit).await {
                Ok(older) => {
                    for run in older.into_iter().filter(wanted) {
                        found.entry(run.id).or_insert(run);
                    }
                }
                Err(why) => missing = Some(why.into()),
            }
        }

        let mut found: Vec<FluxRun> = found.into_values().collect();
        found.sort_by_key(|run| Reverse((run.scheduled_for, run.id)));
        found.truncate(filter.limit);
        Ok((found, missing))
    }
}
