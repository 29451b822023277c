//! Rewrites the records of version 2 as those of version 3. Version 2 has no notification log: it remembers what silences have
//! withheld, what isolated members have sent, and the handlers of stopped scripts.

use crate::records::{Heard, Records, Sent, Topic, Unsettled, Wake};
use alert_types::Role;
use alerting::outbox::Outbox;
use alerting::received;
use catalog::Catalog;
use model::{EventState, Level, Name, TagSet, Time};
use std::mem::take;
use std::sync::Arc;

/// Takes the place of a silence's ID for events that an isolated member has already sent.
const REJOINING: &str = "healing";

pub(crate) fn upgrade(records: &mut Records, catalog: &mut Catalog) {
    for (name, handlers) in take(&mut records.former_handlers) {
        records.topic(name).stored.handlers = handlers;
    }
    convert_suppressed(records);
    assume_deliveries(records, &catalog.alerting().outbox);

    for ((topic, id), heard) in take(&mut records.heard) {
        catalog.alerting_mut().rejoins.set_deadline(heard.member, None);
        merge_heard(records, catalog, topic, id, &heard);
    }
}

fn convert_suppressed(records: &mut Records) {
    for (key, suppressed) in take(&mut records.suppressed) {
        let mut unsettled = Unsettled { event: suppressed.event, ..Unsettled::new(suppressed.known_level) };
        unsettled.wakes.insert(Wake::NOW);
        if *suppressed.silence != *REJOINING {
            unsettled.wakes.insert(Wake::Silence(suppressed.silence));
            unsettled.silenced = suppressed.deliveries;
        }
        records.unsettled.insert(key, unsettled);
    }
}

/// Assumes that receivers have the levels that are neither withheld nor pending, so that they get the recoveries even if the
/// first delivery of those is dropped.
fn assume_deliveries(records: &mut Records, outbox: &Outbox) {
    for (name, topic) in &mut records.topics {
        let receivers = receivers(topic);
        for (id, state) in &topic.events {
            let unsettled = records.unsettled.get(&(name.clone(), id.clone()));
            let known = unsettled.map_or(state.level, |unsettled| unsettled.known.default);

            for handler in &receivers {
                let level =
                    outbox.pending(name, handler, id).next().map_or(known, |first| first.previous_level);
                if level != Level::Ok {
                    let sent = Sent::assumed(handler.clone(), level, Time::MIN);
                    topic.sent.entry(id.clone()).or_default().push(sent);
                }
            }
        }
    }
}

/// Records that all receivers of a topic have got a level from a member that is rejoining.
fn merge_heard(records: &mut Records, catalog: &mut Catalog, name: Name, id: Name, heard: &Heard) {
    let Some(topic) = records.topics.get_mut(&name) else { return };
    let unsettled = records.unsettled.entry((name.clone(), id.clone()));
    let unsettled = unsettled.or_insert_with(|| Unsettled::new(topic.level(&id)));
    unsettled.wakes.insert(Wake::Rejoined);
    unsettled.event.get_or_insert_with(|| {
        let state = EventState {
            id: id.to_string(),
            message: format!("{id} is {}", heard.level),
            details: String::new(),
            time: heard.time,
            duration: 0,
            level: heard.level,
        };
        Arc::new(received::event(state, Level::Ok, TagSet::empty(), Vec::new()))
    });

    let mut log = Vec::new();
    for handler in receivers(topic) {
        let outbox = &mut catalog.alerting_mut().outbox;
        let pending: Vec<_> = outbox.pending(&name, &handler, &id).collect();
        let last_superseded = pending.iter().rposition(|delivery| delivery.event.state.time <= heard.time);
        let (superseded, later) = pending.split_at(last_superseded.map_or(0, |last| last + 1));
        for delivery in superseded {
            outbox.withdraw(delivery.id);
        }

        // A receiver with a later delivery will have the level of that.
        if later.is_empty() {
            unsettled.known.exceptions.insert(handler.clone(), [heard.level; 2]);
        }
        let sent = Sent::assumed(handler, heard.level, heard.time);
        log.push(Sent { member: heard.member, isolated: true, index: catalog.applied(), ..sent });
    }
    topic.sent.insert(id, log);
}

/// The IDs of the handlers that deliver to a receiver.
fn receivers(topic: &Topic) -> Vec<Name> {
    let delivering = topic.handlers().into_iter().filter(|handler| matches!(handler.role, Role::Deliver));
    delivering.map(|handler| handler.spec.id.clone()).collect()
}
