//! Implements [`Membership`] for a member of a cluster.

use super::{Member, clocks, compaction, conversion, duties, join, peers, placement, shards};
use crate::error::{Error, WriteError};
use crate::membership::{Commit, Membership, WriteTarget};
use crate::router::{Lanes, Points};
use crate::wire::{AppliedCommand, SettleStage};
use bytes::Bytes;
use catalog::{Command, Encoding};
use cluster::raft::Group;
use cluster::{Carrier, MemberId, Topic};
use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use limits::{Failure, transient};
use model::Entry;
use shard::taken::is_loopback;
use status::{ClusterError, ClusterStatus, MemberVersion};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::time::timeout_at;

/// Time without quorum after startup before users are admitted based on the local catalog.
const STARTUP_QUORUM_TIMEOUT: Duration = Duration::from_secs(10);

/// Longest wait for deliveries in flight before the member continues in isolation. Writes wait meanwhile.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);

impl Membership for Member {
    fn begin(self: Arc<Self>) -> Result<(), Error> {
        let host = &self.host;
        for sender in &self.senders {
            let sender = sender.clone();
            let member = self.clone();
            let write_target = member.write_target.subscribe();
            host.spawn(async move { sender.run(&member, write_target).await });
        }

        for sender in &self.loopback_senders {
            let sender = sender.clone();
            let member = self.clone();
            host.spawn(async move { sender.run_to_cluster(&member).await });
        }

        host.spawn(join::join_cluster(Arc::downgrade(&self), host.options.server.cluster_id.clone()));
        host.spawn(shards::reconcile_replicas(self.clone()));
        host.spawn(shards::track_addresses(self.clone()));
        host.spawn(placement::place(self.clone()));
        host.spawn(peers::probe_all(self.clone()));
        host.spawn(clocks::follow_majority(self.clone()));
        host.spawn(duties::reassign(self.clone()));
        host.spawn(compaction::run(self.clone()));
        host.spawn(conversion::run(self.clone()));
        host.spawn(join::monitor_quorum(self.clone()));
        host.spawn(join::monitor_isolated_peers(self.clone()));
        host.spawn(super::late::watch_late_deliveries(self.clone()));
        Ok(())
    }

    fn change(&self, command: Command) -> BoxFuture<'_, Result<AppliedCommand, Failure>> {
        async move { Member::change(self, &command).await }.boxed()
    }

    fn propose_until_applied(&self, command: Command) -> BoxFuture<'_, Result<AppliedCommand, Failure>> {
        async move { Member::propose_until_applied(self, &command).await }.boxed()
    }

    fn settle(&self, index: u64, wanted: SettleStage) -> BoxFuture<'_, bool> {
        self.settle_all(index, wanted).boxed()
    }

    /// Sends the points to the leaders of their shards.
    fn write(&self, points: Points, identity: Option<(u64, u64)>) -> Vec<(u32, Commit)> {
        let Points { lanes, directories, mut named, is_windowed } = points;
        let clock = self.host.recovery.clock.now();
        let limit = self.host.options.write_timeout;

        // The other shards keep working, and the client need not wait for one that cannot respond.
        let is_routed = !*self.isolated.borrow();
        let (lost, lanes): (Lanes, Lanes) =
            lanes.into_iter().partition(|(shard, _)| is_routed && self.is_lost(*shard));
        let is_from_task = identity.is_some_and(|(sender, _)| is_loopback(sender));
        let senders = if is_from_task { &self.loopback_senders } else { &self.senders };

        let mut commits: Vec<(u32, Commit)> = Vec::with_capacity(lanes.len() + lost.len());
        for (shard, runs) in lanes {
            let directory = directories[shard as usize].clone();
            directory.lock().note_written(&runs, clock);
            let entry =
                Entry { clock, runs, named: named.remove(&shard).unwrap_or_default(), ..Entry::default() };
            let ack = senders[shard as usize].send(directory, entry, identity, is_windowed);
            let stopping = move |_| WriteError::Unconfirmed(limit, "the server is stopping".into());
            let commit = async move { ack.await.map_err(stopping)?.map(|()| None) };
            commits.push((shard, commit.boxed().shared()));
        }

        // Lost shards come last, because their error states that the other shards have accepted their points.
        for (shard, _) in lost {
            commits.push((shard, ready(Err(WriteError::Lost(shard))).boxed().shared()));
        }
        commits
    }

    fn explain_timeout(&self, shard: u32) -> String {
        Member::explain_timeout(self, shard)
    }

    fn ready(&self, limit: Duration) -> BoxFuture<'_, Result<(), Failure>> {
        async move {
            let deadline = tokio::time::Instant::now() + limit;
            let mut current = self.current.subscribe();
            let mut backfill_done = self.backfill_done.subscribe();
            if timeout_at(deadline, current.wait_for(|current| *current)).await.is_err() {
                return Err(Failure::Transient(self.why_not_current()));
            }

            let waited = timeout_at(deadline, backfill_done.wait_for(|done| *done)).await.map(drop);
            waited.map_err(|_| {
                transient!("another member is backfilling the points that it accepted while isolated")
            })
        }
        .boxed()
    }

    fn encoding(&self) -> Encoding {
        self.catalog().encoding()
    }

    fn linearizable(&self) -> BoxFuture<'_, Result<(), ClusterError>> {
        Member::linearizable(self).boxed()
    }

    fn has_caught_up(&self) -> bool {
        self.caught_up.load(Relaxed)
            || self.cluster_id().is_none()
            || self.lost().is_some_and(|lost| lost >= STARTUP_QUORUM_TIMEOUT)
    }

    fn no_quorum(&self) -> Option<String> {
        Member::no_quorum(self)
    }

    fn peers(&self) -> Vec<(MemberId, String)> {
        let catalog = self.catalog();
        let live = catalog
            .members()
            .filter(|member| member.id != self.me() && member.status == catalog::MemberStatus::Alive);
        live.map(|member| (member.id, member.name.to_string())).collect()
    }

    fn save_all(&self) -> BoxFuture<'_, ()> {
        Member::save_all(self).boxed()
    }

    fn send(
        &self,
        to: MemberId,
        topic: Topic,
        request: Bytes,
        limit: Duration,
    ) -> BoxFuture<'_, Result<Bytes, Failure>> {
        let response = self.carrier.call(to, topic, request, limit);
        async { response.await.map_err(Failure::transient) }.boxed()
    }

    fn local_status(&self) -> ClusterStatus {
        Member::local_status(self)
    }

    fn status(&self) -> BoxFuture<'_, ClusterStatus> {
        Member::status(self).boxed()
    }

    fn reachable(&self) -> Vec<String> {
        let catalog = self.catalog();
        let others = catalog.members().filter(|member| member.id != self.me() && self.is_seen(member.id));
        others.map(|member| member.name.to_string()).collect()
    }

    fn is_last_running(&self) -> bool {
        self.catalog().members().all(|member| member.id == self.me() || self.network.is_refusing(member.id))
    }

    fn member_versions(&self) -> Vec<MemberVersion> {
        self.versions()
    }

    fn lost(&self) -> Option<Duration> {
        self.time_without_quorum()
    }

    fn set_write_target(&self, write_target: WriteTarget) {
        self.write_target.send_replace(write_target);
    }

    fn hold_deliveries(&self) -> BoxFuture<'_, ()> {
        async {
            self.replicated().set_delivering(false);
            self.current.send_replace(false);
            self.replicated().finish_deliveries(DRAIN_TIMEOUT).await;
        }
        .boxed()
    }

    fn set_isolated(&self, isolated: bool) {
        self.isolated.send_replace(isolated);
    }

    fn has_terms(&self) -> bool {
        true
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        async {
            self.shut_down("the server is stopping".to_owned());
            self.host.close();
            self.network.close().await;
            futures::future::join_all(self.groups.all().iter().map(Group::stop)).await;
        }
        .boxed()
    }

    fn abort(&self) {
        if let Some(runtime) = self.runtime.lock().take() {
            runtime.shutdown_background();
        }
    }
}
