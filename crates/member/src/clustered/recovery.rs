//! Recovers a shard that has lost its quorum permanently: the best remaining replica becomes its only voter, and placement
//! then adds the others again.
//!
//! The replica with the latest last entry has everything that any remaining replica has committed. The lost voters are removed
//! from the cluster first, so that they can never form the old group again.

use super::Member;
use super::admin::cluster_error;
use super::health::has_majority;
use crate::calls::{Call, Envelope};
use crate::membership::CALL_TIMEOUT;
use catalog::Command;
use cluster::{MemberId, carrier::kind};
use futures::future::try_join_all;
use serde::{Deserialize, Serialize};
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
    /// It leads with a quorum. A follower cannot know that: a leader without quorum still sends heartbeats.
    leads: bool,
}

impl Call for GetReplica {
    type Response = Option<ReplicaState>;
    const ENVELOPE: Envelope = Envelope::Own(kind::REPLICA);
}

/// Restarts the receiver's replica as the only voter, in `term`. The response is false if it has no replica.
#[derive(Serialize, Deserialize)]
pub struct ForceVoter {
    shard: u32,
    term: u64,
}

impl Call for ForceVoter {
    type Response = bool;
    const ENVELOPE: Envelope = Envelope::Own(kind::FORCE_VOTER);
}

pub(super) fn serve(member: &Arc<Member>) {
    let calls = &member.host.calls;
    calls.serve(member, |member, GetReplica(shard)| async move { member.replica_state(shard).await });
    calls.serve(member, |member, call: ForceVoter| async move { member.force_voter(&call) });
}

impl Member {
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
        self.replica(call.shard)
            .map(|replica| replica.forced_term.get_or_init(|| call.term).to_owned())
            .is_some()
    }

    /// The replicas of a shard on the members in `live`. Fails if one does not respond, since it may have the best replica.
    async fn replica_states(
        &self,
        shard: u32,
        live: &BTreeSet<MemberId>,
    ) -> Result<BTreeMap<MemberId, ReplicaState>, ClusterError> {
        let ask = async |id: MemberId| {
            let state = match id == self.me() {
                true => Ok(self.replica_state(shard).await),
                false => self.membership().call(id, &GetReplica(shard), CALL_TIMEOUT).await,
            };
            let silent =
                |why| format!("{} does not say what it has of shard {shard}: {why}", self.name_of(id));
            state.map(|state| Some((id, state?))).map_err(|why| ClusterError::Unavailable(silent(why)))
        };
        Ok(try_join_all(live.iter().copied().map(ask)).await?.into_iter().flatten().collect())
    }

    /// Plans the recovery of a shard, and carries it out if `confirmed`.
    pub async fn recover_shard(&self, shard: u32, confirmed: bool) -> Result<ShardRecovery, ClusterError> {
        self.linearizable().await?;
        let place = self.catalog().place(shard).cloned();
        let place = place.ok_or_else(|| ClusterError::Invalid(format!("there is no shard {shard}")))?;
        let members: BTreeSet<MemberId> = self.catalog().members().map(|member| member.id).collect();
        let live: BTreeSet<MemberId> = members.iter().copied().filter(|id| self.is_seen(*id)).collect();
        let states = self.replica_states(shard, &live).await?;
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
        let is_voter = best.electorates.iter().any(|voters| voters.contains(&source));
        let can_elect = best.electorates.iter().all(|voters| has_majority(voters, |id| live.contains(&id)));
        if states.values().any(|state| state.leads) || place.voters.is_empty() || is_voter && can_elect {
            return Err(ClusterError::Invalid(format!(
                "shard {shard} is not lost: it has a leader, or can elect one"
            )));
        }
        let voters = best.electorates.iter().flatten().chain(&place.voters).copied();
        let down: BTreeSet<MemberId> =
            voters.filter(|id| members.contains(id) && !live.contains(id)).collect();
        let (kind, loses) = match best.last {
            None => (RecoverySource::Empty, "all state of its groups: windows, counters and joins"),
            Some(_) if is_voter => {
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
            let term = states.values().map(|state| state.term).max().unwrap_or_default() + 1;
            tracing::warn!(
                shard,
                member = plan.member,
                loses,
                "recovering a lost shard on an operator's command"
            );
            self.restart_shard(source, ForceVoter { shard, term }).await?;
        }
        Ok(plan)
    }

    async fn restart_shard(&self, source: MemberId, call: ForceVoter) -> Result<(), ClusterError> {
        let is_forced = match source == self.me() {
            true => self.force_voter(&call),
            false => self.membership().call(source, &call, CALL_TIMEOUT).await.map_err(cluster_error)?,
        };
        let begun = Instant::now();
        while is_forced && begun.elapsed() < RESTART_TIMEOUT {
            tokio::time::sleep(POLL_INTERVAL).await;
            let states = self.replica_states(call.shard, &BTreeSet::from([source])).await?;
            if states.values().any(|state| state.leads) {
                return Ok(());
            }
        }
        let (name, shard) = (self.name_of(source), call.shard);
        Err(ClusterError::Unavailable(format!("{name} has not restarted shard {shard}: see its log")))
    }
}
