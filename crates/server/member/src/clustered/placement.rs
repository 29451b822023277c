//! Work of the control group's leader: it marks members as up or down, places the shards, and chooses the
//! voters of the control group.

use super::Member;
use super::voters::{prepare_successor, would_have_quorum};
use catalog::{Command, MemberStatus};
use cluster::MemberId;
use cluster::placement::{self, Candidate, Place};
use cluster::raft::Status;
use limits::{Failure, transient};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Timeout for a learner to catch up, or for a leader transfer. Catching up continues afterwards. Failure detection and
/// placement are blocked during the wait.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(3);

/// Time that a new leader gives gossip to report a member, before it marks that member as down.
const GOSSIP_GRACE_PERIOD: Duration = Duration::from_secs(5);

/// Reconciles the cluster while this member leads the control group.
pub async fn place(member: Arc<Member>) {
    let mut since: Option<(u64, Instant)> = None;
    let mut defined = member.replicated().defined.subscribe();
    let mut seen = member.network.changes();
    loop {
        let status = member.control.status();
        if status.leads() {
            let begun = match since {
                Some((term, begun)) if term == status.term => begun,
                _ => Instant::now(),
            };
            since = Some((status.term, begun));
            member.yield_if_witness(&member.control).await;

            if let Err(why) = member.reconcile(&status, begun).await {
                tracing::debug!(%why, "cannot reconcile the cluster; retrying");
            }
        }

        tokio::select! {
            () = limits::pulse(POLL_INTERVAL) => continue,
            _ = defined.changed() => {}
            _ = seen.changed() => {}
        }

        // Debounce: one change often triggers more.
        tokio::time::sleep(POLL_INTERVAL / 10).await;
    }
}

impl Member {
    async fn reconcile(&self, status: &Status, since: Instant) -> Result<(), Failure> {
        self.update_statuses(since).await?;
        self.choose_voters(status).await?;
        self.place_shards().await
    }

    async fn update_statuses(&self, since: Instant) -> Result<(), Failure> {
        let seen = self.network.seen();
        let mut changes = Vec::new();
        for member in self.catalog().members() {
            let gossiped = seen.iter().find(|seen| seen.about.id == member.id);
            let alive = self.is_seen(member.id);
            // Gossip may not have discovered the member yet.
            let gone = !alive && (gossiped.is_some() || since.elapsed() >= GOSSIP_GRACE_PERIOD);
            match member.status {
                MemberStatus::Alive if gone => changes.push((member.id, MemberStatus::Down)),
                MemberStatus::Down if alive => changes.push((member.id, MemberStatus::Alive)),
                _ => {}
            }
        }

        for (id, status) in changes {
            self.check_clock().await;
            let now = self.host.recovery.clock.wall();
            self.propose_as_leader(&Command::SetMemberStatus { id, status, now }).await?;
            tracing::info!(
                member = self.name_of(id),
                status = status.name(),
                "a member's status has changed"
            );
        }
        Ok(())
    }

    /// Placement candidates. A member that is down keeps its replicas for a while, because it usually returns.
    fn candidates(&self) -> Vec<Candidate> {
        let grace_period = i64::try_from(self.options.replace_after.as_nanos()).unwrap_or(i64::MAX);
        let catalog = self.catalog();
        let candidate = |member: &catalog::Member| {
            let alive = match member.status {
                MemberStatus::Alive => true,
                MemberStatus::Down => {
                    self.host.recovery.clock.wall().saturating_sub(member.status_since) < grace_period
                }
                MemberStatus::Leaving => false,
            };
            Candidate { id: member.id, alive, weight: 1, witness: member.is_witness() }
        };
        catalog.members().map(candidate).collect()
    }

    pub(super) fn wanted_voters(&self, control: &Status) -> BTreeSet<MemberId> {
        placement::control_voters(&self.candidates(), &control.voters, catalog::CONTROL_VOTERS_MAX)
    }

    fn places(&self) -> Vec<Place> {
        self.catalog().places().map(|(_, place)| (place.replicas.clone(), place.leader)).collect()
    }

    /// The placement that follows from the current members. `None` before the first one.
    pub(super) fn wanted_places(&self) -> Option<Vec<Place>> {
        let catalog = self.catalog();
        let cluster = catalog.cluster()?;
        let current = self.places();
        let place =
            || placement::place(cluster.shards, cluster.replication as usize, &self.candidates(), &current);
        (!current.is_empty()).then(place)
    }

    async fn choose_voters(&self, status: &Status) -> Result<(), Failure> {
        let wanted = self.wanted_voters(status);
        let members: BTreeSet<MemberId> = self.catalog().members().map(|member| member.id).collect();
        let present = |id: &&MemberId| self.is_seen(**id);

        let known: BTreeSet<MemberId> = status.voters.union(&status.learners).copied().collect();
        for &id in members.difference(&known).filter(present) {
            self.control.add_learner(id, CATCH_UP_TIMEOUT).await.map_err(Failure::transient)?;
            tracing::info!(member = self.name_of(id), "a member has caught up with the control group");
        }

        if would_have_quorum(&self.control, &wanted)
            && !status.has_voters(&wanted)
            && wanted.iter().all(|id| known.contains(id) || self.is_seen(*id))
        {
            if !wanted.contains(&self.me()) {
                // The next leader removes this member.
                let next = prepare_successor(self, &self.control, &wanted).await?;
                return self.control.hand_over(next, CATCH_UP_TIMEOUT).await.map_err(Failure::transient);
            }

            self.control.set_voters(wanted.clone()).await.map_err(Failure::transient)?;
            let names: Vec<String> = wanted.iter().map(|id| self.name_of(*id)).collect();
            tracing::info!(voters = names.join(", "), "the voters of the control group have changed");

            // Demoted voters that remain members become learners.
            for &id in members.difference(&wanted).filter(present) {
                self.control.add_learner(id, CATCH_UP_TIMEOUT).await.map_err(Failure::transient)?;
            }
        }

        for &id in status.learners.difference(&members) {
            self.control.remove_learner(id).await.map_err(Failure::transient)?;
        }
        Ok(())
    }

    async fn place_shards(&self) -> Result<(), Failure> {
        let (epoch, current, wanted) = {
            let catalog = self.catalog();
            let Some(cluster) = catalog.cluster() else { return Ok(()) };
            // One member, which may already have data, bootstraps each group; the others are added later.
            let first = || (0..cluster.shards).map(|_| (vec![self.me()], self.me())).collect();
            (cluster.epoch, self.places(), self.wanted_places().unwrap_or_else(first))
        };

        if wanted == current || wanted.iter().any(|(replicas, _)| replicas.is_empty()) {
            return Ok(());
        }

        self.propose_as_leader(&Command::Place { epoch, shards: wanted }).await?;
        tracing::info!(epoch = epoch + 1, "updated the shard placement");
        Ok(())
    }

    /// Proposes without forwarding. If leadership was lost, the next leader makes the change.
    pub(super) async fn propose_as_leader(&self, command: &Command) -> Result<(), Failure> {
        use crate::wire::ProposeResponse;
        let bytes = command.encode(self.catalog().encoding());
        match self.propose_here(self.me(), bytes.into()).await {
            ProposeResponse::Done(done) => done.map(drop).map_err(Failure::Permanent),
            other => Err(transient!("{other:?}")),
        }
    }
}
