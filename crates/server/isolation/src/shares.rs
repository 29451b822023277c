//! Members that were isolated at the same time can each have a share of a series' points. A member that has backfilled its share
//! holds new writes until the others have backfilled theirs, or a new point would close a window that lacks them.

use member::calls::{Call, kind};
use member::clustered::wait_for_backfill;
use member::host::Host;
use member::membership::Membership;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// Asks whether a member has points from an isolation that the cluster lacks.
#[derive(Serialize, Deserialize)]
pub struct HasPointsToBackfill;

impl Call for HasPointsToBackfill {
    type Response = bool;
    const KIND: u32 = kind::POINTS_TO_BACKFILL;
}

/// The progress of this member's backfill, as the others see it.
pub(crate) struct OwnShare {
    host: Arc<Host>,
    /// True from the end of a backfill to the end of its rejoin.
    is_backfilled: AtomicBool,
}

impl OwnShare {
    pub fn serve(host: Arc<Host>) -> Arc<OwnShare> {
        let share = Arc::new(OwnShare { host, is_backfilled: AtomicBool::new(false) });
        share.host.calls.serve(&share, |share, HasPointsToBackfill| async move {
            share.host.is_isolated() && !share.is_backfilled.load(Relaxed)
        });
        share
    }

    pub fn set_backfilled(&self, is_backfilled: bool) {
        self.is_backfilled.store(is_backfilled, Relaxed);
    }
}

/// Waits until no other member has points to backfill.
pub(crate) async fn wait_for_other_shares(host: &Host, membership: &dyn Membership) {
    if host.catalog().has_version_6() {
        wait_for_backfill(|| has_any_peer_points(membership)).await;
    }
}

async fn has_any_peer_points(membership: &dyn Membership) -> bool {
    let responses = membership.call_all(&HasPointsToBackfill).await.received;
    responses.iter().any(|(_, has_points)| *has_points)
}
