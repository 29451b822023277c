//! Silences, acknowledgements and received alerts, as the API changes them.

use crate::engine::Engine;
use crate::error::TaskError;
use alert_types::SilenceSpec;
use alert_types::silence::Silence;
use alerting::record::SelectedAlert;
use catalog::{Command, User};
use member::batches::command_parts;
use member::host::SETTLE_TIMEOUT;
use member::wire::SettleStage;
use model::{Event, Time};
use std::sync::Arc;

impl Engine {
    /// Defines a silence, in place of an earlier one with its id.
    pub async fn put_silence(&self, silence: SilenceSpec, user: Option<&User>) -> Result<(), TaskError> {
        // The command also deletes the silences that expired long before this time.
        let now = self.options().clock.wall.read().earliest;
        let size = tokio::task::block_in_place(|| Silence::new(silence.clone()))
            .map_err(TaskError::invalid)?
            .matcher_size();
        self.propose_on_call(Command::PutSilence { silence, size, now }, user).await
    }

    /// Ends a silence, or removes one that has expired. A missing one is no error.
    pub async fn end_silence(&self, id: &str, user: Option<&User>) -> Result<(), TaskError> {
        self.propose_on_call(Command::EndSilence { id: id.into(), now: self.now() }, user).await
    }

    /// Acknowledges alerts.
    pub async fn acknowledge(
        &self,
        alerts: Vec<SelectedAlert>,
        author: String,
        comment: String,
        user: Option<&User>,
    ) -> Result<(), TaskError> {
        self.propose_on_call(Command::AcknowledgeSelected { alerts, author, comment, now: self.now() }, user)
            .await
    }

    /// Resolves alerts and resets their nodes.
    pub async fn resolve(
        &self,
        alerts: Vec<SelectedAlert>,
        author: String,
        comment: String,
    ) -> Result<(), TaskError> {
        if self.no_quorum().is_none() {
            // Repeated events are published with a delay, and would fire the alerts again.
            let applied = self.catalog().applied();
            let _ =
                tokio::time::timeout(SETTLE_TIMEOUT, self.membership.settle(applied, SettleStage::Published))
                    .await;
        }
        let limits = self.host.replicated.outbox_limits();
        let command = Command::ResolveSelected { alerts, author, comment, now: self.now(), limits };
        self.enforce(command).await.map(drop)
    }

    /// Whether another program's report of an alert with these times resolves it.
    pub fn is_recovery(&self, id: &str, start: Option<Time>, end: Time) -> bool {
        let isolated = self.isolated_engine().filter(|_| self.membership.lost().is_some());
        notifier::renewal::is_recovery(&isolated.as_deref().unwrap_or(self).host, id, start, end)
    }

    /// Accepts alerts from another program. Each fires until its expiry time, unless it is renewed. If there is no capacity
    /// for the new ones, the others are still renewed or resolved.
    pub async fn receive_alerts(&self, alerts: Vec<(Arc<Event>, Time)>) -> Result<(), TaskError> {
        let isolated = self.isolated_engine().filter(|_| self.membership.lost().is_some());
        let engine = isolated.as_deref().unwrap_or(self);
        if notifier::renewal::renew(&engine.host, &*engine.membership, &alerts).await {
            return Ok(());
        }

        let receive = async |alerts| {
            let limits = engine.host.replicated.outbox_limits();
            engine.propose(Command::ReceiveAlerts { alerts, now: engine.now(), limits }).await.map(drop)
        };

        let mut result = Ok(());
        for alerts in command_parts(alerts, |(event, _)| event) {
            match receive(alerts.clone()).await {
                Err(rejected @ TaskError::Invalid(_)) => {
                    let (known, mut new): (Vec<_>, Vec<_>) = alerts
                        .into_iter()
                        .partition(|(event, _)| engine.catalog().deadline(&event.state.id).is_some());
                    receive(known).await?;

                    // These alerts are proposed separately, because their reserve may be full too.
                    new.retain(|(event, _)| engine.catalog().alerting().is_of_small_rule(event));
                    if !new.is_empty() {
                        match receive(new).await {
                            Ok(()) | Err(TaskError::Invalid(_)) => {}
                            Err(error) => return Err(error),
                        }
                    }
                    result = Err(rejected);
                }
                other => other?,
            }
        }
        result
    }

    /// When a received alert expires unless it is renewed. A restart loses the latest renewals, and suspends the expiry.
    pub fn expiry_of(&self, catalog: &catalog::Catalog, id: &str) -> Option<Time> {
        let deadline = self.host.replicated.leases.deadline(catalog, id)?;
        let now = self.now();
        Some(if deadline > now { deadline } else { now + member::leases::TERM_MAX })
    }

    /// The events that the latest points of firing alerts would cause.
    pub async fn latest_values(&self, alerts: Vec<alerting::Alert>) -> alerting::plan::LatestValues {
        notifier::latest::fetch(&self.host, &*self.membership, alerts).await
    }

    /// Withdraws acknowledgements.
    pub async fn unacknowledge(
        &self,
        alerts: &[SelectedAlert],
        user: Option<&User>,
    ) -> Result<(), TaskError> {
        let command = Command::UnacknowledgeSelected { alerts: alerts.to_vec(), now: self.now() };
        self.propose_on_call(command, user).await
    }
}
