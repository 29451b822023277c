//! Implements [`Membership`] for a member of a cluster.

use super::{Member, join, placement, shards};
use crate::error::ChangeError;
use crate::error::{Error, WriteError};
use crate::host::Host;
use crate::membership::{Membership, WriteTarget};
use crate::router::Lanes;
use crate::wire::{Applied, Settled};
use bytes::Bytes;
use catalog::Command;
use cluster::raft::Group;
use cluster::{Carrier, MemberId, Topic};
use futures::FutureExt;
use futures::future::BoxFuture;
use status::MemberVersion;
use status::{ClusterError, ClusterStatus, MemberView};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use store::Position;

/// Time without quorum after startup before users are admitted based on the local catalog.
const STARTUP_QUORUM_TIMEOUT: Duration = Duration::from_secs(10);

/// Longest wait for deliveries in flight before the member continues in isolation. Writes wait meanwhile.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);

impl Membership for Member {
    fn begin(self: Arc<Self>) -> Result<(), Error> {
        let host = &self.host;
        for sender in &self.senders {
            let (sender, member) = (sender.clone(), self.clone());
            let write_target = member.write_target.subscribe();
            host.spawn(async move { sender.run(&member, write_target).await });
        }
        host.spawn(join::join_cluster(Arc::downgrade(&self), host.options.server.cluster_id.clone()));
        host.spawn(shards::reconcile_replicas(self.clone()));
        host.spawn(shards::track_addresses(self.clone()));
        host.spawn(placement::place(self.clone()));
        host.spawn(join::monitor_quorum(self.clone()));
        Ok(())
    }

    fn change(&self, command: Command) -> BoxFuture<'_, Result<Applied, ChangeError>> {
        async move { Member::change(self, &command).await }.boxed()
    }

    fn propose_until_applied(&self, command: Command) -> BoxFuture<'_, Result<Applied, String>> {
        async move { Member::propose_until_applied(self, &command).await }.boxed()
    }

    fn settle(&self, index: u64, wanted: Settled) -> BoxFuture<'_, bool> {
        self.settle_all(index, wanted).boxed()
    }

    /// Sends the points to their shard leaders and waits until all are committed.
    fn write(
        &self,
        lanes: Lanes,
        identity: Option<(u64, u64)>,
    ) -> BoxFuture<'_, Result<Option<Position>, WriteError>> {
        async move {
            let (clock, limit) = (self.host.recovery.clock.now(), self.host.options.write_timeout);
            let sent: Vec<_> = lanes
                .into_iter()
                .map(|(shard, runs)| (shard, self.senders[shard as usize].send(clock, runs, identity)))
                .collect();
            let deadline = tokio::time::Instant::now() + limit;
            for (shard, ack) in sent {
                match tokio::time::timeout_at(deadline, ack).await {
                    Ok(Ok(ack)) => ack?,
                    Ok(Err(_)) => {
                        return Err(WriteError::Unconfirmed(limit, "the server is stopping".into()));
                    }
                    Err(_) => return Err(WriteError::Unconfirmed(limit, self.explain_timeout(shard))),
                }
            }
            Ok(None)
        }
        .boxed()
    }

    fn ready(&self, limit: Duration) -> BoxFuture<'_, Result<(), String>> {
        async move {
            let begun = tokio::time::Instant::now();
            if self.wait_current(limit).await {
                let mut backfill_done = self.backfill_done.subscribe();
                let waited = tokio::time::timeout_at(
                    begun + limit,
                    backfill_done.wait_for(|backfill_done| *backfill_done),
                );
                return waited.await.map(drop).map_err(|_| {
                    "another member is backfilling the points that it accepted while isolated".into()
                });
            }
            Err(Member::no_quorum(self)
                .unwrap_or_else(|| "this member is catching up with the others".into()))
        }
        .boxed()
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
        let catalog = self.replicated().catalog.read_recursive();
        let live =
            catalog.members().filter(|one| one.id != self.me() && one.status == catalog::MemberStatus::Alive);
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
    ) -> BoxFuture<'_, Result<Bytes, String>> {
        let response = self.carrier().call(to, topic, request, limit);
        async { response.await.map_err(|error| error.to_string()) }.boxed()
    }

    fn local_status(&self) -> ClusterStatus {
        Member::local_status(self)
    }

    fn status(&self) -> BoxFuture<'_, ClusterStatus> {
        Member::status(self).boxed()
    }

    fn add_member<'a>(&'a self, address: &'a str) -> BoxFuture<'a, Result<MemberView, ClusterError>> {
        Member::add_member(self, address).boxed()
    }

    fn remove_member<'a>(&'a self, id_or_name: &'a str) -> BoxFuture<'a, Result<(), ClusterError>> {
        Member::remove_member(self, id_or_name).boxed()
    }

    fn hand_over<'a>(
        &'a self,
        shard: Option<u32>,
        to: Option<&'a str>,
    ) -> BoxFuture<'a, Result<(), ClusterError>> {
        Member::hand_over(self, shard, to).boxed()
    }

    fn reachable(&self) -> Vec<String> {
        let catalog = self.replicated().catalog.read_recursive();
        let others = catalog.members().filter(|member| member.id != self.me() && self.is_seen(member.id));
        others.map(|member| member.name.to_string()).collect()
    }

    fn member_versions(&self) -> Vec<MemberVersion> {
        self.versions()
    }

    fn lost(&self) -> Option<Duration> {
        self.lost.lock().map(|since| since.elapsed())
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

    fn backfill<'a>(
        &'a self,
        from: &'a Host,
        shard: u32,
        entries: RangeInclusive<u64>,
    ) -> BoxFuture<'a, Result<u64, String>> {
        Member::backfill(self, from, shard, entries).boxed()
    }

    fn reload(&self) -> Result<(), String> {
        self.network.reload().map_err(|error| error.to_string())
    }

    fn leave(&self, limit: Duration) -> BoxFuture<'_, ()> {
        self.transfer_all_leadership(limit).boxed()
    }

    fn ended(&self) -> BoxFuture<'_, String> {
        async {
            let mut ended = self.ended.subscribe();
            let why = ended.wait_for(Option::is_some).await.ok().and_then(|why| why.clone());
            why.unwrap_or_default()
        }
        .boxed()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        async {
            self.end("the server is stopping".to_owned());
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
