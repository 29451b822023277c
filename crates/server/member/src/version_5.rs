//! The bytes of peer messages in cluster version 5, which are sent until the version rises. `version_5.json` has their layouts.

use crate::health_report::Report;
use bytes::Bytes;
use cluster::carrier::kind;
use limits::{Failure, permanent};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::sync::LazyLock;
use stored::Encoding;
use stored::version_5::Layouts;

static LAYOUTS: LazyLock<Layouts> = LazyLock::new(|| Layouts::parse(include_str!("version_5.json")));

/// The first byte of every message.
const FORMAT: u8 = 1;

/// The calls that share the kind `GATHER`. The position of a call is the variant of its request. Its number is the field of the
/// response that it fills. Each other field is empty, which is one zero byte.
const GATHERED: [(u32, usize); 15] = [
    (kind::TASK_STATS, 0),
    (kind::ENDPOINT, 2),
    (kind::ENDPOINT_BYTES, 3),
    (kind::STATUS, 4),
    (kind::RELOAD_SOURCES, 5),
    (kind::FUNCTIONS, 6),
    (kind::CRASHES, 7),
    (kind::OPEN_PORTS, 8),
    (kind::SUBSCRIBE, 5),
    (kind::TRY_OVERRIDES, 5),
    (kind::TRENDS, 9),
    (kind::RECENT, 2),
    (kind::ARRIVALS, 10),
    (kind::LOG, 11),
    (kind::SAVE_SHARDS, 12),
];

/// The number of fields in a `GATHER` response.
const GATHER_FIELDS: usize = 13;

/// Stands for the control group among the shards that are catching up.
const CONTROL_GROUP: u32 = u32::MAX;

/// A message of the call with this [`kind`].
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Message {
    Request(u32),
    Response(u32),
}

impl Message {
    pub fn encode<T: Serialize>(self, value: &T, encoding: Encoding) -> Bytes {
        let current = stored::encode(value);
        let released = if encoding == Encoding::Version5 { self.write(&current) } else { None };
        released.unwrap_or(current).into()
    }

    /// Accepts both encodings.
    pub fn decode<T: DeserializeOwned>(self, bytes: &[u8]) -> Result<T, Failure> {
        let value = match Encoding::of(bytes) {
            Encoding::Version5 => self.read(bytes).and_then(|current| stored::decode(&current)),
            Encoding::Current => stored::decode(bytes),
        };
        value.map_err(|error| permanent!("cannot read a message of another member: {error}"))
    }

    fn write(self, current: &[u8]) -> Option<Vec<u8>> {
        let body = if self == Message::Response(kind::HEALTH) {
            let mut report: Report = stored::decode(current).ok()?;
            report.catching_up.extend(report.lacks_control_log.then_some(CONTROL_GROUP));
            LAYOUTS.encode(&self.layout(), &report)
        } else {
            LAYOUTS.downgrade(&self.layout(), current)
        };

        let (before, after) = self.envelope();
        Some([before, body?, after].concat())
    }

    fn read(self, bytes: &[u8]) -> Result<Vec<u8>, stored::Error> {
        let (before, _) = self.envelope();
        let unknown =
            || stored::Error::Version5("its format is unknown: upgrade all members to one version".into());
        let mut body = bytes.strip_prefix(&*before).ok_or_else(unknown)?;
        let current = LAYOUTS.upgrade(&self.layout(), &mut body)?;
        if self != Message::Response(kind::HEALTH) {
            return Ok(current);
        }

        let mut report: Report = stored::decode(&current)?;
        report.lacks_control_log = report.catching_up.contains(&CONTROL_GROUP);
        report.catching_up.retain(|shard| *shard != CONTROL_GROUP);
        Ok(stored::encode(&report))
    }

    fn layout(self) -> String {
        match self {
            Message::Request(kind) => format!("request {kind}"),
            Message::Response(kind) => format!("response {kind}"),
        }
    }

    /// The bytes before and after the value.
    fn envelope(self) -> (Vec<u8>, Vec<u8>) {
        let (Message::Request(kind) | Message::Response(kind)) = self;
        let Some(variant) = gathered_position(kind) else { return (vec![FORMAT], Vec::new()) };
        if self == Message::Request(kind) {
            return (vec![FORMAT, variant as u8], Vec::new());
        }

        let (_, field) = GATHERED[variant];
        ([vec![FORMAT], vec![0; field]].concat(), vec![0; GATHER_FIELDS - 1 - field])
    }
}

fn gathered_position(kind: u32) -> Option<usize> {
    GATHERED.iter().position(|(gathered, _)| *gathered == kind)
}

/// The kind under which a call is sent.
pub(crate) fn envelope_kind(kind: u32) -> u32 {
    if gathered_position(kind).is_some() { kind::GATHER } else { kind }
}

/// The kind of the call that has arrived as `kind`.
pub(crate) fn call_kind(kind: u32, request: &[u8]) -> u32 {
    match (kind, request) {
        (kind::GATHER, [FORMAT, variant, ..]) => {
            GATHERED.get(usize::from(*variant)).map_or(kind, |(gathered, _)| *gathered)
        }
        _ => kind,
    }
}

/// The cluster's number of shards, if a refusal to join is about that.
pub(crate) fn shard_count_in(refusal: &str) -> Option<u32> {
    let (shards, _) = refusal.strip_prefix("the cluster has ")?.split_once(" shards,")?;
    shards.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_that_lacks_the_control_log_reports_it_as_a_shard() {
        let message = Message::Response(kind::HEALTH);
        let report = Report { catching_up: vec![3], lacks_control_log: true, ..Report::default() };
        let bytes = message.encode(&report, Encoding::Version5);
        assert_eq!(*bytes, [FORMAT, 0, 2, 3, 255, 255, 255, 255, 15, 0, 0, 0, 0]);

        let read: Report = message.decode(&bytes).unwrap();
        assert_eq!((read.catching_up, read.lacks_control_log), (vec![3], true));
    }

    #[test]
    fn a_gathered_call_arrives_under_its_own_kind() {
        let request = Message::Request(kind::STATUS).encode(&(), Encoding::Version5);
        assert_eq!(envelope_kind(kind::STATUS), kind::GATHER);
        assert_eq!(call_kind(kind::GATHER, &request), kind::STATUS);
    }

    #[test]
    fn the_number_of_shards_is_read_from_a_refusal() {
        let refusals = [&*crate::shard_count::refusal(4, 6), "the cluster has no capacity"];
        assert_eq!(refusals.map(shard_count_in), [Some(4), None]);
    }
}
