//! Executes each run of a Flux task on one member. A task's owner starts its scheduled and manual runs. A run that a stopped
//! or failed member leaves unfinished is executed again.

use super::attempt::{attempt, influxdb};
use super::history::record;
use super::{new_run, wall};
use catalog::{Command, FluxLog, FluxRun, FluxRuns, FluxStatus, FluxTask, MemberId};
use handler::trial::SideEffectKind;
use jiff::tz::TimeZone;
use limits::{Backoff, Failure};
use member::host::Host;
use member::membership::Membership;
use model::Time;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::{AbortHandle, JoinSet};

/// Maximum concurrent runs on a member. An InfluxDB gets no more slots than remain free for others, so that one that hangs
/// blocks only its own tasks.
const RUNS_MAX: usize = 100;

/// Bounds the sleep, because the system clock may be changed.
const POLL_INTERVAL_MAX: Duration = Duration::from_mins(1);

/// Delay after the start of a run could not be committed.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Delays between the attempts of a run.
const ATTEMPT_BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_mins(1));

/// Characters of a line in the log of a run.
const MESSAGE_CHARS_MAX: usize = 1000;

/// A run that this member should start.
struct Start {
    task: Arc<FluxTask>,
    run: FluxRun,
    /// The run's previous status and member; `None` if it is new.
    before: Option<(FluxStatus, Option<MemberId>)>,
    succeeded: Option<Time>,
    influxdb: Arc<str>,
}

/// A run in progress on this member.
#[derive(Clone)]
struct ActiveRun {
    handle: AbortHandle,
    influxdb: Arc<str>,
}

/// When and where a task is due.
struct DueRun {
    /// The cache key: the task's revision and its last scheduled time.
    key: (u64, Time),
    at: Time,
    influxdb: Arc<str>,
}

struct Runner {
    host: Arc<Host>,
    membership: Arc<dyn Membership>,
    active_runs: JoinSet<()>,
    /// By task and run: the runs of two tasks that begin together can have the same ID.
    handles: BTreeMap<(u64, u64), ActiveRun>,
    /// By task.
    due: BTreeMap<u64, DueRun>,
}

/// Runs until the engine stops.
pub async fn run(host: Arc<Host>, membership: Arc<dyn Membership>) {
    if host.configuration.current.borrow().fluxtask.enabled {
        let mut runner = Runner {
            host,
            membership,
            active_runs: JoinSet::new(),
            handles: BTreeMap::new(),
            due: BTreeMap::new(),
        };
        runner.work().await;
    }
}

impl Runner {
    async fn work(&mut self) {
        while !self.host.is_stopping() {
            let wait = self.start_due_runs().await;
            tokio::select! {
                () = self.host.replicated.flux_changed.notified() => {}
                // A slot has become free.
                Some(_) = self.active_runs.join_next() => {}
                () = tokio::time::sleep(wait) => {}
            }
        }

        // Let the runs in progress finish.
        while self.active_runs.join_next().await.is_some() {}
    }

    /// Starts the runs that are due. Returns the time until the next poll.
    async fn start_due_runs(&mut self) -> Duration {
        while self.active_runs.try_join_next().is_some() {}
        self.handles.retain(|_, active| !active.handle.is_finished());
        let (starts, mut wait) = self.plan(wall());
        for start in starts {
            let own = self.handles.values().filter(|active| active.influxdb == start.influxdb).count();
            if own >= RUNS_MAX.saturating_sub(self.handles.len()) {
                continue;
            }
            wait = match self.start(start).await {
                Ok(()) => Duration::ZERO,
                // Another member was faster, or there is no quorum.
                Err(_) => RETRY_DELAY,
            };
        }
        wait
    }

    /// Returns at most one run to start per task, and the time until the next is due. Aborts canceled runs.
    fn plan(&mut self, now: Time) -> (Vec<Start>, Duration) {
        let replicated = self.host.replicated.clone();
        let config = self.host.configuration.current.borrow().clone();
        let catalog = replicated.catalog.read();
        let mut obsolete = self.handles.clone();
        let mut starts = Vec::new();
        let mut wait = POLL_INTERVAL_MAX;
        let mut known = std::mem::take(&mut self.due);

        for (task, runs) in catalog.flux_tasks() {
            let is_canceled =
                |run: &&FluxRun| run.status == FluxStatus::Canceled || run.member != Some(replicated.me);
            for run in runs.runs.values().filter(|run| !is_canceled(run)) {
                obsolete.remove(&(task.id, run.id));
            }

            let owned = replicated.owns(&catalog, catalog::Duty::FluxTask(task.id));
            let is_free = |run: &FluxRun| match run.member {
                Some(member) if member == replicated.me => !self.handles.contains_key(&(task.id, run.id)),
                Some(member) => owned && !catalog.is_available(member),
                None => owned,
            };

            let key = (task.revision, runs.scheduled);
            let due = known.remove(&task.id).filter(|due| due.key == key);
            let due = due.unwrap_or_else(|| DueRun {
                key,
                at: due_at(task, runs),
                influxdb: influxdb(&config.fluxtask, &task.flux),
            });

            match next(task, runs, owned.then_some(due.at), is_free, now) {
                NextStep::Start(run, before) => {
                    let task = task.clone();
                    let succeeded = runs.succeeded;
                    let influxdb = due.influxdb.clone();
                    starts.push(Start { task, run, before, succeeded, influxdb });
                }
                NextStep::At(due) => {
                    let until =
                        Duration::from_nanos(u64::try_from(due.saturating_sub(now)).unwrap_or_default());
                    wait = wait.min(until);
                }
                NextStep::Nothing => {}
            }

            self.due.insert(task.id, due);
        }

        // These runs were canceled, deleted or reassigned.
        for active in obsolete.into_values() {
            active.handle.abort();
        }
        (starts, wait)
    }

    async fn start(&mut self, start: Start) -> Result<(), Failure> {
        let Start { task, run, before, succeeded, influxdb } = start;
        let run = FluxRun {
            status: FluxStatus::Started,
            member: Some(self.host.replicated.me),
            started: Some(wall()),
            ..run
        };
        let command = Command::PutFluxRun { task: task.id, run: run.clone(), before };
        self.membership.change(command).await?;

        let host = self.host.clone();
        let membership = self.membership.clone();
        let id = (task.id, run.id);
        let handle =
            self.active_runs.spawn(async move { execute(host, membership, &task, run, succeeded).await });
        self.handles.insert(id, ActiveRun { handle, influxdb });
        Ok(())
    }
}

enum NextStep {
    Start(FluxRun, Option<(FluxStatus, Option<MemberId>)>),
    /// A run is due at this time.
    At(Time),
    Nothing,
}

/// When the next run on the schedule is to begin. `Time::MAX` if there is none.
fn due_at(task: &FluxTask, runs: &FluxRuns) -> Time {
    // The schedule was validated when the task was defined.
    let schedule = flux::schedule(&task.every, &task.cron);
    let next = schedule.map_or(Time::MAX, |schedule| schedule.after(runs.scheduled, &TimeZone::UTC));
    next.saturating_add(task.offset)
}

/// Decides a task's next step. `due` is the time of its next scheduled run, if this member owns the task. `is_free` returns
/// whether this member should execute an open run.
fn next(
    task: &FluxTask,
    runs: &FluxRuns,
    due: Option<Time>,
    is_free: impl Fn(&FluxRun) -> bool,
    now: Time,
) -> NextStep {
    let (free, others): (Vec<&FluxRun>, Vec<&FluxRun>) = runs.open().partition(|run| is_free(run));
    let active_runs = others.iter().filter(|run| run.status == FluxStatus::Started).count();
    if active_runs >= task.concurrency as usize {
        return NextStep::Nothing;
    }
    if let Some(run) = free.first() {
        return NextStep::Start(FluxRun::clone(run), Some((run.status, run.member)));
    }

    if !task.active {
        return NextStep::Nothing;
    }

    let Some(due) = due else { return NextStep::Nothing };
    if due > now {
        return NextStep::At(due);
    }

    let Ok(schedule) = flux::schedule(&task.every, &task.cron) else { return NextStep::Nothing };
    let first = due.saturating_sub(task.offset);
    let last = now.saturating_sub(task.offset);
    let due = schedule.due(first, last, &TimeZone::UTC, true);
    if due.missed > 0 {
        let task = &task.name;
        let missed = due.missed;
        tracing::warn!(task, missed, "too many runs of a Flux task were missed: the oldest are skipped");
    }

    let Some(&scheduled_for) = due.runs.first() else { return NextStep::Nothing };
    NextStep::Start(new_run(scheduled_for, now), None)
}

/// Runs the script, and records the outcome in the catalog and the history.
async fn execute(
    host: Arc<Host>,
    membership: Arc<dyn Membership>,
    task: &FluxTask,
    mut run: FluxRun,
    succeeded: Option<Time>,
) {
    let mut log = vec![entry(format!("Started task from script: {}", tick::quote(&task.flux)))];
    let mut attempts = 1;
    let mut backoff = ATTEMPT_BACKOFF;
    let gate = host.replicated.deliverer.gate();
    let is_withheld = gate.withholds(SideEffectKind::FluxRun, || (task.name.to_string(), "a run".to_owned()));

    let ended = loop {
        if is_withheld {
            log.push(entry("Not executed during the trial".to_owned()));
            break Ok(());
        }

        match attempt(&host, task, &run, succeeded).await {
            Err(failure) if failure.is_transient() && attempts < task.retry => {
                log.push(entry(format!("Attempt {attempts} of {} failed: {failure}", task.retry)));
                tokio::time::sleep(backoff.fail()).await;
                attempts += 1;
            }
            ended => break ended,
        }
    };
    run.status = if ended.is_ok() { FluxStatus::Success } else { FluxStatus::Failed };
    log.push(entry(format!("Completed({})", run.status.name())));

    if let Err(failure) = ended {
        tracing::warn!(task = &task.name, why = %failure, "a run of a Flux task failed");
        log.push(entry(failure.into()));
    }

    run.finished = Some(wall());
    run.log = log;
    let before = Some((FluxStatus::Started, run.member));
    let command = Command::PutFluxRun { task: task.id, run: run.clone(), before };

    // Rejected if the run was canceled or has moved to another member.
    if membership.propose_until_applied(command).await.is_ok() {
        let writer = host.clone();
        let id = task.id;
        // In the background, so that an unavailable InfluxDB does not block the task.
        host.spawn(async move { record(&writer, id, &run).await });
    }
}

fn entry(mut message: String) -> FluxLog {
    if let Some((end, _)) = message.char_indices().nth(MESSAGE_CHARS_MAX) {
        message.truncate(end);
        message.push('…');
    }
    FluxLog { time: wall(), message }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::units::SECOND;

    fn task(concurrency: u32, offset: i64) -> FluxTask {
        FluxTask {
            id: 1,
            revision: 1,
            owner: String::new(),
            description: String::new(),
            active: true,
            flux: String::new(),
            name: "a".into(),
            every: "10s".into(),
            cron: String::new(),
            offset: offset * SECOND,
            concurrency,
            retry: 1,
            created: 0,
            updated: None,
        }
    }

    /// The time for which a run begins now, in seconds, or when the next one is due.
    fn begins(task: &FluxTask, runs: &FluxRuns, owned: bool, now: i64) -> Result<i64, Option<i64>> {
        let due = owned.then(|| due_at(task, runs));
        match next(task, runs, due, |run| run.member.is_none() && owned, now * SECOND) {
            NextStep::Start(run, _) => Ok(run.scheduled_for / SECOND),
            NextStep::At(due) => Err(Some(due / SECOND)),
            NextStep::Nothing => Err(None),
        }
    }

    #[test]
    fn runs_begin_when_they_are_due() {
        let runs = FluxRuns { scheduled: 20 * SECOND, ..FluxRuns::default() };
        assert_eq!(begins(&task(1, 0), &runs, true, 29), Err(Some(30)));
        assert_eq!(begins(&task(1, 0), &runs, true, 30), Ok(30));
        assert_eq!(begins(&task(1, 0), &runs, false, 30), Err(None), "another member has the task");
        assert_eq!(begins(&task(1, 5), &runs, true, 34), Err(Some(35)));
        assert_eq!(begins(&task(1, -5), &runs, true, 25), Ok(30));
        assert_eq!(begins(&task(1, 0), &runs, true, 75), Ok(30), "missed runs are made up for");
        assert_eq!(begins(&task(1, 0), &runs, true, 20_025), Ok(10_030), "but no more than a thousand");

        let inactive = FluxTask { active: false, ..task(1, 0) };
        assert_eq!(begins(&inactive, &runs, true, 30), Err(None));
    }

    #[test]
    fn open_runs_come_first_and_count() {
        let open = |id, member, status| FluxRun {
            id,
            status,
            member,
            scheduled_for: id as i64 * SECOND,
            requested: None,
            started: None,
            finished: None,
            log: Vec::new(),
        };

        let runs = |list: Vec<FluxRun>| FluxRuns {
            scheduled: 20 * SECOND,
            runs: list.into_iter().map(|run| (run.id, run)).collect(),
            ..FluxRuns::default()
        };

        let queued = open(7, None, FluxStatus::Scheduled);
        let active = open(8, Some(2), FluxStatus::Started);
        assert_eq!(begins(&task(1, 0), &runs(vec![queued.clone()]), true, 60), Ok(7));
        assert_eq!(begins(&task(1, 0), &runs(vec![queued.clone(), active.clone()]), true, 60), Err(None));
        assert_eq!(begins(&task(2, 0), &runs(vec![queued, active.clone()]), true, 60), Ok(7));
        assert_eq!(begins(&task(2, 0), &runs(vec![active]), true, 60), Ok(30));
    }
}
