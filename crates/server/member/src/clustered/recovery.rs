//! Recovers a shard that has lost its quorum permanently: the best remaining replica becomes its only voter, and placement
//! then adds the others again.
//!
//! The replica with the latest last entry has everything that any remaining replica has committed. The lost voters are removed
//! from the cluster first, so that they can never form the old group again.

use super::Member;
use super::admin::cluster_error;
use super::health::has_majority;
use super::replica::ForceVoter;
use crate::calls::Call;
use crate::membership::CALL_TIMEOUT;
use crate::replica::Replica;
use catalog::{Command, MemberStatus};
use cluster::{MemberId, carrier::kind};
use futures::future::try_join_all;
use serde::{Deserialize, Serialize};
use shard::taken::{loopback_index, loopback_sender};
use status::{ClusterError, RecoverySource, ShardRecovery};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long to wait for the recovered shard to have a leader.
const RESTART_TIMEOUT: Duration = Duration::from_secs(30);

const POLL_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Serialize, Deserialize)]
pub struct GetReplica(pub u32);

#[derive(Serialize, Deserialize)]
pub struct ReplicaState {
    term: u64,
    /// Term and index of the last entry.
    last: Option<(u64, u64)>,
    electorates: Vec<BTreeSet<MemberId>>,
    /// The replica leads with a quorum. A follower cannot know that: a leader without quorum still sends
    /// heartbeats.
    leads: bool,
}

impl Call for GetReplica {
    /// The replica, and the last index of the shard from which a shard that the member leads has accepted loopback points.
    type Response = (Option<ReplicaState>, u64);
    const KIND: u32 = kind::REPLICA;
}

impl Call for ForceVoter {
    type Response = bool;
    const KIND: u32 = kind::FORCE_VOTER;
}

pub(super) fn serve(member: &Arc<Member>) {
    let calls = &member.host.calls;
    calls.serve(member, |member, GetReplica(shard)| async move { member.describe(shard).await });
    calls.serve(member, |member, call: ForceVoter| async move { member.force_voter(&call) });
}

impl Member {
    async fn describe(&self, shard: u32) -> (Option<ReplicaState>, u64) {
        let last = |replica: &Arc<Replica>| {
            replica.intake.with(|open| open.sequencer.last_of(loopback_sender(shard)))
        };
        let looped = self.host.replicas().iter().filter_map(last).max().unwrap_or_default();
        (self.replica_state(shard).await, loopback_index(looped))
    }

    async fn replica_state(&self, shard: u32) -> Option<ReplicaState> {
        let group = self.replica(shard)?.group.clone();
        let last = tokio::time::timeout(CALL_TIMEOUT, group.last_entry()).await.ok()?.ok()?;
        let status = group.status();
        Some(ReplicaState {
            term: status.term,
            last: last.map(|id| (id.term, id.index)),
            electorates: group.electorates(),
            leads: status.leads() && status.confirmed_leader().is_some(),
        })
    }

    /// [`super::shards::reconcile_replicas`] restarts the replica, since nothing else may start or stop one.
    fn force_voter(&self, call: &ForceVoter) -> bool {
        let Some(replica) = self.replica(call.shard) else { return false };
        replica.forced.get_or_init(|| *call);
        true
    }

    /// The replicas of a shard on the members in `live`, and its last index that other shards know. Fails if one does not
    /// respond, since it may have the best replica.
    async fn replica_states(
        &self,
        shard: u32,
        live: &BTreeSet<MemberId>,
    ) -> Result<(BTreeMap<MemberId, ReplicaState>, u64), ClusterError> {
        let ask = async |id: MemberId| {
            let state = if id == self.me() {
                Ok(self.describe(shard).await)
            } else {
                self.membership().call(id, &GetReplica(shard), CALL_TIMEOUT).await
            };
            let silent =
                |why| format!("{} does not say what it has of shard {shard}: {why}", self.name_of(id));
            state.map(|state| (id, state)).map_err(|why| ClusterError::Unavailable(silent(why)))
        };
        let responses = try_join_all(live.iter().copied().map(ask)).await?;
        let looped = responses.iter().map(|(_member, (_state, looped))| *looped).max().unwrap_or_default();
        Ok((responses.into_iter().filter_map(|(id, (state, _))| Some((id, state?))).collect(), looped))
    }

    /// Plans the recovery of a shard, and carries it out if `confirmed`.
    pub async fn recover_shard(&self, shard: u32, confirmed: bool) -> Result<ShardRecovery, ClusterError> {
        self.linearizable().await?;
        let place = self.catalog().place(shard).cloned();
        let place = place.ok_or_else(|| ClusterError::Invalid(format!("there is no shard {shard}")))?;
        let members: BTreeSet<MemberId> = self.catalog().members().map(|member| member.id).collect();
        let is_live = |id: &MemberId| self.is_seen(*id) || self.status_of(*id) == Some(MemberStatus::Alive);
        let live: BTreeSet<MemberId> = members.iter().copied().filter(is_live).collect();

        let upgraded = self.probed_peers();
        if let Some(id) = live.iter().find(|id| **id != self.me() && !upgraded.contains(id)) {
            let name = self.name_of(*id);
            return Err(ClusterError::Invalid(format!(
                "{name} runs a build that cannot recover shards: upgrade it first"
            )));
        }

        let (states, looped) = self.replica_states(shard, &live).await?;
        if let Some(id) = place.voters.iter().find(|id| live.contains(id) && !states.contains_key(id)) {
            let name = self.name_of(*id);
            return Err(ClusterError::Unavailable(format!(
                "{name} has not opened its replica of shard {shard}: see its log"
            )));
        }

        let best = states.iter().max_by_key(|(id, state)| (state.last, place.voters.contains(id), **id));
        let unplaced = || {
            ClusterError::Unavailable(format!("shard {shard} is not placed on a live member yet; try again"))
        };
        let (&source, best) = best.ok_or_else(unplaced)?;
        let votes =
            |id: &MemberId, state: &ReplicaState| state.electorates.iter().any(|voters| voters.contains(id));
        let candidate =
            states.iter().filter(|(id, state)| votes(id, state)).max_by_key(|(_, state)| state.last);

        // A voter that has reset its replica does not vote until a leader has refilled it.
        let has_log = |id: MemberId| states.get(&id).is_some_and(|state| state.last.is_some());
        let has_quorum = |voters: &BTreeSet<MemberId>| has_majority(voters, has_log);
        let can_elect = candidate.is_some_and(|(_, state)| state.electorates.iter().all(has_quorum));
        if states.values().any(|state| state.leads) || place.voters.is_empty() || can_elect {
            return Err(ClusterError::Invalid(format!(
                "shard {shard} is not lost: it has a leader, or can elect one"
            )));
        }

        let voters = best.electorates.iter().flatten().chain(&place.voters).copied();
        let down: BTreeSet<MemberId> =
            voters.filter(|id| members.contains(id) && !live.contains(id)).collect();
        let (kind, loses) = match best.last {
            None => (RecoverySource::Empty, "all state of its groups: windows, counters and joins"),
            Some(_) if votes(&source, best) => {
                (RecoverySource::Voter, "the last writes, if only the lost replicas had them")
            }
            Some(_) => (RecoverySource::Partial, "all points that this replica had not copied yet"),
        };

        let plan = ShardRecovery {
            shard,
            member: self.name_of(source),
            source: kind,
            loses: loses.to_owned(),
            removes: down.iter().map(|id| self.name_of(*id)).collect(),
            recovered: confirmed,
        };

        if confirmed {
            for id in down {
                let now = self.host.recovery.clock.wall();
                self.change(&Command::RemoveMember { id, now }).await.map_err(cluster_error)?;
            }

            // The lost voters may have recorded terms that no remaining replica knows, which would fence the new leader.
            self.linearizable().await?;
            let recorded = self.catalog().last_term(shard);
            let term = states.values().map(|state| state.term).fold(recorded, u64::max) + 1;
            tracing::warn!(
                shard,
                member = plan.member,
                loses,
                "recovering a lost shard on an operator's command"
            );

            let published = self.catalog().alerting().marks.last_taken_index(shard);
            let empty_after = best.last.is_none().then(|| published.max(looped) + 1);
            self.restart_shard(source, ForceVoter { shard, term, empty_after }).await?;
        }
        Ok(plan)
    }

    async fn restart_shard(&self, source: MemberId, call: ForceVoter) -> Result<(), ClusterError> {
        let is_forced = if source == self.me() {
            self.force_voter(&call)
        } else {
            self.membership().call(source, &call, CALL_TIMEOUT).await.map_err(cluster_error)?
        };

        let begun = Instant::now();
        while is_forced && begun.elapsed() < RESTART_TIMEOUT {
            tokio::time::sleep(POLL_INTERVAL).await;
            let (states, _) = self.replica_states(call.shard, &BTreeSet::from([source])).await?;
            if states.values().any(|state| state.leads) {
                return Ok(());
            }
        }

        let name = self.name_of(source);
        let shard = call.shard;
        Err(ClusterError::Unavailable(format!("{name} has not restarted shard {shard}: see its log")))
    }
}
