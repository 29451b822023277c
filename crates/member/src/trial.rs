//! Gathers the side effects that the members have withheld during the trial.

use crate::calls::{Call, Envelope};
use crate::host::Host;
use crate::membership::Membership;
use alerting::Trial;
use cluster::carrier::kind;
use handler::trial::{Kind, Withheld};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Serialize, Deserialize)]
pub(crate) struct GetWithheld;

impl Call for GetWithheld {
    type Response = BTreeMap<Kind, Withheld>;
    const ENVELOPE: Envelope = Envelope::Own(kind::WITHHELD);
}

pub(crate) fn serve(host: &Arc<Host>) {
    host.calls.serve(host, |host, GetWithheld| async move { host.replicated.deliverer.gate().withheld() });
}

/// Also returns the names of the members that did not respond.
pub async fn withheld(host: &Host, membership: &dyn Membership) -> (BTreeMap<Kind, Withheld>, Vec<String>) {
    let mut all = host.replicated.deliverer.gate().withheld();
    // Members of an earlier cluster version do not know the call.
    if host.catalog().trial() == Trial::None {
        return (all, Vec::new());
    }
    let responses = membership.call_all(&GetWithheld).await;
    for (kind, withheld) in responses.received.into_iter().flat_map(|(_, of_member)| of_member) {
        let sum = all.entry(kind).or_default();
        sum.count += withheld.count;
        sum.latest.extend(withheld.latest);
    }
    (all, responses.missing)
}
