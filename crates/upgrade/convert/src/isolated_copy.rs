//! An isolated member of version 2 has recorded only the levels with which its isolation began. Its rejoin needs to know what it
//! has delivered since.

use crate::commands::no_change;
use alert_types::{EventKey, Role};
use alerting::Facts;
use alerting::log::{GroupKey, KnownLevel, LastDelivery};
use catalog::Catalog;
use catalog::version::UNADVERTISED;
use model::units::HOUR;
use model::{Level, Name, Time};
use std::collections::BTreeMap;

/// An alert whose delivery has been queued for longer than this is not sent again.
const PENDING_AGE_MAX: Time = HOUR;

/// The level that receivers have of each alert, with the time of its event.
pub type Levels = BTreeMap<EventKey, (Time, Level)>;

/// Completes the converted catalog of an isolated member. `committed` and `last_delivery` are from the start of the isolation.
/// The catalog of any later version stays as it is.
pub fn record_isolation(catalog: &mut Catalog, committed: &Levels, last_delivery: u64, now: Time) {
    if catalog.version() != UNADVERTISED {
        return;
    }

    let delivered = delivered_levels(catalog, committed, last_delivery, now);
    // A rejoin reports the deliveries whose index follows the fork.
    let fork = catalog.applied();
    let index = fork + 1;
    catalog.apply(index, &no_change()).expect("the command is never rejected");

    let facts = catalog.alerting_mut();
    facts.rejoins.members.clear();
    facts.rejoins.unconfirmed.retain(|_, _| false);
    facts.rejoins.fork = Some(fork);

    for ((topic, id), (time, level)) in delivered {
        let sent = LastDelivery { level, time, at: 0, index, member: 0, isolated: false, history: 0 };
        for key in receivers(facts, &topic, &id) {
            facts.log.edit(&key, |entry| entry.sent = Some(sent));
        }
    }
}

/// The levels that the member has delivered during its isolation.
fn delivered_levels(catalog: &Catalog, committed: &Levels, last_delivery: u64, now: Time) -> Levels {
    let mut levels = levels_after_outbox(catalog.alerting());

    // The cluster takes over the pending deliveries. The oldest one of an alert says what its receivers have.
    for delivery in catalog.deliveries().collect::<Vec<_>>().into_iter().rev() {
        let state = &delivery.event.state;
        let alert = (delivery.topic.clone(), state.id.as_str().into());
        let is_committed = delivery.id.0 <= last_delivery;
        if !is_committed && delivery.created < now - PENDING_AGE_MAX {
            continue;
        }

        let committed_level = committed.get(&alert).map_or(Level::Ok, |(_, level)| *level);
        if is_committed || delivery.previous_level == committed_level {
            levels.remove(&alert);
        } else {
            levels.insert(alert, (state.time - 1, delivery.previous_level));
        }
    }

    levels.retain(|alert, level| committed.get(alert) != Some(level));
    levels
}

/// The levels that receivers have once the outbox is delivered. In version 2, all receivers of a topic have the same.
fn levels_after_outbox(facts: &Facts) -> Levels {
    let mut levels = Levels::new();
    for (name, topic) in facts.topics.iter().filter(|(_, topic)| topic.is_open()) {
        for (id, alert) in topic.ids().zip(topic.latest()) {
            let level = match receivers(facts, name, id).first().map(|key| facts.log.get(key).has) {
                Some(KnownLevel::Level(before_silence)) => before_silence,
                _ => alert.level(),
            };
            levels.insert((name.clone(), id.clone()), (alert.state.time, level));
        }
    }
    levels
}

/// An alert's entries in the log, for the handlers that deliver to a receiver.
fn receivers(facts: &Facts, topic: &Name, id: &Name) -> Vec<GroupKey> {
    let delivering =
        facts.topics.handlers(topic).iter().filter(|handler| matches!(handler.role, Role::Deliver));
    delivering.filter_map(|handler| facts.log.key(topic, &handler.spec.id, id)).collect()
}
