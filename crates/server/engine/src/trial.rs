//! A trial: the cluster runs beside another server, and causes no side effects (`docs/internals/alerting.md`).

use crate::engine::Engine;
use crate::error::TaskError;
use alerting::Trial;
use alerting::record::Origin;
use alerting::scripts::task_of_topic;
use catalog::Command;
use handler::trial::{SideEffectKind, WithheldEffects};
use limits::{Backoff, Failure, transient};
use member::wire::SettleStage;
use model::{EventState, Level, Name};
use status::Problem;
use status::problems::format::warning;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Weak;
use std::time::Duration;

/// Longest wait of a definition for a new cluster to raise its version.
const VERSION_TIMEOUT: Duration = Duration::from_secs(10);

/// The alerts at the end of a trial. An alert counts once in each of its topics.
#[derive(Debug, Default)]
pub struct Cutover {
    /// Alerts that fire on both servers at the same level.
    pub same: usize,
    /// Alerts that fire here, and on the other server at another level or not at all.
    pub different: usize,
    /// Alerts that fire only on the other server.
    pub foreign: usize,
    /// The other server's topics with firing alerts that this cluster lacks. Nobody sends their recoveries.
    pub unknown_topics: Vec<String>,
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
    /// The side effects that all members have withheld, and the names of the members that did not respond.
    pub async fn withheld(&self) -> (BTreeMap<SideEffectKind, WithheldEffects>, Vec<String>) {
        inspect::trial::withheld(&self.host, &*self.membership).await
    }

    /// Whether the configuration asks for a trial, and the catalog has yet to decide.
    fn awaits_trial(&self) -> bool {
        self.options().trial && self.options().isolated.is_none() && self.catalog().trial() == Trial::None
    }

    /// Returns true if no heartbeat may be sent, and records it then. It would hide an outage of the server that notifies.
    pub fn withholds_heartbeat(&self) -> bool {
        let describe = || (self.options().server.hostname.clone(), "a heartbeat".to_owned());
        (self.awaits_trial() && !self.catalog().may_notify())
            || self.deliverer.gate().withholds(SideEffectKind::Heartbeat, describe)
    }

    /// Must precede every definition, which would make the cluster live.
    pub(crate) async fn begin_trial(&self) -> Result<(), Failure> {
        // A live cluster must not wait for its upgrade.
        if !self.awaits_trial() || (self.catalog().is_outdated() && self.catalog().may_notify()) {
            return Ok(());
        }

        let mut applied = self.host.replicated.applied.subscribe();
        let is_raised = async { while self.catalog().is_outdated() && applied.changed().await.is_ok() {} };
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
        for (_, state) in shown.iter_mut() {
            state.details = String::new();
        }

        self.follow_renames(&mut shown);
        let mut cutover = self.preview_cutover(&shown)?;
        let index = self.propose(Command::EndTrial { shown, now: self.now() }).await?.index;
        self.membership.settle(index, SettleStage::InForce).await;
        cutover.unconfirmed = inspect::trial::still_withholding(&self.host, &*self.membership).await;
        tracing::info!(cutover.same, cutover.different, cutover.foreign, "the trial has ended");
        Ok(cutover)
    }

    /// An edit that only this cluster has got may have renumbered a task's alert nodes. Its old names are unknown here then.
    fn follow_renames(&self, shown: &mut [(Name, EventState)]) {
        let catalog = self.catalog();
        let unknown = shown.iter().filter(|(topic, _)| catalog.topic(topic).is_none());
        let edited: BTreeSet<String> =
            unknown.filter_map(|(topic, _)| task_of_topic(topic).map(str::to_owned)).collect();
        for (topic, _) in shown {
            if task_of_topic(topic).is_some_and(|task| edited.contains(task)) {
                *topic = catalog.alerting().scripts.renames.present_name(topic, 0);
            }
        }
    }

    fn preview_cutover(&self, shown: &[(Name, EventState)]) -> Result<Cutover, TaskError> {
        let catalog = self.catalog();
        match catalog.trial() {
            Trial::Running { .. } => {}
            Trial::None | Trial::Declined => {
                return Err(TaskError::invalid("this cluster is live, and has had no trial"));
            }
            Trial::Ended { .. } => return Err(TaskError::invalid("the trial has already ended")),
        }

        let levels: BTreeMap<(&str, &str), Level> =
            shown.iter().map(|(topic, state)| ((&**topic, &*state.id), state.level)).collect();
        let mut cutover = Cutover::default();
        for (name, topic) in catalog.topics() {
            for alert in topic.latest().filter(|alert| alert.is_firing()) {
                match levels.get(&(&**name, &*alert.state.id)) {
                    Some(level) if *level == alert.level() => cutover.same += 1,
                    None if alert.origin == Origin::Imported => {}
                    _ => cutover.different += 1,
                }
            }
        }

        let is_foreign = |(topic, id): &&(&str, &str)| {
            catalog.topic(topic).is_some() && catalog.alerting().topics.level(topic, id) == Level::Ok
        };
        cutover.foreign = levels.keys().filter(is_foreign).count();

        let topics: BTreeSet<&str> = levels.keys().map(|(topic, _)| *topic).collect();
        cutover.unknown_topics =
            topics.into_iter().filter(|topic| catalog.topic(topic).is_none()).map(str::to_owned).collect();
        Ok(cutover)
    }

    pub fn trial_problem(&self) -> Option<Problem> {
        let trial = self.catalog().trial();
        let (what, advice) = if trial.is_running() {
            (
                "this is a trial: no notification is sent, and tasks have no side effects".to_owned(),
                "compare with kapacitorctl compare, then go live with kapacitorctl trial end",
            )
        } else if self.options().trial && (trial != Trial::None || self.catalog().may_notify()) {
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
        Some(warning(what, advice))
    }
}
