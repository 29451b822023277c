//! Tries a script that is not saved, with the permissions of recordings and replays.

use super::PageRequest;
use super::form::Submission;
use api::Server;
use catalog::{Dbrp, JobStatus, Recording, Status, Task, TaskKind, Var};
use console_pages::trial::plots::GROUP;
use console_pages::trial::{Choice, Comparison, TrialResult};
use engine::definition::compile_script;
use http::Method;
use jiff::tz::TimeZone;
use jobs::TrialData;
use limits::fair_queue::network;
use model::Value;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

const LAST: &str = "last:";
const RECORDING: &str = "recording:";

/// Minutes until now that can be chosen.
const PAST: [(u64, &str); 2] = [(10, "the last 10 minutes"), (60, "the last hour")];

/// The data that a script can be tried over. `kind` is unknown as long as the script is not written.
pub fn choices(server: &Server, kind: Option<TaskKind>) -> Vec<Choice> {
    let catalog = server.engine.catalog();
    let is_usable = |recording: &&Recording| {
        kind.is_none_or(|kind| recording.kind == kind) && recording.status == JobStatus::Finished
    };
    let mut recordings: Vec<&Recording> =
        catalog.recordings().map(|recording| &**recording).filter(is_usable).collect();
    recordings.sort_by_key(|recording| Reverse(recording.date));

    let of_recording = |recording: &Recording| {
        let seconds = recording.date / 1_000_000_000 * 1_000_000_000;
        let date = console_pages::text::value(&Value::Time(seconds));
        Choice {
            value: format!("{RECORDING}{}", recording.id),
            name: format!("recording {} of {date}", recording.id),
        }
    };

    // The server keeps the points that running tasks read.
    let has_past = kind != Some(TaskKind::Stream) || catalog.runs().next().is_some();
    let recorded = recordings.into_iter().map(of_recording);
    if has_past { periods().chain(recorded).collect() } else { recorded.collect() }
}

/// The choices of recent data.
pub fn periods() -> impl Iterator<Item = Choice> {
    PAST.iter().map(|(minutes, name)| Choice { value: format!("{LAST}{minutes}"), name: (*name).to_owned() })
}

/// The length of the period with this [`Choice::value`].
pub fn period(value: &str) -> Option<Duration> {
    let minutes: u64 = value.strip_prefix(LAST)?.parse().ok()?;
    PAST.iter().any(|(known, _)| *known == minutes).then(|| Duration::from_secs(minutes * 60))
}

/// A trial needs the permissions of recordings and replays.
pub fn may_try(server: &Server, request: &PageRequest) -> Result<(), String> {
    for path in ["/recordings/stream", "/replays"] {
        let authorized = server.auth.authorize(request.user.as_deref(), &Method::POST, path);
        authorized.map_err(|refusal| refusal.to_string())?;
    }
    Ok(())
}

/// A task without a script that is not stored. It may have no name yet.
pub fn unsaved(id: &str, dbrps: Vec<Dbrp>, vars: BTreeMap<String, Var>) -> Task {
    let id = if id.is_empty() { "new" } else { id };
    Task {
        id: id.into(),
        kind: TaskKind::Stream,
        dbrps,
        script: String::new(),
        vars,
        template_id: None,
        status: Status::Disabled,
        error: String::new(),
        created: 0,
        modified: 0,
        last_enabled: None,
    }
}

/// Zero for a script that does not compile, which the trial itself reports.
async fn time_to_fire(server: &Server, task: &Task, script: &str) -> Duration {
    let engine = &server.engine;
    let compile = || compile_script(script, &task.vars, &engine.functions()).ok();
    let needed = engine.check_script(|| compile().map(|(_, compiled)| compiled.graph.time_to_fire())).await;
    needed.ok().flatten().unwrap_or_default()
}

/// Replaces a period in which a script could hardly fire with the longest one.
fn long_enough(chosen: Choice, needed: Duration) -> Choice {
    let is_too_short = period(&chosen.value).is_some_and(|past| past / 2 < needed);
    periods().last().filter(|_| is_too_short).unwrap_or(chosen)
}

impl Submission {
    /// Checks both scripts: the form supplies the variables with which the saved script of a template runs.
    async fn admit_trial(&self, task: &Task, saved: Option<&Task>, script: &str) -> Result<(), String> {
        may_try(&self.server, &self.request)?;
        let admitted = async {
            self.actor.admit_trial(&task.id, script, &task.vars).await?;
            match saved {
                Some(saved) => self.actor.admit_trial(&saved.id, &saved.script, &saved.vars).await,
                None => Ok(()),
            }
        };
        admitted.await.map_err(|refusal| refusal.to_string())
    }

    /// Runs a script over the data that the form names, and the saved task if there is one. `task` has the script's
    /// variables and databases.
    pub async fn try_script(&self, task: &Task, saved: Option<&Task>, script: &str) -> TrialResult {
        let server = &self.server;
        let user = self.request.user.as_deref();
        let chosen = choices(server, None).into_iter().find(|choice| choice.value == self.form.get("data"));
        let Some(chosen) = chosen else {
            let why = "The data is no longer available. Reload the page and choose other data.".to_owned();
            return TrialResult { data: String::new(), outcome: Err(why) };
        };
        let mut needed = time_to_fire(server, task, script).await;
        if let Some(saved) = saved {
            needed = needed.max(time_to_fire(server, saved, &saved.script).await);
        }

        let Choice { value, name } = long_enough(chosen, needed);
        let is_too_short = period(&value).is_some_and(|past| past < needed);
        let data = match period(&value) {
            Some(past) => TrialData::Last(past),
            None => TrialData::Recording(value.replacen(RECORDING, "", 1)),
        };

        let requester = user.map_or_else(|| network(self.client).to_string(), |user| user.name.to_string());
        let outcome = match self.admit_trial(task, saved, script).await {
            Ok(()) => {
                let tried = server.jobs.try_script(&requester, task, saved, script, &data).await;
                tried.map_err(|error| error.to_string())
            }
            Err(why) => Err(why),
        };

        let shown = |compared: jobs::Comparison| Comparison {
            is_new: saved.is_none(),
            is_without_data: compared.is_without_data(),
            needs: is_too_short.then_some(needed),
            counts: compared.counts,
            alerts: compared.alerts,
            remark: compared.remark,
            plots: compared.plots,
            groups: self.form.all(GROUP).map(str::to_owned).collect(),
            zone: TimeZone::get(self.form.get("zone")).unwrap_or(TimeZone::UTC),
        };
        TrialResult { data: name, outcome: outcome.map(shown) }
    }
}
