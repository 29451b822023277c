//! Types of earlier cluster versions. The catalog stores their records and decodes their commands. The crate
//! `frozen` gives them meaning.

use crate::MemberId;
use crate::key::Key;
use alert_types::Table;
use model::{Event, EventState, Level, Name, Time};
use serde::{Deserialize, Serialize};
use std::any::Any;
use std::sync::Arc;

#[derive(Clone, Debug, Default)]
pub struct Retired {
    pub records: Table<Key, Vec<u8>>,
    /// The records as `frozen` has decoded them. While it is set, the alerts and the log of the catalog are only a view of it.
    pub decoded: Option<Arc<dyn Any + Send + Sync>>,
}

impl Retired {
    /// Whether a key belongs to the view, and must not be stored.
    pub(crate) fn hides(&self, key: &Key) -> bool {
        // Keys compare in declaration order, and those that cluster version 4 introduced start at `Clock`.
        self.decoded.is_some() && *key >= Key::Clock
    }
}

impl Key {
    pub fn is_retired(&self) -> bool {
        use Key::*;

        matches!(
            self,
            Topic(..)
                | FormerHandlers(..)
                | EventState(..)
                | Sent(..)
                | Unsettled(..)
                | Pruned(..)
                | Journal(..)
                | Handler(..)
                | Collected(..)
                | Suppressed(..)
                | Heard(..)
                | EventTags(..)
                | Ack(..)
                | Routes
                | Routed(..)
                | Group(..)
        )
    }
}

/// The last notification of an alert that an isolated member has sent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heard {
    pub member: MemberId,
    pub level: Level,
    /// The time of its event.
    pub time: Time,
    /// When the record expires, by the proposers' clocks. The member may never finish its rejoin.
    pub until: Time,
}

/// An isolated member's state of one alert in one topic.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Merged {
    pub topic: Name,
    /// The latest event.
    pub event: Arc<Event>,
    /// The notifications that it has delivered.
    pub sent: Vec<Sent>,
    /// When a received alert ends unless it is renewed.
    pub deadline: Option<Time>,
}

/// The last notification of an alert that a handler delivered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sent {
    pub handler: Name,
    pub level: Level,
    /// The time of the event. If an isolated member has sent a newer event before, a time after that one.
    pub time: Time,
    /// When the delivery was reported. 0 if a build without this log made it.
    pub at: Time,
    /// The index of the command that recorded it. Unlike clocks, this shows whether it came after a member's
    /// isolation.
    pub index: u64,
    /// The member that delivered it, whose clock `at` is from.
    pub member: u64,
    /// That member was isolated.
    pub isolated: bool,
    /// A digest of the levels and times of all notifications so far. Two sides of a partition that have the same one have sent
    /// the same sequence.
    pub history: u64,
}

impl Sent {
    /// A level that a receiver is taken to have, although no delivery is recorded.
    pub fn assumed(handler: Name, level: Level, time: Time) -> Sent {
        Sent { handler, level, time, at: 0, index: 0, member: 0, isolated: false, history: 0 }
    }

    /// When the entry is old enough for a reminder.
    pub fn reminder_at(&self, interval: i64) -> Time {
        self.at.saturating_add(interval)
    }

    /// The [`Sent::history`] after a notification with this state.
    pub fn history_after(last: Option<&Sent>, state: &EventState) -> u64 {
        let seed = last.map_or(0, |last| last.history).wrapping_add(state.level as u64);
        xxhash_rust::xxh3::xxh3_64_with_seed(&state.time.to_le_bytes(), seed)
    }
}
