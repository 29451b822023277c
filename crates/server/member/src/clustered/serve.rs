//! Handles requests from other members.

use super::Member;
use super::replica::GroupReplica;
use super::sender::{not_leading, receive};
use crate::host::SETTLE_TIMEOUT;
use crate::wire::{self, BootstrapCandidate, Join, JoinResponse, Order, SettleStage};
use bytes::Bytes;
use cluster::raft::{Group, Groups};
use cluster::{Frames, MemberId, Receiver, Topic, carrier::kind};
use futures::FutureExt;
use futures::future::BoxFuture;
use futures::stream::{BoxStream, StreamExt};
use limits::{Failure, permanent, transient};
use shard::entry::group;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

/// Extra time for the response to arrive.
const RESPONSE_MARGIN: Duration = Duration::from_millis(500);

/// Capacity of the outgoing acknowledgement queue.
const ACKS_MAX: usize = 256;

/// Serves requests without keeping the member alive.
pub struct Service(pub Weak<Member>);

impl Service {
    /// Returns the member if the caller is authorized.
    fn member(&self, from: MemberId, topic: Topic) -> Result<Arc<Member>, Failure> {
        let member = self.0.upgrade().ok_or_else(|| transient!("the member is stopping"))?;
        member.check_membership(from, topic)?;
        Ok(member)
    }

    /// Whether the caller was removed from a shard's group. A heartbeat must not wait for the catalog's lock.
    fn is_barred(&self, from: MemberId, topic: Topic) -> bool {
        let is_removed = |member: Arc<Member>| {
            member.replicated().catalog.try_read().is_some_and(|catalog| catalog.removed(from).is_some())
        };
        topic.group != 0 && self.0.upgrade().is_some_and(is_removed)
    }
}

impl Receiver for Service {
    fn call(&self, from: MemberId, topic: Topic, body: Bytes) -> BoxFuture<'static, Result<Bytes, String>> {
        let member = self.member(from, topic);
        async move {
            let member = member?;
            match topic.kind {
                kind if Groups::handles(kind) => member.groups.call(from, topic, body).await,
                _ => Ok(member.handle_call(from, topic, &body).await?),
            }
        }
        .boxed()
    }

    fn stream(
        &self,
        from: MemberId,
        topic: Topic,
        received: Frames,
    ) -> BoxFuture<'static, Result<BoxStream<'static, Bytes>, String>> {
        let member = self.member(from, topic);
        let service = Service(self.0.clone());

        // A leader that has missed its own removal would keep its followers through the streams that are open.
        let received =
            received.take_while(move |_| std::future::ready(!service.is_barred(from, topic))).boxed();
        async move {
            let member = member?;
            match topic.kind {
                kind if Groups::handles(kind) => member.groups.stream(from, topic, received).await,
                kind::INGEST => member.ingest(topic.group, received),
                other => {
                    Err(format!("there is no stream of kind {other} here; are all members of one version?"))
                }
            }
        }
        .boxed()
    }

    fn upload(
        &self,
        from: MemberId,
        topic: Topic,
        received: Frames,
    ) -> BoxFuture<'static, Result<Bytes, String>> {
        let member = self.member(from, topic);
        async move { member?.groups.upload(from, topic, received).await }.boxed()
    }
}

impl Member {
    /// Rejects callers that know the secret but are not members; they may only ask to join.
    ///
    /// Raft must reach a member with a stale catalog: after downtime its leader may be a member that it does not know, and a
    /// joining member has no catalog yet. So Raft callers only need to belong to the group, or to be visible in this
    /// cluster's gossip, and thus to operators.
    pub(super) fn check_membership(&self, from: MemberId, topic: Topic) -> Result<(), Failure> {
        let (is_member, is_removed, has_cluster) = {
            let catalog = self.catalog();
            (catalog.member(from).is_some(), catalog.removed(from).is_some(), catalog.cluster().is_some())
        };

        if is_member || topic.kind == kind::JOIN {
            return Ok(());
        }

        let in_group = || {
            let status = self.groups.get(topic.group).map_or_default(|group| group.status());
            // A shard may have been recovered without a removed voter, which must not revive the old group.
            let is_barred = is_removed && topic.group != 0;
            !is_barred && (status.voters.contains(&from) || status.learners.contains(&from))
        };

        let is_new = || !is_removed && (!has_cluster || self.is_seen_in_cluster(from));
        if (Groups::handles(topic.kind) || topic.kind == kind::RELAY) && (in_group() || is_new()) {
            return Ok(());
        }

        tracing::debug!(from, kind = topic.kind, "refused a caller that is not a member");
        Err(transient!("you are not a member of this cluster"))
    }

    /// Whether gossip reports the member as alive and in this cluster.
    fn is_seen_in_cluster(&self, id: MemberId) -> bool {
        let own = self.identity.cluster.load();
        self.network.seen().iter().any(|seen| seen.about.id == id && seen.alive && seen.cluster == **own)
    }

    async fn handle_call(&self, from: MemberId, topic: Topic, body: &Bytes) -> Result<Bytes, Failure> {
        match topic.kind {
            kind::JOIN => match wire::decode(body)? {
                Join::TakeIn { member: catalog::Member { id, .. }, .. }
                | Join::WaitFor(BootstrapCandidate { id, .. })
                    if id != from =>
                {
                    Err(permanent!("a member can only ask for itself"))
                }
                Join::TakeIn { member, shards } => Ok(wire::encode(&self.admit_member(member, shards).await)),
                Join::Ask { address } => Ok(wire::encode(&self.join_via(from, &address).await)),
                Join::WaitFor(candidate) => {
                    Ok(wire::encode(&self.wait_for(&candidate).map_err(String::from)))
                }
                Join::Founds => Ok(wire::encode(&self.claims_bootstrap())),
            },
            kind::PROPOSE => {
                let response = self.propose_here(from, body.clone()).await;
                Ok(response.encode(self.catalog().encoding()))
            }
            kind::READ_INDEX => Ok(wire::encode(&self.read_index_here().await)),
            kind::SETTLE => {
                let (index, settled) = wire::decode(body)?;
                Ok(wire::encode(&self.host.settle(index, settled).await))
            }
            kind::ORDER => {
                match wire::decode(body)? {
                    Order::HandOver { to } => self.transfer_group(topic.group, to).await?,
                    Order::SaveWhole => self.save_full(topic.group)?,
                    Order::LetGo => self.confirm_released(topic.group, from).await?,
                }
                Ok(Bytes::new())
            }
            other => self.host.calls.dispatch(other, body.clone()).await,
        }
    }

    /// The local replica for a group number.
    fn replica_of(&self, number: u64) -> Option<Arc<GroupReplica>> {
        let shard = number.checked_sub(group(0)).and_then(|shard| u32::try_from(shard).ok());
        self.replica(shard?)
    }

    /// Starts sending a full checkpoint of a shard that this member leads.
    fn save_full(&self, number: u64) -> Result<(), Failure> {
        let replica = self.replica_of(number).filter(|replica| replica.intake.is_open());
        let replica = replica.ok_or_else(|| transient!("this member does not lead the shard"))?;
        let state = self.host.recovery.state.clone();
        tokio::spawn(async move {
            if let Err(why) = replica.save_full(&state).await {
                tracing::info!(shard = replica.shard, %why, "the full checkpoint was not accepted");
            }
        });
        Ok(())
    }

    /// Fails unless this member leads the group, and `id` does not belong to it.
    async fn confirm_released(&self, number: u64, id: MemberId) -> Result<(), Failure> {
        let group =
            self.groups.get(number).ok_or_else(|| transient!("this member has no part in that group"))?;
        match group.has_removed(id).await {
            Ok(true) => Ok(()),
            Ok(false) => Err(transient!("the group still counts on that member")),
            Err(error) => Err(Failure::transient(error)),
        }
    }

    /// The error is a wire format: it carries the leader hint.
    fn ingest(&self, number: u64, frames: Frames) -> Result<BoxStream<'static, Bytes>, String> {
        let replica = self.replica_of(number).ok_or_else(|| not_leading(None))?;
        if !replica.intake.accepts_points() {
            let leader = replica.group.status().known_leader().filter(|leader| *leader != self.me());
            return Err(not_leading(leader));
        }
        let (acks, outgoing) = mpsc::channel(ACKS_MAX);
        tokio::spawn(receive(replica.replica.clone(), self.host.recovery.log.clone(), frames, acks));
        Ok(ReceiverStream::new(outgoing).boxed())
    }

    /// Joins the cluster of the member at `address`, on an operator's request.
    async fn join_via(&self, from: MemberId, address: &str) -> JoinResponse {
        if from != self.me() && self.has_unused_cluster() {
            return JoinResponse::NotNow(self.abandon_cluster(from, address));
        }
        if let Some(cluster) = self.cluster_id() {
            return JoinResponse::Welcome { cluster, uuid: self.uuid.clone() };
        }

        let join = Join::TakeIn { member: self.catalog_entry(), shards: self.host.options.shards };
        let topic = Topic { kind: kind::JOIN, group: 0 };
        let response = self.network.call_address(address, topic, wire::encode(&join), SETTLE_TIMEOUT).await;
        match response.map_err(Failure::transient).and_then(|response| wire::decode(&response)) {
            Ok(joined) => self.follow(joined),
            Err(why) => JoinResponse::NotNow(why.into()),
        }
    }

    /// A restarted member may lead a shard before gossip reports it as alive.
    fn leads_shard(&self, id: MemberId) -> bool {
        self.replicas.read().values().any(|replica| replica.group.status().leader == Some(id))
    }

    /// Waits until a catalog change has taken effect on all reachable members. Returns false if any did not confirm in time.
    pub async fn settle_all(&self, index: u64, wanted: SettleStage) -> bool {
        let is_up = |id: &MemberId| *id != self.me() && (self.is_seen(*id) || self.leads_shard(*id));
        let mut others: Vec<MemberId> =
            self.catalog().members().map(|member| member.id).filter(is_up).collect();
        if wanted == SettleStage::Released {
            // Deliveries must not wait for a member that has lost its own.
            others.retain(|id| !self.catalog().stalled().contains(id));
        }

        let topic = Topic { kind: kind::SETTLE, group: 0 };
        let requests = others.into_iter().map(|id| async move {
            match self.request(id, topic, &(index, wanted), wanted.limit() + RESPONSE_MARGIN).await {
                Ok(response) => wire::decode(&response).unwrap_or(false),
                Err(error) => {
                    tracing::info!(member = self.name_of(id), %error, "a member does not say whether it has a change in force");
                    false
                }
            }
        });

        let (here, others) =
            tokio::join!(self.host.settle(index, wanted), futures::future::join_all(requests));
        here && others.into_iter().all(|settled| settled)
    }

    /// Transfers leadership of a group to `to`, or else to the most up-to-date follower.
    pub(super) async fn transfer_group(&self, number: u64, to: Option<MemberId>) -> Result<(), Failure> {
        let group: Group =
            self.groups.get(number).ok_or_else(|| transient!("this member has no part in that group"))?;
        let status = group.status();
        if !status.leads() {
            return Err(transient!("this member does not lead that group any more; try again"));
        }

        let best = || {
            let others = status.voters.iter().filter(|id| **id != self.me() && self.is_seen(**id));
            others.copied().max_by_key(|id| status.followers.get(id).copied().flatten())
        };
        let to = to.or_else(best).ok_or_else(|| transient!("no other voting member is available"))?;

        if let Some(replica) = self.replica_of(number) {
            self.checkpoint_posts(&replica).await;
        }
        group.hand_over(to, SETTLE_TIMEOUT).await.map_err(Failure::transient)
    }
}
