//! Tries a script before it is saved. The saved script, if any, and the changed one run in turn over the same data, and their
//! alerts are compared. No notifications are sent.

use super::PreparedReplay;
use crate::Jobs;
use crate::messages::Order;
use crate::recordings::{EMPTY, new_id};
use crate::registry::Job;
use crate::requests::{Comparison, NewReplay, ReplayData, Trial, TrialData};
use alerting::Alerting;
use catalog::{Selector, Task, TaskKind};
use engine::TaskError;
use offline::plots::Plots;
use recording::RecordingDirectory;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use timeline::{AlertComparison, Difference, Plot, Timeline, compare};
use tokio::time::timeout;

/// Timeout for waiting behind other trials and recordings.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(20);

/// Timeout for fetching the data and running both scripts.
const TRIAL_TIMEOUT: Duration = Duration::from_mins(1);

/// Extra time for the member with the data, so that its own timeout error arrives first.
const RESPONSE_MARGIN: Duration = Duration::from_secs(5);

/// Limit on the total level changes of the returned alerts.
const CHANGES_MAX: usize = 2_000;

/// Longer alert ids are truncated.
const ID_BYTES_MAX: usize = 300;

impl Comparison {
    /// True if there was no data in the requested time range. Members exchange only the remark, so it is classified
    /// here.
    pub fn is_without_data(&self) -> bool {
        self.remark.starts_with(EMPTY)
    }

    fn of(old: &Timeline, new: &Timeline) -> Result<Comparison, TaskError> {
        if old.left_out + new.left_out > 0 {
            let text = "the levels change too often to compare the alerts: choose a shorter time";
            return Err(TaskError::Invalid(text.to_owned()));
        }

        let mut alerts = compare(old, new);
        let mut counts = BTreeMap::new();
        for alert in alerts.iter() {
            *counts.entry(alert.difference).or_default() += 1;
        }

        alerts.sort_by_key(|alert| alert.difference == Difference::Same);
        let mut changes = 0;
        let within_limit = |alert: &&AlertComparison| {
            changes += alert.changes();
            changes <= CHANGES_MAX
        };
        alerts.truncate(alerts.iter().take_while(within_limit).count());

        for alert in alerts.iter_mut().filter(|alert| alert.id.len() > ID_BYTES_MAX) {
            alert.id = format!("{}…", alert_types::clip(&alert.id, ID_BYTES_MAX));
        }
        Ok(Comparison { counts, alerts, ..Comparison::default() })
    }
}

/// A recording of the points that tasks have received, removed on drop. After a crash, the next start removes it.
struct TemporaryRecording {
    directory: RecordingDirectory,
    id: String,
    /// Describes missing data.
    remark: String,
}

impl Drop for TemporaryRecording {
    fn drop(&mut self) {
        // If removal fails, the next start cleans up.
        let _ = self.directory.remove(&self.id);
    }
}

/// The values that a run records.
#[derive(Clone, Copy)]
enum PlotTarget<'n> {
    Nothing,
    Alerts,
    Node(&'n str),
}

/// Stops a replay when its caller is cancelled.
struct StopOnDrop(Arc<Job>);

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        self.0.stop();
    }
}

impl Jobs {
    /// Compares the alerts of a script with those of the `saved` one, if any. `task` supplies the script's variables and
    /// databases, and need not be stored. `who` is a user or an address, limited to one trial at a time. Dropping the future
    /// cancels the trial.
    pub async fn try_script(
        &self,
        who: &str,
        task: &Task,
        saved: Option<&Task>,
        script: &str,
        data: &TrialData,
    ) -> Result<Comparison, TaskError> {
        self.catch_up().await?;
        let me = self.engine.member_id();

        // Report script errors before collecting any data.
        let check = self.engine.begin_check().await?;
        let changed = self.engine.with_script(task, script).await?;
        let saved = match saved {
            Some(saved) => Some(self.engine.with_script(saved, &saved.script).await?),
            None => None,
        };

        drop(check);
        let member = match data {
            TrialData::Recording(id) => self.finished_recording(id).await?.member,
            TrialData::Last(_) => me,
        };
        let trial = Box::new(Trial { who: who.to_owned(), saved, changed, data: data.clone(), node: None });
        let limit = QUEUE_TIMEOUT + TRIAL_TIMEOUT + RESPONSE_MARGIN;

        let reply = self.order(member, Order::Try(trial), limit).await.map_err(|why| {
            if member == me {
                TaskError::invalid(why)
            } else {
                TaskError::Invalid(format!("member {}: {why}", self.member_name(member)))
            }
        });
        Ok(reply?.compared)
    }

    /// True if the server retains recent points of a measurement, because a running task reads it.
    pub fn retains(&self, measurement: &Selector) -> bool {
        !self.received(std::slice::from_ref(measurement)).is_empty()
    }

    /// Computes the output of a node again from recent data. This is a trial of the task's own script.
    pub async fn plot_node(
        &self,
        who: &str,
        task: &Task,
        node: &str,
        past: Duration,
    ) -> Result<Comparison, TaskError> {
        let who = who.to_owned();
        let node = Some(node.to_owned());
        let data = TrialData::Last(past);
        self.try_here(Trial { who, saved: None, changed: task.clone(), data, node }).await
    }

    /// Runs both scripts on this member, which has the data.
    pub(crate) async fn try_here(&self, trial: Trial) -> Result<Comparison, TaskError> {
        let local = &self.local;
        if local.trials.get(&trial.who).is_some() {
            return Err(TaskError::unavailable(
                "you already have a trial running: wait until it has finished",
            ));
        }

        let running = local.trials.begin(&trial.who, "trials").map_err(|_| busy())?;
        let _permit = timeout(QUEUE_TIMEOUT, local.trial_permits.acquire()).await.map_err(|_| busy())?;
        timeout(TRIAL_TIMEOUT, self.run_both(trial, &running.job)).await.unwrap_or_else(|_| {
            let text = format!("the two scripts take more than {TRIAL_TIMEOUT:?}: choose less data");
            Err(TaskError::Invalid(text))
        })
    }

    async fn run_both(&self, trial: Trial, job: &Job) -> Result<Comparison, TaskError> {
        let Trial { saved, changed, data, node, .. } = trial;
        let mut recorded = None;
        let data = match data {
            TrialData::Recording(id) => ReplayData::Recording(id),
            TrialData::Last(past) if changed.kind == TaskKind::Batch => {
                let stop = shard::clock::wall();
                let start = stop.saturating_sub(i64::try_from(past.as_nanos()).unwrap_or(i64::MAX));
                ReplayData::Past { start, stop }
            }
            TrialData::Last(past) => {
                let scripts: Vec<&Task> = saved.iter().chain([&changed]).collect();
                let recorded = recorded.insert(self.record_for_trial(&scripts, past, job).await?);
                ReplayData::Recording(recorded.id.clone())
            }
        };

        let directory = match &recorded {
            Some(recorded) => &recorded.directory,
            None => self.recordings_directory().await?,
        };

        let replay = NewReplay {
            id: new_id(String::new()),
            task: changed.id.to_string(),
            data,
            recording_time: true,
            real_clock: false,
            executes: false,
        };

        let old = match &saved {
            Some(saved) => self.alerts_of(&replay, saved, directory, PlotTarget::Nothing).await?.0,
            None => Timeline::default(),
        };
        let plotted = node.as_deref().map_or(PlotTarget::Alerts, PlotTarget::Node);
        let (new, plots) = self.alerts_of(&replay, &changed, directory, plotted).await?;
        let compared = tokio::task::block_in_place(|| Comparison::of(&old, &new))?;
        let remark = recorded.as_ref().map_or_else(String::new, |recorded| recorded.remark.clone());
        Ok(Comparison { remark, plots, ..compared })
    }

    async fn record_for_trial(
        &self,
        scripts: &[&Task],
        past: Duration,
        job: &Job,
    ) -> Result<TemporaryRecording, TaskError> {
        let mut wanted = Vec::new();
        for script in scripts {
            wanted.extend(self.selectors(script).await?);
        }

        let received = self.received(&wanted);
        wanted.retain(|wanted| !received.iter().any(|(known, _)| wanted.common(known).is_some()));
        let missing: BTreeSet<String> = wanted.iter().map(ToString::to_string).collect();
        let missing = missing.into_iter().collect::<Vec<_>>().join(", ");
        if received.is_empty() {
            return Err(TaskError::Invalid(format!(
                "the server only keeps points that running tasks read, and none reads {missing}: choose a recording, or \
                 enable the script and try changes later"
            )));
        }

        // The first call clears the temporary files of the previous process.
        self.recordings_directory().await?;
        let local = &self.local;
        let directory = local.temporary_directory()?;
        let _permit = timeout(QUEUE_TIMEOUT, local.merges.acquire()).await.map_err(|_| busy())?;
        let mut recorded = TemporaryRecording { directory, id: new_id(String::new()), remark: String::new() };
        let merged = self.merge_past(&recorded.directory, &recorded.id, &received, past, job);
        let merged = job.unless_stopped(merged).await.ok_or_else(stopped)?;
        recorded.remark = merged.map_err(TaskError::unavailable)?.1;

        if !missing.is_empty() {
            let separator = if recorded.remark.is_empty() { "" } else { "; " };
            recorded.remark += &format!("{separator}no running task reads {missing}, so that is missing");
        }
        Ok(recorded)
    }

    async fn alerts_of(
        &self,
        new: &NewReplay,
        task: &Task,
        directory: &RecordingDirectory,
        plotted: PlotTarget<'_>,
    ) -> Result<(Timeline, Vec<Plot>), TaskError> {
        let jobs = self.weak.upgrade().ok_or_else(stopped)?;
        let running = self.local.replays.begin(&new.id, "replays")?;
        let job = running.job.clone();
        let _stop = StopOnDrop(job.clone());
        let prepared = self.prepare_replay(new, task, directory).await?;
        let prepared = self.engine.compile(|| self.with_probes(prepared, plotted)).await?;
        let plots = prepared.plots.clone();
        let built = prepared.task.clone();

        // Topics without handlers.
        let prepared =
            PreparedReplay { topics: Alerting::default(), timeline: Some(Timeline::default()), ..prepared };
        let played = job.unless_stopped(jobs.play_data(new.clone(), prepared, job.clone())).await;
        let (_, alerts) = played.ok_or_else(stopped)?.map_err(TaskError::invalid)?;
        let failing = if matches!(plotted, PlotTarget::Alerts) { built.failing_node() } else { None };

        if let Some(why) = failing.and_then(|node| built.stats(node).failing_reason(&built.names[node])) {
            return Err(TaskError::Invalid(why));
        }
        Ok((alerts.unwrap_or_default(), plots.take()))
    }

    /// Builds the task again, with probes that record its values.
    fn with_probes(
        &self,
        prepared: PreparedReplay,
        plotted: PlotTarget<'_>,
    ) -> Result<PreparedReplay, TaskError> {
        let node = match plotted {
            PlotTarget::Nothing => return Ok(prepared),
            PlotTarget::Alerts => None,
            PlotTarget::Node(name) => {
                let at = prepared.task.names.iter().position(|node| **node == *name);
                Some(at.ok_or_else(|| TaskError::Invalid(format!("the saved script has no node {name}")))?)
            }
        };

        let server = self.engine.host.recovery.tasks.server();
        // Probes need the graph itself, so this must be a copy that nothing else refers to.
        let built =
            prepared.definition.build(&server, 1).map_err(|why| TaskError::Invalid(why.to_string()))?;
        let Some(pipeline::Task { id, dbrps, mut graph, zone, .. }) = Arc::into_inner(built) else {
            return Ok(prepared);
        };

        let plots = Plots::attach(&mut graph, node);
        let mut task = pipeline::Task::build(id, dbrps, graph, &server, 1).map_err(TaskError::Invalid)?;
        task.zone = zone;
        Ok(PreparedReplay { task: Arc::new(task), plots, ..prepared })
    }
}

fn busy() -> TaskError {
    TaskError::Unavailable("the server is busy with other trials and recordings: try again".to_owned())
}

fn stopped() -> TaskError {
    TaskError::Unavailable("the server is stopping".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Level;

    #[test]
    fn differing_alerts_are_returned_first() {
        let mut old = Timeline::default();
        let mut new = Timeline::default();
        let long = "x".repeat(ID_BYTES_MAX + 1);
        new.change(&long, 5, Level::Warning);

        for at in 0..CHANGES_MAX as i64 {
            let id = format!("host{at}");
            old.change(&id, at, Level::Critical);
            new.change(&id, at, Level::Critical);
        }

        let found = Comparison::of(&old, &new).expect("it is within the limits");
        assert_eq!(found.counts, BTreeMap::from([(Difference::Appears, 1), (Difference::Same, CHANGES_MAX)]));
        assert_eq!(found.alerts[0].id, format!("{}…", &long[1..]));
        assert_eq!(found.alerts.len(), CHANGES_MAX / 2, "each has a change in both");

        old.left_out = 1;
        assert!(Comparison::of(&old, &new).is_err());
    }
}
