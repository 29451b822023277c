//! Silences and acknowledgements without quorum. The isolated engine applies them immediately, and keeps them in a journal until
//! the rejoin has repeated them in the cluster.

use crate::{Engine, Isolator};
use alerting::record::SelectedAlert;
use catalog::{Catalog, Command, User};
use limits::Failure;
use member::wire::{self, AppliedCommand};
use model::Name;
use status::ClusterError;
use std::time::{Duration, Instant};
use store::{Batch, Family};
use tokio::task::block_in_place;

/// Followed by the index of the command. A single server does not otherwise use the Raft family.
const JOURNAL: &[u8] = b"on-call/";
/// Longest time that a request waits for a member without quorum to become isolated.
const ISOLATION_TIMEOUT: Duration = Duration::from_secs(20);

/// The user, if the catalog has the account, and the encoded command.
pub type Entry = (Option<Name>, Vec<u8>);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    /// The cluster may still lack acknowledged alerts.
    Backfilling,
    Complete,
}

impl<E: Engine> Isolator<E> {
    /// Waits until this member can accept silences and acknowledgements: it is up to date, or isolated.
    ///
    /// A proxy has chosen this member because it had quorum. A request that `is_proxied` therefore fails if the member is cut
    /// off while it waits and the proxy has moved on, so that its retry reaches the majority.
    pub async fn ready_for_on_call(&self, is_proxied: bool) -> Result<(), ClusterError> {
        if self.is_isolated() {
            return Ok(());
        }

        let isolates_after = self.host.options.isolation.as_ref().and_then(|isolation| isolation.after);
        let will_isolate = isolates_after.is_some_and(|after| after < ISOLATION_TIMEOUT);

        let with_quorum = async {
            match self.membership.linearizable().await {
                Err(_) if will_isolate => self.membership.linearizable().await,
                result => result,
            }
        };

        tokio::select! {
            biased;
            _ = self.wait_isolated() => {}
            result = with_quorum => return result,
        }

        // Half of the wait for the isolation is enough for a proxy's checks. It keeps using a member only if no other has quorum.
        let is_in_use = self.last_proxied.lock().elapsed() < isolates_after.unwrap_or_default() / 2;
        if is_proxied && !is_in_use && self.has_partial_view() {
            return Err(ClusterError::Unavailable("this member has just lost quorum: try again".to_owned()));
        }
        Ok(())
    }

    /// Notes that a proxy has chosen this member, for [`Self::ready_for_on_call`].
    pub fn note_proxied_request(&self) {
        *self.last_proxied.lock() = Instant::now();
    }

    /// Makes the change of a user on call through `propose`. A nested engine also keeps it for the rejoin.
    pub async fn propose_on_call<Error: From<Failure>, Proposal>(
        &self,
        command: Command,
        user: Option<&User>,
        propose: impl FnOnce(Command) -> Proposal,
    ) -> Result<(), Error>
    where
        Proposal: Future<Output = Result<AppliedCommand, Error>>,
    {
        let encoded = command.encode(self.catalog().encoding());
        if self.host.options.isolated.is_none() {
            return propose(command).await.map(drop);
        }

        // Only the provider of an external account knows its permissions.
        let user =
            user.filter(|user| self.catalog().user(&user.name).is_some_and(|own| own.hash == user.hash));
        let entry: Entry = (user.map(|user| user.name.clone()), encoded);

        let cluster = self.on_call.lock().await;
        if let Some(cluster) = &*cluster {
            cluster.change(command.clone()).await?;
            return propose(command).await.map(drop);
        }

        let index = propose(command).await?.index;
        let mut batch = Batch::new();
        batch.put(Family::Raft, [JOURNAL, &index.to_be_bytes()].concat(), wire::encode(&entry));
        Ok(block_in_place(|| self.host.recovery.state.write(&batch, true)).map_err(Failure::transient)?)
    }

    /// Repeats the changes of the isolated engine in the cluster, in order.
    pub(super) async fn merge_on_call(&self, isolated: &Self, phase: Phase) -> Result<(), Failure> {
        let mut cluster = isolated.on_call.lock().await;
        let state = &isolated.host.recovery.state;
        let mut journal = Vec::new();
        state
            .scan(Family::Raft, JOURNAL, |key, value| journal.push((key.to_vec(), value.to_vec())))
            .map_err(Failure::transient)?;

        for (key, value) in journal {
            let (user, command): Entry = wire::decode(&value)?;
            let command = Command::decode(&command).map_err(Failure::permanent)?;
            let is_silence = matches!(command, Command::PutSilence { .. } | Command::EndSilence { .. });

            let result = self.repeat(isolated, command, user.as_deref()).await;
            if is_silence || phase == Phase::Complete {
                if let Err(why) = result {
                    tracing::warn!(service = "audit", user = user.as_deref(), %why, "discarded a silence or an acknowledgement from the isolation");
                }
                block_in_place(|| state.delete_prefix(Family::Raft, &key, true))
                    .map_err(Failure::transient)?;
            }
        }

        *cluster = (phase == Phase::Complete).then(|| self.membership.clone());
        Ok(())
    }

    async fn repeat(&self, isolated: &Self, mut command: Command, user: Option<&str>) -> Result<(), Failure> {
        if user.is_some_and(|name| !self.catalog().user(name).is_some_and(|user| user.is_on_call())) {
            return Err(Failure::permanent("the user no longer has the permission"));
        }
        if let Command::AcknowledgeSelected { alerts, .. } = &mut command {
            for alert in alerts.iter_mut() {
                follow_down(alert, &isolated.catalog());
            }
            alerts.retain(|alert| still_applies(alert, &isolated.catalog(), &self.catalog()));
        }
        self.membership.propose_until_applied(command).await.map(drop)
    }
}

/// An acknowledgement follows its alert to a lower level.
fn follow_down(selected: &mut SelectedAlert, isolated: &Catalog) {
    if let Some(task) = &selected.task
        && let Some(alert) = isolated.alerting().topics.alert(&selected.topic, &selected.id, task)
    {
        selected.level = selected.level.min(alert.level());
    }
}

/// False if the acknowledged level has ended on either side, even if the alert has reached it again.
fn still_applies(selected: &SelectedAlert, isolated: &Catalog, cluster: &Catalog) -> bool {
    let [mut in_isolation, mut in_cluster] = [isolated, cluster].map(|side| {
        side.alerting()
            .topics
            .with_id(&selected.topic, &selected.id)
            .iter()
            .filter(|alert| selected.is(alert))
    });
    // In the time of the events, which can be far behind the clock.
    let acknowledged = in_isolation.find_map(|alert| {
        let delay = alert.ack.as_ref()?.time.saturating_sub(alert.phase.since).max(0);
        Some(alert.phase.event_time.saturating_add(delay))
    });
    in_cluster.any(|alert| Some(alert.phase.event_time) <= acknowledged)
}
