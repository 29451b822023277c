//! Membership lifecycle: finding or bootstrapping a cluster, announcing address changes, and stopping after removal.

use super::Member;
use super::gather::GetStatus;
use super::health::has_majority;
use crate::membership::{CALL_TIMEOUT, Responses};
use crate::wire::{self, Join, JoinResponse, ReadIndex, SettleStage};
use crate::{shard_count, version_5};
use catalog::{Command, MemberStatus};
use cluster::{MemberId, Topic, carrier::kind};
use limits::{Failure, transient};
use serde::de::DeserializeOwned;
use status::ClusterStatus;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

const STATUS_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Interval between checks that the catalog has this member's addresses, and that the leader has a quorum.
const ANNOUNCE_INTERVAL: Duration = Duration::from_secs(1);

/// How long to wait for peers to announce a cluster before bootstrapping alone.
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(10);

/// Timeout for a peer's response, and for the router to catch up.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Interval between log lines that explain why the member has not joined yet.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// How long to wait for an isolated member's backfill.
const BACKFILL_TIMEOUT: Duration = Duration::from_secs(10);

/// How long deliveries continue during an election of the control group, or after a pause of this process.
const LEADERLESS_TIMEOUT: Duration = Duration::from_secs(2);

/// A flush that takes this long can keep the control group from hearing its leader.
const BLOCKING_FLUSH: Duration = Duration::from_secs(1);

/// Keeps the member in a cluster until it stops. `own` is the cluster ID to use if it bootstraps.
pub async fn join_cluster(member: Weak<Member>, own: String) {
    let mut logged_at = Instant::now();
    loop {
        let Some(member) = member.upgrade() else { return };
        if member.ended.borrow().is_some() || *member.host.restart.borrow() {
            return;
        }

        member.sample_refusals();
        member.sample_names();
        if let Some(why) = member.removal_reason().or_else(|| member.replicated().unreadable.get().cloned()) {
            member.shut_down(why);
            return;
        }

        let pause = match member.cluster_id() {
            Some(id) => {
                member.set_cluster_id(&id);
                if member.stop_beside_old_build(&member.network.seen()).is_ok() {
                    member.announce().await;
                }
                ANNOUNCE_INTERVAL
            }
            None => {
                if let Err(why) = member.join_or_bootstrap(&own).await
                    && !*member.host.restart.borrow()
                    && (logged_at.elapsed() >= LOG_INTERVAL || member.age() < STATUS_POLL_INTERVAL * 2)
                {
                    tracing::info!("{why}");
                    logged_at = Instant::now();
                }
                STATUS_POLL_INTERVAL
            }
        };

        drop(member);
        limits::pulse(pause).await;
    }
}

/// The last time that a follower asked its leader whether it has a quorum.
struct QuorumCheck {
    at: Instant,
    has_quorum: bool,
}

/// Allows writes and deliveries only while the catalog is up to date: a stale task list would misroute points.
pub async fn monitor_quorum(member: Arc<Member>) {
    let mut lost: Option<Instant> = Some(Instant::now());
    let mut last_check = QuorumCheck { at: Instant::now(), has_quorum: false };
    let mut was_frozen = false;
    let was_stalled = Arc::new(AtomicBool::new(false));
    loop {
        let has_quorum = member.cluster_id().is_some() && member.leader_has_quorum(&mut last_check).await;
        lost = if has_quorum { None } else { lost.or_else(|| Some(Instant::now())) };
        *member.lost.lock() = lost.filter(|_| member.cluster_id().is_some());

        // A stalled member accepts writes for as long as it can.
        let is_stalled = member.has_lost_duties();
        let has_recovered = was_stalled.swap(is_stalled, Relaxed) && !is_stalled;
        if is_stalled {
            member.replicated().set_delivering(false);
        }

        let current = *member.current.borrow();
        let is_leaderless = || lost.is_some_and(|since| !member.expects_leader(since));
        if current && (was_frozen || has_recovered || is_leaderless()) {
            member.current.send_replace(false);
            member.replicated().set_delivering(false);
        } else if !current
            && has_quorum
            && !member.is_stopping()
            && member.catch_up().await
            && !member.catalog().is_outdated()
        {
            member.backfill_done.send_replace(false);
            member.host.spawn(admit_writes(member.clone()));
            *member.current_since.lock() = Instant::now();
            member.current.send_replace(true);
            member.host.spawn(resume_deliveries(member.clone(), was_stalled.clone()));
        }

        let slept = Instant::now();
        // A member that is up to date wakes only with the heartbeats.
        limits::pulse(if current && has_quorum { STATUS_POLL_INTERVAL } else { STATUS_POLL_INTERVAL / 2 })
            .await;
        was_frozen = slept.elapsed() >= LEADERLESS_TIMEOUT;
    }
}

/// Tells the planner whether another member may be notifying in isolation: from when it is cut off until it has rejoined.
pub async fn monitor_isolated_peers(member: Arc<Member>) {
    let mut suspected = BTreeSet::new();
    loop {
        suspected.extend(member.down_peers());
        for id in suspected.clone() {
            if !member.may_be_isolated(id).await {
                suspected.remove(&id);
            }
        }

        member.replicated().set_may_have_isolated_peer(!suspected.is_empty());
        limits::pulse(STATUS_POLL_INTERVAL).await;
    }
}

/// Admits writes once other members have backfilled their points, which are older.
async fn admit_writes(member: Arc<Member>) {
    wait_for_backfill(|| member.awaits_backfill()).await;
    member.backfill_done.send_replace(true);
}

/// Waits while `is_pending` finds a backfill that must precede new writes, for [`BACKFILL_TIMEOUT`] at most.
pub async fn wait_for_backfill<F: Future<Output = bool>>(is_pending: impl Fn() -> F) {
    let backfilled = async {
        while is_pending().await {
            tokio::time::sleep(STATUS_POLL_INTERVAL).await;
        }
    };
    if tokio::time::timeout(BACKFILL_TIMEOUT, backfilled).await.is_err() {
        tracing::warn!(
            "accepting writes although a backfill has not ended; its remaining points may be late"
        );
    }
}

/// Resumes deliveries once isolated members have merged their notification logs. They may have sent or superseded the
/// pending ones.
///
/// `was_stalled` is the last sample of [`monitor_quorum`], which calls this again when that stall ends. A sample of its own
/// could show a stall that the monitor misses, and deliveries would never resume.
async fn resume_deliveries(member: Arc<Member>, was_stalled: Arc<AtomicBool>) {
    let begun = Instant::now();
    let merged = async {
        while begun.elapsed() < BACKFILL_TIMEOUT && member.awaits_merge().await {
            tokio::time::sleep(STATUS_POLL_INTERVAL).await;
        }
    };
    tokio::join!(merged, super::deliveries::fetch_pauses(&member));
    member.reclaim_topics().await;

    if *member.current.borrow() && !member.is_stopping() && !was_stalled.load(Relaxed) {
        member.replicated().set_delivering(true);
    }
}

/// True for the status of a member that is isolated or backfilling.
fn is_isolated(status: Option<ClusterStatus>) -> bool {
    let itself = status.into_iter().flat_map(|status| status.members).find(|member| member.this);
    itself.and_then(|member| member.alone).is_some_and(|isolation| isolation.until.is_none())
}

impl Member {
    /// The time without quorum during which the disk has worked. A failing disk hides the leader, although the others may have
    /// quorum, and that is no reason to continue in isolation. The caller samples the disk, which can block [`monitor_quorum`].
    pub(super) fn time_without_quorum(&self) -> Option<Duration> {
        let lost_at = (*self.lost.lock())?;
        if self.disk_failure().is_some() || self.flush_wait() >= BLOCKING_FLUSH {
            *self.writable_since.lock() = Instant::now();
        }
        Some(lost_at.max(*self.writable_since.lock()).elapsed())
    }

    /// Whether this member may be in the midst of an election. One that is cut off is not. It must stop delivering before gossip
    /// declares it down, or its old levels could arrive after the next owner's notifications.
    fn expects_leader(&self, lost_at: Instant) -> bool {
        let voters = self.control.status().voters;
        lost_at.elapsed() < LEADERLESS_TIMEOUT && has_majority(&voters, |id| self.report_of(id).is_some())
    }

    /// Whether the control group's leader has a quorum. A leader that lost it may still send heartbeats, so it is asked.
    /// `last` caches the time and result of that check.
    async fn leader_has_quorum(&self, last: &mut QuorumCheck) -> bool {
        let status = self.control.status();
        if status.fatal.is_some() || status.confirmed_leader().is_none() {
            return false;
        }
        if status.leads() {
            return true;
        }

        if !last.has_quorum || last.at.elapsed() >= ANNOUNCE_INTERVAL {
            let at = Instant::now();
            let has_quorum = matches!(self.read_index().await, ReadIndex::At(_));
            *last = QuorumCheck { at, has_quorum };
        }
        last.has_quorum
    }

    fn down_peers(&self) -> Vec<MemberId> {
        let catalog = self.catalog();
        let down = catalog.members().filter(|peer| peer.status == MemberStatus::Down && peer.id != self.me());
        down.map(|peer| peer.id).collect()
    }

    /// Whether a member that was down may be running without quorum. One whose machine refuses connections is not. One that is
    /// up again must say so itself, because its gossip can arrive before it responds to calls.
    async fn may_be_isolated(&self, id: MemberId) -> bool {
        let isolates =
            self.host.options.isolation.as_ref().is_some_and(|isolation| isolation.after.is_some());
        if !isolates || self.network.is_refusing(id) {
            return false;
        }

        match self.status_of(id) {
            Some(MemberStatus::Down) => true,
            Some(_) => !self.has_rejoined(id).await,
            None => false,
        }
    }

    async fn awaits_backfill(&self) -> bool {
        // A member with its own points to backfill does not wait.
        !self.host.is_isolated() && !self.isolated_peers().await.0.is_empty()
    }

    async fn awaits_merge(&self) -> bool {
        let (mut isolated, is_any_silent) = self.isolated_peers().await;
        if self.host.is_isolated() {
            isolated.push(self.me());
        }

        let catalog = self.catalog();
        isolated.iter().any(|id| !catalog.is_rejoining(*id))
            || (is_any_silent && catalog.deliveries().next().is_some())
    }

    /// Waits until this member owns its topics again, and their interim owners have reported their deliveries in flight.
    async fn reclaim_topics(&self) {
        let begun = Instant::now();
        while begun.elapsed() < BACKFILL_TIMEOUT && !self.catalog().is_available(self.me()) {
            tokio::time::sleep(STATUS_POLL_INTERVAL).await;
        }

        let index = {
            let catalog = self.catalog();
            let alerting = catalog.alerting();
            let is_own = |topic| catalog.is_owner(self.me(), catalog::Duty::Topic(topic));
            let queued = alerting.outbox.lanes.iter().filter(|(_, lane)| !lane.pending.is_empty());

            // Only the interim owner knows which notifications it has planned.
            let planned = alerting.log.receivers().iter().filter(|(id, _)| alerting.may_need_plans(**id));
            let has_pending = queued
                .map(|((topic, _handler), _lane)| &**topic)
                .chain(planned.map(|(_, receiver)| &*receiver.topic))
                .any(is_own);
            has_pending.then(|| catalog.applied())
        };

        if let Some(index) = index {
            self.settle_all(index, SettleStage::Released).await;
            self.catch_up().await;
        }
    }

    /// True if another member responds, and has no data from an isolation.
    pub(super) async fn has_rejoined(&self, id: MemberId) -> bool {
        let response = self.membership().call(id, &GetStatus, CALL_TIMEOUT).await;
        response.is_ok_and(|response| !is_isolated(response))
    }

    /// The other members that have data from an isolation, and whether any that has duties did not respond.
    async fn isolated_peers(&self) -> (Vec<MemberId>, bool) {
        let Responses { received: responses, missing: silent } = self.membership().call_all(&GetStatus).await;
        let isolated = responses.into_iter().filter_map(|(id, response)| is_isolated(response).then_some(id));

        let catalog = self.catalog();
        let is_stalled = |name: &String| {
            catalog.member_named(name).is_some_and(|member| catalog.stalled().contains(&member.id))
        };
        (isolated.collect(), !silent.iter().all(is_stalled))
    }

    /// Waits until this member has applied all committed changes and its router knows the tasks.
    pub(super) async fn catch_up(&self) -> bool {
        if self.linearizable().await.is_err() {
            return false;
        }
        self.check_clock().await;
        self.caught_up.store(true, Relaxed);
        let applied = *self.replicated().applied.borrow();
        tokio::time::timeout(RESPONSE_TIMEOUT, self.host.wait_routed(applied)).await.is_ok()
    }

    pub fn cluster_id(&self) -> Option<String> {
        self.catalog().cluster().map(|cluster| cluster.id.clone())
    }

    fn removal_reason(&self) -> Option<String> {
        let catalog = self.catalog();
        catalog.removed(self.me()).map(|removed| {
            format!(
                "this member, {}, was removed from the cluster: its data directory cannot be used in it any more; empty the directory to join as a new member",
                removed.name
            )
        })
    }

    /// Announces the cluster ID to peers.
    pub(super) fn set_cluster_id(&self, id: &str) {
        if **self.identity.cluster.load() != id {
            self.identity.cluster.store(Arc::new(id.to_owned()));
            if let Err(error) = self.network.set_cluster(id) {
                tracing::error!(%error, "cannot announce the cluster id");
            }
            tracing::info!(cluster = id, "belongs to the cluster");
        }
    }

    pub(super) fn catalog_entry(&self) -> catalog::Member {
        let options = &self.options;
        catalog::Member {
            id: self.me(),
            uuid: self.uuid.clone(),
            name: options.name.as_str().into(),
            gossip: options.gossip_advertise.clone(),
            rpc: options.rpc_advertise.clone(),
            api: options.api_advertise.clone(),
            roles: options.roles.clone(),
            version: catalog::version::advertise(&options.version),
            joined: 0,
            status: MemberStatus::Alive,
            status_since: 0,
        }
    }

    /// Whether the catalog has this entry, whatever the member's status.
    fn is_registered(&self, entry: &catalog::Member) -> bool {
        self.catalog().member(entry.id).is_some_and(|known| {
            let catalog::Member { joined, status, status_since, .. } = *known;
            *known == catalog::Member { joined, status, status_since, ..entry.clone() }
        })
    }

    /// Updates this member's catalog entry if it is out of date.
    async fn announce(&self) {
        let member = self.catalog_entry();
        if self.is_registered(&member) {
            self.check_removed().await;
            return;
        }

        if self.control.status().confirmed_leader().is_some() {
            self.check_clock().await;
        }
        if let Err(error) = self.change(&Command::PutMember { member, now: self.clock().now() }).await {
            tracing::warn!(%error, "cannot announce this member's address to the cluster");
        }
    }

    /// A member that was removed while down gets no more messages from the control group, so it asks its peers.
    async fn check_removed(&self) {
        if self.control.status().confirmed_leader().is_some() || self.age() < ANNOUNCE_INTERVAL * 3 {
            return;
        }

        let others: Vec<MemberId> =
            self.network.seen().iter().filter(|seen| seen.alive).map(|seen| seen.about.id).collect();
        for id in others {
            if let Ok(JoinResponse::Refused(why) | JoinResponse::OtherShardCount { why, .. }) =
                self.request_join(id).await
            {
                self.shut_down(why);
                return;
            }
        }
    }

    async fn request_join(&self, id: MemberId) -> Result<JoinResponse, Failure> {
        self.call_join(id, &Join::TakeIn { member: self.catalog_entry(), shards: self.host.options.shards })
            .await
    }

    pub(super) async fn call_join<T: DeserializeOwned>(
        &self,
        id: MemberId,
        join: &Join,
    ) -> Result<T, Failure> {
        let topic = Topic { kind: kind::JOIN, group: 0 };
        wire::decode(&self.request(id, topic, join, RESPONSE_TIMEOUT).await?)
    }

    /// Joins a discovered cluster, or bootstraps one if this member is chosen to.
    async fn join_or_bootstrap(&self, own: &str) -> Result<(), Failure> {
        let seen = self.network.seen();
        self.stop_beside_old_build(&seen)?;
        let members: Vec<_> = seen.iter().filter(|seen| seen.alive).collect();
        let in_cluster: Vec<_> = members.iter().filter(|seen| !seen.cluster.is_empty()).collect();
        if let Some(of_cluster) = in_cluster.first()
            && self.is_only_voter()
        {
            let why = format!(
                "this member has data of its own and cannot join the cluster of {}: empty its data directory, or bootstrap the cluster from it and let the others join",
                of_cluster.about.name
            );
            self.shut_down(why.clone());
            return Err(Failure::Permanent(why));
        }

        if !in_cluster.is_empty() {
            return self.join_through(in_cluster.iter().map(|seen| seen.about.id).collect()).await;
        }

        // A member that knows a cluster ID, or votes in a group, never bootstraps another cluster.
        if !self.identity.cluster.load().is_empty()
            || (!self.control.status().voters.is_empty() && !self.is_only_voter())
        {
            return Ok(());
        }

        self.check_promise().await?;
        let expected = self.members_for_bootstrap();
        if expected == 0 || members.len() + 1 < expected {
            return Err(Failure::Transient(self.waiting_for()));
        }

        // Peers that are only slow to start may have a cluster already.
        let sees_no_peer = members.is_empty()
            && self.options.peers.iter().any(|peer| *peer != self.options.gossip_advertise);
        if expected == 1 && sees_no_peer && self.age() < DISCOVERY_TIMEOUT {
            return Err(transient!("looking for a cluster among the peers before bootstrapping one"));
        }

        let others: Vec<MemberId> = members.iter().map(|seen| seen.about.id).collect();
        if self.is_first_candidate(&members).await? { self.bootstrap(own, &others).await } else { Ok(()) }
    }

    /// Asks each of `members` in turn, since one may be unreachable or without quorum.
    async fn join_through(&self, members: Vec<MemberId>) -> Result<(), Failure> {
        let mut joined = Ok(());
        for id in members {
            joined = match self.request_join(id).await.map(|response| self.follow(response)) {
                Ok(JoinResponse::Welcome { .. }) => return Ok(()),
                Ok(JoinResponse::Refused(why) | JoinResponse::OtherShardCount { why, .. }) => {
                    self.shut_down(why.clone());
                    return Err(Failure::Permanent(why));
                }
                Ok(JoinResponse::NotNow(why)) => Err(Failure::Transient(why)),
                Err(why) => Err(why),
            };
        }
        joined
    }

    /// Acts on the response to this member's join request, and returns what remains of it.
    pub(super) fn follow(&self, response: JoinResponse) -> JoinResponse {
        let (shards, why) = match response {
            JoinResponse::Welcome { ref cluster, .. } => {
                // The control group sends the catalog next.
                self.set_cluster_id(cluster);
                return response;
            }
            JoinResponse::NotNow(_) => return response,
            JoinResponse::Refused(why) => (version_5::shard_count_in(&why), why),
            JoinResponse::OtherShardCount { shards, why } => (Some(shards), why),
        };

        match shards {
            // A sole voter already has data, which is tied to its number of shards.
            Some(shards) if self.adopts_shard_count && !self.is_only_voter() => {
                JoinResponse::NotNow(self.adopt_shard_count(shards))
            }
            _ => JoinResponse::Refused(why),
        }
    }

    /// Restarts this member with the cluster's number of shards. Returns why it cannot join yet.
    fn adopt_shard_count(&self, shards: u32) -> String {
        if let Err(error) = shard_count::save(&self.host.recovery.state, shards) {
            return format!("cannot store the cluster's number of shards: {error}");
        }
        if !self.host.restart.send_replace(true) {
            tracing::info!(shards, "restarting with the cluster's number of shards");
        }
        format!("the new member restarts to take the cluster's {shards} shards; add it again")
    }

    /// Handles a join request. Any member can.
    pub(super) async fn admit_member(&self, newcomer: catalog::Member, shards: u32) -> JoinResponse {
        let (cluster, removed, namesake) = {
            let catalog = self.catalog();
            let Some(cluster) = catalog.cluster().cloned() else {
                return JoinResponse::NotNow("there is no cluster here yet".to_owned());
            };
            let removed = catalog.removed(newcomer.id).map(|removed| removed.name.to_string());
            let namesake = catalog.member_named(&newcomer.name).map(|member| member.id);
            (cluster, removed, namesake.filter(|id| *id != newcomer.id))
        };

        if let Some(name) = removed {
            return JoinResponse::Refused(format!(
                "this member, {name}, was removed from the cluster: empty its data directory to join as a new member"
            ));
        }

        if cluster.shards != shards {
            let why = shard_count::refusal(cluster.shards, shards);
            if newcomer.supported_version() < 6 {
                return JoinResponse::Refused(why);
            }
            return JoinResponse::OtherShardCount { shards: cluster.shards, why };
        }

        if let Some(namesake) = namesake
            // Gossip lists only one of two members that advertise the same address, so the last probe counts too.
            && (self.is_seen(namesake) || self.report_of(namesake).is_some())
        {
            return JoinResponse::NotNow(format!(
                "another member is called {} and is alive: give each its own hostname",
                newcomer.name
            ));
        }

        let uuid = newcomer.uuid.clone();
        if self.is_registered(&newcomer) {
            // Registering it again would mark it as alive, and cancel a removal that this catalog may not show yet.
            return JoinResponse::Welcome { cluster: cluster.id, uuid };
        }

        match self.change(&Command::PutMember { member: newcomer, now: self.clock().now() }).await {
            Ok(_) => JoinResponse::Welcome { cluster: cluster.id, uuid },
            Err(Failure::Permanent(why)) => JoinResponse::Refused(why),
            Err(Failure::Transient(why)) => JoinResponse::NotNow(why),
        }
    }
}
