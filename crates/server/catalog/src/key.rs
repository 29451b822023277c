//! The keys under which the catalog is stored.

use crate::Error;
use model::Name;

/// The key of a stored value. Keys of one kind share their first byte. A new kind must avoid those in the crate `convert`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(test, derive(serde::Serialize, serde::Deserialize))]
pub enum Key {
    /// Counters of the catalog itself.
    Meta,
    Task(Name),
    /// The last event accepted from a shard.
    Taken(u32),
    /// An event that deliveries still need, by number.
    OutboxEvent(u64),
    Delivery(u64),
    /// The number of deliveries of a handler that were dropped: topic, handler id.
    Lane(Name, Name),
    Cluster,
    Member(u64),
    Removed(u64),
    Place(u32),
    Run(Name),
    /// A task that has stopped and whose last events are on their way.
    Ending(Name),
    /// The inhibitors of one group of an alert: task, node, group id.
    Inhibitor(Name, Name, Name),
    Template(Name),
    Recording(Name),
    Replay(Name),
    /// The files that were loaded from the load directories.
    LoadDir,
    Silence(Name),
    /// When the last window of an aggregate was closed: topic, handler id.
    WindowClosed(Name, Name),
    /// When a received alert ends unless it is renewed, by event id.
    Deadline(Name),
    User(Name),
    /// The key that signs the tokens of subscriptions.
    SubscriptionKey,
    ConfigOverrides,
    FluxTask(u64),
    /// The runs of a Flux task.
    FluxRuns(u64),
    /// Sessions of the console that ended before their time.
    EndedSessions,
    /// The cluster version.
    Version,
    /// A level that an alert node is to take: topic, event id.
    Reset(Name, Name),
    /// The members that are rejoining.
    Rejoining,
    /// Where an isolated member left the cluster's history.
    Fork,
    /// The latest renames of anonymous topics.
    Renamed,
    /// The members that cannot write to their disks.
    Stalled,
    /// The last events of the tasks in a shard that have overtaken those of others.
    Ahead(u32),
    Table(Name),
    /// Where [version 5](crate::version_5) stores a silence that repeats in a time zone.
    ZonedSilence(Name),
    /// The time of the last command about alerts.
    Clock,
    Tree,
    TopicDefinition(Name),
    TopicCount(Name),
    /// The alerts of all sources: topic, alert ID.
    Alerts(Name, Name),
    /// Where version 5 stores a silence that also matches derived labels.
    LabelSilence(Name),
    /// The inhibitors that have just ended.
    Fading,
    Receiver(u64),
    /// Receiver and group.
    LogEntry(u64, Name),
    /// The extension of the idempotency key of a delivery.
    Variant(u64),
    TaskState(Name),
    /// Topic and alert ID.
    Unconfirmed(Name, Name),
    /// See [`crate::Catalog::prefers_locality`].
    Locality,
    /// Consecutive changes of alerts, by the number of their block.
    History(u64),
    Trial,
    /// Where the latest terms of a shard began.
    Terms(u32),
    /// The limits of alerts, and the sources that have exceeded them.
    Capacity,
    /// A [`Key::Reset`] for one task: topic, alert ID, task.
    TaskReset(Name, Name, Name),
    /// The notes of the changes in a [`Key::History`].
    Notes(u64),
    RuleTally(Name),
    /// Rule and alert ID.
    AlertTally(Name, Name),
}

impl Key {
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(32);
        match self {
            Key::Meta => out.push(b'm'),
            Key::Task(id) => put(&mut out, b'k', &[id]),
            Key::Taken(shard) => put_shard(&mut out, b's', *shard),
            Key::OutboxEvent(number) => put_number(&mut out, b'o', *number),
            Key::Delivery(number) => put_number(&mut out, b'd', *number),
            Key::Lane(topic, handler) => put(&mut out, b'l', &[topic, handler]),
            Key::Cluster => out.push(b'c'),
            Key::Member(id) => put_number(&mut out, b'b', *id),
            Key::Removed(id) => put_number(&mut out, b'x', *id),
            Key::Place(shard) => put_shard(&mut out, b'p', *shard),
            Key::Run(id) => put(&mut out, b'r', &[id]),
            Key::Ending(id) => put(&mut out, b'f', &[id]),
            Key::Inhibitor(task, node, group) => put(&mut out, b'i', &[task, node, group]),
            Key::Template(id) => put(&mut out, b'a', &[id]),
            Key::Recording(id) => put(&mut out, b'q', &[id]),
            Key::Replay(id) => put(&mut out, b'y', &[id]),
            Key::LoadDir => out.push(b'g'),
            Key::Silence(id) => put(&mut out, b'w', &[id]),
            Key::ZonedSilence(id) => put(&mut out, b'7', &[id]),
            Key::WindowClosed(topic, handler) => put(&mut out, b'W', &[topic, handler]),
            Key::Deadline(id) => put(&mut out, b'X', &[id]),
            Key::User(name) => put(&mut out, b'U', &[name]),
            Key::SubscriptionKey => out.push(b'S'),
            Key::ConfigOverrides => out.push(b'O'),
            Key::FluxTask(id) => put_number(&mut out, b'F', *id),
            Key::FluxRuns(id) => put_number(&mut out, b'R', *id),
            Key::EndedSessions => out.push(b'E'),
            Key::Version => out.push(b'V'),
            Key::Reset(topic, id) => put(&mut out, b'Z', &[topic, id]),
            Key::Rejoining => out.push(b'G'),
            Key::Fork => out.push(b'K'),
            Key::Renamed => out.push(b'M'),
            Key::Stalled => out.push(b'D'),
            Key::Locality => out.push(b'@'),
            Key::Terms(shard) => put_shard(&mut out, b'^', *shard),
            Key::Trial => out.push(b'!'),
            Key::TaskReset(topic, id, task) => put(&mut out, b'&', &[topic, id, task]),
            Key::Notes(block) => put_number(&mut out, b'$', *block),
            Key::RuleTally(rule) => put(&mut out, b'(', &[rule]),
            Key::AlertTally(rule, id) => put(&mut out, b')', &[rule, id]),
            Key::Capacity => out.push(b'%'),
            Key::History(block) => put_number(&mut out, b'#', *block),
            Key::Ahead(shard) => put_shard(&mut out, b'B', *shard),
            Key::Table(name) => put(&mut out, b'1', &[name]),
            Key::Clock => out.push(b'2'),
            Key::Tree => out.push(b'3'),
            Key::TopicDefinition(name) => put(&mut out, b'4', &[name]),
            Key::TopicCount(name) => put(&mut out, b'5', &[name]),
            Key::Alerts(topic, id) => put(&mut out, b'6', &[topic, id]),
            Key::LabelSilence(name) => put(&mut out, b'8', &[name]),
            Key::Fading => out.push(b'9'),
            Key::Receiver(number) => put_number(&mut out, b'z', *number),
            Key::LogEntry(receiver, group) => {
                put(&mut out, b'+', &[group]);
                out.extend_from_slice(&receiver.to_be_bytes());
            }
            Key::Variant(number) => put_number(&mut out, b'-', *number),
            Key::TaskState(name) => put(&mut out, b'=', &[name]),
            Key::Unconfirmed(topic, id) => put(&mut out, b'?', &[topic, id]),
        }
        out
    }

    /// True if the value means the same in another cluster. A restore empties the queues.
    pub fn outlives_cluster(&self) -> bool {
        !matches!(
            self,
            Key::Cluster
                | Key::Member(_)
                | Key::Removed(_)
                | Key::Place(_)
                | Key::Terms(_)
                | Key::Taken(_)
                | Key::Ahead(_)
                | Key::Recording(_)
                | Key::Replay(_)
                | Key::Ending(_)
                | Key::LoadDir
                | Key::Rejoining
                | Key::Stalled
                | Key::Fork
                | Key::Unconfirmed(..)
        )
    }

    pub fn decode(bytes: &[u8]) -> Result<Key, Error> {
        parse(bytes)
            .ok_or_else(|| Error::damaged("a key of the control state", format!("unknown key {bytes:02x?}")))
    }
}

fn put(out: &mut Vec<u8>, kind: u8, names: &[&Name]) {
    out.push(kind);
    for text in names {
        // A string longer than 4 GiB cannot be in memory beside its request.
        out.extend_from_slice(&(text.len() as u32).to_be_bytes());
        out.extend_from_slice(text.as_bytes());
    }
}

fn put_shard(out: &mut Vec<u8>, kind: u8, shard: u32) {
    out.push(kind);
    out.extend_from_slice(&shard.to_be_bytes());
}

fn put_number(out: &mut Vec<u8>, kind: u8, number: u64) {
    out.push(kind);
    out.extend_from_slice(&number.to_be_bytes());
}

fn parse(bytes: &[u8]) -> Option<Key> {
    let (&kind, mut rest) = bytes.split_first()?;
    let key = match kind {
        b'm' => Key::Meta,
        b'k' => Key::Task(take_name(&mut rest)?),
        b's' => Key::Taken(u32::from_be_bytes(take(&mut rest)?)),
        b'o' => Key::OutboxEvent(take_number(&mut rest)?),
        b'd' => Key::Delivery(take_number(&mut rest)?),
        b'l' => Key::Lane(take_name(&mut rest)?, take_name(&mut rest)?),
        b'c' => Key::Cluster,
        b'b' => Key::Member(take_number(&mut rest)?),
        b'x' => Key::Removed(take_number(&mut rest)?),
        b'p' => Key::Place(u32::from_be_bytes(take(&mut rest)?)),
        b'^' => Key::Terms(u32::from_be_bytes(take(&mut rest)?)),
        b'r' => Key::Run(take_name(&mut rest)?),
        b'f' => Key::Ending(take_name(&mut rest)?),
        b'i' => Key::Inhibitor(take_name(&mut rest)?, take_name(&mut rest)?, take_name(&mut rest)?),
        b'a' => Key::Template(take_name(&mut rest)?),
        b'q' => Key::Recording(take_name(&mut rest)?),
        b'y' => Key::Replay(take_name(&mut rest)?),
        b'g' => Key::LoadDir,
        b'w' => Key::Silence(take_name(&mut rest)?),
        b'7' => Key::ZonedSilence(take_name(&mut rest)?),
        b'W' => Key::WindowClosed(take_name(&mut rest)?, take_name(&mut rest)?),
        b'X' => Key::Deadline(take_name(&mut rest)?),
        b'U' => Key::User(take_name(&mut rest)?),
        b'S' => Key::SubscriptionKey,
        b'O' => Key::ConfigOverrides,
        b'F' => Key::FluxTask(take_number(&mut rest)?),
        b'R' => Key::FluxRuns(take_number(&mut rest)?),
        b'E' => Key::EndedSessions,
        b'V' => Key::Version,
        b'Z' => Key::Reset(take_name(&mut rest)?, take_name(&mut rest)?),
        b'G' => Key::Rejoining,
        b'K' => Key::Fork,
        b'M' => Key::Renamed,
        b'D' => Key::Stalled,
        b'@' => Key::Locality,
        b'!' => Key::Trial,
        b'&' => Key::TaskReset(take_name(&mut rest)?, take_name(&mut rest)?, take_name(&mut rest)?),
        b'$' => Key::Notes(take_number(&mut rest)?),
        b'(' => Key::RuleTally(take_name(&mut rest)?),
        b')' => Key::AlertTally(take_name(&mut rest)?, take_name(&mut rest)?),
        b'%' => Key::Capacity,
        b'#' => Key::History(take_number(&mut rest)?),
        b'B' => Key::Ahead(u32::from_be_bytes(take(&mut rest)?)),
        b'1' => Key::Table(take_name(&mut rest)?),
        b'2' => Key::Clock,
        b'3' => Key::Tree,
        b'4' => Key::TopicDefinition(take_name(&mut rest)?),
        b'5' => Key::TopicCount(take_name(&mut rest)?),
        b'6' => Key::Alerts(take_name(&mut rest)?, take_name(&mut rest)?),
        b'8' => Key::LabelSilence(take_name(&mut rest)?),
        b'9' => Key::Fading,
        b'z' => Key::Receiver(take_number(&mut rest)?),
        b'+' => {
            let group = take_name(&mut rest)?;
            Key::LogEntry(take_number(&mut rest)?, group)
        }
        b'-' => Key::Variant(take_number(&mut rest)?),
        b'=' => Key::TaskState(take_name(&mut rest)?),
        b'?' => Key::Unconfirmed(take_name(&mut rest)?, take_name(&mut rest)?),
        _ => return None,
    };
    rest.is_empty().then_some(key)
}

fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    let (head, tail) = rest.split_first_chunk::<N>()?;
    *rest = tail;
    Some(*head)
}

/// Reads the next number of a key.
pub fn take_number(rest: &mut &[u8]) -> Option<u64> {
    take(rest).map(u64::from_be_bytes)
}

/// Reads the next name of a key.
pub fn take_name(rest: &mut &[u8]) -> Option<Name> {
    let len = u32::from_be_bytes(take(rest)?) as usize;
    let (head, tail) = rest.split_at_checked(len)?;
    *rest = tail;
    std::str::from_utf8(head).ok().map(Name::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_read_back() {
        for key in [
            Key::Meta,
            Key::Task("a".into()),
            Key::Taken(7),
            Key::OutboxEvent(u64::MAX),
            Key::Delivery(1),
            Key::Lane("ö".into(), "h".into()),
            Key::Cluster,
            Key::Member(u64::MAX),
            Key::Removed(3),
            Key::Place(15),
            Key::Run("a".into()),
            Key::Ending("a".into()),
            Key::Inhibitor("a".into(), "alert2".into(), "".into()),
            Key::Template("a".into()),
            Key::Recording("a".into()),
            Key::Replay("a".into()),
            Key::LoadDir,
            Key::Silence("a".into()),
            Key::ZonedSilence("a".into()),
            Key::WindowClosed("t".into(), "h".into()),
            Key::Deadline("e".into()),
            Key::History(7),
            Key::Notes(7),
            Key::RuleTally("r".into()),
            Key::AlertTally("r".into(), "e".into()),
            Key::User("a".into()),
            Key::SubscriptionKey,
            Key::ConfigOverrides,
            Key::FluxTask(7),
            Key::FluxRuns(7),
            Key::EndedSessions,
            Key::Version,
            Key::Reset("t".into(), "e".into()),
            Key::Rejoining,
            Key::Fork,
            Key::Renamed,
            Key::Stalled,
            Key::Locality,
            Key::Trial,
            Key::Capacity,
            Key::TaskReset("t".into(), "e".into(), "k".into()),
            Key::Ahead(7),
            Key::Terms(7),
            Key::Table("a".into()),
        ] {
            let bytes = key.encode();
            assert_eq!(Key::decode(&bytes).as_ref(), Ok(&key));
            assert!(Key::decode(&[bytes.as_slice(), b"x"].concat()).is_err());
        }

        assert!(Key::decode(b"").is_err());
        assert!(Key::decode(b"z").is_err());
    }

    proptest::proptest! {
        #[test]
        fn any_bytes_are_a_key_or_an_error(bytes: Vec<u8>) {
            if let Ok(key) = Key::decode(&bytes) {
                proptest::prop_assert_eq!(key.encode(), bytes);
            }
        }
    }
}
