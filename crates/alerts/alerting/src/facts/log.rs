//! The notification log: what each receiver has of each group. For a handler, a group is one alert ID.

use crate::facts::indexed::{ChangedKeys, IndexedMap};
use crate::{Alert, AlertKey};
use alert_types::incident::{Acknowledgement, Incident};
use alert_types::{ReceiverKind, Table};
use model::{Level, Name, TagSet, Time};
use routing::Timing;
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

pub use crate::record::fingerprint;

/// Stays the same when an edit renames a receiver, so that results in flight reach its log.
pub type ReceiverId = u64;

/// A handler, or an integration of the routing tree.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Receiver {
    /// With `handler`, the name of its queue. See [`ReceiverKind`].
    pub topic: Name,
    pub handler: Name,
    /// The index of the latest delivery that the log no longer shows, because its alerts have ended.
    pub pruned: u64,
    /// The receiver's name in the routing tree, or `None` for a handler. Derived from `topic`.
    #[serde(skip)]
    routed_name: Option<Name>,
}

/// The fields of a [`Receiver`] that are stored.
#[derive(Deserialize)]
struct StoredReceiver {
    topic: Name,
    handler: Name,
    pruned: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct GroupKey {
    pub receiver: ReceiverId,
    /// An alert's ID, or Alertmanager's `groupKey`. Services use it as the key of the incident.
    pub group: Name,
}

/// What one receiver has been notified of, about one group. This is the stored form, which has the fields of both
/// [kinds](Self::kind).
///
/// One entry can have both set, so an enum would lose stored bytes: if a group's recovery that version 3 queued is refused,
/// `apply` sets `has` and `ended`, and the group's next notification adds a `listing`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct LogEntry {
    pub sent: Option<LastDelivery>,
    /// See [`EntryKind::Handler`].
    pub has: KnownLevel,
    /// See [`EntryKind::Group`].
    pub listing: Option<Box<Listing>>,
    /// When an escalation began to wait, or a notification was last dropped without a retry.
    pub since: Option<Time>,
    /// The number of events that the current silence has withheld.
    pub silenced: u32,
    /// How many notifications may have arrived since `sent`. Their keys must not be used again. In an isolated member,
    /// it stays set once a key may have been used twice.
    pub doubts: u32,
    /// Set while the current state is being retried.
    pub failure: Option<Box<Failure>>,
    /// The recovery that a handler still needs after its topic has forgotten the alert.
    pub ended: Option<Box<Alert>>,
}

#[derive(Clone, Copy, Debug)]
pub enum EntryKind<'a> {
    /// A handler follows one alert ID, and has one level of it. An empty entry has this kind too.
    Handler { has: KnownLevel, silenced: u32 },
    /// An integration of the routing tree follows a group, and has a list of its alerts.
    Group(&'a Listing),
}

/// The level that a handler's receiver has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum KnownLevel {
    /// The topic's, once its queue is delivered, as far as it wants that level.
    #[default]
    Current,
    /// The receiver has missed an event, and has this level before its queue is delivered.
    Level(Level),
    /// Only a notification that is made after the command at this index settles it.
    Unknown(u64),
}

/// The last successful delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastDelivery {
    pub level: Level,
    /// The time of its event, or of a later event that it corrects.
    pub time: Time,
    /// When it was delivered, by the clock of `member`. 0 if that is unknown.
    pub at: Time,
    /// The index of the command that recorded it. Unlike clocks, this shows whether it followed a member's isolation.
    pub index: u64,
    pub member: u64,
    pub isolated: bool,
    /// A digest of all notifications so far, from which new idempotency keys derive.
    pub history: u64,
}

/// The alerts of a routed group whose recoveries a receiver needs. It is complete in itself, so it outlasts the alerts' topics
/// and the route.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listing {
    pub labels: TagSet,
    pub timing: Timing,
    /// By [`fingerprint`].
    pub alerts: Vec<(u64, ListedAlert)>,
    pub incident: Incident,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedAlert {
    pub key: AlertKey,
    pub alert: routing::RoutedAlert,
    pub recoverable: bool,
    /// The last notification that arrived had it as firing. Otherwise it was left out, or that is unknown.
    pub is_confirmed: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    pub since: Time,
    /// At least so many: not each attempt is recorded.
    pub attempts: u32,
    pub error: String,
    /// The receiver has refused an event of its queue, and the current state follows after a backoff.
    pub is_of_event: bool,
}

/// A firing alert as a notification lists it.
pub(crate) fn listed(key: &AlertKey, alert: &Alert, labels: TagSet) -> ListedAlert {
    let annotations = alert.routed_annotations();
    let level = alert.level();
    let starts = alert.starts();
    let shown = routing::RoutedAlert { labels, annotations, level, starts, ends: None };
    let recoverable = alert.source.recoverable || alert.source.is_summary();
    ListedAlert { key: key.clone(), alert: shown, recoverable, is_confirmed: true }
}

pub(crate) fn digest(seed: u64, value: u64) -> u64 {
    xxh3_64_with_seed(&value.to_le_bytes(), seed)
}

impl Receiver {
    fn new(topic: Name, handler: Name) -> Receiver {
        let routed_name = ReceiverKind::of(&topic).routed_name().map(Name::from);
        Receiver { topic, handler, pruned: 0, routed_name }
    }

    pub(crate) fn renamed(self, topic: Name, handler: Name) -> Receiver {
        Receiver { pruned: self.pruned, ..Receiver::new(topic, handler) }
    }

    pub fn kind(&self) -> ReceiverKind<'_> {
        self.routed_name.as_deref().map_or(ReceiverKind::Handler, ReceiverKind::Routed)
    }
}

impl<'de> Deserialize<'de> for Receiver {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Receiver, D::Error> {
        let StoredReceiver { topic, handler, pruned } = StoredReceiver::deserialize(deserializer)?;
        Ok(Receiver { pruned, ..Receiver::new(topic, handler) })
    }
}

impl Listing {
    pub fn new(labels: TagSet, timing: Timing) -> Listing {
        Listing { labels, timing, alerts: Vec::new(), incident: Incident::default() }
    }

    pub fn get(&self, fingerprint: u64) -> Option<&ListedAlert> {
        let at = self.alerts.binary_search_by_key(&fingerprint, |(key, _)| *key).ok()?;
        Some(&self.alerts[at].1)
    }

    /// Adds the alerts of `older` that it lacks.
    pub fn include(&mut self, older: Vec<(u64, ListedAlert)>) {
        self.alerts.extend(older);
        self.alerts.sort_by_key(|(key, _)| *key);
        self.alerts.dedup_by_key(|(key, _)| *key);
        self.alerts.shrink_to_fit();
    }

    /// Notes that the receiver may or may not have the alerts as firing, and their acknowledgement.
    pub fn doubt(&mut self) {
        self.incident.acknowledgement = self.incident.acknowledgement.min(Acknowledgement::Unknown);
        for (_, listed) in &mut self.alerts {
            listed.is_confirmed = false;
            listed.alert.ends = None;
        }
    }
}

impl LogEntry {
    pub fn kind(&self) -> EntryKind<'_> {
        match &self.listing {
            Some(listing) => EntryKind::Group(listing),
            None => EntryKind::Handler { has: self.has, silenced: self.silenced },
        }
    }

    /// Whether a handler has missed an event, or may have.
    pub fn is_behind(&self) -> bool {
        self.has != KnownLevel::Current
    }

    /// The level that a handler's receiver has instead of the current one. If it is unknown, the result differs from `level`.
    pub fn level_instead_of(&self, level: Level) -> Option<Level> {
        let opposite = if level == Level::Ok { Level::Critical } else { Level::Ok };
        match self.has {
            KnownLevel::Current => None,
            KnownLevel::Level(has) => Some(has),
            KnownLevel::Unknown(_) => {
                Some(self.sent.map(|sent| sent.level).filter(|sent| *sent != level).unwrap_or(opposite))
            }
        }
    }

    pub(crate) fn history(&self) -> u64 {
        self.sent.map_or(0, |sent| sent.history) ^ (u64::from(self.doubts) << u32::BITS)
    }

    /// The [`LastDelivery::history`] after a handler's next notification.
    pub(crate) fn history_after(&self, level: Level, time: Time) -> u64 {
        digest(self.history().wrapping_add(level as u64), time as u64)
    }

    /// When the open incident of a routed group had its last notification.
    pub(crate) fn incident_notified_at(&self) -> Option<Time> {
        if self.listed().is_empty() { None } else { self.sent.map(|sent| sent.at).max(self.since) }
    }

    /// A group without alerts has no incident, and its next one starts from scratch.
    pub fn incident(&self) -> Incident {
        match self.kind() {
            EntryKind::Group(listing) if !listing.alerts.is_empty() => listing.incident,
            _ => Incident::default(),
        }
    }

    pub fn listed(&self) -> &[(u64, ListedAlert)] {
        match self.kind() {
            EntryKind::Group(listing) => &listing.alerts,
            EntryKind::Handler { .. } => &[],
        }
    }

    pub(crate) fn listed_alert(&self, fingerprint: u64) -> Option<&ListedAlert> {
        match self.kind() {
            EntryKind::Group(listing) => listing.get(fingerprint),
            EntryKind::Handler { .. } => None,
        }
    }
}

static EMPTY: LogEntry = LogEntry {
    sent: None,
    has: KnownLevel::Current,
    listing: None,
    since: None,
    silenced: 0,
    doubts: 0,
    failure: None,
    ended: None,
};

#[derive(Clone, Debug, Default)]
pub struct Log {
    receivers: Table<ReceiverId, Receiver>,
    by_name: BTreeMap<Name, BTreeMap<Name, ReceiverId>>,
    entries: IndexedMap<GroupKey, LogEntry>,
    changed: ChangedKeys<GroupKey>,
    failing: BTreeSet<GroupKey>,
    /// The groups that must be planned again.
    pub(crate) touched: ChangedKeys<GroupKey>,
}

impl Log {
    pub fn receivers(&self) -> &BTreeMap<ReceiverId, Receiver> {
        &self.receivers
    }

    pub fn entries(&self) -> &IndexedMap<GroupKey, LogEntry> {
        &self.entries
    }

    pub fn id(&self, topic: &str, handler: &str) -> Option<ReceiverId> {
        self.by_name.get(topic)?.get(handler).copied()
    }

    pub fn key(&self, topic: &str, handler: &str, group: &Name) -> Option<GroupKey> {
        Some(GroupKey { receiver: self.id(topic, handler)?, group: group.clone() })
    }

    pub(crate) fn ids_of(&self, topic: &str) -> Vec<ReceiverId> {
        self.by_name.get(topic).into_iter().flat_map(BTreeMap::values).copied().collect()
    }

    /// The keys of a group for all receivers of a topic.
    pub(crate) fn keys(&self, topic: &str, group: &Name) -> Vec<GroupKey> {
        self.ids_of(topic).into_iter().map(|receiver| GroupKey { receiver, group: group.clone() }).collect()
    }

    pub fn get(&self, key: &GroupKey) -> &LogEntry {
        self.entries.get(key).unwrap_or(&EMPTY)
    }

    pub(crate) fn of_receiver(&self, receiver: ReceiverId) -> impl Iterator<Item = (&GroupKey, &LogEntry)> {
        let first = GroupKey { receiver, group: Name::default() };
        self.entries.range(first..).take_while(move |(key, _)| key.receiver == receiver)
    }

    pub(crate) fn failures(&self) -> impl Iterator<Item = (&GroupKey, &Failure)> {
        self.failing.iter().filter_map(|key| Some((key, self.get(key).failure.as_deref()?)))
    }

    /// The number follows from the name, so that the sides of a partition agree when each converts its own state.
    pub(crate) fn register(&mut self, topic: &Name, handler: &Name) {
        if self.id(topic, handler).is_none() {
            let mut id = xxh3_64_with_seed(handler.as_bytes(), xxh3_64(topic.as_bytes()));
            while self.receivers.contains_key(&id) {
                id = id.wrapping_add(1);
            }
            self.put_receiver(id, Receiver::new(topic.clone(), handler.clone()));
        }
    }

    pub fn put_receiver(&mut self, id: ReceiverId, receiver: Receiver) {
        self.by_name.entry(receiver.topic.clone()).or_default().insert(receiver.handler.clone(), id);
        self.receivers.insert(id, receiver);
    }

    /// Takes a receiver out to rename it. Its entries stay.
    pub(crate) fn take_receiver(&mut self, id: ReceiverId) -> Option<Receiver> {
        let receiver = self.receivers.remove(&id)?;
        let of_topic = self.by_name.get_mut(&receiver.topic)?;
        of_topic.remove(&receiver.handler);
        if of_topic.is_empty() {
            self.by_name.remove(&receiver.topic);
        }
        Some(receiver)
    }

    pub(crate) fn unregister(&mut self, id: ReceiverId) {
        self.take_receiver(id);
        for key in self.of_receiver(id).map(|(key, _)| key.clone()).collect::<Vec<_>>() {
            self.remove(&key);
        }
    }

    pub fn edit(&mut self, key: &GroupKey, change: impl FnOnce(&mut LogEntry)) {
        let mut entry = self.entries.get_mut(key).map_or_default(take);
        change(&mut entry);
        debug_assert!(entry.listed().is_sorted_by_key(|(fingerprint, _)| fingerprint), "a listing is sorted");

        if entry.failure.is_some() {
            self.failing.insert(key.clone());
        } else {
            self.failing.remove(key);
        }

        let is_kept = entry != EMPTY;
        if self.entries.set(key, is_kept.then_some(entry)).is_some() || is_kept {
            self.changed.insert(key.clone());
        }
        self.touched.insert(key.clone());
    }

    pub(crate) fn remove(&mut self, key: &GroupKey) {
        if let Some(sent) = self.get(key).sent {
            self.note_pruned(key.receiver, sent.index);
        }
        self.edit(key, |entry| *entry = LogEntry::default());
    }

    pub fn note_pruned(&mut self, id: ReceiverId, index: u64) {
        if let Some(receiver) = self.receivers.get_mut(&id) {
            receiver.pruned = receiver.pruned.max(index);
        }
    }

    pub fn take_changed(&mut self) -> (Vec<ReceiverId>, Vec<GroupKey>) {
        (self.receivers.take_changed().collect(), take(&mut self.changed).into_iter().collect())
    }
}
