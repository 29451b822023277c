//! Distinguishes renewals of received alerts from recoveries, and grants [leases](member::leases) on all members.

use catalog::received::RECEIVED;
use member::calls::{Call, kind};
use member::host::Host;
use member::leases::Report;
use member::membership::Membership;
use model::units::{MINUTE, SECOND};
use model::{Name, Time};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;

/// Short, because the sender's next alerts wait, and logging needs only a majority.
const PEER_TIMEOUT: Duration = Duration::from_millis(500);

/// How far from its own time a sender puts an end, in nanoseconds. Prometheus reports an alert for four of its intervals, and
/// repeats a recovery for 15 minutes.
const END_DISTANCE_MAX: i64 = 30 * MINUTE;

/// Covers differences between synchronized clocks, and reports that overtake each other.
const SENDER_SKEW: i64 = 5 * SECOND;

#[derive(Serialize, Deserialize)]
pub struct Renew(Vec<(Name, Time)>);

impl Call for Renew {
    type Response = ();
    const KIND: u32 = kind::RENEW;
}

pub(crate) fn serve(host: &Arc<Host>) {
    host.calls.serve(host, |host, Renew(leases)| async move { host.replicated.leases.grant(leases) });
}

/// Whether a report with these times is a recovery. A past end is not enough, because this server's clock may be ahead. A
/// recovery that is mistaken for a renewal is only delayed: the alert then expires with that end.
pub fn is_recovery(host: &Host, id: &str, start: Option<Time>, end: Time) -> bool {
    let clock = host.options.clock.wall.read();
    if end > clock.now {
        return false;
    }

    // Nobody postpones an end to a time long ago. This needs no step, so it also covers a clock that is ahead from the start.
    let catalog = host.catalog();
    let deadline = host.replicated.leases.deadline(&catalog, id);
    let postpones = deadline.is_some_and(|deadline| end.saturating_add(SENDER_SKEW) >= deadline);
    if postpones && clock.now.saturating_sub(end) > END_DISTANCE_MAX {
        return false;
    }

    if end <= clock.earliest {
        return true;
    }

    // The end has passed only if the clock's recent step was right.
    let sender_has_stepped = end > clock.earliest.saturating_add(END_DISTANCE_MAX)
        || start.is_some_and(|start| start > clock.earliest.saturating_add(SENDER_SKEW));
    let known = catalog.alerting().topics.latest(RECEIVED, id);
    let is_repeated =
        known.is_some_and(|known| !known.is_firing() && start.unwrap_or(end) <= known.state.time);
    sender_has_stepped || is_repeated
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
