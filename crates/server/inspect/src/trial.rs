//! Gathers the side effects that the members have withheld during the trial.

use alerting::Trial;
use handler::trial::{SideEffectKind, WithheldEffects};
use member::calls::{Call, kind};
use member::host::Host;
use member::membership::Membership;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The response also says whether the member's gate is closed.
#[derive(Serialize, Deserialize)]
pub struct GetWithheld;

impl Call for GetWithheld {
    type Response = (BTreeMap<SideEffectKind, WithheldEffects>, bool);
    const KIND: u32 = kind::WITHHELD;
}

pub(crate) fn serve(host: &Arc<Host>) {
    host.calls.serve(host, |host, GetWithheld| async move {
        let gate = host.replicated.deliverer.gate();
        (gate.withheld(), gate.is_closed())
    });
}

/// Also returns the names of the members that did not respond.
pub async fn withheld(
    host: &Host,
    membership: &dyn Membership,
) -> (BTreeMap<SideEffectKind, WithheldEffects>, Vec<String>) {
    let mut all = host.replicated.deliverer.gate().withheld();
    // Without a trial, no member has withheld anything.
    if host.catalog().trial() == Trial::None {
        return (all, Vec::new());
    }

    let responses = membership.call_all(&GetWithheld).await;
    for (kind, withheld) in
        responses.received.into_iter().flat_map(|(_member, (of_member, _is_closed))| of_member)
    {
        let sum = all.entry(kind).or_default();
        sum.count += withheld.count;
        sum.latest.extend(withheld.latest);
    }
    (all, responses.missing)
}

/// The names of the other members that do not confirm that their gates are open.
pub async fn still_withholding(host: &Host, membership: &dyn Membership) -> Vec<String> {
    let responses = membership.call_all(&GetWithheld).await.received;
    let is_live = |id| {
        id == host.replicated.me
            || responses.iter().any(|(member, (_, is_closed))| *member == id && !is_closed)
    };
    host.catalog()
        .members()
        .filter(|member| !is_live(member.id))
        .map(|member| member.name.to_string())
        .collect()
}
