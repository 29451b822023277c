//! Members load their load directories one at a time, under a lease, and record in the catalog what they have loaded.

use crate::engine::Engine;
use crate::error::TaskError;
use catalog::{Command, LoadedFile};
use std::time::Duration;

/// Interval between requests for the lease.
const LEASE_POLL_INTERVAL: Duration = Duration::from_millis(200);

impl Engine {
    /// Waits for the lease on loading, without a timeout. It lasts a minute; calling again renews it. Returns false if the
    /// server stops.
    pub async fn begin_load(&self) -> bool {
        while !self.host.is_stopping() {
            let command = Command::BeginLoad { member: self.member_id(), now: shard::clock::wall() };
            if self.propose(command).await.is_ok() {
                return true;
            }
            tokio::time::sleep(LEASE_POLL_INTERVAL).await;
        }
        false
    }

    /// Releases the lease. Files that failed to load are omitted, so that the next load retries them.
    pub async fn end_load(&self, files: Vec<LoadedFile>) -> Result<(), TaskError> {
        self.propose(Command::EndLoad { member: self.member_id(), files }).await.map(drop)
    }
}
