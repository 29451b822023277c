//! Asks the shards for the current values of firing alerts, for reminders and lists.

use alerting::Alert;
use alerting::plan::LatestValues;
use alerting::scripts::task_of_topic;
use futures::future::{join, join_all};
use member::calls::{Call, kind};
use member::host::Host;
use member::membership::Membership;
use model::{Event, Name};
use pipeline::shard::AlertIds;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

const PEER_TIMEOUT: Duration = Duration::from_secs(1);

/// The events that the latest points of firing alerts would give.
#[derive(Serialize, Deserialize)]
pub struct GetLatest(pub Arc<AlertIds>);

impl Call for GetLatest {
    type Response = Vec<Event>;
    const KIND: u32 = kind::LATEST;
}

/// How long a reminder waits for a busy worker. It leaves time to respond with the events of the others.
const LATEST_TIMEOUT: Duration = Duration::from_millis(700);

pub(crate) fn serve(host: &Arc<Host>) {
    host.calls.serve(host, |host, call: GetLatest| async move { of_this_member(&host, &call).await });
}

async fn of_this_member(host: &Host, GetLatest(alerts): &GetLatest) -> Vec<Event> {
    let alerts = alerts.clone();
    let shards = host.read_shards(LATEST_TIMEOUT, move |shard| shard.latest(&alerts)).await;
    shards.into_iter().flat_map(|(_, events)| events).collect()
}

/// Leaves out the alerts whose records are current, and those whose shards do not respond in time.
pub async fn fetch(host: &Host, membership: &dyn Membership, alerts: Vec<Alert>) -> LatestValues {
    let mut ids = AlertIds::new();
    for alert in &alerts {
        ids.entry(alert.source.task.clone()).or_default().insert(alert.state.id.clone());
    }

    let call = GetLatest(Arc::new(ids));
    let peers = membership.peers();
    let calls = join_all(peers.iter().map(|(id, _)| membership.call(*id, &call, PEER_TIMEOUT)));
    let (mut events, responses) = join(of_this_member(host, &call), calls).await;
    events.extend(responses.into_iter().flatten().flatten());
    select(&alerts, events)
}

/// Several nodes or groups of a task may use one ID. In doubt, an alert keeps its recorded values.
fn select(alerts: &[Alert], events: Vec<Event>) -> LatestValues {
    let mut found: BTreeMap<(Name, Name), Vec<Event>> = BTreeMap::new();
    for event in events {
        found.entry((event.task.clone(), event.state.id.as_str().into())).or_default().push(event);
    }

    for alert in alerts {
        if let Some(events) = found.get_mut(&(alert.source.task.clone(), alert.state.id.as_str().into())) {
            events.retain(|event| may_describe(event, alert));
        }
    }

    found.retain(|_, events| events.len() == 1);
    found.into_iter().filter_map(|(key, mut events)| Some((key, events.pop()?))).collect()
}

fn may_describe(event: &Event, alert: &Alert) -> bool {
    let source = &alert.source;
    // Edits renumber nodes and anonymous topics.
    let is_its_topic = |topic: &Name| {
        *topic == source.topic || task_of_topic(topic).and(task_of_topic(&source.topic)).is_some()
    };
    let is_its_node = event.node == source.node || event.topics.iter().any(is_its_topic);

    // A converted record may lack its node and group.
    event.state.level == alert.level()
        && (source.node.is_empty() || is_its_node)
        && (alert.group.is_empty() || alert.group == event.group)
}
