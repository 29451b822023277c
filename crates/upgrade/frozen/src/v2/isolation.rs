//! Derives the journal of version 3 for a member that became isolated in version 2.

use super::{Machine, key};
use alert_types::EventKey as AlertKey;
use catalog::Catalog;
use catalog::retired::Sent;
use model::{Level, Time};
use std::collections::BTreeMap;

/// An alert whose delivery has been queued for longer than this is not sent again.
const PENDING_AGE_MAX: Time = 3600 * 1_000_000_000;

/// The level that receivers have of each alert, with the time of its event.
pub type Levels = BTreeMap<AlertKey, (Time, Level)>;

/// The levels that the member has delivered during its isolation.
/// `committed` and `last_delivery` are from the start of the isolation.
pub fn sent_in_isolation(catalog: &mut Catalog, committed: &Levels, last_delivery: u64, now: Time) -> Levels {
    let mut sent = decided_levels(catalog);
    // The cluster takes over the pending deliveries. The oldest one of an alert says what its receivers have.
    for delivery in catalog.deliveries().collect::<Vec<_>>().into_iter().rev() {
        let state = &delivery.event.state;
        let alert = key(&delivery.topic, &state.id);
        let is_committed = delivery.id.0 <= last_delivery;
        if !is_committed && delivery.created < now - PENDING_AGE_MAX {
            continue;
        }
        let committed_level = committed.get(&alert).map_or(Level::Ok, |(_, level)| *level);
        if is_committed || delivery.previous_level == committed_level {
            sent.remove(&alert);
        } else {
            sent.insert(alert, (state.time - 1, delivery.previous_level));
        }
    }
    sent.retain(|alert, sent| committed.get(alert) != Some(sent));
    sent
}

/// The levels that receivers have once the outbox is delivered.
fn decided_levels(catalog: &mut Catalog) -> Levels {
    let machine = Machine::open(catalog);
    let mut levels = Levels::new();
    for (name, topic) in machine.topics.iter().filter(|(_, topic)| topic.is_open()) {
        for state in topic.events(Level::Ok) {
            let alert = key(name, &state.id);
            let level = machine.suppressed.known_level(&alert).unwrap_or(state.level);
            levels.insert(alert, (state.time, level));
        }
    }
    machine.into_base().close();
    levels
}

/// The catalog must have version 3. `fork` is an index before the one that raised it.
pub fn write_journal(catalog: &mut Catalog, fork: u64, sent: Levels) {
    let (index, mut state) = (catalog.applied(), crate::v3::Machine::open(catalog));
    let reports =
        sent.iter().map(|((topic, id), (time, level))| state.report_of_level(topic, id, *level, *time));
    let reports: Vec<_> = reports.collect();
    state.topics.rejoining.clear();
    state.journal.fork = Some(fork);
    for ((topic, id), report) in sent.into_keys().zip(reports) {
        if let Some(topic) = state.topics.get_mut(&topic) {
            topic.log.set(id.clone(), report.sent.into_iter().map(|sent| Sent { index, ..sent }).collect());
        }
        state.journal.alerts.insert((topic, id), (index, report.event));
    }
    state.mark_all();
    state.close();
}
