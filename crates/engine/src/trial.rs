//! A trial: the cluster runs beside another server, and causes no side effects (`docs/internals/alerting.md`).

use crate::engine::Engine;
use crate::error::TaskError;
use alerting::Trial;
use catalog::Command;
use limits::{Backoff, Failure, transient};
use member::wire::Settled;
use model::{EventState, Level, Name};
use status::{Problem, Severity};
use std::sync::Weak;
use std::time::Duration;

/// The cluster version that has trials.
const VERSION: u32 = 4;

/// Longest wait of a definition for a new cluster to reach that version.
const VERSION_TIMEOUT: Duration = Duration::from_secs(10);

/// The alerts at the end of a trial. An alert counts once in each of its topics.
#[derive(Debug, Default)]
pub struct Cutover {
    /// They fire on both servers at the same level.
    pub same: usize,
    /// They fire here, and on the other server at another level or not at all.
    pub different: usize,
    /// They fire only on the other server.
    pub foreign: usize,
    /// The members that may still withhold side effects.
    pub unconfirmed: Vec<String>,
}

/// Begins the trial that the configuration asks for, so that it also holds for members without that setting.
pub(crate) async fn begin_when_possible(engine: Weak<Engine>) {
    let mut backoff = Backoff::millis(100, 5000);
    while let Some(engine) = engine.upgrade() {
        if engine.begin_trial().await.is_ok() {
            if let Some(problem) = engine.trial_problem() {
                tracing::warn!(advice = problem.advice, "{}", problem.what);
            }
            return;
        }
        drop(engine);
        tokio::time::sleep(backoff.fail()).await;
    }
}

impl Engine {
    /// Whether the configuration asks for a trial, and the catalog has yet to decide.
    fn awaits_trial(&self) -> bool {
        self.options().trial && self.options().provisional.is_none() && self.catalog().may_begin_trial()
    }

    /// Returns true if no heartbeat may be sent, and records it then. It would hide an outage of the server that notifies.
    pub fn withholds_heartbeat(&self) -> bool {
        let describe = || (self.options().server.hostname.clone(), "a heartbeat".to_owned());
        self.awaits_trial() || self.deliverer.gate().withholds(handler::trial::Kind::Heartbeat, describe)
    }

    /// Must precede every definition, which would make the cluster live.
    pub(crate) async fn begin_trial(&self) -> Result<(), Failure> {
        if !self.awaits_trial() {
            return Ok(());
        }
        let mut applied = self.host.replicated.applied.subscribe();
        let is_raised =
            async { while self.catalog().version() < VERSION && applied.changed().await.is_ok() {} };
        if tokio::time::timeout(VERSION_TIMEOUT, is_raised).await.is_err() {
            return Err(transient!(
                "the trial has not begun, because the cluster has not formed or has an earlier release; see kapacitorctl status"
            ));
        }
        self.membership.change(Command::BeginTrial { now: self.now() }).await.map(drop)
    }

    /// `shown` are the topics and states of the other server's alerts, which its receivers have got.
    pub async fn end_trial(&self, mut shown: Vec<(Name, EventState)>) -> Result<Cutover, TaskError> {
        shown.retain(|(_, state)| state.level != Level::Ok);
        // Most of the size, and only for display until the alert's next event.
        shown.iter_mut().for_each(|(_, state)| state.details = String::new());
        let mut cutover = self.preview_cutover(&shown)?;
        let index = self.propose(Command::EndTrial { shown, now: self.now() }).await?.index;
        let are_confirmed = self.membership.settle(index, Settled::InForce).await;
        let (reachable, me) = (self.membership.reachable(), self.host.replicated.me);
        let catalog = self.catalog();
        let others = catalog.members().filter(|member| member.id != me).map(|member| member.name.to_string());
        cutover.unconfirmed = others.filter(|name| !are_confirmed || !reachable.contains(name)).collect();
        tracing::info!(cutover.same, cutover.different, cutover.foreign, "the trial has ended");
        Ok(cutover)
    }

    fn preview_cutover(&self, shown: &[(Name, EventState)]) -> Result<Cutover, TaskError> {
        let catalog = self.catalog();
        match catalog.trial() {
            Trial::Running { .. } => {}
            Trial::None => return Err(TaskError::invalid("this cluster is live, and has had no trial")),
            Trial::Ended { .. } => return Err(TaskError::invalid("the trial has already ended")),
        }
        let ours = |topic: &Name, id: &str| catalog.alerting().topics.level(topic, id);
        let same = shown.iter().filter(|(topic, state)| ours(topic, &state.id) == state.level).count();
        let foreign = shown.iter().filter(|(topic, state)| ours(topic, &state.id) == Level::Ok).count();
        let firing: usize = catalog.topics().map(|(_, topic)| topic.events(Level::Info).count()).sum();
        Ok(Cutover { same, different: firing.saturating_sub(same), foreign, unconfirmed: Vec::new() })
    }

    pub fn trial_problem(&self) -> Option<Problem> {
        let trial = self.catalog().trial();
        let (what, advice) = if trial.is_running() {
            (
                "this is a trial: no notification is sent, and tasks have no side effects".to_owned(),
                "compare with kapacitorctl compare, then go live with kapacitorctl trial end",
            )
        } else if self.options().trial && !self.awaits_trial() {
            (
                format!(
                    "the trial setting of {} has no effect: this cluster is live",
                    self.options().server.hostname
                ),
                "remove -trial and [farad] trial, which would begin a trial in an empty data directory",
            )
        } else {
            return None;
        };
        Some(Problem { severity: Severity::Warning, what, advice: advice.to_owned(), subject: None })
    }
}
