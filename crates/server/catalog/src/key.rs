//! The keys under which the catalog is stored.

use crate::Error;
use model::Name;

/// The key of a stored value. Keys of one kind share their first byte.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(test, derive(serde::Serialize, serde::Deserialize))]
pub enum Key {
    /// Counters of the catalog itself.
    Meta,
    Task(Name),
    /// A topic's handlers.
    Topic(Name),
    /// The state of an event: topic, event id.
    EventState(Name, Name),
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
    /// A handler that was put on a topic: topic, handler id.
    Handler(Name, Name),
    /// The inhibitors of one group of an alert: task, node, group id.
    Inhibitor(Name, Name, Name),
    /// The number of events that a topic has collected.
    Collected(Name),
    Template(Name),
    Recording(Name),
    Replay(Name),
    /// The files that were loaded from the load directories.
    LoadDir,
    Silence(Name),
    /// The events that silences withhold from the handlers: topic, event id.
    Suppressed(Name, Name),
    /// The tags of an event: topic, event id.
    EventTags(Name, Name),
    /// The acknowledgement of an event: topic, event id.
    Ack(Name, Name),
    /// A change of an alert's level, by number.
    Change(u64),
    /// When the last window of an aggregate was closed: topic, handler id.
    WindowClosed(Name, Name),
    /// When a received alert ends unless it is renewed, by event id.
    Deadline(Name),
    /// The deliveries of a change that were dropped, by the number of the change.
    Lost(u64),
    /// Why a level changed, by the number of the change.
    Cause(u64),
    /// The last notification of an alert from an isolated member: topic, event id.
    Heard(Name, Name),
    User(Name),
    /// The key that signs the tokens of subscriptions.
    SubscriptionKey,
    ConfigOverrides,
    FluxTask(u64),
    /// The runs of a Flux task.
    FluxRuns(u64),
    /// Sessions of the console that ended before their time.
    EndedSessions,
    /// The handlers that a script had on a topic, which is closed now.
    FormerHandlers(Name),
    /// The cluster version.
    Version,
    /// The notification log of an alert: topic, event id.
    Sent(Name, Name),
    /// An alert whose receivers may lack its level: topic, event id.
    Unsettled(Name, Name),
    /// A level that an alert node is to take: topic, event id.
    Reset(Name, Name),
    /// The members that are rejoining.
    Rejoining,
    /// Where an isolated member left the cluster's history.
    Fork,
    /// An alert that has changed in an isolated member: topic, event id.
    Journal(Name, Name),
    /// How recent the entries are that the notification log of a topic has dropped.
    Pruned(Name),
    /// The latest renames of anonymous topics.
    Renamed,
    /// The members that cannot write to their disks.
    Stalled,
    /// The last events of the tasks in a shard that have overtaken those of others.
    Ahead(u32),
    /// The routing tree.
    Routes,
    /// An alert in the routing tree: topic, event id.
    Routed(Name, Name),
    /// A group of the routing tree.
    Group(u64),
    Table(Name),
    /// A silence that repeats in a time zone. It has no [`Key::Silence`].
    ZonedSilence(Name),
    /// The time of the last command about alerts. From cluster version 4 on, like the keys below.
    Clock,
    Tree,
    TopicDefinition(Name),
    TopicCount(Name),
    /// The alerts of all sources: topic, alert ID.
    Alerts(Name, Name),
    /// A silence that also matches derived labels.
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
    /// Where the latest terms of a shard began. From cluster version 5 on.
    Terms(u32),
    /// The limits of alerts, and the sources that have exceeded them. From cluster version 5 on.
    Capacity,
    /// A [`Key::Reset`] for one task: topic, alert ID, task. From cluster version 5 on.
    TaskReset(Name, Name, Name),
    /// The notes of the changes in a [`Key::History`]. From cluster version 5 on, like the keys below.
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
            Key::Topic(topic) => put(&mut out, b't', &[topic]),
            Key::EventState(topic, id) => put(&mut out, b'e', &[topic, id]),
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
            Key::Handler(topic, id) => put(&mut out, b'h', &[topic, id]),
            Key::Inhibitor(task, node, group) => put(&mut out, b'i', &[task, node, group]),
            Key::Collected(topic) => put(&mut out, b'n', &[topic]),
            Key::Template(id) => put(&mut out, b'a', &[id]),
            Key::Recording(id) => put(&mut out, b'q', &[id]),
            Key::Replay(id) => put(&mut out, b'y', &[id]),
            Key::LoadDir => out.push(b'g'),
            Key::Silence(id) => put(&mut out, b'w', &[id]),
            Key::ZonedSilence(id) => put(&mut out, b'7', &[id]),
            Key::Suppressed(topic, id) => put(&mut out, b'u', &[topic, id]),
            Key::EventTags(topic, id) => put(&mut out, b'v', &[topic, id]),
            Key::Ack(topic, id) => put(&mut out, b'j', &[topic, id]),
            Key::Change(number) => put_number(&mut out, b'H', *number),
            Key::WindowClosed(topic, handler) => put(&mut out, b'W', &[topic, handler]),
            Key::Deadline(id) => put(&mut out, b'X', &[id]),
            Key::Lost(number) => put_number(&mut out, b'L', *number),
            Key::Cause(number) => put_number(&mut out, b'C', *number),
            Key::Heard(topic, id) => put(&mut out, b'A', &[topic, id]),
            Key::User(name) => put(&mut out, b'U', &[name]),
            Key::SubscriptionKey => out.push(b'S'),
            Key::ConfigOverrides => out.push(b'O'),
            Key::FluxTask(id) => put_number(&mut out, b'F', *id),
            Key::FluxRuns(id) => put_number(&mut out, b'R', *id),
            Key::EndedSessions => out.push(b'E'),
            Key::FormerHandlers(topic) => put(&mut out, b'T', &[topic]),
            Key::Version => out.push(b'V'),
            Key::Sent(topic, id) => put(&mut out, b'N', &[topic, id]),
            Key::Unsettled(topic, id) => put(&mut out, b'P', &[topic, id]),
            Key::Reset(topic, id) => put(&mut out, b'Z', &[topic, id]),
            Key::Journal(topic, id) => put(&mut out, b'J', &[topic, id]),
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
            Key::Routes => out.push(b'Y'),
            Key::Routed(topic, id) => put(&mut out, b'I', &[topic, id]),
            Key::Group(id) => put_number(&mut out, b'0', *id),
            Key::Pruned(topic) => put(&mut out, b'Q', &[topic]),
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
                | Key::Heard(..)
                | Key::Rejoining
                | Key::Stalled
                | Key::Fork
                | Key::Journal(..)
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
        b'k' => Key::Task(text(&mut rest)?),
        b't' => Key::Topic(text(&mut rest)?),
        b'e' => Key::EventState(text(&mut rest)?, text(&mut rest)?),
        b's' => Key::Taken(u32::from_be_bytes(take(&mut rest)?)),
        b'o' => Key::OutboxEvent(u64::from_be_bytes(take(&mut rest)?)),
        b'd' => Key::Delivery(u64::from_be_bytes(take(&mut rest)?)),
        b'l' => Key::Lane(text(&mut rest)?, text(&mut rest)?),
        b'c' => Key::Cluster,
        b'b' => Key::Member(u64::from_be_bytes(take(&mut rest)?)),
        b'x' => Key::Removed(u64::from_be_bytes(take(&mut rest)?)),
        b'p' => Key::Place(u32::from_be_bytes(take(&mut rest)?)),
        b'^' => Key::Terms(u32::from_be_bytes(take(&mut rest)?)),
        b'r' => Key::Run(text(&mut rest)?),
        b'f' => Key::Ending(text(&mut rest)?),
        b'h' => Key::Handler(text(&mut rest)?, text(&mut rest)?),
        b'i' => Key::Inhibitor(text(&mut rest)?, text(&mut rest)?, text(&mut rest)?),
        b'n' => Key::Collected(text(&mut rest)?),
        b'a' => Key::Template(text(&mut rest)?),
        b'q' => Key::Recording(text(&mut rest)?),
        b'y' => Key::Replay(text(&mut rest)?),
        b'g' => Key::LoadDir,
        b'w' => Key::Silence(text(&mut rest)?),
        b'7' => Key::ZonedSilence(text(&mut rest)?),
        b'u' => Key::Suppressed(text(&mut rest)?, text(&mut rest)?),
        b'v' => Key::EventTags(text(&mut rest)?, text(&mut rest)?),
        b'j' => Key::Ack(text(&mut rest)?, text(&mut rest)?),
        b'H' => Key::Change(u64::from_be_bytes(take(&mut rest)?)),
        b'W' => Key::WindowClosed(text(&mut rest)?, text(&mut rest)?),
        b'X' => Key::Deadline(text(&mut rest)?),
        b'L' => Key::Lost(u64::from_be_bytes(take(&mut rest)?)),
        b'C' => Key::Cause(u64::from_be_bytes(take(&mut rest)?)),
        b'A' => Key::Heard(text(&mut rest)?, text(&mut rest)?),
        b'U' => Key::User(text(&mut rest)?),
        b'S' => Key::SubscriptionKey,
        b'O' => Key::ConfigOverrides,
        b'F' => Key::FluxTask(u64::from_be_bytes(take(&mut rest)?)),
        b'R' => Key::FluxRuns(u64::from_be_bytes(take(&mut rest)?)),
        b'E' => Key::EndedSessions,
        b'T' => Key::FormerHandlers(text(&mut rest)?),
        b'V' => Key::Version,
        b'N' => Key::Sent(text(&mut rest)?, text(&mut rest)?),
        b'P' => Key::Unsettled(text(&mut rest)?, text(&mut rest)?),
        b'Z' => Key::Reset(text(&mut rest)?, text(&mut rest)?),
        b'J' => Key::Journal(text(&mut rest)?, text(&mut rest)?),
        b'G' => Key::Rejoining,
        b'K' => Key::Fork,
        b'M' => Key::Renamed,
        b'D' => Key::Stalled,
        b'@' => Key::Locality,
        b'!' => Key::Trial,
        b'&' => Key::TaskReset(text(&mut rest)?, text(&mut rest)?, text(&mut rest)?),
        b'$' => Key::Notes(u64::from_be_bytes(take(&mut rest)?)),
        b'(' => Key::RuleTally(text(&mut rest)?),
        b')' => Key::AlertTally(text(&mut rest)?, text(&mut rest)?),
        b'%' => Key::Capacity,
        b'#' => Key::History(u64::from_be_bytes(take(&mut rest)?)),
        b'B' => Key::Ahead(u32::from_be_bytes(take(&mut rest)?)),
        b'Q' => Key::Pruned(text(&mut rest)?),
        b'1' => Key::Table(text(&mut rest)?),
        b'Y' => Key::Routes,
        b'I' => Key::Routed(text(&mut rest)?, text(&mut rest)?),
        b'0' => Key::Group(u64::from_be_bytes(take(&mut rest)?)),
        b'2' => Key::Clock,
        b'3' => Key::Tree,
        b'4' => Key::TopicDefinition(text(&mut rest)?),
        b'5' => Key::TopicCount(text(&mut rest)?),
        b'6' => Key::Alerts(text(&mut rest)?, text(&mut rest)?),
        b'8' => Key::LabelSilence(text(&mut rest)?),
        b'9' => Key::Fading,
        b'z' => Key::Receiver(u64::from_be_bytes(take(&mut rest)?)),
        b'+' => {
            let group = text(&mut rest)?;
            Key::LogEntry(u64::from_be_bytes(take(&mut rest)?), group)
        }
        b'-' => Key::Variant(u64::from_be_bytes(take(&mut rest)?)),
        b'=' => Key::TaskState(text(&mut rest)?),
        b'?' => Key::Unconfirmed(text(&mut rest)?, text(&mut rest)?),
        _ => return None,
    };
    rest.is_empty().then_some(key)
}

fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    let (head, tail) = rest.split_first_chunk::<N>()?;
    *rest = tail;
    Some(*head)
}

fn text(rest: &mut &[u8]) -> Option<Name> {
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
            Key::Topic("main:a:alert2".into()),
            Key::EventState("t".into(), "".into()),
            Key::EventState("".into(), "t".into()),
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
            Key::Handler("t".into(), "h".into()),
            Key::Inhibitor("a".into(), "alert2".into(), "".into()),
            Key::Collected("t".into()),
            Key::Template("a".into()),
            Key::Recording("a".into()),
            Key::Replay("a".into()),
            Key::LoadDir,
            Key::Silence("a".into()),
            Key::ZonedSilence("a".into()),
            Key::Suppressed("t".into(), "e".into()),
            Key::EventTags("t".into(), "e".into()),
            Key::Ack("t".into(), "e".into()),
            Key::Change(7),
            Key::WindowClosed("t".into(), "h".into()),
            Key::Deadline("e".into()),
            Key::Lost(7),
            Key::Cause(7),
            Key::History(7),
            Key::Notes(7),
            Key::RuleTally("r".into()),
            Key::AlertTally("r".into(), "e".into()),
            Key::Heard("t".into(), "e".into()),
            Key::User("a".into()),
            Key::SubscriptionKey,
            Key::ConfigOverrides,
            Key::FluxTask(7),
            Key::FluxRuns(7),
            Key::EndedSessions,
            Key::FormerHandlers("main:a:alert2".into()),
            Key::Version,
            Key::Sent("t".into(), "e".into()),
            Key::Unsettled("t".into(), "e".into()),
            Key::Reset("t".into(), "e".into()),
            Key::Journal("t".into(), "e".into()),
            Key::Rejoining,
            Key::Fork,
            Key::Pruned("t".into()),
            Key::Renamed,
            Key::Stalled,
            Key::Locality,
            Key::Trial,
            Key::Capacity,
            Key::TaskReset("t".into(), "e".into(), "k".into()),
            Key::Ahead(7),
            Key::Terms(7),
            Key::Routes,
            Key::Routed("t".into(), "e".into()),
            Key::Group(7),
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
