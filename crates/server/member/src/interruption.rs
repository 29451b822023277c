//! Logs the times in which a shard has not observed its points, so that deadmen do not count them: downtime, and the time
//! whose points a rejoining member backfills.

use crate::calls::{Call, Envelope};
use crate::host::Host;
use crate::membership::Membership;
use crate::replica::Replica;
use cluster::carrier::kind;
use model::Time;
use serde::{Deserialize, Serialize};
use shard::entry::TaskEntry;
use std::sync::Arc;

/// The points of this many nanoseconds are arriving late.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct Backfilling(pub i64);

impl Call for Backfilling {
    type Response = ();
    const ENVELOPE: Envelope = Envelope::Own(kind::BACKFILLING);
}

pub(crate) fn serve(host: &Arc<Host>) {
    host.calls.serve(host, |host, call: Backfilling| async move { call.note(&host) });
}

impl Backfilling {
    pub async fn announce(self, host: &Host, membership: &dyn Membership) {
        self.note(host);
        membership.call_all(&self).await;
    }

    fn note(self, host: &Host) {
        let since = host.recovery.clock.now().saturating_sub(self.0);
        for replica in host.replicas() {
            if replica.intake.is_open() {
                note(&replica, since);
            }
        }
    }
}

fn note(replica: &Replica, since: Time) {
    let mut interrupted = replica.interrupted.lock();
    *interrupted = Some(interrupted.map_or(since, |earlier| earlier.min(since)));
}

/// Logs a pending interruption. Returns false while the shard must get no tick.
pub(crate) async fn log(host: &Host, replica: &Replica) -> bool {
    if !replica.intake.accepts_points() {
        return false;
    }
    let Some(since) = replica.interrupted.lock().take() else { return true };
    if !has_deadman(host) {
        return true;
    }

    let entry = TaskEntry::Resume { gap: host.recovery.clock.now().saturating_sub(since) };
    let is_logged = replica.log_task(&entry).await.is_ok();
    if !is_logged {
        note(replica, since);
    }
    is_logged
}

pub(crate) fn has_deadman(host: &Host) -> bool {
    host.router.tasks().iter().any(|task| task.graph.deadmen().next().is_some())
}
