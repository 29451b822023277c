//! Asks the shards for the current values of firing alerts, for reminders and lists.

use crate::host::Host;
use crate::host::queries::GetLatest;
use crate::membership::Membership;
use alerting::Alert;
use alerting::plan::LatestValues;
use alerting::scripts::task_of_topic;
use futures::future::{join, join_all};
use model::{Event, Name};
use pipeline::shard::AlertIds;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

const PEER_TIMEOUT: Duration = Duration::from_secs(1);

/// Leaves out the alerts whose records are current, and those whose shards do not respond in time.
pub async fn fetch(host: &Host, membership: &dyn Membership, alerts: Vec<Alert>) -> LatestValues {
    let mut ids = AlertIds::new();
    for alert in &alerts {
        ids.entry(alert.source.task.clone()).or_default().insert(alert.state.id.clone());
    }

    let call = GetLatest(Arc::new(ids));
    let peers = membership.peers();
    let calls = join_all(peers.iter().map(|(id, _)| membership.call(*id, &call, PEER_TIMEOUT)));
    let (mut events, responses) = join(host.latest(&call), calls).await;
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
