//! Keeps replicas from differing after a quorum has lost committed entries.
//!
//! [`super::force_voter`] can make a leader of a replica that lacks such entries, while a learner or a former voter that was down
//! still has them. So can a power failure in cluster version 5, whose members acknowledge entries before they flush them.
//!
//! openraft assumes that this never happens: it skips a leader's entries up to its own commit index without comparing them.
//! Every request of a leader is therefore checked here first.

use std::cmp::Ordering;

use parking_lot::Mutex;
use raft_log::EntryId;

use super::apply::Raft;
use super::entries::Entries;
use super::types::{AppendRequest, Vote, from_log_id};

/// How this replica's committed entries relate to the log of its leader.
#[derive(Clone, Copy, Default)]
enum Agreement {
    /// No leader has sent anything since the start.
    #[default]
    Unknown,
    /// The leader of `term` must have `committed`, the last entry that was committed here before its first request.
    Following { term: u64, committed: Option<EntryId> },
    /// A leader has other entries in the place of committed ones.
    Diverged,
}

/// Why a leader's request does not reach openraft.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Refusal {
    /// Contains this replica's vote, which makes the sender step down.
    #[error("a later term has begun")]
    Superseded(Vote),
    #[error("the others have lost what was committed here: this member resets its replica")]
    Diverged,
    #[error("the group has stopped")]
    Stopped,
}

/// Compares the requests of leaders with what one replica has committed.
pub(crate) struct LeaderCheck {
    raft: Raft,
    entries: Entries,
    agreement: Mutex<Agreement>,
}

impl LeaderCheck {
    pub(crate) fn new(raft: Raft, entries: Entries) -> LeaderCheck {
        LeaderCheck { raft, entries, agreement: Mutex::default() }
    }

    pub(crate) fn has_diverged(&self) -> bool {
        matches!(*self.agreement.lock(), Agreement::Diverged)
    }

    /// Checks a request of the leader that has `vote`. `ids` are the entries of its log that the request names.
    pub(crate) async fn check(&self, vote: Vote, ids: &[EntryId]) -> Result<(), Refusal> {
        // openraft would reject a former leader's request, but still adopt its commit index, which may be that of a lost entry.
        if let Some(own) = self.entries.vote()
            && own.leader_id.term > vote.leader_id.term
        {
            return Err(Refusal::Superseded(own));
        }

        let agreement = *self.agreement.lock();
        let committed = match agreement {
            Agreement::Diverged => return Err(Refusal::Diverged),
            Agreement::Following { term, committed } if term == vote.leader_id.term => committed,
            _ => self.begin_following(vote).await?,
        };

        if committed.is_some_and(|committed| is_lost(committed, ids)) {
            *self.agreement.lock() = Agreement::Diverged;
            return Err(Refusal::Diverged);
        }
        Ok(())
    }

    /// Returns the last entry that was committed here under earlier leaders.
    async fn begin_following(&self, vote: Vote) -> Result<Option<EntryId>, Refusal> {
        // Until openraft has accepted the vote, queued messages of the earlier term can still commit entries.
        let empty = AppendRequest { vote, prev_log_id: None, entries: Vec::new(), leader_commit: None };
        let _response = self.raft.append_entries(empty).await.map_err(|_| Refusal::Stopped)?;

        // The response is not needed: the member's own vote shows whether this one was accepted.
        let state = self.raft.with_raft_state(|state| (*state.vote_ref(), state.local_committed().copied()));
        let (own, committed) = state.await.map_err(|_| Refusal::Stopped)?;
        if own != vote {
            return Err(Refusal::Superseded(own));
        }

        let committed = committed.map(from_log_id);
        let mut agreement = self.agreement.lock();
        if matches!(*agreement, Agreement::Diverged) {
            return Err(Refusal::Diverged);
        }
        *agreement = Agreement::Following { term: vote.leader_id.term, committed };
        Ok(committed)
    }
}

/// Whether a log that has `ids` cannot have `committed`. Terms never decrease within a log.
fn is_lost(committed: EntryId, ids: &[EntryId]) -> bool {
    ids.iter().any(|id| match id.term.cmp(&committed.term) {
        Ordering::Less => id.index >= committed.index,
        Ordering::Equal => false,
        Ordering::Greater => id.index <= committed.index,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_in_the_place_of_committed_ones() {
        let id = |(term, index)| EntryId { term, index };
        let committed = id((2, 7));
        for (entries, expected) in [
            (vec![], false),
            (vec![(1, 3), (2, 4), (2, 7), (3, 8)], false),
            (vec![(2, 7), (5, 8), (5, 9)], false),
            (vec![(2, 6), (3, 7)], true),
            (vec![(3, 2)], true),
            (vec![(1, 6)], false),
            (vec![(1, 7)], true),
            (vec![(1, 9), (5, 10)], true),
        ] {
            let ids: Vec<_> = entries.iter().copied().map(id).collect();
            assert_eq!(is_lost(committed, &ids), expected, "{entries:?}");
        }
    }
}
