//! Calls for what only one member knows about the shards that it leads and the writes that it receives.

use super::Host;
use crate::calls::{Call, Envelope};
use crate::gather_calls;
use crate::samples::{Measurement, Place};
use crate::targets::{GetFailedScrapes, GetTargets};
use crate::task_stats::{Ingress, TaskStats};
use crate::trends::Trend;
use cluster::carrier::kind;
use futures::future::join_all;
use model::Name;
use pipeline::endpoint::EndpointRow;
use pipeline::node::LiveSearch;
use pipeline::rule_state::status::GroupStatus;
use pipeline::shard::{AlertIds, ExpiringAlerts};
use pipeline::traces::AlertTrace;
use pipeline::{Shard, Task};
use serde::{Deserialize, Serialize};
use shard::definition::Run;
use shard::queue::Job;
use shard::worker::Worker;
use status::Problem;
use status::problems::capacity;
use status::problems::{format::warning, services};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::oneshot;
use tokio::task::block_in_place;

/// The statistics of these tasks, or of all if none is named, and the points written to the member.
#[derive(Serialize, Deserialize)]
pub struct GetTaskStats(pub Vec<String>);

/// The rows of an endpoint: task id and node number.
#[derive(Serialize, Deserialize)]
pub struct GetEndpoint(pub String, pub usize);

/// The size of the response to [`GetEndpoint`].
#[derive(Serialize, Deserialize)]
pub struct GetEndpointBytes(pub String, pub usize);

/// Reloads the sources of sideload nodes. The response is the first error.
#[derive(Serialize, Deserialize)]
pub struct ReloadSources;

/// The names of the configured user-defined functions.
#[derive(Serialize, Deserialize)]
pub struct GetFunctions;

/// Validates configuration overrides, in which one element has changed. The response is the error.
#[derive(Serialize, Deserialize)]
pub struct TryOverrides {
    pub overrides: String,
    pub section: String,
    pub element: String,
}

#[derive(Serialize, Deserialize)]
pub struct GetTrends(pub Vec<String>);

/// The latest results of a node: task id and node number. The member then keeps all results for a while.
#[derive(Serialize, Deserialize)]
pub struct GetRecent(pub String, pub usize);

/// The measurements that were written to the member.
#[derive(Serialize, Deserialize)]
pub struct GetArrivals;

/// The member's warnings about series, groups, busy shards, its disk, subscriptions, receivers and files, and its [`Host::numbered_since`].
#[derive(Serialize, Deserialize)]
pub struct GetCardinality;

impl Call for GetCardinality {
    type Response = (Vec<Problem>, model::Time);
    const ENVELOPE: Envelope = Envelope::Own(kind::CARDINALITY);
}

/// The trace of an alert: its topic and id.
#[derive(Serialize, Deserialize)]
pub struct GetTrace(pub String, pub String);

impl Call for GetTrace {
    type Response = Option<AlertTrace>;
    const ENVELOPE: Envelope = Envelope::Own(kind::TRACE);
}

/// How long a chart waits for a busy worker.
const TRACE_TIMEOUT: Duration = Duration::from_secs(1);

/// The events that the latest points of firing alerts would give.
#[derive(Serialize, Deserialize)]
pub struct GetLatest(pub Arc<AlertIds>);

impl Call for GetLatest {
    type Response = Vec<model::Event>;
    const ENVELOPE: Envelope = Envelope::Own(kind::LATEST);
}

/// How long a reminder waits for a busy worker. It leaves time to respond with the events of the others.
const LATEST_TIMEOUT: Duration = Duration::from_millis(700);

/// Which of these alerts still have a group, for each shard that the member runs.
#[derive(Serialize, Deserialize)]
pub struct GetLive(pub Arc<ExpiringAlerts>, pub LiveSearch);

impl Call for GetLive {
    type Response = Vec<(u32, AlertIds)>;
    const ENVELOPE: Envelope = Envelope::Own(kind::LIVE);
}

/// How long the search for expired alerts waits for a busy worker.
const LIVE_TIMEOUT: Duration = Duration::from_secs(2);

/// The status of the rule groups that the member evaluates. Needs cluster version 5.
#[derive(Clone, Serialize, Deserialize)]
pub struct GetRuleGroups {
    /// `None` selects all.
    pub task: Option<Name>,
    pub with_alerts: bool,
}

impl GetRuleGroups {
    pub fn selects(&self, task: &Name) -> bool {
        self.task.as_ref().is_none_or(|wanted| wanted == task)
    }
}

impl Call for GetRuleGroups {
    type Response = BTreeMap<Name, GroupStatus>;
    const ENVELOPE: Envelope = Envelope::Own(kind::RULE_GROUPS);
}

/// How long a request for rule groups waits for a busy worker.
const RULE_GROUPS_TIMEOUT: Duration = Duration::from_secs(1);

impl Host {
    pub async fn rule_groups(&self, request: &GetRuleGroups) -> BTreeMap<Name, GroupStatus> {
        let request = request.clone();
        let read = move |shard: &Shard| {
            let copy = |status: &GroupStatus| {
                if request.with_alerts { status.clone() } else { status.without_alerts() }
            };
            let selected = shard.rule_groups().filter(|(task, _)| request.selects(task));
            selected.map(|(task, status)| (task.clone(), copy(status))).collect::<Vec<_>>()
        };
        self.read_shards(RULE_GROUPS_TIMEOUT, read).await.into_iter().flat_map(|(_, groups)| groups).collect()
    }

    /// The result of `read` for each local shard, with the shard's number. A worker that is busy for longer than `limit`
    /// is left out.
    pub(crate) async fn read_shards<T: Send + 'static>(
        &self,
        limit: Duration,
        read: impl Fn(&Shard) -> T + Send + Sync + 'static,
    ) -> Vec<(u32, T)> {
        let read = Arc::new(read);
        let request = |worker: &Arc<Worker>| {
            let read = read.clone();
            let (reply, wait) = oneshot::channel::<Vec<(u32, T)>>();
            worker.push(Job::Read(Box::new(move |shards| {
                let wanted = shards.into_iter().take_while(|_| !reply.is_closed());
                let found = wanted.map(|(number, shard)| (number, read(shard))).collect();
                let _ = reply.send(found);
            })));
            tokio::time::timeout(limit, wait)
        };
        let responses = join_all(self.workers.iter().map(request)).await;
        responses.into_iter().filter_map(|response| response.ok()?.ok()).flatten().collect()
    }

    pub(crate) async fn latest(&self, GetLatest(alerts): &GetLatest) -> Vec<model::Event> {
        let alerts = alerts.clone();
        let shards = self.read_shards(LATEST_TIMEOUT, move |shard| shard.latest(&alerts)).await;
        shards.into_iter().flat_map(|(_, events)| events).collect()
    }

    pub(crate) async fn live(&self, GetLive(alerts, search): &GetLive) -> Vec<(u32, AlertIds)> {
        let candidates = alerts.clone();
        let search = *search;
        let mut shards = self.read_shards(LIVE_TIMEOUT, move |shard| shard.live(&candidates, search)).await;
        if let Some((_, live)) = shards.first_mut() {
            live.extend(self.possibly_evicted(alerts));
        }
        shards
    }

    /// The alerts of the tasks whose TTL has not passed since the last eviction. Their series may still report.
    fn possibly_evicted(&self, alerts: &ExpiringAlerts) -> AlertIds {
        let Some(evicted_at) = *self.evicted_at.lock() else { return AlertIds::new() };
        let ttls = self.expiry_ttls(&self.runs.known.lock().tasks);
        let recent =
            alerts.iter().filter(|(task, _)| ttls.get(*task).is_some_and(|ttl| evicted_at.elapsed() < *ttl));
        recent.map(|(task, alerts)| (task.clone(), alerts.keys().cloned().collect())).collect()
    }

    /// The TTLs of the tasks that end alerts with their groups.
    pub(crate) fn expiry_ttls(
        &self,
        tasks: &BTreeMap<Name, (Arc<Run>, Arc<Task>)>,
    ) -> BTreeMap<Name, Duration> {
        let tasks = tasks.iter().map(|(id, (_run, task))| (id, task));
        let expiring = tasks.filter(|(_, task)| task.graph.resolves_on_expiry());
        let ttls = expiring.map(|(id, task)| (id, self.recovery.settings.lifetimes.ttl_of(task.group_ttl)));
        ttls.filter(|(_, ttl)| *ttl > 0)
            .map(|(id, ttl)| (id.clone(), Duration::from_nanos(ttl.unsigned_abs())))
            .collect()
    }

    /// The trace of an alert in the shards that run here.
    pub async fn trace(&self, GetTrace(topic, id): &GetTrace) -> Option<AlertTrace> {
        let topic = topic.clone();
        let id = id.clone();
        let shards = self.read_shards(TRACE_TIMEOUT, move |shard| shard.trace(&topic, &id)).await;
        shards.into_iter().find_map(|(_, trace)| trace)
    }

    /// The warning about this member's disk, if its flushes are slow. `name` is the member's.
    pub fn slow_disk(&self, name: &str) -> Option<Problem> {
        capacity::slow_disk(name, self.recovery.log.flushes().typical())
    }

    pub fn cardinality_report(&self) -> <GetCardinality as Call>::Response {
        let name = &self.options.server.hostname;
        let mut problems = self.cardinality.problems(name);
        problems.extend(capacity::busy_shards(name, &self.statuses.utilizations(Instant::now())));
        problems.extend(self.slow_disk(name));
        for problem in self.effects.influx.load().subscription_problems() {
            problems.push(Problem { what: format!("{name}: {}", problem.what), ..problem });
        }

        let unreachable = self.replicated.deliverer.unreachable();
        problems.extend(
            unreachable.iter().map(|(address, handlers)| services::unreachable(name, address, handlers)),
        );
        problems.extend(self.recovery.state.damage().map(|damage| warning(format!("{name} has a damaged state file: {damage}"),
"check its disk; a member fetches its replicas again once the others have quorum without it, and a single server needs a backup")));
        (problems, self.numbered_since())
    }
}

gather_calls! {
    GetTaskStats => (BTreeMap<String, TaskStats>, Vec<Ingress>), 0, 0;
    GetEndpoint => Vec<EndpointRow>, 1, 2;
    GetEndpointBytes => usize, 2, 3;
    ReloadSources => Option<String>, 4, 5;
    GetFunctions => Vec<String>, 5, 6;
    TryOverrides => Option<String>, 9, 5;
    GetTrends => BTreeMap<String, Trend>, 10, 9;
    GetRecent => Vec<EndpointRow>, 11, 2;
    GetArrivals => Vec<(Place, Measurement)>, 12, 10;
}

pub(crate) fn serve(host: &Arc<Host>) {
    let calls = &host.calls;
    calls.serve(
        host,
        |host, GetTaskStats(tasks)| async move { (host.task_stats(&tasks).await, host.ingress()) },
    );
    calls.serve(host, |host, GetEndpoint(task, node)| async move { host.shown(&task, node).await });
    calls
        .serve(host, |host, GetEndpointBytes(task, node)| async move { host.shown_bytes(&task, node).await });
    calls.serve(
        host,
        |host, ReloadSources| async move { host.reload_sources().await.err().map(String::from) },
    );
    calls.serve(host, |host, GetFunctions| async move { host.effects.agents.known().into_keys().collect() });
    calls.serve(host, |host, GetCardinality| async move { host.cardinality_report() });
    calls.serve(host, |host, call: GetTrace| async move { host.trace(&call).await });
    calls.serve(host, |host, call: GetLatest| async move { host.latest(&call).await });
    calls.serve(host, |host, call: GetLive| async move { host.live(&call).await });
    calls.serve(host, |host, call: GetRuleGroups| async move { host.rule_groups(&call).await });
    calls.serve(host, |host, GetTargets| async move { host.targets.all() });
    calls.serve(host, |host, GetFailedScrapes(times)| async move { host.targets.failed_scrapes(&times) });
    calls.serve(host, |host, GetTrends(tasks)| async move { host.trends.of(&tasks) });
    calls.serve(host, |host, GetRecent(task, node)| async move { host.recent(&task, node) });
    calls.serve(host, |host, GetArrivals| async move { host.arrivals.all() });

    calls.serve(host, |host, TryOverrides { overrides, section, element }| async move {
        let overrides = serde_json::from_str(&overrides).unwrap_or_default();
        let tried = block_in_place(|| host.try_overrides(&overrides, &section, &element));
        tried.err().map(|why| format!("{why} (on {})", host.options.server.hostname))
    });
}
