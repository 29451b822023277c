//! Finds out whether a single server can write to its disk. A cluster member learns that from its Raft groups.

use crate::engine::Engine;
use status::{ClusterStatus, FLUSHES_HANG};
use std::sync::atomic::Ordering::Relaxed;
use store::Flushes;

impl Engine {
    /// Why this member cannot write to its disk.
    pub(crate) fn disk_failure(&self) -> Option<String> {
        if let Some(member) = &self.cluster {
            return member.disk_failure();
        }

        if self.is_disk_hung() {
            return Some(FLUSHES_HANG.to_owned());
        }
        if self.host.recovery.state.is_full() {
            return Some("no space left for the state".to_owned());
        }
        self.is_log_full().then(|| "no space left for the log".to_owned())
    }

    pub(crate) fn is_disk_hung(&self) -> bool {
        let (log, state) = self.disk();
        log.flushes().waited().max(state.flushes().waited()) >= Flushes::HUNG_AFTER
    }

    /// Whether an append has failed for lack of space, and space has not returned since.
    fn is_log_full(&self) -> bool {
        let failures = self.host.recovery.log.stats().disk_full;
        if failures <= self.resolved_disk_failures.load(Relaxed) {
            return false;
        }

        // Free space says nothing about quotas, and a small append can fit where the next segment does not.
        let has_space = store::free_bytes(self.data_dir.path())
            .is_ok_and(|free| free >= self.options().log_segment_bytes)
            && self.membership.check_disk_space().is_ok();
        if has_space {
            self.resolved_disk_failures.fetch_max(failures, Relaxed);
        }
        !has_space
    }

    /// Adds the disk failure of a single server to its status, and finds the problems again.
    pub(crate) fn with_disk_failure(&self, mut status: ClusterStatus) -> ClusterStatus {
        if self.cluster.is_none()
            && let Some(error) = self.disk_failure()
        {
            status.details.disk_failures.insert(status.member_id.clone(), error);
            return status.concluded();
        }
        status
    }
}
