//! A node ends an alert when its group expires, but not if the group was lost in another way, as in an edit.

use super::evidence::Candidate;
use super::live::{self, GetLive};
use futures::future::join;
use member::host::Host;
use member::membership::Membership;
use pipeline::node::LiveSearch;
use pipeline::shard::ExpiringAlerts;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Removes the candidates that still have a group. Returns false if a shard has not responded, which may have the others.
pub async fn remove_live(host: &Host, membership: &dyn Membership, candidates: &mut Vec<Candidate>) -> bool {
    for search in [LiveSearch::Nodes, LiveSearch::Groups] {
        let alerts = expiring(candidates);
        if alerts.is_empty() {
            break;
        }

        let call = GetLive(Arc::new(alerts), search);
        let (mut shards, responses) =
            join(live::of_this_member(host, &call), membership.call_all(&call)).await;
        shards.extend(responses.values().flatten());
        candidates.retain(|Candidate { orphan, expiry, .. }| {
            let mut live = shards.iter().filter_map(|(_, live)| live.get(&orphan.key.task));
            expiry.is_none() || !live.any(|ids| ids.contains(&*orphan.key.id))
        });

        let responded: BTreeSet<u32> = shards.iter().map(|(shard, _)| *shard).collect();
        if responded.len() < host.options.shards as usize {
            return false;
        }
    }
    true
}

fn expiring(candidates: &[Candidate]) -> ExpiringAlerts {
    let mut alerts = ExpiringAlerts::new();
    for Candidate { orphan, expiry, .. } in candidates {
        let Some(expiry) = expiry else { continue };
        let of_task = alerts.entry(orphan.key.task.clone()).or_default();
        of_task.insert(orphan.key.id.to_string(), expiry.alert.clone());
    }
    alerts
}
