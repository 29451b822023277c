//! Drives the timers of a group. openraft would wake each group five times per heartbeat, each at another moment. Here all
//! groups wake together, so that their heartbeats share packets, and openraft's timer runs only while an election may be near.

use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver as _;

use super::group::Group;

/// Entries that stay in the log although they are in the saved state, for followers that lag a little.
const KEEP_ENTRIES: u64 = 128;

impl Group {
    /// Runs until the group stops.
    pub(crate) async fn pulse(self) {
        let timing = self.timing();
        let metrics = self.raft().server_metrics();
        let mut ticks = true;
        while !self.is_stopped() {
            let (leads, has_leader) = {
                let metrics = metrics.borrow_watched();
                (metrics.state == ServerState::Leader, metrics.current_leader.is_some())
            };
            let follows = has_leader && self.last_leader_contact().lock().elapsed() < timing.election.start;
            let needs_ticks = !leads && !follows;
            if ticks != needs_ticks {
                ticks = needs_ticks;
                self.raft().runtime_config().tick(ticks);
            }

            if leads && self.raft().trigger().heartbeat().await.is_err() {
                return;
            }

            if let Some(index) = self.purgeable()
                && self.purge(index).await.is_err()
            {
                return;
            }
            limits::pulse(timing.heartbeat).await;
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
