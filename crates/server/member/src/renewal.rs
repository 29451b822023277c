//! Grants [leases](crate::leases) on all members.

use crate::calls::{Call, Envelope};
use crate::host::Host;
use crate::leases::Report;
use crate::membership::Membership;
use cluster::carrier::kind;
use model::{Name, Time};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;

/// Short, because the sender's next alerts wait, and logging needs only a majority.
const PEER_TIMEOUT: Duration = Duration::from_millis(500);

#[derive(Serialize, Deserialize)]
pub struct Renew(Vec<(Name, Time)>);

impl Call for Renew {
    type Response = ();
    const ENVELOPE: Envelope = Envelope::Own(kind::RENEW);
}

pub(crate) fn serve(host: &Arc<Host>) {
    host.calls.serve(host, |host, Renew(leases)| async move { host.replicated.leases.grant(leases) });
}

/// Grants leases if no report changes anything else. Returns false if the reports must be logged.
pub async fn renew(host: &Host, membership: &dyn Membership, reports: &[Report]) -> bool {
    let leases = &host.replicated.leases;
    let now = host.recovery.clock.wall();
    let are_renewals = || reports.iter().all(|report| leases.suffices_for(&host.catalog(), report, now));
    let grant = async {
        // The sender may have just resolved an alert through another member.
        if membership.linearizable().await.is_err() || !are_renewals() {
            return false;
        }
        let call =
            Renew(reports.iter().map(|(event, until)| (event.state.id.as_str().into(), *until)).collect());
        let responses = membership.call_all(&call).await;
        leases.grant(call.0);
        responses.missing.is_empty()
    };
    are_renewals() && tokio::time::timeout(PEER_TIMEOUT, grant).await == Ok(true)
}
