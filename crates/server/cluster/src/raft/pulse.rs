//! Sends the heartbeats of a group, and purges its log. openraft would wake each group at another moment. Here all groups wake
//! together, so that their heartbeats share packets.

use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver as _;

use super::group::Group;

/// Entries that stay in the log although they are in the saved state, for followers that lag a little.
const KEEP_ENTRIES: u64 = 128;

impl Group {
    /// Runs until the group stops.
    pub(crate) async fn pulse(self) {
        let metrics = self.raft().server_metrics();
        while !self.is_stopped() {
            let leads = metrics.borrow_watched().state == ServerState::Leader;
            if leads && self.raft().trigger().heartbeat().await.is_err() {
                return;
            }

            if let Some(index) = self.purgeable()
                && self.purge(index).await.is_err()
            {
                return;
            }
            limits::pulse(self.timing().heartbeat).await;
        }
    }

    /// The last entry that is still in the log, but no longer needed.
    fn purgeable(&self) -> Option<u64> {
        let watch = self.raft().metrics();
        let metrics = watch.borrow_watched();
        let index = metrics.snapshot?.index.checked_sub(KEEP_ENTRIES)?;
        metrics.purged.is_none_or(|purged| purged.index < index).then_some(index)
    }
}
