//! The chart of an alert: its trace from the member that leads its shard, and its level changes from the catalog.

use chart::{Chart, LevelMark, Line, Threshold};
use member::calls::{Call, kind};
use member::host::Host;
use member::membership::Membership;
use pipeline::traces::AlertTrace;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;

/// The trace of an alert: its topic and id.
#[derive(Serialize, Deserialize)]
pub struct GetTrace(pub String, pub String);

impl Call for GetTrace {
    type Response = Option<AlertTrace>;
    const KIND: u32 = kind::TRACE;
}

/// How long a chart waits for a busy worker.
const TRACE_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) fn serve(host: &Arc<Host>) {
    host.calls.serve(host, |host, call: GetTrace| async move { trace(&host, &call).await });
}

/// The trace of an alert in the shards that run here.
async fn trace(host: &Host, GetTrace(topic, id): &GetTrace) -> Option<AlertTrace> {
    let topic = topic.clone();
    let id = id.clone();
    let shards = host.read_shards(TRACE_TIMEOUT, move |shard| shard.trace(&topic, &id)).await;
    shards.into_iter().find_map(|(_, trace)| trace)
}

/// `None` if the alert has no trace: it does not come from a task, compares no number, or ended long ago.
pub async fn alert_chart(host: &Host, membership: &dyn Membership, topic: &str, id: &str) -> Option<Chart> {
    if topic == catalog::received::RECEIVED {
        return None;
    }

    let call = GetTrace(topic.to_owned(), id.to_owned());
    let mut found = trace(host, &call).await;
    if found.is_none() {
        found = membership.call_any(&call).await;
    }

    let AlertTrace { title, trace } = found?;
    let catalog = host.catalog();
    let changes = catalog.history().of_alert(id).map(|(_, change)| change);
    let changes = changes.filter(|change| change.topics.iter().any(|name| **name == *topic));
    let mut changes: Vec<LevelMark> =
        changes.map(|change| LevelMark { time: change.time, level: change.level }).collect();

    if changes.is_empty() {
        let state = catalog.topic(topic).and_then(|topic| topic.event(id));
        changes.extend(state.map(|state| LevelMark { time: state.begun(), level: state.level }));
    }

    changes.sort_by_key(|change| change.time);
    let task =
        catalog.alerting().topics.latest(topic, id).and_then(|alert| host.router.task(&alert.source.task));
    Some(Chart {
        unit_word: task.map_or_default(|task| task.graph.word_after(&title).to_owned()),
        lines: vec![Line { name: title.clone(), points: trace.points() }],
        title,
        thresholds: trace.thresholds().map(|(level, value)| Threshold { level, value }).collect(),
        changes,
        now: Some(shard::clock::wall()),
    })
}
