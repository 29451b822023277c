//! Elects a new leader without waiting for the election timeout when the leader's process is gone.
//!
//! The evidence is that the leader's stream has ended and that it cannot be dialed; a slow leader produces neither. A
//! follower then only gives up its lease and starts a pre-vote, so an election still needs a majority with the same evidence.

use std::time::Duration;

use bytes::Bytes;
use openraft::async_runtime::watch::WatchReceiver as _;

use super::group::Group;
use super::wire::TransferRequest;
use crate::carrier::{CarryError, MemberId, Topic};

/// The first ping may use a connection that has just been closed. The second one dials.
const PINGS: usize = 2;

/// How often each voter campaigns before the election timeout takes over.
const ROUNDS: usize = 2;

impl Group {
    /// Call this when a stream of append requests from `leader` has ended.
    pub(crate) async fn replace_if_gone(self, leader: MemberId) {
        let vote = self.raft().server_metrics().borrow_watched().vote;
        let follows = || self.leader() == Some(leader) && self.status().term == vote.leader_id.term;
        let timeout = self.timing().election.start;
        for _ in 0..PINGS {
            if !follows() {
                return;
            }
            let response = self.carrier().call(leader, Topic::PING, Bytes::new(), timeout).await;
            if !matches!(response, Err(CarryError::Unreachable { .. })) {
                return;
            }
        }

        // A transfer to another member is openraft's only way to end a lease early.
        if self.raft().handle_transfer_leader(TransferRequest::new(vote, leader, None)).await.is_err() {
            return;
        }

        let mut voters: Vec<MemberId> = self.status().voters.into_iter().filter(|id| *id != leader).collect();
        // Voters take turns to avoid a split vote. Each group starts with another one, which spreads the leaders.
        let count = voters.len();
        voters.rotate_left(self.number() as usize % count.max(1));

        let Some(rank) = voters.iter().position(|id| *id == self.me()) else { return };
        let turn = |turns: usize| -> Duration { timeout / 6 * turns as u32 };
        tokio::time::sleep(timeout / 10 + turn(rank)).await;
        for _ in 0..ROUNDS {
            if !follows() || !self.joining().is_done(self.applied()) {
                return;
            }
            let _ = self.raft().trigger().elect(true).await;
            tokio::time::sleep(turn(count)).await;
        }
    }
}
