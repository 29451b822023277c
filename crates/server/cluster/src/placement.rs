//! Decides which members keep which shards, and which vote in the control group. The functions are
//! pure: the same members and the same previous placement give the same result on every member.
//!
//! Replicas stay where they are as long as their members live and the load is even. New replicas go
//! to the member with the least load. Rendezvous hashing breaks ties.

mod balance;
mod board;
#[cfg(test)]
mod tests;

use crate::MemberId;
use board::Board;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The replicas of a shard, sorted, and the one of them that is to lead.
pub type Place = (Vec<MemberId>, MemberId);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Candidate {
    pub id: MemberId,
    /// The caller decides how long a member that is down still counts as alive.
    pub alive: bool,
    /// A member of weight 2 keeps twice as much as one of weight 1. A member of weight 0 keeps
    /// nothing, unless all living members have weight 0.
    pub weight: u32,
    /// A witness keeps shards only where there are too few others, and leads none.
    pub witness: bool,
}

/// Places `shards` shards on `replication` members each, or on all living members if they are
/// fewer. `current` is the previous placement. It may be empty, have too few or too many shards,
/// and name members that are gone.
///
/// Members of equal weight differ by at most one replica and by at most one shard to lead. Of all
/// such placements, the result is one that moves little. If no member is alive, nothing changes,
/// and a shard without a place gets no replicas.
pub fn place(shards: u32, replication: usize, members: &[Candidate], current: &[Place]) -> Vec<Place> {
    let (witnesses, workers): (Vec<Candidate>, Vec<Candidate>) =
        members.iter().partition(|member| member.witness);
    let members = eligible(&workers);
    if members.is_empty() {
        return (0..shards as usize).map(|shard| current.get(shard).cloned().unwrap_or_default()).collect();
    }

    let mut places = place_workers(shards, replication, &members, current);
    let missing = replication.saturating_sub(members.len());
    for (shard, (replicas, _)) in (0u32..).zip(&mut places) {
        let mut ids: Vec<MemberId> = eligible(&witnesses).into_iter().map(|(id, _)| id).collect();
        ids.sort_by_key(|id| (Reverse(rank(&shard.to_le_bytes(), *id)), *id));
        replicas.extend(ids.into_iter().take(missing));
        replicas.sort_unstable();
    }
    places
}

fn place_workers(
    shards: u32,
    replication: usize,
    members: &[(MemberId, u32)],
    current: &[Place],
) -> Vec<Place> {
    let replicas = replication.clamp(1, members.len());
    let mut board = Board::new(shards, members, current);
    board.trim(replicas);
    board.fill(replicas);
    board.spread();
    let leaders = board.lead();
    board.places(&leaders)
}

/// Chooses the voters of the control group: current voters that are alive, then others by
/// rendezvous hashing until there are `max`. If no member is alive, nothing changes.
pub fn control_voters(members: &[Candidate], current: &BTreeSet<MemberId>, max: usize) -> BTreeSet<MemberId> {
    let members = eligible(members);
    if members.is_empty() {
        return current.clone();
    }
    let mut ids: Vec<MemberId> = members.into_iter().map(|(id, _)| id).collect();
    ids.sort_by_key(|id| (!current.contains(id), Reverse(rank(b"control", *id)), *id));
    ids.truncate(max.max(1));
    ids.into_iter().collect()
}

/// The living members with their weights, each once, in order of their numbers.
fn eligible(members: &[Candidate]) -> Vec<(MemberId, u32)> {
    let living: BTreeMap<MemberId, u32> =
        members.iter().filter(|member| member.alive).map(|member| (member.id, member.weight)).collect();
    if living.values().all(|weight| *weight == 0) {
        return living.into_keys().map(|id| (id, 1)).collect();
    }
    living.into_iter().filter(|(_, weight)| *weight > 0).collect()
}

/// Rendezvous hashing: each `key` has its own order of the members.
fn rank(key: &[u8], member: MemberId) -> u64 {
    xxhash_rust::xxh3::xxh3_64_with_seed(key, member)
}
