//! Notifies the leaders of all shards of a backfill. Deadmen do not count its old points, so they must not judge its time
//! unless a majority has kept running meanwhile.

use member::calls::{Call, kind};
use member::host::Host;
use member::membership::Membership;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The points of this many nanoseconds are arriving late.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct Backfilling(pub i64);

impl Call for Backfilling {
    type Response = ();
    const KIND: u32 = kind::BACKFILLING;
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
        for replica in host.replicas() {
            replica.intake.with(|open| open.timekeeper.note_incomplete(self.0));
        }
    }
}
