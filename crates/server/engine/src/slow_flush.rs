//! Decides when a write returns before its flush.
//!
//! InfluxDB discards what a subscriber is slow to accept, and so do the senders of datagrams and of lines over TCP. Waiting for a
//! slow disk would lose their points. With fast disks, or when anything but a flush delays the commit, their writes wait and can
//! fail, so that InfluxDB tries another member.

use crate::engine::Engine;
use crate::group_commit::Submission;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Flushes of this length limit InfluxDB's 40 writers to a few thousand writes a second.
const SLOW_FLUSH: Duration = Duration::from_millis(5);

/// The interval at which a waiting write checks whether the flush has become slow.
const FLUSH_POLL_INTERVAL: Duration = Duration::from_millis(20);

impl Engine {
    /// Returns once flushes are slow, and nothing else is known to keep this member from committing.
    pub(crate) async fn until_flush_is_only_delay(&self) {
        while !self.is_flush_only_delay() {
            sleep(FLUSH_POLL_INTERVAL).await;
        }
    }

    /// Returns once the queue has taken over a write to `shards`, whose points need `bytes` of memory. It never does so without
    /// `bytes`, or on a single server, where a commit is only the append to the log.
    pub(crate) async fn queue_unflushed(&self, submission: Submission, shards: &[u32], bytes: Option<usize>) {
        let (Some(member), Some(bytes)) = (&self.cluster, bytes) else { return std::future::pending().await };
        let can_commit = || self.is_isolated() || shards.iter().all(|shard| member.reaches_leader(*shard));
        loop {
            if self.is_flush_only_delay()
                && can_commit()
                && self.unflushed.try_push(&self.group_commit, &submission, bytes)
            {
                return;
            }
            sleep(FLUSH_POLL_INTERVAL).await;
        }
    }

    /// Closes the queue, and waits for its commits for at most `limit`.
    pub(crate) async fn drain_unflushed(&self, limit: Duration) {
        if self.is_isolated() {
            let _ = timeout(limit, self.unflushed.drain()).await;
        } else {
            self.wait_with_quorum(limit, self.unflushed.drain()).await;
        }
    }

    fn is_flush_only_delay(&self) -> bool {
        if !self.unflushed.is_accepting() {
            return false;
        }
        if let Some(isolated) = self.isolated_engine() {
            return isolated.is_flush_only_delay();
        }
        self.is_flush_slow() && self.no_quorum().is_none() && self.disk_failure().is_none()
    }

    fn is_flush_slow(&self) -> bool {
        if self.host.recovery.log.flushes().latest() >= SLOW_FLUSH {
            return true;
        }
        let can_ask_peers = self.cluster.is_some() && self.catalog().has_version_6();
        can_ask_peers && self.unflushed.flush_time_of_peers() >= SLOW_FLUSH
    }
}
