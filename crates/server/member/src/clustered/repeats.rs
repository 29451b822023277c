//! Lets the control group's leader recognize a delivery report that it has proposed before.
//!
//! A member repeats a report until it gets a response. Across a partition, all copies can arrive, and each after the first would
//! look like a late delivery, which needs a correction.

use crate::journal::PendingProposal;
use bytes::Bytes;
use catalog::Command;
use cluster::MemberId;
use futures::FutureExt;
use futures::future::Shared;
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};

/// Far more than a member sends between two copies of a report.
const COMMANDS_PER_MEMBER: usize = 256;

/// The digest of a command, and its outcome.
type Proposed = (u128, Shared<PendingProposal>);

/// The latest commands of each member, the oldest first.
#[derive(Default)]
pub(super) struct RecentProposals(Mutex<BTreeMap<MemberId, VecDeque<Proposed>>>);

impl RecentProposals {
    /// Calls `propose`, unless the command repeats a report whose proposal has not failed.
    pub fn once(
        &self,
        from: MemberId,
        command: Bytes,
        propose: impl FnOnce(Bytes) -> PendingProposal,
    ) -> PendingProposal {
        let digest = xxhash_rust::xxh3::xxh3_128(&command);
        let mut members = self.0.lock();
        let recent = members.entry(from).or_default();

        // Only a repeated command is decoded, because that costs more than its digest.
        if let Some((_, earlier)) = recent.iter().rfind(|(known, _)| *known == digest)
            && !matches!(earlier.peek(), Some(Err(_)))
            && Command::decode(&command).is_ok_and(|command| command.is_report())
        {
            return earlier.clone().boxed();
        }

        if recent.len() == COMMANDS_PER_MEMBER {
            recent.pop_front();
        }
        let proposed = propose(command).shared();
        recent.push_back((digest, proposed.clone()));
        proposed.boxed()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::raft::ProposeError;

    /// Returns whether the command was proposed.
    fn submit(recent: &RecentProposals, from: MemberId, command: &Command, fails: bool) -> bool {
        let mut is_proposed = false;
        let pending = recent.once(from, command.encode(catalog::Encoding::Current).into(), |_| {
            is_proposed = true;
            if fails { async { Err(ProposeError::Stopped) }.boxed() } else { std::future::pending().boxed() }
        });
        pending.now_or_never();
        is_proposed
    }

    #[test]
    fn only_a_report_is_proposed_once_and_only_unless_that_fails() {
        let recent = RecentProposals::default();
        let report = |now| Command::DeliveredAt { ids: Vec::new(), member: 1, now };

        assert!(submit(&recent, 1, &report(1), true));
        assert!(submit(&recent, 1, &report(1), false));

        for now in 0..1000 {
            assert!(submit(&recent, 2, &report(now), false));
        }
        assert!(submit(&recent, 1, &report(2), false));
        assert!(!submit(&recent, 1, &report(1), false));

        let other = Command::RaiseVersion { version: 1 };
        assert!(submit(&recent, 1, &other, false) && submit(&recent, 1, &other, false));
    }
}
