//! The bytes of commands and records in cluster version 5, which are written until the version rises. `version_5.json` has their
//! layouts. This module has the cases that differ from the live types by more than added fields.

use crate::codec::{self, COMPRESSED};
use crate::key::Key;
use crate::records::StoredSilence;
use crate::{Command, Error, OutboxLimits, PublishedEvent};
use alert_types::SilenceSpec;
use alert_types::silence::MatcherSize;
use alerting::Order;
use model::{Event, Time};
use serde::{Deserialize, Serialize};
use std::sync::{Arc, LazyLock};
use stored::version_5::Layouts;

static LAYOUTS: LazyLock<Layouts> = LazyLock::new(|| Layouts::parse(include_str!("version_5.json")));

/// The first byte of a value that is not compressed.
const FORMAT: u8 = 1;

const COMMAND: &str = "Command";

/// Each event with the revision of its run.
type RunEvents = Vec<(Arc<Event>, u64)>;

/// The commands that are cases of another [`Command`] today.
#[derive(Serialize, Deserialize)]
enum SpecialCommand {
    PublishEvents {
        events: Vec<Arc<Event>>,
        now: Time,
        limits: OutboxLimits,
    },
    PublishEventsOfRuns {
        events: RunEvents,
        now: Time,
        limits: OutboxLimits,
    },
    PublishEventsAhead {
        events: RunEvents,
        now: Time,
        limits: OutboxLimits,
    },
    PublishCountedEvents {
        order: Order,
        events: RunEvents,
        superseded: Vec<u32>,
        now: Time,
        limits: OutboxLimits,
    },
    PublishEventsOfTerms {
        order: Order,
        events: RunEvents,
        terms: Vec<u64>,
        superseded: Vec<u32>,
        now: Time,
        limits: OutboxLimits,
    },
    PutZonedSilence {
        silence: SilenceSpec,
        now: Time,
    },
}

/// Returns `None` for a command that version 5 lacks.
pub(crate) fn write_command(command: &Command) -> Option<Vec<u8>> {
    let current = match command {
        Command::Publish { order, events, now, limits } => {
            codec::encode(&special_publish(*order, events, *now, *limits))
        }
        Command::PutSilence { silence, now, .. } if silence.zone.is_some() => {
            codec::encode(&SpecialCommand::PutZonedSilence { silence: silence.clone(), now: *now })
        }
        command => codec::encode(command),
    };
    downgrade(COMMAND, &current)
}

/// The events of one command all have a revision, or none has. So it is with their terms.
fn special_publish(
    order: Order,
    published: &[PublishedEvent],
    now: Time,
    limits: OutboxLimits,
) -> SpecialCommand {
    let of_runs = published.iter().map(|published| Some((published.event.clone(), published.revision?)));
    let Some(events) = of_runs.collect::<Option<RunEvents>>().filter(|events| !events.is_empty()) else {
        let events = published.iter().map(|published| published.event.clone()).collect();
        return SpecialCommand::PublishEvents { events, now, limits };
    };

    let superseded: Vec<u32> = published.iter().map(|published| published.superseded).collect();
    if let Some(terms) = published.iter().map(|published| published.term).collect() {
        return SpecialCommand::PublishEventsOfTerms { order, events, terms, superseded, now, limits };
    }
    if superseded.iter().any(|count| *count > 0) {
        return SpecialCommand::PublishCountedEvents { order, events, superseded, now, limits };
    }
    match order {
        Order::Task => SpecialCommand::PublishEventsAhead { events, now, limits },
        Order::Shard => SpecialCommand::PublishEventsOfRuns { events, now, limits },
    }
}

pub(crate) fn read_command(plain: &[u8]) -> Result<Command, Error> {
    use SpecialCommand::*;
    const WHAT: &str = "a command";

    let current = upgrade(&LAYOUTS, COMMAND, WHAT, plain)?;
    let Ok(special) = stored::decode(&current) else { return codec::decode(WHAT, &current) };
    Ok(match special {
        PublishEvents { events, now, limits } => Command::publish(events, now, limits),
        PublishEventsOfRuns { events, now, limits } => {
            Command::Publish { order: Order::Shard, events: published(events, &[], &[]), now, limits }
        }
        PublishEventsAhead { events, now, limits } => {
            Command::Publish { order: Order::Task, events: published(events, &[], &[]), now, limits }
        }
        PublishCountedEvents { order, events, superseded, now, limits } => {
            Command::Publish { order, events: published(events, &[], &superseded), now, limits }
        }
        PublishEventsOfTerms { order, events, terms, superseded, now, limits } => {
            Command::Publish { order, events: published(events, &terms, &superseded), now, limits }
        }
        PutZonedSilence { silence, now } => {
            Command::PutSilence { silence, size: MatcherSize::Unmeasured, now }
        }
    })
}

/// `terms` and `superseded` have one item for each event, or none.
fn published(events: RunEvents, terms: &[u64], superseded: &[u32]) -> Vec<PublishedEvent> {
    let complete = |(at, (event, revision)): (usize, _)| PublishedEvent {
        event,
        revision: Some(revision),
        term: terms.get(at).copied(),
        superseded: superseded.get(at).copied().unwrap_or(0),
    };
    events.into_iter().enumerate().map(complete).collect()
}

/// The bytes of all keys under which a store may have the value of `key`.
pub(crate) fn all_keys(key: &Key) -> Vec<Vec<u8>> {
    let mut keys = vec![key.encode()];
    if let Key::Silence(id) = key {
        keys.extend([Key::ZonedSilence(id.clone()).encode(), Key::LabelSilence(id.clone()).encode()]);
    }
    keys
}

/// Translates a record to the bytes of its key and value. Returns `None` for a record that version 5 lacks.
pub(crate) fn write_record(key: &Key, current: &[u8]) -> Option<(Vec<u8>, Vec<u8>)> {
    let translate = |key: &Key, current: &[u8]| {
        let key = key.encode();
        let value = downgrade(&record_layout(&key), current)?;
        Some((key, value))
    };

    let Key::Silence(id) = key else { return translate(key, current) };
    let StoredSilence { spec, sees_derived_labels, .. } = stored::decode(current).ok()?;
    let key = if sees_derived_labels {
        Key::LabelSilence(id.clone())
    } else if spec.zone.is_some() {
        Key::ZonedSilence(id.clone())
    } else {
        key.clone()
    };
    translate(&key, &codec::encode(&spec))
}

/// Returns the current key and value of a record.
pub(crate) fn read_record(key: Key, plain: &[u8]) -> Result<(Key, Vec<u8>), Error> {
    let current = upgrade(&LAYOUTS, &record_layout(&key.encode()), "a record", plain)?;
    let (Key::Silence(id) | Key::ZonedSilence(id) | Key::LabelSilence(id)) = &key else {
        return Ok((key, current));
    };

    let spec = codec::decode("a silence", &current)?;
    let silence = StoredSilence {
        spec,
        sees_derived_labels: matches!(key, Key::LabelSilence(_)),
        size: MatcherSize::Unmeasured,
    };
    Ok((Key::Silence(id.clone()), codec::encode(&silence)))
}

/// The name of the layout of a key's value. The first byte of a key is its kind.
pub fn record_layout(key: &[u8]) -> String {
    format!("record {}", char::from(key[0]))
}

/// Translates an uncompressed value to the current encoding.
pub fn upgrade(layouts: &Layouts, layout: &str, what: &'static str, plain: &[u8]) -> Result<Vec<u8>, Error> {
    let (&format, mut rest) = plain.split_first().ok_or_else(|| Error::damaged(what, "it is empty"))?;
    if format != FORMAT {
        return Err(Error::Version { what, found: format, known: COMPRESSED });
    }

    let current = layouts.upgrade(layout, &mut rest).map_err(|error| Error::damaged(what, error))?;
    if rest.is_empty() { Ok(current) } else { Err(Error::damaged(what, "bytes are left over")) }
}

fn downgrade(layout: &str, current: &[u8]) -> Option<Vec<u8>> {
    Some([&[FORMAT], &*LAYOUTS.downgrade(layout, current)?].concat())
}
