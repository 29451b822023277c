//! Runs the replicas that the catalog assigns to this member, and tracks shard leaders.

use super::Member;
use super::leadership::supervise;
use super::replica::{ForceVoter, GroupJournal, GroupReplica, LocalCheckpoint, ShardMachine};
use crate::replica::Replica;
use crate::wire::{self, Order};
use catalog::{MemberStatus, ShardPlace};
use cluster::raft::{self, Group, Timing};
use cluster::rpc::Address;
use cluster::{Carrier, MemberId, Topic, carrier::kind};
use futures::future::join_all;
use futures::stream::{FuturesUnordered, StreamExt};
use limits::Failure;
use shard::changes::Changes;
use shard::entry::group;
use shard::feed::Feed;
use shard::saved::{POSITION, prefix};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;
use store::Family;

const CATALOG_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Catalog changes usually come in bursts.
const DEBOUNCE_DELAY: Duration = Duration::from_millis(20);

/// Timeout for a peer to confirm that this member has left a group.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Maximum delay before followers learn of a commit. They can wait, because they only store the log. It spans
/// several commit windows, so that the shard's next entry usually carries the notice.
const COMMIT_NOTICE_DELAY: Duration = Duration::from_millis(250);

/// Starts and removes replicas according to the catalog. The catalog may not show yet that this member is a voter, so a
/// replica stays until its group confirms the removal.
pub async fn reconcile_replicas(member: Arc<Member>) {
    let mut defined = member.replicated().defined.subscribe();
    member.verify_checkpoints();
    loop {
        if let Err(why) = member.repair().await {
            tracing::error!(%why, "the state is damaged, and this member's replicas cannot be replaced yet");
        }
        let places: Vec<(u32, ShardPlace)> =
            member.catalog().places().map(|(shard, place)| (shard, place.clone())).collect();
        join_all(places.iter().map(|(shard, place)| reconcile_shard(&member, *shard, place))).await;
        let _ = tokio::time::timeout(CATALOG_POLL_INTERVAL, defined.changed()).await;
        tokio::time::sleep(DEBOUNCE_DELAY).await;
    }
}

async fn reconcile_shard(member: &Arc<Member>, shard: u32, place: &ShardPlace) {
    let mine = place.replicas.contains(&member.me()) || place.voters.contains(&member.me());
    let bounds = member.host.recovery.log.bounds(group(shard));
    let has_log = bounds.last.or(bounds.purged).is_some();
    match member.replica(shard) {
        None if mine || has_log => start(member, shard, !place.voters.is_empty()).await,
        Some(replica) if replica.group.has_diverged() => {
            tracing::warn!(
                shard,
                "the shard's leader lacks entries that were committed here: this member resets its replica"
            );
            stop(member, &replica).await;
            delete_replica(member, shard).await;
        }
        Some(replica) if let Some(&forced) = replica.forced.get() => {
            stop(member, &replica).await;
            force_voter(member, forced).await;
        }
        Some(replica) if !mine => leave(member, &replica, place).await,
        _ => {}
    }
}

async fn start(member: &Arc<Member>, shard: u32, joins: bool) {
    match open(member, shard, joins).await {
        Ok(replica) => {
            member.groups.add(&replica.group);
            member.host.replicas.write().insert(shard, replica.replica.clone());
            member.replicas.write().insert(shard, replica.clone());
            member.host.spawn(supervise(member.clone(), replica));
        }
        Err(why) => {
            tracing::error!(shard, %why, "cannot start this member's replica of a shard; retrying")
        }
    }
}

async fn open(member: &Member, shard: u32, joins: bool) -> Result<Arc<GroupReplica>, Failure> {
    let host = &member.host;
    let recovery = &member.host.recovery;
    let saved = Arc::new(LocalCheckpoint::of(&recovery.state, shard).map_err(Failure::transient)?);
    let worker = host.worker(shard).clone();
    let backlog = host.backlog.clone();
    let feed = Arc::new(Feed::new(shard, worker, backlog, saved.get().0));
    let log = recovery.log.clone();
    let state = recovery.state.clone();
    let machine = ShardMachine { feed: feed.clone(), saved: saved.clone(), log, state };

    let options = raft::Options {
        me: member.me(),
        group: group(shard),
        timing: Timing { commit_notice_delay: COMMIT_NOTICE_DELAY, ..member.options.raft.clone() },
        spool: super::spool(host),
        joins,
    };

    let carrier = member.carrier.clone();
    let log = recovery.log.clone();
    let state = recovery.state.clone();
    let group = Group::start(options, log, state, carrier, machine).await;
    let group = group.map_err(Failure::transient)?;
    let replica = Replica::new(Arc::new(GroupJournal(group.clone())), feed, recovery.clock.clone());
    Ok(Arc::new(GroupReplica::new(Arc::new(replica), group, saved)))
}

/// Deletes a reassigned replica, once its group has removed this member.
async fn leave(member: &Member, replica: &Arc<GroupReplica>, place: &ShardPlace) {
    if !member.is_released(replica.shard, place).await {
        return;
    }
    stop(member, replica).await;
    // The group may have added this member again meanwhile. That cannot happen once the replica is stopped.
    if member.is_released(replica.shard, place).await {
        delete_replica(member, replica.shard).await;
    }
}

pub(super) async fn stop(member: &Member, replica: &Arc<GroupReplica>) {
    let shard = replica.shard;
    member.replicas.write().remove(&shard);
    member.host.replicas.write().remove(&shard);
    member.groups.remove(group(shard));
    replica.step_down();
    replica.group.stop_and_drop_machine().await;
}

/// Deletes the log and the checkpoint of a shard.
async fn delete_replica(member: &Member, shard: u32) {
    let recovery = member.host.recovery.clone();
    let deleted = tokio::task::spawn_blocking(move || {
        raft::forget(&recovery.log, &recovery.state, group(shard)).map_err(Failure::transient)?;
        recovery.state.delete_prefix(Family::Checkpoints, &prefix(shard), true).map_err(Failure::transient)
    });
    match deleted.await.map_err(Failure::permanent).flatten() {
        Ok(()) => tracing::info!(shard, "removed the replica of a shard"),
        Err(why) => tracing::error!(shard, %why, "cannot remove what is left of a replica"),
    }
}

/// Makes the stopped replica the shard's only voter: see [`super::recovery`].
async fn force_voter(member: &Member, ForceVoter { shard, term, empty_after }: ForceVoter) {
    let recovery = member.host.recovery.clone();
    let me = member.me();
    let forced = tokio::task::spawn_blocking(move || {
        let position = raft::force_voter(&recovery.log, &recovery.state, group(shard), me, term, empty_after);
        let Some(position) = position.map_err(Failure::transient)? else { return Ok(()) };
        let mut checkpoint = Changes::default();
        checkpoint.set(POSITION, position.encode());
        recovery.state.write(&checkpoint.into_batch(shard), true).map_err(Failure::transient)
    });

    if let Err(why) = forced.await.map_err(Failure::permanent).flatten() {
        tracing::error!(shard, %why, "cannot recover a lost shard from this member's replica");
    }
}

/// Keeps the network's peer addresses up to date.
pub async fn track_addresses(member: Arc<Member>) {
    let mut defined = member.replicated().defined.subscribe();
    let mut seen = member.network.changes();
    let mut alive = BTreeSet::new();
    loop {
        alive = member.set_addresses(&alive);
        tokio::select! {
            changed = defined.changed() => if changed.is_err() { return },
            changed = seen.changed() => if changed.is_err() { return },
        }

        tokio::time::sleep(DEBOUNCE_DELAY).await;
    }
}

/// The host part of an address, without the brackets of IPv6.
pub(super) fn host(address: &str) -> String {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    host.trim_start_matches('[').trim_end_matches(']').to_owned()
}

impl Member {
    /// Returns the live members. Those not in `before` have just returned and are dialed immediately.
    fn set_addresses(&self, before: &BTreeSet<MemberId>) -> BTreeSet<MemberId> {
        let mut addresses = BTreeMap::new();
        let mut gossip_addresses = Vec::new();
        for member in self.catalog().members() {
            addresses.insert(member.id, Address { name: host(&member.rpc), rpc: member.rpc.clone() });
            if member.id != self.me() {
                gossip_addresses.push(member.gossip.clone());
            }
        }

        self.network.set_members(gossip_addresses);
        // An address from gossip is more recent than the one in the catalog.
        for seen in self.network.seen().iter().filter(|seen| seen.alive) {
            let rpc = seen.about.rpc.clone();
            addresses.insert(seen.about.id, Address { name: host(&rpc), rpc });
        }

        addresses.remove(&self.me());
        self.limit_clear_text();
        self.network.set_addresses(addresses);
        let seen = self.network.seen();

        let gone = |id: &MemberId| self.catalog().removed(*id).is_some();
        for id in seen.iter().map(|seen| seen.about.id).filter(gone) {
            self.network.forget(id);
        }

        let alive: BTreeSet<MemberId> =
            seen.iter().filter(|seen| seen.alive).map(|seen| seen.about.id).collect();
        for id in alive.difference(before) {
            self.network.retry_now(*id);
        }
        alive
    }

    /// Whether the shard's leader confirms that this member is not in the group.
    async fn is_released(&self, shard: u32, place: &ShardPlace) -> bool {
        let topic = Topic { kind: kind::ORDER, group: group(shard) };
        let order = wire::encode(&Order::LetGo);
        // This member may no longer know the leader, so it asks all replicas.
        let others: BTreeSet<MemberId> = place.replicas.iter().chain(&place.voters).copied().collect();
        let others = others.into_iter().filter(|id| *id != self.me() && self.is_seen(*id));
        let requests = others.map(|id| self.carrier.call(id, topic, order.clone(), RESPONSE_TIMEOUT));
        requests.collect::<FuturesUnordered<_>>().any(async |response| response.is_ok()).await
    }

    /// The host part of a member's peer address.
    pub(super) fn host_of(&self, id: MemberId) -> Option<String> {
        let known = self.catalog().member(id).map(|member| host(&member.rpc));
        known.or_else(|| {
            let seen = self.network.seen();
            seen.iter().find(|seen| seen.about.id == id).map(|seen| host(&seen.about.rpc))
        })
    }

    /// A member's display name.
    pub fn name_of(&self, id: MemberId) -> String {
        self.catalog().member(id).map_or_else(|| format!("{id:x}"), |member| member.name.to_string())
    }

    /// The status of a member in the catalog.
    pub fn status_of(&self, id: MemberId) -> Option<MemberStatus> {
        self.catalog().member(id).map(|member| member.status)
    }

    /// Whether gossip reports the member as alive, or a relay reaches it.
    pub fn is_seen(&self, id: MemberId) -> bool {
        id == self.me()
            || self.carrier.via(id).is_some()
            || self.network.seen().iter().any(|seen| seen.about.id == id && seen.alive)
    }

    /// The other members that can make requests for this one.
    pub(super) fn available_workers(&self) -> Vec<MemberId> {
        let catalog = self.catalog();
        let workers = catalog.members().filter(|peer| !peer.is_witness()).map(|peer| peer.id);
        workers.filter(|id| *id != self.me() && catalog.is_available(*id)).collect()
    }

    /// The shard's leader, if the local replica knows one other than `leader`.
    pub fn replaced(&self, shard: u32, leader: MemberId) -> Option<MemberId> {
        self.replica(shard)?.group.status().known_leader().filter(|now| *now != leader)
    }

    /// Explains to a client why a write to the shard timed out.
    pub fn explain_timeout(&self, shard: u32) -> String {
        let reasons: Vec<String> = self.disk_failures().into_iter().chain(self.no_quorum()).collect();
        if !reasons.is_empty() {
            return reasons.join("; ");
        }

        let catalog = self.catalog();
        let Some(place) = catalog.place(shard) else { return format!("shard {shard} is not placed yet") };
        let gone = place.voters.iter().filter(|id| !self.is_seen(**id));
        let gone: Vec<String> =
            gone.filter_map(|id| catalog.member(*id)).map(|member| member.name.to_string()).collect();

        if gone.is_empty() {
            format!("shard {shard} has not responded")
        } else {
            format!("shard {shard} has not responded, missing {}", gone.join(", "))
        }
    }

    /// Whether the replica still belongs to this member.
    pub(super) fn holds(&self, replica: &Arc<GroupReplica>) -> bool {
        self.replicas.read().get(&replica.shard).is_some_and(|kept| Arc::ptr_eq(kept, replica))
    }

    /// The shard's leader according to the local replica, or else a peer's `hint`. Without either, rotates through the
    /// members that hold a replica, since they can supply a hint.
    pub fn leader_of(&self, shard: u32, hint: Option<MemberId>) -> Option<MemberId> {
        static TURN: AtomicUsize = AtomicUsize::new(0);

        let own = self.replica(shard).and_then(|replica| replica.group.status().known_leader());
        let own = own.filter(|leader| self.is_seen(*leader));
        let hint = hint.filter(|id| *id != self.me() && self.is_seen(*id));
        own.or(hint).or_else(|| {
            let catalog = self.catalog();
            let place = catalog.place(shard)?;
            let holders = if place.voters.is_empty() { &place.replicas } else { &place.voters };
            let others: Vec<MemberId> =
                holders.iter().copied().filter(|id| *id != self.me() && self.is_seen(*id)).collect();
            (!others.is_empty()).then(|| others[TURN.fetch_add(1, Relaxed) % others.len()])
        })
    }
}
