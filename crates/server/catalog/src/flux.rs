//! Flux tasks and their latest runs. Older runs are in a bucket of InfluxDB.

use crate::maxima::{FLUX_TASKS_MAX, OPEN_FLUX_RUNS_MAX};
use crate::{MemberId, Outcome, Rejection};
use alert_types::Table;
use model::Time;
use model::units::SECOND;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Runs of a task that have ended and are remembered.
const ENDED_MAX: usize = 20;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FluxTask {
    pub id: u64,
    /// Index of its last change in the log; 0 for a new task.
    pub revision: u64,
    /// Name of the user who has defined it.
    pub owner: String,
    pub description: String,
    /// The task runs on its schedule.
    pub active: bool,
    pub flux: String,
    /// This and the following are options in the script.
    pub name: String,
    /// Empty if there is a cron expression.
    pub every: String,
    pub cron: String,
    /// Nanoseconds from the time of a run to its start.
    pub offset: i64,
    pub concurrency: u32,
    pub retry: u32,
    pub created: Time,
    pub updated: Option<Time>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FluxStatus {
    /// Waits for a member.
    Scheduled,
    Started,
    Success,
    Failed,
    Canceled,
}

impl FluxStatus {
    pub const ALL: [FluxStatus; 5] = [
        FluxStatus::Scheduled,
        FluxStatus::Started,
        FluxStatus::Success,
        FluxStatus::Failed,
        FluxStatus::Canceled,
    ];

    pub fn name(self) -> &'static str {
        match self {
            FluxStatus::Scheduled => "scheduled",
            FluxStatus::Started => "started",
            FluxStatus::Success => "success",
            FluxStatus::Failed => "failed",
            FluxStatus::Canceled => "canceled",
        }
    }

    pub fn has_ended(self) -> bool {
        !matches!(self, FluxStatus::Scheduled | FluxStatus::Started)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FluxLog {
    pub time: Time,
    pub message: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FluxRun {
    /// Later runs have greater ones.
    pub id: u64,
    pub status: FluxStatus,
    /// The member that carries it out.
    pub member: Option<MemberId>,
    /// The result of `now()` in the script.
    pub scheduled_for: Time,
    /// Set only for manual runs.
    pub requested: Option<Time>,
    pub started: Option<Time>,
    pub finished: Option<Time>,
    pub log: Vec<FluxLog>,
}

impl FluxRun {
    /// Why it failed.
    pub fn error(&self) -> Option<&str> {
        if self.status != FluxStatus::Failed {
            return None;
        }
        self.log.last().map(|last| &*last.message)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FluxRuns {
    /// The last time on the schedule whose run was begun.
    pub scheduled: Time,
    /// The latest time whose run has ended.
    pub completed: Time,
    /// The latest time whose run succeeded.
    pub succeeded: Option<Time>,
    /// The open runs, and the last ones that have ended.
    pub runs: BTreeMap<u64, FluxRun>,
}

impl FluxRuns {
    /// Runs that have not ended.
    pub fn open(&self) -> impl Iterator<Item = &FluxRun> {
        self.runs.values().filter(|run| !run.status.has_ended())
    }

    /// The run that has ended last.
    pub fn last(&self) -> Option<&FluxRun> {
        self.runs.values().filter(|run| run.status.has_ended()).max_by_key(|run| run.finished)
    }

    /// Refuses a run that another one makes superfluous.
    fn check_new(&self, run: &FluxRun) -> Result<(), Rejection> {
        let is_queued = |other: &FluxRun| {
            other.status == FluxStatus::Scheduled && other.scheduled_for == run.scheduled_for
        };
        match run.requested {
            None if run.scheduled_for <= self.scheduled => Err(Rejection::FluxRunChanged),
            Some(_) if self.open().any(is_queued) => Err(Rejection::FluxRunQueued),
            _ if self.open().count() >= OPEN_FLUX_RUNS_MAX => Err(Rejection::TooManyFluxRuns),
            _ => Ok(()),
        }
    }

    fn put(&mut self, run: FluxRun) {
        if run.requested.is_none() {
            self.scheduled = self.scheduled.max(run.scheduled_for);
        }
        if matches!(run.status, FluxStatus::Success | FluxStatus::Failed) {
            self.completed = self.completed.max(run.scheduled_for);
        }
        if run.status == FluxStatus::Success {
            self.succeeded = self.succeeded.max(Some(run.scheduled_for));
        }

        self.runs.insert(run.id, run);
        let ended = self.runs.values().filter(|run| run.status.has_ended());
        let mut ended: Vec<(Option<Time>, u64)> = ended.map(|run| (run.finished, run.id)).collect();
        ended.sort_unstable();

        for (_, id) in &ended[..ended.len().saturating_sub(ENDED_MAX)] {
            self.runs.remove(id);
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Flux {
    pub tasks: Table<u64, Arc<FluxTask>>,
    /// By task.
    pub runs: Table<u64, Arc<FluxRuns>>,
}

impl Flux {
    pub(crate) fn put_flux_task(
        &mut self,
        index: u64,
        task: &FluxTask,
        now: Time,
    ) -> Result<Outcome, Rejection> {
        let before = self.tasks.get(&task.id);
        if before.map_or(0, |before| before.revision) != task.revision {
            return Err(Rejection::FluxTaskChanged);
        }
        if before.is_none() && self.tasks.len() >= FLUX_TASKS_MAX {
            return Err(Rejection::TooManyFluxTasks);
        }

        // Runs that were due while the task was inactive are skipped.
        if !before.is_some_and(|before| before.active) {
            let runs = Arc::make_mut(self.runs.get_or_default(task.id));
            let now = now - now.rem_euclid(SECOND);
            runs.scheduled = runs.scheduled.max(now);
            runs.completed = runs.completed.max(now);
        }

        self.tasks.insert(task.id, Arc::new(FluxTask { revision: index, ..task.clone() }));
        Ok(Outcome::Done)
    }

    pub(crate) fn delete_flux_task(&mut self, id: u64) -> Outcome {
        if self.tasks.remove(&id).is_some() {
            self.runs.remove(&id);
        }
        Outcome::Done
    }

    pub(crate) fn put_flux_run(
        &mut self,
        task: u64,
        run: &FluxRun,
        before: Option<(FluxStatus, Option<MemberId>)>,
    ) -> Result<Outcome, Rejection> {
        let runs = self.runs.get(&task).ok_or(Rejection::NoFluxTask)?;
        if runs.runs.get(&run.id).map(|known| (known.status, known.member)) != before {
            return Err(Rejection::FluxRunChanged);
        }
        if before.is_none() {
            runs.check_new(run)?;
        }
        Arc::make_mut(self.runs.get_or_default(task)).put(run.clone());
        Ok(Outcome::Done)
    }
}
