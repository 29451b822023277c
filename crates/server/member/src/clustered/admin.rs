//! Cluster status and operator commands.

use super::Member;
use super::gather::GetStatus;
use super::replica::GroupReplica;
use crate::membership::Responses;
use crate::wire::{self, Join, JoinResponse, Order};
use catalog::{Command, version};
use cluster::gossip::DiscoveredMember;
use cluster::raft::{self, Group};
use cluster::{MemberId, Topic, carrier::kind};
use limits::Failure;
use shard::entry::group;
use status::MemberVersion;
use status::gather::gathered;
use status::problems::traffic::Rejection;
use status::{
    ClusterError, ClusterStatus, GossipView, GroupView, MemberStatus, MemberView, Role, RpcView, ShardView,
    State,
};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

const COMMAND_TIMEOUT: Duration = Duration::from_secs(5);

/// How long to wait for a leaving member to hand over its shards.
const LEAVE_TIMEOUT: Duration = Duration::from_mins(2);

const LEAVE_POLL_INTERVAL: Duration = Duration::from_millis(200);

const NANOS: i64 = 1_000_000_000;

impl Member {
    /// The cluster status from this member's point of view.
    pub fn local_status(&self) -> ClusterStatus {
        let catalog = self.catalog();
        let control = self.group_view(&self.control);
        let cluster = catalog.cluster();
        let places: Vec<(u32, catalog::ShardPlace)> =
            catalog.places().map(|(shard, place)| (shard, place.clone())).collect();
        let log_bytes =
            self.host.recovery.log.stats().segment_bytes / u64::from(self.host.options.shards.max(1));

        let shard = |(shard, place): (u32, catalog::ShardPlace)| {
            let replica = self.replica(shard);
            let mut view = replica.map_or_default(|replica| self.shard_view(&replica));
            view.shard = shard;
            view.log_bytes = log_bytes;
            view.wanted = place.replicas.iter().map(|id| self.uuid_of(*id)).collect();
            view.preferred_leader = self.uuid_of(place.leader);
            view
        };

        let members = self.member_views();
        ClusterStatus {
            state: if cluster.is_some() { State::Initialized } else { State::Uninitialized },
            cluster_id: cluster.map_or_default(|cluster| cluster.id.clone()),
            member_id: self.uuid.clone(),
            member_name: self.options.name.clone(),
            time_ms: self.clock().read().machine / 1_000_000,
            control,
            shards: places.into_iter().map(shard).collect(),
            epoch: cluster.map_or(0, |cluster| cluster.epoch),
            replication_factor: cluster
                .map_or(self.options.replication, |cluster| cluster.replication)
                .min(members.len() as u32),
            members,
            gossip: Some(self.gossip_view()),
            rpc: Some(self.rpc_view()),
            details: self.details(),
            ..ClusterStatus::default()
        }
        .concluded()
    }

    /// The cluster status merged from all members.
    pub async fn status(&self) -> ClusterStatus {
        let (Responses { received, missing }, ()) =
            tokio::join!(self.membership().call_all(&GetStatus), self.refresh_reports());
        let uuid = |name: &String| Some((self.catalog().member_named(name)?.uuid.clone(), None));
        let missing: Vec<_> = missing.iter().filter_map(uuid).collect();
        let responses = received.into_iter().map(|(id, status)| (self.uuid_of(id), status));
        gathered(self.local_status(), responses.chain(missing))
    }

    /// The cluster versions that the members support, including those that are still joining. Gossip takes precedence
    /// over the catalog, because it learns first that a member has restarted with another build.
    pub(super) fn versions(&self) -> Vec<MemberVersion> {
        let catalog = self.catalog();
        let mut members = BTreeMap::new();
        let mut add = |name: &str, supported, reachable| {
            members.insert(name.to_owned(), MemberVersion { name: name.to_owned(), supported, reachable });
        };

        for member in catalog.members() {
            add(&member.name, member.supported_version(), false);
        }

        for seen in self.network.seen() {
            if seen.alive && catalog.removed(seen.about.id).is_none() {
                add(&seen.about.name, version::split(&seen.about.version).1, true);
            }
        }

        add(&self.options.name, version::SUPPORTED, true);
        members.into_values().collect()
    }

    /// The names of the members whose places new servers are waiting to take.
    pub(super) fn returned_empty(&self) -> BTreeSet<String> {
        let catalog = self.catalog();
        let seen = self.network.seen();
        let is_new = |id| catalog.member(id).is_none() && catalog.removed(id).is_none();
        let names =
            seen.iter().filter(|seen| seen.alive && is_new(seen.about.id)).map(|seen| &seen.about.name);
        names.filter(|name| catalog.member_named(name).is_some()).cloned().collect()
    }

    fn member_views(&self) -> Vec<MemberView> {
        // A witness sends no notifications.
        let unusable_services =
            if self.options.is_witness() { Vec::new() } else { self.host.unusable_services() };
        let returned_empty = self.returned_empty();
        let catalog = self.catalog();
        let seen = self.network.seen();
        let quorum = self.control.status().confirmed_leader().is_some();
        let own_start = self.clock().now() / NANOS - self.age().as_secs().cast_signed();

        let mut views: Vec<MemberView> = catalog
            .members()
            .map(|member| {
                let gossiped = seen.iter().find(|seen| seen.about.id == member.id);
                let (status, since) = match member.status {
                    catalog::MemberStatus::Alive if member.id == self.me() => {
                        (MemberStatus::Alive, own_start.max(member.status_since / NANOS))
                    }
                    catalog::MemberStatus::Down if member.id == self.me() => (MemberStatus::Alive, own_start),
                    // Gossip forgets a member when another one takes its address.
                    catalog::MemberStatus::Alive
                        if gossiped.is_none() && returned_empty.contains(&*member.name) =>
                    {
                        let successor = seen.iter().find(|seen| *seen.about.name == *member.name);
                        (MemberStatus::Down, successor.map_or(0, |seen| seen.about.started / 1000))
                    }
                    _ => effective_status(member, gossiped, quorum),
                };
                MemberView { status, since, ..self.member_view(member) }
            })
            .collect();

        if let Some(itself) = views.iter_mut().find(|view| view.this) {
            itself.influxdb = self.host.effects.influx_views();
            itself.unusable_services = unusable_services;
            itself.alone.clone_from(&self.host.isolation.lock());
        }

        let newcomers = seen.iter().filter(|seen| {
            seen.alive
                && catalog.member(seen.about.id).is_none()
                && catalog.member_named(&seen.about.name).is_none()
        });

        views.extend(newcomers.map(|seen| MemberView {
            id: seen.about.uuid.clone(),
            name: seen.about.name.clone(),
            gossip_address: seen.about.gossip.clone(),
            rpc_address: seen.about.rpc.clone(),
            api_address: seen.about.api.clone(),
            roles: self.options.roles.clone(),
            status: MemberStatus::Joining,
            since: seen.since / 1000,
            version: version::split(&seen.about.version).0.to_owned(),
            ..MemberView::default()
        }));

        if catalog.member(self.me()).is_none() {
            views.push(MemberView {
                status: MemberStatus::Joining,
                ..self.member_view(&self.catalog_entry())
            });
        }
        views
    }

    fn member_view(&self, member: &catalog::Member) -> MemberView {
        MemberView {
            id: member.uuid.clone(),
            name: member.name.to_string(),
            gossip_address: member.gossip.clone(),
            rpc_address: member.rpc.clone(),
            api_address: member.api.clone(),
            roles: member.roles.clone(),
            version: version::split(&member.version).0.to_owned(),
            this: member.id == self.me(),
            ..MemberView::default()
        }
    }

    fn group_view(&self, group: &Group) -> GroupView {
        let status = group.status();
        let last = status.last_index.unwrap_or_default();
        let lag = |(id, matched): (&MemberId, &Option<u64>)| {
            (self.uuid_of(*id), last.saturating_sub(matched.unwrap_or_default()))
        };

        GroupView {
            term: status.term,
            leader: status.confirmed_leader().map(|id| self.uuid_of(id)),
            role: match status.role {
                raft::Role::Leader => Role::Leader,
                raft::Role::Follower => Role::Follower,
                raft::Role::Candidate => Role::Candidate,
                raft::Role::Learner => Role::Learner,
                raft::Role::Stopped => Role::None,
            },
            voters: status.voters.iter().map(|id| self.uuid_of(*id)).collect(),
            learners: status.learners.iter().map(|id| self.uuid_of(*id)).collect(),
            last_index: last,
            committed: status.commit_index.unwrap_or_default(),
            applied: status.applied_index.unwrap_or_default(),
            elections: status.elections,
            fatal: status.fatal,
            lag: status.followers.iter().map(lag).collect(),
        }
    }

    fn shard_view(&self, replica: &GroupReplica) -> ShardView {
        let group = self.group_view(&replica.group);
        let (checkpoint_index, age) = replica.saved.get();
        let queued = replica.feed.waiting();
        ShardView {
            behind: queued.0,
            queue_bytes: queued.1,
            checkpoint_index,
            checkpoint_age_seconds: age.as_secs(),
            series: replica.intake.series().into(),
            group,
            ..ShardView::default()
        }
    }

    /// Samples the rejection counters, so that the status can show recent rejections.
    pub(super) fn sample_refusals(&self) {
        let now = Instant::now();
        self.gossip_refusals.sample(now, self.gossip_view().rejected);
        self.rpc_refusals.sample(now, self.rpc_view().rejected);
    }

    fn gossip_view(&self) -> GossipView {
        let stats = self.network.gossip_stats();
        let rejected = named([
            (Rejection::WrongKey.key(), stats.rejected_wrong_key),
            (Rejection::WrongCluster.key(), stats.rejected_wrong_cluster),
            (Rejection::Malformed.key(), stats.rejected_malformed),
            (Rejection::OtherVersion.key(), stats.rejected_other_version),
            (Rejection::TooOld.key(), stats.rejected_too_old),
            (Rejection::Twin.key(), stats.rejected_twin),
        ]);

        GossipView {
            packets_in: stats.packets_in,
            packets_out: stats.packets_out,
            bytes_in: stats.bytes_in,
            bytes_out: stats.bytes_out,
            rejected_lately: self.gossip_refusals.recent(&rejected),
            rejected,
            probes_failed: stats.probes_failed,
            resolve_failures: stats.resolve_failures,
        }
    }

    fn rpc_view(&self) -> RpcView {
        let stats = self.network.server_stats();
        let rejected = named([
            (Rejection::Secret.key(), stats.rejected_secret),
            (Rejection::Certificate.key(), stats.rejected_certificate),
            (Rejection::Cluster.key(), stats.rejected_cluster),
            (Rejection::Version.key(), stats.rejected_version),
            (Rejection::Other.key(), stats.rejected_other),
        ]);
        RpcView { rejected_lately: self.rpc_refusals.recent(&rejected), rejected }
    }

    /// The member ID as displayed.
    pub(super) fn uuid_of(&self, id: MemberId) -> String {
        if id == self.me() {
            return self.uuid.clone();
        }
        self.catalog().member(id).map_or_else(|| format!("{id:x}"), |member| member.uuid.clone())
    }

    /// Finds a member by ID, name or ID prefix.
    pub(super) fn find_member(&self, text: &str) -> Result<MemberId, ClusterError> {
        let catalog = self.catalog();
        let by = |test: &dyn Fn(&catalog::Member) -> bool| {
            let mut found = catalog.members().filter(|member| test(member)).map(|member| member.id);
            let first = found.next()?;
            found.next().is_none().then_some(first)
        };
        by(&|member| member.uuid == text || *member.name == *text)
            .or_else(|| by(&|member| text.len() >= 4 && member.uuid.starts_with(text)))
            .ok_or_else(|| ClusterError::NoMember(text.to_owned()))
    }

    /// Asks the member at `address` to join this cluster.
    pub async fn add_member(&self, address: &str) -> Result<MemberView, ClusterError> {
        if self.cluster_id().is_none() {
            return Err(ClusterError::Unavailable(self.waiting_for()));
        }

        let topic = Topic { kind: kind::JOIN, group: 0 };
        let ask = Join::Ask { address: self.options.rpc_advertise.clone() };
        let response = self.network.call_address(address, topic, wire::encode(&ask), COMMAND_TIMEOUT).await;
        let response = response.map_err(|error| {
            ClusterError::Unavailable(format!(
                "{error}; is a server with [cluster] enabled and the same shared-secret running there?"
            ))
        })?;

        match wire::decode(&response).map_err(|why| ClusterError::Unavailable(why.into()))? {
            JoinResponse::Welcome { cluster, .. } if Some(&cluster) != self.cluster_id().as_ref() => {
                Err(ClusterError::Invalid(format!(
                    "the member at {address} belongs to another cluster, {cluster}, which is in use; to discard its data, start it with an empty data directory and [cluster] bootstrap-expect = 0"
                )))
            }
            JoinResponse::Welcome { uuid, .. } => {
                let view = self.member_views().into_iter().find(|view| view.id == uuid);
                let joining = MemberView {
                    id: uuid,
                    rpc_address: address.to_owned(),
                    status: MemberStatus::Joining,
                    ..MemberView::default()
                };
                Ok(view.unwrap_or(joining))
            }
            JoinResponse::NotNow(why) => Err(ClusterError::Unavailable(why)),
            JoinResponse::Refused(why) | JoinResponse::OtherShardCount { why, .. } => {
                Err(ClusterError::Invalid(why))
            }
        }
    }

    /// Removes a member permanently. A reachable member hands over its shards first.
    pub async fn remove_member(&self, text: &str) -> Result<(), ClusterError> {
        let id = self.find_member(text)?;
        if self.catalog().members().count() == 1 {
            return Err(ClusterError::Invalid(
                "the last member of a cluster cannot be removed; stop it instead".into(),
            ));
        }

        if self.is_seen(id) {
            self.drain_member(id).await?;
        }

        self.change(&Command::RemoveMember { id, now: self.clock().now() }).await.map_err(cluster_error)?;
        self.network.forget(id);
        Ok(())
    }

    /// Marks a member as leaving, and waits until others hold its shards and its votes.
    async fn drain_member(&self, id: MemberId) -> Result<(), ClusterError> {
        let name = self.name_of(id);
        let can_take_over = |member: &catalog::Member| {
            member.id != id && member.status == catalog::MemberStatus::Alive && !member.is_witness()
        };
        if !self.catalog().members().any(can_take_over) {
            return Err(ClusterError::Invalid(format!(
                "no other worker runs that could take over from {name}: start or add one first"
            )));
        }

        self.mark_leaving(id).await?;
        let begun = Instant::now();
        while self.is_needed(id).await {
            if begun.elapsed() >= LEAVE_TIMEOUT {
                return Err(ClusterError::Unavailable(format!(
                    "{name} still holds shards or votes after {LEAVE_TIMEOUT:?}: see kapacitorctl status, and start any member that is down; it is still leaving, run the command again"
                )));
            }
            tokio::time::sleep(LEAVE_POLL_INTERVAL).await;

            // The member may have announced a new address or version, or the leader may have seen it fail or return.
            if self.status_of(id).is_some_and(|status| status != catalog::MemberStatus::Leaving) {
                self.mark_leaving(id).await?;
            }
        }
        Ok(())
    }

    async fn mark_leaving(&self, id: MemberId) -> Result<(), ClusterError> {
        let status = catalog::MemberStatus::Leaving;
        let command = Command::SetMemberStatus { id, status, now: self.clock().now() };
        self.change(&command).await.map(drop).map_err(cluster_error)
    }

    async fn is_needed(&self, id: MemberId) -> bool {
        let votes = self.control.status().voters.contains(&id);
        self.is_assigned_shards(id) || (self.is_seen(id) && (votes || self.has_replicas(id).await))
    }

    /// The members that still run while they are being removed.
    pub(super) fn leaving(&self) -> BTreeSet<String> {
        let catalog = self.catalog();
        let leaving = catalog.members().filter(|member| member.status == catalog::MemberStatus::Leaving);
        leaving.filter(|member| self.is_seen(member.id)).map(|member| member.uuid.clone()).collect()
    }

    fn is_assigned_shards(&self, id: MemberId) -> bool {
        self.catalog().places().any(|(_, place)| place.voters.contains(&id) || place.replicas.contains(&id))
    }

    /// Whether the member holds any replica. Its group may rely on it even if the catalog does not show that yet.
    async fn has_replicas(&self, id: MemberId) -> bool {
        let status = if id == self.me() {
            Some(self.local_status())
        } else {
            self.membership().call(id, &GetStatus, COMMAND_TIMEOUT).await.ok().flatten()
        };
        status.is_none_or(|status| status.shards.iter().any(|shard| shard.group.role != Role::None))
    }

    /// Transfers leadership of a shard, or of the control group if `shard` is `None`.
    pub async fn hand_over(&self, shard: Option<u32>, to: Option<&str>) -> Result<(), ClusterError> {
        let to = to.map(|text| self.find_member(text)).transpose()?;
        let (number, leader) = match shard {
            None => (0, self.control_leader()),
            Some(shard) if shard >= self.host.options.shards => {
                return Err(ClusterError::Invalid(format!("there is no shard {shard}")));
            }
            Some(shard) => (group(shard), self.query_leader(shard).await),
        };

        let leader = leader
            .ok_or_else(|| ClusterError::Unavailable("the group has no leader at the moment".into()))?;
        if to == Some(leader) {
            return Ok(());
        }

        let response = if leader == self.me() {
            self.transfer_group(number, to).await
        } else {
            let topic = Topic { kind: kind::ORDER, group: number };
            self.request(leader, topic, &Order::HandOver { to }, COMMAND_TIMEOUT).await.map(drop)
        };
        response.map_err(|why| ClusterError::Unavailable(why.into()))
    }

    /// The leader of a shard, according to its replicas.
    async fn query_leader(&self, shard: u32) -> Option<MemberId> {
        if let Some(replica) = self.replica(shard) {
            return replica.group.status().leader;
        }
        let status = self.status().await;
        let leader = status.shards.iter().find(|view| view.shard == shard)?.group.leader.clone()?;
        self.find_member(&leader).ok()
    }
}

/// A peer's status and its start in Unix seconds. The catalog decides, except in two cases where gossip does: the catalog
/// misses short restarts, and it cannot change without quorum.
fn effective_status(
    member: &catalog::Member,
    gossiped: Option<&DiscoveredMember>,
    quorum: bool,
) -> (MemberStatus, i64) {
    use catalog::MemberStatus::{Alive, Down, Leaving};

    let committed = member.status_since / NANOS;
    let gone = if gossiped.is_some_and(|seen| seen.left) { MemberStatus::Left } else { MemberStatus::Down };
    match (member.status, gossiped) {
        (Leaving, _) => (MemberStatus::Left, committed),
        (Alive, None) => (MemberStatus::Alive, committed),
        (Alive, Some(seen)) if seen.alive => (MemberStatus::Alive, committed.max(seen.about.started / 1000)),
        (Alive, Some(seen)) => (gone, seen.since / 1000),
        (Down, Some(seen)) if seen.alive && !quorum => (MemberStatus::Alive, seen.about.started / 1000),
        (Down, _) => (gone, committed),
    }
}

pub(super) fn cluster_error(failure: Failure) -> ClusterError {
    match failure {
        Failure::Transient(why) => ClusterError::Unavailable(why),
        Failure::Permanent(why) => ClusterError::Invalid(why),
    }
}

fn named<const N: usize>(counts: [(&str, u64); N]) -> BTreeMap<String, u64> {
    counts.into_iter().map(|(name, count)| (name.to_owned(), count)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use catalog::MemberStatus::{Alive, Down, Leaving};

    /// The status was committed at 100 s, the process started at 200 s, and gossip saw a change at 300 s.
    fn status_for(
        committed: catalog::MemberStatus,
        gossiped: Option<(bool, bool)>,
        quorum: bool,
    ) -> (MemberStatus, i64) {
        let member = catalog::Member { status: committed, status_since: 100 * NANOS, ..member() };
        let about = cluster::gossip::About { started: 200_000, ..Default::default() };
        let seen = gossiped.map(|(alive, left)| DiscoveredMember {
            about,
            cluster: String::new(),
            alive,
            left,
            since: 300_000,
        });
        effective_status(&member, seen.as_ref(), quorum)
    }

    fn member() -> catalog::Member {
        catalog::Member {
            id: 1,
            uuid: String::new(),
            name: "k-1".into(),
            gossip: String::new(),
            rpc: String::new(),
            api: String::new(),
            roles: Vec::new(),
            version: String::new(),
            joined: 0,
            status: Alive,
            status_since: 0,
        }
    }

    #[test]
    fn status_follows_the_catalog_unless_gossip_is_newer() {
        let here = Some((true, false));
        let silent = Some((false, false));
        let departed = Some((false, true));
        for (committed, gossiped, quorum, expected) in [
            (Alive, here, true, (MemberStatus::Alive, 200)),
            (Alive, None, true, (MemberStatus::Alive, 100)),
            (Alive, silent, false, (MemberStatus::Down, 300)),
            (Alive, departed, true, (MemberStatus::Left, 300)),
            (Down, silent, true, (MemberStatus::Down, 100)),
            (Down, None, false, (MemberStatus::Down, 100)),
            (Down, departed, true, (MemberStatus::Left, 100)),
            (Down, here, true, (MemberStatus::Down, 100)),
            (Down, here, false, (MemberStatus::Alive, 200)),
            (Leaving, here, true, (MemberStatus::Left, 100)),
        ] {
            assert_eq!(
                status_for(committed, gossiped, quorum),
                expected,
                "{committed:?} {gossiped:?} {quorum}"
            );
        }
    }
}
