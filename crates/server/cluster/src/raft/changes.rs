//! Notices changes of a group's term, role, leader or membership.

use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::metrics::RaftServerMetrics;
use tokio::sync::watch;

use super::apply::Raft;
use super::types::Types;

/// Passes on the changes of openraft's server metrics, except the time of the leader's last message. Closes when openraft stops.
pub(super) fn watch_changes(raft: &Raft) -> watch::Receiver<()> {
    let without_contact = |metrics: &RaftServerMetrics<Types>| {
        let mut metrics = metrics.clone();
        metrics.last_leader_contact = None;
        metrics
    };

    let (sender, receiver) = watch::channel(());
    let mut metrics = raft.server_metrics();
    let mut known = without_contact(&metrics.borrow_and_update());
    tokio::spawn(async move {
        while metrics.changed().await.is_ok() {
            let current = without_contact(&metrics.borrow_and_update());
            if current != known {
                known = current;
                sender.send_replace(());
            }
        }
    });
    receiver
}
