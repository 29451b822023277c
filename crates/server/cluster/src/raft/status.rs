//! The status of a group as this member sees it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use openraft::Instant as _;
use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver as _;
use tokio::sync::watch;

use super::group::Group;
use crate::carrier::MemberId;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Role {
    /// Also a member that does not know of any membership yet.
    #[default]
    Learner,
    Follower,
    Candidate,
    Leader,
    /// The group has stopped on this member.
    Stopped,
}

impl Role {
    pub fn name(self) -> &'static str {
        match self {
            Role::Learner => "learner",
            Role::Follower => "follower",
            Role::Candidate => "candidate",
            Role::Leader => "leader",
            Role::Stopped => "stopped",
        }
    }
}

impl From<ServerState> for Role {
    fn from(state: ServerState) -> Role {
        match state {
            ServerState::Learner => Role::Learner,
            ServerState::Follower => Role::Follower,
            ServerState::Candidate => Role::Candidate,
            ServerState::Leader => Role::Leader,
            ServerState::Shutdown => Role::Stopped,
        }
    }
}

/// The status of a group, as this member sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Status {
    pub term: u64,
    pub role: Role,
    /// May be out of date: see [`Status::confirmed_leader`].
    pub leader: Option<MemberId>,
    /// While the voters are being changed, those of both sets.
    pub voters: BTreeSet<MemberId>,
    /// The voters are being changed. Until that is complete, the group also needs a majority of the old ones. If the
    /// leader was lost meanwhile, the next one must complete it: see [`Group::set_voters`].
    pub is_changing: bool,
    /// This replica leads, or has applied the first commit index that it received from a leader.
    pub has_caught_up: bool,
    pub learners: BTreeSet<MemberId>,
    pub last_index: Option<u64>,
    pub commit_index: Option<u64>,
    pub applied_index: Option<u64>,
    /// The last entry in the saved state.
    pub snapshot_index: Option<u64>,
    pub purged_index: Option<u64>,
    /// Elections since the start, as far as seen here.
    pub elections: u64,
    /// On a leader: the last entry that each other member is known to have.
    pub followers: BTreeMap<MemberId, Option<u64>>,
    /// Time since the leader was last confirmed: on the leader by responses of a majority, on others by a
    /// message from it. `None` on a member that is a majority by itself.
    pub silence: Option<Duration>,
    /// Time that a leader counts as one without confirmation: twice the longest election time-out.
    pub silence_max: Duration,
    /// Set while this member waits for space on the disk. It then resumes by itself.
    pub stalled: Option<String>,
    /// The error that stopped the group on this member until a restart.
    pub fatal: Option<String>,
}

impl Status {
    pub fn leads(&self) -> bool {
        self.role == Role::Leader
    }

    /// The voters are these, and no change of them is under way.
    pub fn has_voters(&self, voters: &BTreeSet<MemberId>) -> bool {
        !self.is_changing && self.voters == *voters
    }

    /// The leader, if it was confirmed recently. Without a majority [`Status::leader`] stays as it was: a
    /// follower keeps its leader until it has won a pre-vote.
    pub fn confirmed_leader(&self) -> Option<MemberId> {
        if self.silence.is_none_or(|silence| silence <= self.silence_max) { self.leader } else { None }
    }

    /// The leader, unless this replica has stopped or waits for disk space: it then keeps its last view.
    pub fn known_leader(&self) -> Option<MemberId> {
        if self.fatal.is_none() && self.stalled.is_none() { self.leader } else { None }
    }
}

impl Group {
    /// Cheap: asks no other member.
    pub fn status(&self) -> Status {
        let watch = self.raft().metrics();
        let server = self.raft().server_metrics();
        let metrics = watch.borrow_watched().clone();

        // These metrics are the ones that `Changes` watches. openraft updates them a moment before the rest.
        let server = server.borrow_watched().clone();
        let index = |id: Option<super::types::LogId>| id.map(|id| id.index());
        let membership = server.membership_config.membership();

        let mut followers: BTreeMap<_, _> = metrics
            .replication
            .iter()
            .flatten()
            .map(|(member, matched)| (*member, index(*matched)))
            .collect();
        followers.remove(&self.me());

        let fatal = self.fault().or_else(|| match metrics.running_state {
            Err(openraft::errors::Fatal::Stopped) | Ok(()) => None,
            Err(error) => Some(error.to_string()),
        });
        let voters: BTreeSet<MemberId> = membership.voter_ids().collect();

        let silence = match server.state {
            _ if voters.iter().eq([&self.me()]) => None,
            ServerState::Leader => Some(match metrics.last_quorum_acked {
                Some(acked) => acked.elapsed(),
                // The leader's voters may be gone before their first acknowledgement. The election itself
                // takes a while.
                None => self.last_leader_contact().lock().elapsed() / 3,
            }),
            _ => Some(self.last_leader_contact().lock().elapsed()),
        };

        Status {
            term: server.vote.leader_id.term,
            role: if self.is_stopped() || fatal.is_some() { Role::Stopped } else { server.state.into() },
            leader: server.current_leader,
            voters,
            is_changing: membership.get_joint_config().len() > 1,
            has_caught_up: server.state == ServerState::Leader
                || (!self.has_diverged() && self.joining().has_caught_up(self.applied())),
            learners: membership.non_write_voter_ids().collect(),
            last_index: metrics.last_log_index,
            commit_index: index(metrics.local_committed),
            applied_index: self.applied(),
            snapshot_index: index(metrics.snapshot),
            purged_index: index(metrics.purged),
            elections: self.elections(),
            followers,
            silence,
            silence_max: self.timing().election.end * 2,
            stalled: self.stalled(),
            fatal,
        }
    }

    /// The sets of voters of which a decision needs a majority: one, or two while they are being changed.
    pub fn electorates(&self) -> Vec<BTreeSet<MemberId>> {
        self.raft()
            .server_metrics()
            .borrow_watched()
            .membership_config
            .membership()
            .get_joint_config()
            .clone()
    }

    /// Watches for changes of term, role, leader or membership, and for the end of the group.
    pub fn changes(&self) -> Changes {
        Changes { group: self.clone(), watch: self.changed(), ended: false }
    }
}

pub struct Changes {
    group: Group,
    watch: watch::Receiver<()>,
    ended: bool,
}

impl Changes {
    /// Waits for a change since the last call, and returns the status after it. Several changes may be
    /// reported as one. When the group has stopped, returns that status once, and then `None`.
    pub async fn next(&mut self) -> Option<Status> {
        if self.ended {
            return None;
        }
        self.ended = self.watch.changed().await.is_err();
        let mut status = self.group.status();
        if self.ended {
            status.role = Role::Stopped;
        }
        Some(status)
    }
}
