//! What a member needs to work as version 3 during a rolling upgrade.

use super::aggregates::BATCH_BYTES_MAX;
use super::{State, rows};
use alert::{Delivery, DropReason, RECEIVER_PREFIX, Role};
use alerting::Alerting;
use alerting::record::Selected;
use catalog::received::RECEIVED;
use catalog::retired::Merged;
use catalog::{Catalog, Command, OutboxLimits};
use model::{Name, Time};
use std::sync::Arc;

fn state(catalog: &Catalog) -> Option<&State> {
    catalog.retired.decoded.as_ref()?.downcast_ref()
}

/// The commands for windows and groups, and for the reconciler, each with the time at which it is due.
pub fn timers(catalog: &Catalog, now: Time, limits: OutboxLimits) -> Option<Vec<(Time, Command)>> {
    let (State { topics, dispatcher, .. }, alerting) = (state(catalog)?, catalog.alerting());
    let mut timers = Vec::new();
    for lane in alerting.outbox.windows.keys() {
        let (topic, handler) = lane.clone();
        timers.extend(
            window_due(alerting, lane).map(|due| (due, Command::CloseWindow { topic, handler, now, limits })),
        );
    }
    let has_room =
        |topic: &Name, handler: &Name| super::Timers::has_room(&alerting.outbox, topic, handler, &limits);
    let unsettled = topics.due(now, has_room).next().map(|_| now).or(topics.unsettled.next());
    timers.extend(unsettled.map(|due| (due, Command::Reconcile { now, limits })));
    if let Some(((due, _), routes)) = dispatcher.next(now).zip(dispatcher.routes()) {
        timers.push((due, Command::FlushGroups { intervals: routes.intervals_at(now), now, limits }));
    }
    Some(timers)
}

fn window_due(alerting: &Alerting, lane: &(Name, Name)) -> Option<Time> {
    let outbox = &alerting.outbox;
    let (first, _) = *outbox.windows.get(lane)?.first()?;
    Some(match alerting.handler(&lane.0, &lane.1).map(|handler| &handler.role) {
        Some(Role::Escalate(escalate)) => first.saturating_add(escalate.after),
        Some(Role::Aggregate(role)) if outbox.lanes.get(lane)?.bytes <= BATCH_BYTES_MAX => {
            let closed = outbox.closed.get(lane).filter(|_| role.wait.is_some());
            let earliest = closed.map_or(Time::MIN, |closed| closed.saturating_add(role.interval));
            first.saturating_add(role.wait.unwrap_or(role.interval)).max(earliest)
        }
        _ => first,
    })
}

/// The memory that [`Command::ForgetAlerts`] counts.
pub fn alert_bytes(catalog: &Catalog) -> u64 {
    let bytes = state(catalog).map(|state| state.topics.bytes() + state.dispatcher.bytes());
    bytes.unwrap_or_else(|| catalog.alerting().topics.bytes()) as u64
}

/// The alerts that have changed, or were delivered, in an isolated member after the command at `index`.
pub fn journal_after(catalog: &Catalog, index: u64) -> Vec<Merged> {
    let Some(State { topics, journal, .. }) = state(catalog) else { return Vec::new() };
    let changed = journal.alerts.iter().filter(|(_, (changed, _))| *changed > index);
    let merged = changed.map(|((topic, id), (_, event))| {
        let sent = topics.get(topic).map(|topic| topic.log.of(id)).unwrap_or_default();
        Merged {
            topic: topic.clone(),
            event: event.clone(),
            sent: sent
                .iter()
                .filter(|sent| sent.index > index.max(journal.fork.unwrap_or(0)))
                .cloned()
                .collect(),
            deadline: catalog.deadline(id).filter(|_| **topic == *RECEIVED),
        }
    });
    merged.collect()
}

/// A command in the form that all members can decode.
pub fn proposal(catalog: &Catalog, command: Command) -> Command {
    let plain =
        |alerts: Vec<Selected>| alerts.into_iter().map(|one| (one.topic, one.id, one.level)).collect();
    match command {
        _ if !crate::is_active(catalog) => command,
        Command::AcknowledgeSelected { alerts, author, comment, now } => {
            Command::Acknowledge { alerts: plain(alerts), author, comment, now }
        }
        Command::ResolveSelected { alerts, author, comment, now, limits } => {
            Command::Resolve { alerts: plain(alerts), author, comment, now, limits }
        }
        Command::GiveUp { id, reason: DropReason::RefusedFinally, error } => {
            Command::GiveUp { id, reason: DropReason::Refused, error }
        }
        other => other,
    }
}

/// Adds the group to a routed notification that version 3 has queued. Those outlast the upgrade.
pub fn with_group(delivery: Delivery) -> Delivery {
    let group = delivery.topic.starts_with(RECEIVER_PREFIX).then(|| Arc::new(rows::decode(&delivery.event)));
    Delivery { group, ..delivery }
}
