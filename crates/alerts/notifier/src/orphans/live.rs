//! Asks a member's shards which alerts still have a group.

use member::calls::{Call, kind};
use member::host::Host;
use model::Name;
use pipeline::Task;
use pipeline::node::LiveSearch;
use pipeline::shard::{AlertIds, ExpiringAlerts};
use serde::{Deserialize, Serialize};
use shard::definition::Run;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Which of these alerts still have a group, for each shard that the member runs.
#[derive(Serialize, Deserialize)]
pub struct GetLive(pub Arc<ExpiringAlerts>, pub LiveSearch);

impl Call for GetLive {
    type Response = Vec<(u32, AlertIds)>;
    const KIND: u32 = kind::LIVE;
}

/// How long the search for expired alerts waits for a busy worker.
const LIVE_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) fn serve(host: &Arc<Host>) {
    host.calls.serve(host, |host, call: GetLive| async move { of_this_member(&host, &call).await });
}

pub(super) async fn of_this_member(host: &Host, GetLive(alerts, search): &GetLive) -> Vec<(u32, AlertIds)> {
    let candidates = alerts.clone();
    let search = *search;
    let mut shards = host.read_shards(LIVE_TIMEOUT, move |shard| shard.live(&candidates, search)).await;
    if let Some((_, live)) = shards.first_mut() {
        live.extend(possibly_evicted(host, alerts));
    }
    shards
}

/// The alerts of the tasks whose TTL has not passed since the last eviction. Their series may still report.
fn possibly_evicted(host: &Host, alerts: &ExpiringAlerts) -> AlertIds {
    let Some(evicted_at) = *host.evicted_at.lock() else { return AlertIds::new() };
    let ttls = expiry_ttls(host, &host.runs.known.lock().tasks);
    let recent =
        alerts.iter().filter(|(task, _)| ttls.get(*task).is_some_and(|ttl| evicted_at.elapsed() < *ttl));
    recent.map(|(task, alerts)| (task.clone(), alerts.keys().cloned().collect())).collect()
}

/// The TTLs of the tasks that end alerts with their groups.
pub(super) fn expiry_ttls(
    host: &Host,
    tasks: &BTreeMap<Name, (Arc<Run>, Arc<Task>)>,
) -> BTreeMap<Name, Duration> {
    let tasks = tasks.iter().map(|(id, (_run, task))| (id, task));
    let expiring = tasks.filter(|(_, task)| task.graph.resolves_on_expiry());
    let ttls = expiring.map(|(id, task)| (id, host.recovery.settings.lifetimes.ttl_of(task.group_ttl)));
    ttls.filter(|(_, ttl)| *ttl > 0)
        .map(|(id, ttl)| (id.clone(), Duration::from_nanos(ttl.unsigned_abs())))
        .collect()
}
