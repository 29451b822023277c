//! Converts the topics, the notification log and the routing tree of version 3 into today's facts.

mod alerts;
mod groups;

use crate::records::{Records, Sent};
use alert_types::notification::Urgency;
use alert_types::{ESCALATE, EventKey, RECEIVER_PREFIX};
use alerting::Facts;
use alerting::log::{KnownLevel, LastDelivery};
use alerting::scripts::TaskState;
use alerting::subscription::{Tree, compile_routes};
use catalog::Catalog;
use model::{Level, Name};
use std::collections::BTreeSet;

pub(crate) fn convert(records: &Records, catalog: &mut Catalog) {
    let tasks: BTreeSet<Name> = catalog.tasks().map(|task| task.id.clone()).collect();
    let facts: &mut Facts = catalog.alerting_mut();
    if let Some(json) = &records.routes {
        facts.install_tree(Some(Tree::new(compile_routes(json), false)));
        facts.urgency = Urgency::Level;
    }

    // Each receiver of the tree has a topic, whose handlers are its integrations and whose alerts are its groups.
    for (name, topic) in records.topics.iter().filter(|(name, _)| !name.starts_with(RECEIVER_PREFIX)) {
        facts.set_handlers(name, topic.handlers());
        facts.topics.set_open(name, topic.stored.open);
        facts.topics.set_collected(name, topic.collected);
    }

    let (groups, alerts): (Vec<_>, Vec<_>) =
        alert_keys(records).into_iter().partition(|(topic, _)| topic.starts_with(RECEIVER_PREFIX));
    alerts::convert(records, &tasks, &alerts, facts);
    groups::convert(records, &groups, facts);
    convert_escalation_timers(facts);

    for (id, receiver) in facts.log.receivers().clone() {
        facts.log.note_pruned(id, records.topics.get(&receiver.topic).map_or(0, |topic| topic.pruned));
    }
    mark_stopped_tasks(catalog);
}

/// The topic and ID of everything that has a record.
fn alert_keys(records: &Records) -> BTreeSet<EventKey> {
    let mut keys = BTreeSet::new();
    for (name, topic) in &records.topics {
        let ids = topic.events.keys().chain(topic.sent.keys());
        keys.extend(ids.map(|id| (name.clone(), id.clone())));
    }
    keys.extend(records.unsettled.keys().chain(records.routed.keys()).cloned());
    keys
}

/// Version 3 keeps the timer of an escalation as a delivery in the outbox.
fn convert_escalation_timers(facts: &mut Facts) {
    let deliveries = facts.outbox.deliveries.keys().filter_map(|id| facts.outbox.delivery(*id));
    let timers: Vec<_> = deliveries.filter(|delivery| *delivery.handler.kind == *ESCALATE).collect();
    for timer in timers {
        facts.outbox.remove(timer.id);
        if let Some(key) =
            facts.log.key(&timer.topic, &timer.handler.id, &timer.event.state.id.as_str().into())
        {
            facts.log.edit(&key, |entry| {
                entry.has = KnownLevel::Level(Level::Ok);
                entry.since = Some(timer.created);
            });
        }
    }
}

/// The firing alerts of a task that does not run are held. Those of a deleted task are only listed.
fn mark_stopped_tasks(catalog: &mut Catalog) {
    let firing = catalog.alerting().topics.firing();
    let mut tasks: BTreeSet<Name> = firing.map(|(_, _, alert)| alert.source.task.clone()).collect();
    tasks.retain(|task| !task.is_empty() && catalog.run(task).is_none());
    for task in tasks {
        let state = if catalog.task(&task).is_some() { TaskState::Stopped } else { TaskState::Abandoned };
        catalog.alerting_mut().scripts.tasks.insert(task, state);
    }
}

fn last_delivery(sent: &Sent) -> LastDelivery {
    let Sent { level, time, at, index, member, isolated, history, .. } = *sent;
    LastDelivery { level, time, at, index, member, isolated, history }
}
