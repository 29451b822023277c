//! The placement of shards on members, as it was agreed on. `cluster::placement` computes it.

use crate::members::Roster;
use crate::{MemberId, Outcome, Rejection};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardPlace {
    /// The members that should keep the shard, sorted.
    pub replicas: Vec<MemberId>,
    /// The replica that should lead the shard.
    pub leader: MemberId,
    /// The voters of the shard's Raft group as its leader last reported them, sorted; empty before that.
    pub voters: Vec<MemberId>,
    /// The members that may bootstrap the shard's Raft group, sorted: the replicas of its first
    /// placement. When none of those that may have kept the shard is a member any more, its data is
    /// lost, and the replicas of the next placement bootstrap a new group.
    pub founders: Vec<MemberId>,
}

impl Roster {
    pub(crate) fn place_shards(
        &mut self,
        epoch: u64,
        shards: &[(Vec<MemberId>, MemberId)],
    ) -> Result<Outcome, Rejection> {
        let cluster = self.cluster.as_ref().ok_or(Rejection::NotBootstrapped)?;
        if epoch != cluster.epoch {
            return Err(Rejection::Stale { epoch, current: cluster.epoch });
        }

        if shards.len() != cluster.shards as usize {
            let placed = shards.len();
            let shards = cluster.shards;
            return Err(Rejection::BadPlacement(format!("it places {placed} shards of {shards}")));
        }

        for (shard, (replicas, leader)) in shards.iter().enumerate() {
            self.check_replicas(replicas, *leader)
                .map_err(|reason| Rejection::BadPlacement(format!("shard {shard}: {reason}")))?;
        }

        for (shard, (replicas, leader)) in (0..).zip(shards) {
            self.place_shard(shard, replicas, *leader);
        }

        if let Some(cluster) = self.cluster.edit() {
            cluster.epoch += 1;
        }
        Ok(Outcome::Done)
    }

    fn check_replicas(&self, replicas: &[MemberId], leader: MemberId) -> Result<(), String> {
        if let Some(unknown) = replicas.iter().find(|id| !self.members.contains_key(id)) {
            return Err(format!("{unknown} is not a member"));
        }
        if !replicas.contains(&leader) {
            return Err(format!("its leader {leader} is none of its replicas"));
        }
        let twice = replicas.iter().enumerate().find(|(at, id)| replicas[..*at].contains(id));
        if let Some((_, id)) = twice {
            return Err(format!("{id} is to keep it twice"));
        }
        Ok(())
    }

    fn place_shard(&mut self, shard: u32, replicas: &[MemberId], leader: MemberId) {
        let replicas = sorted(replicas);
        let mut place = self.places.get(&shard).cloned().unwrap_or_default();
        let mut keepers = place.replicas.iter().chain(&place.voters).chain(&place.founders);
        if !keepers.any(|id| self.members.contains_key(id)) {
            place.founders.clone_from(&replicas);
            place.voters.clear();
            // A new group counts its terms from the start.
            self.terms.remove(&shard);
        }

        place.replicas = replicas;
        place.leader = leader;
        if self.places.get(&shard) != Some(&place) {
            self.places.insert(shard, place);
        }
    }

    pub(crate) fn set_voters(&mut self, shard: u32, voters: &[MemberId]) -> Result<Outcome, Rejection> {
        let place = self.places.get(&shard).ok_or(Rejection::NoShard(shard))?;
        let voters = sorted(voters);
        if place.voters != voters {
            self.places.insert(shard, ShardPlace { voters, ..place.clone() });
        }
        Ok(Outcome::Done)
    }
}

fn sorted(ids: &[MemberId]) -> Vec<MemberId> {
    let mut ids = ids.to_vec();
    ids.sort_unstable();
    ids.dedup();
    ids
}
