//! The records that only versions 2 and 3 have stored. `records.json` has their layouts.

use alert_types::{Ack, Cause, Change, EventKey, Handler, HandlerSpec, History, LostDelivery};
use catalog::key::{take_name, take_number};
use catalog::{Error, MemberId, codec, version_5};
use model::{Event, EventState, Inhibitor, Level, Name, TagSet, Time};
use routing::{RoutedAlert, Timing};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};
use stored::version_5::Layouts;

pub(crate) static LAYOUTS: LazyLock<Layouts> = LazyLock::new(|| Layouts::parse(include_str!("records.json")));

const WHAT: &str = "a record of an earlier release";

#[derive(Default)]
pub(crate) struct Records {
    pub topics: BTreeMap<Name, Topic>,
    pub history: HistoryRows,

    // Version 2.
    pub suppressed: BTreeMap<EventKey, Suppressed>,
    pub heard: BTreeMap<EventKey, Heard>,
    /// The handlers of stopped scripts, by anonymous topic.
    pub former_handlers: BTreeMap<Name, Vec<HandlerSpec>>,

    // Version 3.
    pub unsettled: BTreeMap<EventKey, Unsettled>,
    /// In an isolated member, the index of each alert's last change, and its latest event.
    pub journal: BTreeMap<EventKey, (u64, Arc<Event>)>,
    /// The document of the routing tree.
    pub routes: Option<String>,
    pub routed: BTreeMap<EventKey, Vec<Routed>>,
    pub groups: BTreeMap<u64, Group>,
}

/// The records of one topic. The maps are by alert ID.
#[derive(Default)]
pub(crate) struct Topic {
    pub stored: StoredTopic,
    /// The handlers that users have put on the topic, by their IDs.
    pub defined: BTreeMap<Name, HandlerSpec>,
    pub collected: u64,
    /// The highest [`Sent::index`] among the entries that were removed with their recovered alerts.
    pub pruned: u64,
    pub events: BTreeMap<Name, Arc<EventState>>,
    pub tags: BTreeMap<Name, TagSet>,
    pub acks: BTreeMap<Name, Ack>,
    pub sent: BTreeMap<Name, Vec<Sent>>,
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct StoredTopic {
    pub open: bool,
    /// The handlers of its script.
    pub handlers: Vec<HandlerSpec>,
}

/// The history, by the number of the change.
#[derive(Default)]
pub(crate) struct HistoryRows {
    changes: BTreeMap<u64, Change>,
    causes: BTreeMap<u64, Cause>,
    losses: BTreeMap<u64, Vec<LostDelivery>>,
}

/// What silences have withheld of an alert since its handlers were last notified.
#[derive(Serialize, Deserialize)]
pub(crate) struct Suppressed {
    /// The ID of the silence that ends last.
    pub silence: Name,
    until: Time,
    /// The level that the handlers have.
    pub known_level: Level,
    /// The number of withheld deliveries for each handler.
    pub deliveries: BTreeMap<Name, u64>,
    /// The latest event. `None` if no notification is owed.
    pub event: Option<Arc<Event>>,
}

/// The last notification of an alert that a rejoining member has sent in isolation.
#[derive(Serialize, Deserialize)]
pub(crate) struct Heard {
    pub member: MemberId,
    pub level: Level,
    /// The time of its event.
    pub time: Time,
    until: Time,
}

/// The last notification of an alert that a handler has delivered. The other fields are those of
/// [`alerting::log::LastDelivery`].
#[derive(Serialize, Deserialize)]
pub(crate) struct Sent {
    pub handler: Name,
    pub level: Level,
    pub time: Time,
    pub at: Time,
    pub index: u64,
    pub member: u64,
    pub isolated: bool,
    pub history: u64,
}

/// An alert whose receivers may lack its level.
#[derive(Serialize, Deserialize)]
pub(crate) struct Unsettled {
    pub known: Known,
    /// A recent event. `None` for an alert that was imported during a silence.
    pub event: Option<Arc<Event>>,
    pub wakes: BTreeSet<Wake>,
    /// The number of deliveries that the current silence has withheld, by handler ID.
    pub silenced: BTreeMap<Name, u64>,
    /// The level and time of the alert node's last event, if the topic ignored it as outdated.
    pub ignored: Option<(Level, Time)>,
}

/// The level that each receiver has, counting its pending deliveries.
#[derive(Serialize, Deserialize)]
pub(crate) struct Known {
    pub default: Level,
    /// By handler ID. Two different levels mean that it is uncertain which of them arrived last.
    pub exceptions: BTreeMap<Name, [Level; 2]>,
}

/// What an unsettled alert waits for.
#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Wake {
    At(Time),
    Silence(Name),
    Inhibitor(Inhibitor),
    /// The start of this topic's task.
    Opened(Name),
    /// Capacity in a handler's queue: topic, handler ID.
    Room(Name, Name),
    /// The end of all rejoins.
    Rejoined,
}

/// An alert in the routing tree, with one set of labels. At most one for each ID is firing.
#[derive(Serialize, Deserialize)]
pub(crate) struct Routed {
    pub alert: RoutedAlert,
    pub category: Name,
    pub memberships: Vec<Membership>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Membership {
    pub group: u64,
    /// The group's last notification had the alert as firing.
    pub listed: bool,
    /// Some notification had the alert as firing, so the receiver needs its recovery.
    pub open: bool,
    retired: bool,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Group {
    receiver: Name,
    key: String,
    labels: TagSet,
    pub timing: Timing,
    /// The next flush.
    pub due: Time,
    pub was_flushed: bool,
}

pub(crate) fn decode<T: DeserializeOwned>(key: &[u8], value: &[u8]) -> Result<T, Error> {
    let plain = codec::decompress(WHAT, value)?;
    codec::decode(WHAT, &version_5::upgrade(&LAYOUTS, &version_5::record_layout(key), WHAT, &plain)?)
}

impl Records {
    /// Returns false if the key is a current one.
    pub fn load(&mut self, key: &[u8], value: &[u8]) -> Result<bool, Error> {
        let Some((&kind, mut rest)) = key.split_first() else { return Ok(false) };
        let damaged = || Error::damaged(WHAT, format!("unknown key {key:02x?}"));
        let number = || take_number(&mut &key[1..]).ok_or_else(damaged);
        let mut name = || take_name(&mut rest).ok_or_else(damaged);

        match kind {
            b't' => self.topic(name()?).stored = decode(key, value)?,
            b'n' => self.topic(name()?).collected = decode(key, value)?,
            b'Q' => self.topic(name()?).pruned = decode(key, value)?,
            b'h' => _ = self.topic(name()?).defined.insert(name()?, decode(key, value)?),
            b'e' => _ = self.topic(name()?).events.insert(name()?, decode(key, value)?),
            b'v' => _ = self.topic(name()?).tags.insert(name()?, decode(key, value)?),
            b'j' => _ = self.topic(name()?).acks.insert(name()?, decode(key, value)?),
            b'N' => _ = self.topic(name()?).sent.insert(name()?, decode(key, value)?),
            b'H' => _ = self.history.changes.insert(number()?, decode(key, value)?),
            b'C' => _ = self.history.causes.insert(number()?, decode(key, value)?),
            b'L' => _ = self.history.losses.insert(number()?, decode(key, value)?),
            b'u' => _ = self.suppressed.insert((name()?, name()?), decode(key, value)?),
            b'A' => _ = self.heard.insert((name()?, name()?), decode(key, value)?),
            b'T' => _ = self.former_handlers.insert(name()?, decode(key, value)?),
            b'P' => _ = self.unsettled.insert((name()?, name()?), decode(key, value)?),
            b'J' => _ = self.journal.insert((name()?, name()?), decode(key, value)?),
            b'Y' => self.routes = Some(decode(key, value)?),
            b'I' => _ = self.routed.insert((name()?, name()?), decode(key, value)?),
            b'0' => _ = self.groups.insert(number()?, decode(key, value)?),
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// False for the records of version 4, whose alerts have today's types.
    pub fn has_alerts(&self) -> bool {
        !self.topics.is_empty() || !self.former_handlers.is_empty() || self.routes.is_some()
    }

    pub fn topic(&mut self, name: Name) -> &mut Topic {
        self.topics.entry(name).or_default()
    }

    pub fn firing_in_tree(&self, key: &EventKey) -> Option<&Routed> {
        self.routed.get(key)?.iter().find(|routed| routed.alert.ends.is_none())
    }
}

impl Topic {
    /// The handlers of the script in its order, then the others by their IDs.
    pub fn handlers(&self) -> Vec<Handler> {
        let of_script = self.stored.handlers.iter().cloned().map(Handler::load);
        let defined = self.defined.values().map(|spec| Handler::load(spec.clone()).defined());
        of_script.chain(defined).collect()
    }

    /// An unknown alert is OK.
    pub fn level(&self, id: &str) -> Level {
        self.events.get(id).map_or(Level::Ok, |state| state.level)
    }

    pub fn tags_of(&self, id: &str) -> TagSet {
        self.tags.get(id).cloned().unwrap_or_else(TagSet::empty)
    }

    pub fn last_sent(&self, id: &str, handler: &Name) -> Option<&Sent> {
        self.sent.get(id)?.iter().find(|sent| sent.handler == *handler)
    }
}

impl HistoryRows {
    pub fn move_to(&mut self, history: &mut History) {
        let HistoryRows { changes, causes, losses } = std::mem::take(self);
        for (number, change) in changes {
            history.put(number, change);
        }
        for (number, cause) in causes {
            history.put_cause(number, cause);
        }
        for (number, lost) in losses {
            history.put_lost(number, lost);
        }
    }
}

impl Sent {
    /// A level that a receiver is taken to have, although no delivery is recorded.
    pub fn assumed(handler: Name, level: Level, time: Time) -> Sent {
        Sent { handler, level, time, at: 0, index: 0, member: 0, isolated: false, history: 0 }
    }
}

impl Unsettled {
    /// An alert whose receivers all have `level`.
    pub fn new(level: Level) -> Unsettled {
        let known = Known { default: level, exceptions: BTreeMap::new() };
        Unsettled { known, event: None, wakes: BTreeSet::new(), silenced: BTreeMap::new(), ignored: None }
    }
}

impl Known {
    pub fn candidates(&self, handler: &str) -> [Level; 2] {
        self.exceptions.get(handler).copied().unwrap_or([self.default; 2])
    }
}

impl Wake {
    pub const NOW: Wake = Wake::At(Time::MIN);
}
