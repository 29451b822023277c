//! Golden bytes of the commands, and of the keys and values of the stored catalog.

use crate::key::Key;
use crate::load::Meta;
use crate::records::{StoredChange, StoredNotes, StoredRouting, StoredSilence};
use crate::users::sessions::EndedSessions;
use crate::version::{OLDEST, SUPPORTED};
use crate::{Catalog, Command, Encoding, codec, version_5};
use alert_types::DropReason;
use alerting::outbox::StoredDelivery;
use model::{Event, Identity, Inhibitor, Time};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};
use test_support::golden::{self, Hint, Samples};

/// The number of the event that the sample of a delivery refers to.
const EVENT: u8 = 200;

#[test]
fn formats_are_unchanged() {
    golden::check("catalog", |samples| {
        samples.hint("Var.value", Hint::Text("1.5"));
        samples.hint("HandlerSpec.options", Hint::Text(r#"{"path":"alerts.log"}"#));

        // Newer cluster versions are refused.
        samples.hint("RaiseVersion.version", Hint::Number(2));
        samples.hint("ReplaceCatalog.version", Hint::Number(6));
        samples.hint("StoredDelivery.event", Hint::Number(EVENT));
        samples.versioned("command", Command::encode, Command::decode);

        // The sample refers to all of the dictionary. Another version of the library may compress
        // differently.
        let text = codec::DICTIONARY.repeat(2);
        let is_read = |bytes: &[u8]| {
            codec::decompress("a text", bytes).is_ok_and(|plain| plain.ends_with(text.as_bytes()))
        };
        samples.bytes("compression dictionary", codec::DICTIONARY.as_bytes());
        samples.readable("compressed record", &codec::compress(codec::encode(&text)), is_read);
        samples.generated("key", Key::encode, Key::decode);

        for key in golden::values::<Key>() {
            value_type(&key)(samples, &key);
        }

        samples.require_types("catalog", &["catalog::version_5::SpecialCommand"]);
        // Only sent between members; the crate `member` has their samples.
        let sent = [
            "alert_types::delivery::Delivery",
            "alert_types::notification::Notification",
            "alert_types::notification::Occasion",
        ];
        samples.require_types("alert_types", &sent);
        samples.require_types("alerting", &[]);
        samples.require_types("routing", &[]);
    });
}

/// The type of the value that is stored under each key.
fn value_type(key: &Key) -> fn(&mut Samples, &Key) {
    match key {
        Key::Meta => value::<Meta>,
        Key::Task(_) => value::<crate::Task>,
        Key::Taken(_) => value::<Identity>,
        Key::OutboxEvent(_) => value::<Event>,
        Key::Delivery(_) => value::<StoredDelivery>,
        Key::Lane(..) => value::<BTreeMap<DropReason, u64>>,
        Key::Cluster => value::<crate::Cluster>,
        Key::Member(_) => value::<crate::Member>,
        Key::Removed(_) => value::<crate::Removed>,
        Key::Place(_) => value::<crate::ShardPlace>,
        Key::Run(_) => value::<crate::Run>,
        Key::Ending(_) | Key::Fork | Key::TopicCount(_) | Key::Variant(_) => value::<u64>,
        Key::Inhibitor(..) => value::<Vec<Inhibitor>>,
        Key::Template(_) => value::<crate::Template>,
        Key::Recording(_) => value::<crate::Recording>,
        Key::Replay(_) => value::<crate::Replay>,
        Key::LoadDir => value::<crate::LoadDir>,
        Key::Silence(_) | Key::ZonedSilence(_) | Key::LabelSilence(_) => value::<StoredSilence>,
        Key::WindowClosed(..) | Key::Deadline(_) => value::<Time>,
        Key::User(_) => value::<crate::User>,
        Key::SubscriptionKey => value::<Vec<u8>>,
        Key::ConfigOverrides => value::<crate::ConfigOverrides>,
        Key::FluxTask(_) => value::<crate::FluxTask>,
        Key::FluxRuns(_) => value::<crate::FluxRuns>,
        Key::EndedSessions => value::<EndedSessions>,
        Key::Version => version,
        Key::Clock => value::<Time>,
        Key::Tree => value::<StoredRouting>,
        Key::TopicDefinition(_) => value::<alerting::TopicDefinition>,
        Key::Alerts(..) => value::<Vec<alerting::Alert>>,
        Key::Fading => value::<Vec<(Inhibitor, Time)>>,
        Key::Receiver(_) => value::<alerting::log::Receiver>,
        Key::LogEntry(..) => value::<alerting::log::LogEntry>,
        Key::TaskState(_) => value::<alerting::scripts::TaskState>,
        Key::Unconfirmed(..) => value::<alerting::rejoin::UnconfirmedAlert>,
        Key::Reset(..) | Key::TaskReset(..) => value::<crate::resets::Reset>,
        Key::Rejoining => value::<BTreeMap<u64, Option<Time>>>,
        Key::Ahead(_) => value::<BTreeMap<String, Identity>>,
        Key::Terms(_) => value::<crate::members::TermStarts>,
        Key::Trial => value::<alerting::Trial>,
        Key::Capacity => value::<alerting::capacity::Capacity>,
        Key::Locality => value::<bool>,
        Key::History(_) => value::<Vec<StoredChange>>,
        Key::Notes(_) => value::<Vec<StoredNotes>>,
        Key::RuleTally(_) => value::<alert_types::tally::Tally>,
        Key::AlertTally(..) => value::<alert_types::tally::AlertTally>,
        Key::Stalled => value::<BTreeSet<u64>>,
        Key::Renamed => value::<Vec<(u64, String, String)>>,
        Key::Table(_) => value::<String>,
    }
}

fn version(samples: &mut Samples, key: &Key) {
    let decode = |bytes: &[u8]| Catalog::load([(key.encode(), bytes)]).map(|catalog| catalog.version());
    let encode = |version: &u32| version_5::write_record(key, &codec::encode(version)).unwrap().1;
    samples.example("value of Version", &2, encode, decode);
    samples.example("value of Version in version 6", &6, codec::encode::<u32>, decode);
}

/// The samples must also load into a catalog, which ties the type to the key.
fn value<T: Serialize + DeserializeOwned>(samples: &mut Samples, key: &Key) {
    let name = format!("{key:?}");
    let format = format!("value of {}", name.split('(').next().unwrap());
    let event = (Key::OutboxEvent(EVENT.into()).encode(), codec::encode(&golden::values::<Event>()[0]));
    let current_key = match key {
        Key::ZonedSilence(id) | Key::LabelSilence(id) => Key::Silence(id.clone()),
        key => key.clone(),
    };

    if matches!(
        key,
        Key::AlertTally(..)
            | Key::Alerts(..)
            | Key::LogEntry(..)
            | Key::OutboxEvent(_)
            | Key::Delivery(_)
            | Key::History(_)
            | Key::Notes(_)
    ) {
        let compact = |value: &T, _| codec::encode_per_alert(value, Encoding::Current);
        samples.versioned(&format!("compact {format}"), compact, stored::decode::<T>);
    }

    let encode = |value: &T, encoding| {
        let current = codec::encode(value);
        match version_5::write_record(&current_key, &current) {
            Some((stored_key, released)) if encoding == Encoding::Version5 && stored_key == key.encode() => {
                released
            }
            _ => current,
        }
    };
    samples.versioned(&format, encode, |bytes| {
        let (key, current) = match Encoding::of(bytes) {
            Encoding::Version5 => (key, version_5::read_record(key.clone(), bytes)?.1),
            Encoding::Current => (&current_key, bytes.to_vec()),
        };

        // The catalog writes each encoding in a form that it reads.
        let mut catalog = Catalog::load([event.clone(), (key.encode(), bytes.to_vec())])?;
        for version in [OLDEST, SUPPORTED] {
            catalog.set_version(version);
            if let Some(record) = catalog.record(&current_key) {
                assert_eq!(Encoding::of(&record.1), catalog.encoding(), "{format}");
                Catalog::load([event.clone(), record])?;
            }
        }
        codec::decode::<T>("a sample", &current)
    });
}
