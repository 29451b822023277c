//! A node ends an alert when its group expires, but not if the group was lost in another way, as in an edit.

use super::evidence::Candidate;
use crate::host::Host;
use crate::host::queries::GetLive;
use crate::membership::Membership;
use futures::future::join;
use model::Name;
use pipeline::Task;
use pipeline::node::LiveSearch;
use pipeline::shard::ExpiringAlerts;
use shard::definition::Run;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// The TTLs of the tasks that end alerts with their groups.
pub fn ttls(host: &Host, tasks: &BTreeMap<Name, (Arc<Run>, Arc<Task>)>) -> BTreeMap<Name, Duration> {
    let expiring = tasks.iter().filter(|(_, (_, task))| task.graph.resolves_on_expiry());
    let ttls = expiring.map(|(id, (_, task))| (id, host.recovery.settings.lifetimes.ttl_of(task.group_ttl)));
    ttls.filter(|(_, ttl)| *ttl > 0)
        .map(|(id, ttl)| (id.clone(), Duration::from_nanos(ttl.unsigned_abs())))
        .collect()
}

/// Removes the candidates that still have a group. Returns false if a shard has not responded, which may have the others.
pub async fn remove_live(host: &Host, membership: &dyn Membership, candidates: &mut Vec<Candidate>) -> bool {
    for search in [LiveSearch::Nodes, LiveSearch::Groups] {
        let alerts = expiring(candidates);
        if alerts.is_empty() {
            break;
        }
        let call = GetLive(Arc::new(alerts), search);
        let (mut shards, responses) = join(host.live(&call), membership.call_all(&call)).await;
        shards.extend(responses.values().flatten());
        candidates.retain(|Candidate { orphan, expiry }| {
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
    for Candidate { orphan, expiry } in candidates {
        let Some(expiry) = expiry else { continue };
        let of_task = alerts.entry(orphan.key.task.clone()).or_default();
        of_task.insert(orphan.key.id.to_string(), expiry.alert.clone());
    }
    alerts
}
