//! Writes warnings at a limited rate, so that a peer that sends garbage cannot fill the disk.

use super::stats::Reject;
use limits::LogThrottle;
use std::net::SocketAddr;
use tokio::time::Instant;

#[derive(Default)]
pub(super) struct Notice {
    rejected: [LogThrottle; Reject::COUNT],
    full: LogThrottle,
}

impl Notice {
    pub fn rejected(&mut self, why: Reject, from: SocketAddr, detail: &str, now: Instant) {
        let Some(suppressed) = self.rejected.get_mut(why as usize).and_then(|line| line.due(now.into_std()))
        else {
            return;
        };

        match why {
            Reject::WrongKey => tracing::error!(
                %from, suppressed,
                "gossip refused: sealed with another secret; [cluster] shared-secret must be the same on all members"
            ),
            Reject::WrongCluster => tracing::error!(
                %from, suppressed, cluster = detail,
                "gossip refused: from a member of another cluster; check [cluster] peers on both"
            ),
            Reject::TooOld => tracing::error!(
                %from, suppressed, sender = detail,
                "gossip refused: sent more than ten minutes ago by the sender's clock; synchronise the \
                 clocks of both members. The sender is probed again, and accepted once it responds"
            ),
            Reject::Twin => tracing::error!(
                %from, suppressed, other = detail,
                "gossip refused: another member has the same name, gossip address or id as this one; give each its own \
                 hostname, [cluster] advertise-address and data directory"
            ),
            Reject::OtherVersion => tracing::warn!(
                %from, suppressed, "gossip refused: from another version of the protocol"
            ),
            Reject::Malformed => tracing::warn!(%from, suppressed, "gossip refused: cannot be read"),
        }
    }

    /// Warns that the table of members is full.
    pub fn full(&mut self, max: usize, now: Instant) {
        if let Some(suppressed) = self.full.due(now.into_std()) {
            tracing::warn!(max, suppressed, "gossip knows too many members; further ones are not listed");
        }
    }
}
