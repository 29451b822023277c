//! The members of a cluster, and those that were removed permanently.

pub(crate) mod placement;
pub(crate) mod version;

use crate::ShardPlace;
use crate::{Outcome, Rejection};
use alert_types::{Table, TrackedValue};
use model::{Name, Time};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Number of a member, never used again for another one. Made from the id in its data directory.
pub type MemberId = u64;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    pub id: MemberId,
    /// The id in its data directory, from which the number is made.
    pub uuid: String,
    /// The host name: unique, and the name that users know.
    pub name: Name,
    /// The address for gossip, `host:port`.
    pub gossip: String,
    /// The address for other members, `host:port`.
    pub rpc: String,
    /// The address for users, `host:port`.
    pub api: String,
    /// Such as `worker`.
    pub roles: Vec<String>,
    /// See [`crate::version::advertise`].
    pub version: String,
    /// When it first joined.
    pub joined: Time,
    pub status: MemberStatus,
    pub status_since: Time,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum MemberStatus {
    #[default]
    Alive,
    /// The member does not respond.
    Down,
    /// The member has announced its shutdown.
    Leaving,
}

/// More control group voters would slow every change and add little safety.
pub const CONTROL_VOTERS_MAX: usize = 5;

/// By term, the last index of the shard's log when its leader began.
pub(crate) type TermStarts = BTreeMap<u64, u64>;

/// The role of a member that votes and keeps logs, but runs no tasks.
pub const WITNESS: &str = "witness";

impl Member {
    pub fn is_witness(&self) -> bool {
        self.roles.iter().any(|role| role == WITNESS)
    }
}

impl MemberStatus {
    pub const ALL: [MemberStatus; 3] = [MemberStatus::Alive, MemberStatus::Down, MemberStatus::Leaving];

    pub fn name(self) -> &'static str {
        match self {
            MemberStatus::Alive => "alive",
            MemberStatus::Down => "down",
            MemberStatus::Leaving => "left",
        }
    }
}

/// The constants of a cluster, and the epoch of its placement.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cluster {
    pub id: String,
    pub shards: u32,
    /// The number of replicas of each shard.
    pub replication: u32,
    /// Counts the placements. A placement is computed for one epoch and begins the next.
    pub epoch: u64,
    pub founded: Time,
}

/// A member that was removed permanently. It is remembered so that it cannot come back with data that
/// has missed everything since.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Removed {
    pub id: MemberId,
    /// The id in its data directory.
    pub uuid: String,
    pub name: Name,
    pub when: Time,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Roster {
    /// The cluster version. `None` until it is first raised, because older builds refuse its key.
    pub version: TrackedValue<Option<u32>>,
    pub cluster: TrackedValue<Option<Cluster>>,
    pub members: Table<MemberId, Member>,
    /// Members that run, but cannot write to their disks.
    pub stalled: TrackedValue<BTreeSet<MemberId>>,
    pub prefers_locality: TrackedValue<bool>,
    pub removed: Table<MemberId, Removed>,
    pub places: Table<u32, ShardPlace>,
    pub terms: Table<u32, TermStarts>,
    /// The members that the current command has removed, for the other parts.
    pub departures: Vec<Removed>,
}

impl Roster {
    pub(crate) fn bootstrap(
        &mut self,
        id: &str,
        shards: u32,
        replication: u32,
        member: &Member,
        now: Time,
    ) -> Result<Outcome, Rejection> {
        if let Some(cluster) = &*self.cluster {
            // The proposer retries if it got no response, so a repeat must succeed.
            let same = cluster.id == id;
            return if same {
                Ok(Outcome::Done)
            } else {
                Err(Rejection::AlreadyBootstrapped(cluster.id.clone()))
            };
        }

        if id.is_empty() || shards == 0 || replication == 0 {
            return Err(Rejection::NoCluster { id: id.to_owned(), shards, replication });
        }

        let id = id.to_owned();
        *self.cluster.edit() = Some(Cluster { id, shards, replication, epoch: 0, founded: now });
        self.register(member, now);
        Ok(Outcome::Done)
    }

    pub(crate) fn put_member(&mut self, member: &Member, now: Time) -> Result<Outcome, Rejection> {
        if self.cluster.is_none() {
            return Err(Rejection::NotBootstrapped);
        }
        if let Some(removed) = self.removed.get(&member.id) {
            return Err(Rejection::Removed { name: removed.name.to_string(), when: removed.when });
        }
        if let Some(known) = self.members.get(&member.id).filter(|known| known.uuid != member.uuid) {
            return Err(Rejection::MemberIdTaken { name: known.name.to_string(), uuid: known.uuid.clone() });
        }

        version::check_support(member, self.version())?;
        let replaced =
            self.members.values().filter(|known| known.name == member.name && known.id != member.id);
        for id in replaced.map(|known| known.id).collect::<Vec<_>>() {
            self.mark_removed(id, now);
        }

        self.register(member, now);
        Ok(Outcome::Done)
    }

    pub(crate) fn set_member_status(
        &mut self,
        id: MemberId,
        status: MemberStatus,
        now: Time,
    ) -> Result<Outcome, Rejection> {
        let member = self.members.get(&id).ok_or(Rejection::NoMember(id))?;
        if member.status != status {
            self.members.insert(id, Member { status, status_since: now, ..member.clone() });
        }
        Ok(Outcome::Done)
    }

    pub(crate) fn set_stalled(&mut self, members: &BTreeSet<MemberId>) -> Outcome {
        self.stalled.edit().clone_from(members);
        Outcome::Done
    }

    pub(crate) fn remove_member(&mut self, id: MemberId, now: Time) -> Result<Outcome, Rejection> {
        let member = self.members.get(&id).ok_or(Rejection::NoMember(id))?;
        if self.members.len() == 1 {
            return Err(Rejection::LastMember(member.name.to_string()));
        }
        self.mark_removed(id, now);
        Ok(Outcome::Done)
    }

    /// Adds or updates a member, and marks it as alive. One that is known keeps its dates.
    fn register(&mut self, member: &Member, now: Time) {
        let mut member =
            Member { joined: now, status: MemberStatus::Alive, status_since: now, ..member.clone() };
        if let Some(before) = self.members.get(&member.id) {
            member.joined = before.joined;
            if before.status == member.status {
                member.status_since = before.status_since;
            }
            if *before == member {
                return;
            }
        }

        self.members.insert(member.id, member);
    }

    /// Makes `id` the only member of a new cluster, whose shards are placed from scratch.
    pub(crate) fn recover(&mut self, id: MemberId, cluster: &str, now: Time) -> Result<Outcome, Rejection> {
        if !self.members.contains_key(&id) {
            return Err(Rejection::NoMember(id));
        }

        let known = self.cluster.edit().as_mut().ok_or(Rejection::NotBootstrapped)?;
        known.id = cluster.to_owned();
        known.epoch = 0;
        known.founded = now;

        for other in self.members.keys().copied().filter(|other| *other != id).collect::<Vec<_>>() {
            self.mark_removed(other, now);
        }

        self.places.retain(|_, _| false);
        self.terms.retain(|_, _| false);
        Ok(Outcome::Done)
    }

    fn mark_removed(&mut self, id: MemberId, now: Time) {
        if let Some(Member { id, uuid, name, .. }) = self.members.remove(&id) {
            let removed = Removed { id, uuid, name, when: now };
            self.removed.insert(id, removed.clone());
            self.departures.push(removed);
        }
    }
}
