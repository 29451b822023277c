//! The keys and values of the alert state. Its parts track their own changes.

use super::filled;
use crate::codec::{self, encode_per_alert};
use crate::key::Key;
use crate::records::{StoredRouting, StoredSilence, StoredTree};
use crate::{Encoding, Error};
use alert_types::InhibitorSource;
use alert_types::notification::Urgency;
use alerting::capacity::Capacity;
use alerting::log::GroupKey;
use alerting::outbox::Row;
use alerting::resets::for_all_tasks;
use alerting::subscription::{Tree, compile_routes};
use alerting::{AlertKey, Facts, TopicDefinition};
use model::Name;
use std::mem::take;

fn of_source(InhibitorSource { task, node, group }: InhibitorSource) -> Key {
    Key::Inhibitor(task, node, group)
}

fn of_group(GroupKey { receiver, group }: GroupKey) -> Key {
    Key::LogEntry(receiver, group)
}

fn of_reset(AlertKey { topic, id, task }: AlertKey) -> Key {
    if task.is_empty() { Key::Reset(topic, id) } else { Key::TaskReset(topic, id, task) }
}

fn pair(key: fn(Name, Name) -> Key) -> impl Fn((Name, Name)) -> Key {
    move |(first, second)| key(first, second)
}

pub fn take_changed(state: &mut Facts) -> Vec<Key> {
    let Facts { topics, holds, log, outbox, marks, resets, deadlines, scripts, rejoins, .. } = state;
    let (receivers, entries) = log.take_changed();
    let mut keys: Vec<Key> =
        take(&mut topics.changed_definitions).into_iter().map(Key::TopicDefinition).collect();
    keys.extend(take(&mut topics.changed_counts).into_iter().map(Key::TopicCount));
    keys.extend(take(&mut topics.changed_alerts).into_iter().map(pair(Key::Alerts)));
    keys.extend(holds.silences.take_changed().map(Key::Silence));
    keys.extend(holds.inhibitors.take_changed().map(of_source));
    keys.extend(holds.fading.take_changed().next().map(|_| Key::Fading));
    keys.extend(receivers.into_iter().map(Key::Receiver).chain(entries.into_iter().map(of_group)));

    keys.extend(outbox.take_changed().map(|row| match row {
        Row::Event(number) => Key::OutboxEvent(number),
        Row::Delivery(number) => Key::Delivery(number),
        Row::Lane(topic, handler) => Key::Lane(topic, handler),
    }));

    keys.extend(outbox.closed.take_changed().map(pair(Key::WindowClosed)));
    keys.extend(outbox.variants.take_changed().map(Key::Variant));
    keys.extend(marks.taken.take_changed().map(Key::Taken).chain(marks.ahead.take_changed().map(Key::Ahead)));
    keys.extend(take(&mut resets.changed).into_iter().map(of_reset));
    keys.extend(deadlines.take_changed().map(Key::Deadline));
    keys.extend(scripts.tasks.take_changed().map(Key::TaskState));
    keys.extend(take(&mut scripts.renames.has_changed).then_some(Key::Renamed));
    keys.extend(rejoins.unconfirmed.take_changed().map(pair(Key::Unconfirmed)));

    if take(&mut rejoins.has_changed) {
        keys.extend([Key::Rejoining, Key::Fork]);
    }

    let (rules, alerts) = state.tallies.take_changed();
    keys.extend(rules.into_iter().map(Key::RuleTally).chain(alerts.into_iter().map(pair(Key::AlertTally))));
    keys.extend(state.trial.take_changed().then_some(Key::Trial));
    keys.extend(state.capacity.take_changed().then_some(Key::Capacity));
    keys
}

/// Some have no value.
pub fn keys(state: &Facts) -> Vec<Key> {
    let Facts { topics, holds, log, outbox, marks, resets, deadlines, scripts, rejoins, .. } = state;
    let mut keys =
        vec![Key::Clock, Key::Tree, Key::Fading, Key::Renamed, Key::Rejoining, Key::Fork, Key::Trial];
    keys.push(Key::Capacity);
    keys.extend(state.tallies.rules().keys().cloned().map(Key::RuleTally));
    keys.extend(state.tallies.alerts().keys().cloned().map(pair(Key::AlertTally)));
    for (name, topic) in topics.iter() {
        keys.extend([Key::TopicDefinition(name.clone()), Key::TopicCount(name.clone())]);
        keys.extend(topic.ids().map(|id| Key::Alerts(name.clone(), id.clone())));
    }

    keys.extend(holds.silences.iter().map(|silence| Key::Silence(silence.spec.id.clone())));
    keys.extend(holds.inhibitors.iter().map(|(source, _)| of_source(source.clone())));
    keys.extend(log.receivers().keys().copied().map(Key::Receiver));
    keys.extend(log.entries().keys().cloned().map(of_group));
    keys.extend(outbox.events.keys().copied().map(Key::OutboxEvent));
    keys.extend(outbox.deliveries.keys().copied().map(Key::Delivery));
    keys.extend(outbox.variants.keys().copied().map(Key::Variant));
    keys.extend(outbox.lanes.keys().cloned().map(pair(Key::Lane)));
    keys.extend(outbox.closed.keys().cloned().map(pair(Key::WindowClosed)));
    keys.extend(
        marks.taken.keys().copied().map(Key::Taken).chain(marks.ahead.keys().copied().map(Key::Ahead)),
    );
    keys.extend(resets.all().keys().cloned().map(of_reset));
    keys.extend(deadlines.ids().cloned().map(Key::Deadline));
    keys.extend(scripts.tasks.keys().cloned().map(Key::TaskState));
    keys.extend(rejoins.unconfirmed.keys().cloned().map(pair(Key::Unconfirmed)));
    keys
}

pub fn value(state: &Facts, key: &Key, encoding: Encoding) -> Option<Vec<u8>> {
    let Facts { topics, holds, log, outbox, marks, resets, deadlines, scripts, rejoins, .. } = state;
    match key.clone() {
        Key::Clock => (state.clock != 0).then(|| codec::encode(&state.clock)),
        Key::Capacity => (*state.capacity != Capacity::default()).then(|| codec::encode(&*state.capacity)),
        Key::RuleTally(rule) => state.tallies.rules().get(&rule).map(codec::encode),
        Key::AlertTally(rule, id) => {
            Some(encode_per_alert(state.tallies.alerts().get(&(rule, id))?, encoding))
        }
        Key::Trial => (*state.trial != alerting::Trial::None).then(|| codec::encode(&*state.trial)),
        Key::Tree => {
            let routing =
                StoredRouting { tree: state.tree.as_ref().map(StoredTree::of), urgency: state.urgency };
            (routing.tree.is_some() || routing.urgency != Urgency::default()).then(|| codec::encode(&routing))
        }
        Key::TopicDefinition(name) => Some(codec::encode(&topics.get(&name)?.definition())),
        Key::TopicCount(name) => {
            Some(topics.get(&name)?.collected()).filter(|count| *count > 0).as_ref().map(codec::encode)
        }
        Key::Alerts(topic, id) => {
            let alerts = topics.with_id(&topic, &id);
            (!alerts.is_empty()).then(|| encode_per_alert(alerts, encoding))
        }
        Key::Silence(id) => holds.silences.get(&id).map(|silence| codec::encode(&StoredSilence::of(silence))),
        Key::Inhibitor(task, node, group) => {
            filled(holds.inhibitors.of(&InhibitorSource { task, node, group }))
        }
        Key::Fading => filled(&Vec::from_iter(holds.fading.iter())),
        Key::Receiver(id) => log.receivers().get(&id).map(codec::encode),
        Key::LogEntry(receiver, group) => {
            Some(encode_per_alert(log.entries().get(&GroupKey { receiver, group })?, encoding))
        }
        Key::OutboxEvent(number) => Some(encode_per_alert(&outbox.events.get(&number)?.event, encoding)),
        Key::Delivery(number) => Some(encode_per_alert(outbox.deliveries.get(&number)?, encoding)),
        Key::Variant(number) => outbox.variants.get(&number).map(codec::encode),
        Key::Lane(topic, handler) => filled(&outbox.lanes.get(&(topic, handler))?.dropped),
        Key::WindowClosed(topic, handler) => outbox.closed.get(&(topic, handler)).map(codec::encode),
        Key::Taken(shard) => marks.taken.get(&shard).map(codec::encode),
        Key::Ahead(shard) => marks.ahead.get(&shard).map(codec::encode),
        Key::Reset(topic, id) => resets.all().get(&for_all_tasks(&topic, &id)).map(codec::encode),
        Key::TaskReset(topic, id, task) => resets.all().get(&AlertKey { topic, id, task }).map(codec::encode),
        Key::Deadline(id) => deadlines.get(&id).as_ref().map(codec::encode),
        Key::TaskState(task) => scripts.tasks.get(&task).map(codec::encode),
        Key::Renamed => filled(&scripts.renames.all),
        Key::Rejoining => filled(&rejoins.members),
        Key::Fork => rejoins.fork.as_ref().map(codec::encode),
        Key::Unconfirmed(topic, id) => rejoins.get(&topic, &id).map(codec::encode),
        _ => unreachable!("{key:?} is not a key of the alert state"),
    }
}

/// A delivery must follow its event. All other keys may come in any order.
pub fn load(state: &mut Facts, key: Key, value: &[u8]) -> Result<(), Error> {
    use codec::decode;

    let Facts { topics, holds, log, outbox, marks, resets, deadlines, scripts, rejoins, .. } = state;
    match key {
        Key::Clock => state.clock = decode("the clock", value)?,
        Key::Capacity => *state.capacity.edit() = decode("the limits of alerts", value)?,
        Key::RuleTally(rule) => state.tallies.put_rule(rule, decode("the counts of a rule", value)?),
        Key::AlertTally(rule, id) => {
            state.tallies.put_alert(rule, id, decode("the counts of an alert", value)?)
        }
        Key::Trial => *state.trial.edit() = decode("the trial", value)?,
        Key::Tree => {
            let StoredRouting { tree, urgency } = decode("the routing tree", value)?;
            state.tree = tree.map(|tree| Tree::new(compile_routes(&tree.document), tree.sees_derived_labels));
            state.urgency = urgency;
        }
        Key::TopicDefinition(name) => {
            let definition: TopicDefinition = decode("a topic", value)?;
            topics.set_open(&name, definition.open);
            topics.set_handlers(&name, definition.handlers());
        }
        Key::TopicCount(name) => topics.set_collected(&name, decode("the count of a topic", value)?),
        Key::Alerts(topic, id) => _ = topics.replace(&topic, &id, decode("an alert", value)?),
        Key::Silence(_) => {
            let StoredSilence { spec, sees_derived_labels, size } = decode("a silence", value)?;
            holds.silences.load(spec, sees_derived_labels, size);
        }
        Key::Inhibitor(task, node, group) => {
            _ = holds.inhibitors.set(InhibitorSource { task, node, group }, decode("an inhibitor", value)?)
        }
        Key::Fading => {
            for (inhibitor, until) in decode::<Vec<_>>("ended inhibitors", value)? {
                holds.fading.insert(inhibitor, until);
            }
        }
        Key::Receiver(id) => log.put_receiver(id, decode("a receiver", value)?),
        Key::LogEntry(receiver, group) => {
            let stored = decode("an entry of the notification log", value)?;
            log.edit(&GroupKey { receiver, group }, |entry| *entry = stored);
        }
        Key::OutboxEvent(number) => outbox.insert_event(number, decode("an event", value)?),
        Key::Delivery(number) => {
            if !outbox.insert_delivery(number, decode("a delivery", value)?) {
                return Err(Error::damaged(
                    "a delivery",
                    format!("the event of delivery {number} is missing"),
                ));
            }
        }
        Key::Variant(number) => _ = outbox.variants.insert(number, decode("an idempotency key", value)?),
        Key::Lane(topic, handler) => {
            outbox.lanes.entry((topic, handler)).or_default().dropped = decode("counts", value)?
        }
        Key::WindowClosed(topic, handler) => {
            _ = outbox.closed.insert((topic, handler), decode("the time of an aggregate", value)?)
        }
        Key::Taken(shard) => _ = marks.taken.insert(shard, decode("an identity", value)?),
        Key::Ahead(shard) => _ = marks.ahead.insert(shard, decode("the identities of tasks", value)?),
        Key::Reset(topic, id) => {
            resets.put(for_all_tasks(&topic, &id), decode("a reset of an alert", value)?)
        }
        Key::TaskReset(topic, id, task) => {
            resets.put(AlertKey { topic, id, task }, decode("a reset of an alert", value)?)
        }
        Key::Deadline(id) => deadlines.set(&id, Some(decode("the end of a received alert", value)?)),
        Key::TaskState(task) => _ = scripts.tasks.insert(task, decode("the state of a task", value)?),
        Key::Renamed => scripts.renames.all = decode("renamed topics", value)?,
        Key::Rejoining => rejoins.members = decode("the rejoining members", value)?,
        Key::Fork => rejoins.fork = Some(decode("the start of an isolation", value)?),
        Key::Unconfirmed(topic, id) => {
            _ = rejoins.unconfirmed.insert((topic, id), decode("an unconfirmed alert", value)?)
        }
        _ => return Err(Error::damaged("a record", format!("{key:?} is not a key of this encoding"))),
    }
    Ok(())
}
