//! The notification log: what each receiver last got for an alert.

use model::{EventState, Level, Name, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The last notification of an alert that a handler delivered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sent {
    pub handler: Name,
    pub level: Level,
    /// The time of the event. If an isolated member has sent a newer event before, a time after that one.
    pub time: Time,
    /// When the delivery was reported. 0 if a build without this log made it.
    pub at: Time,
    /// The index of the command that recorded it. Unlike clocks, this tells whether it came after a member's isolation.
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

/// The log of one topic, by alert id.
#[derive(Clone, Debug, Default)]
pub struct NotificationLog {
    entries: BTreeMap<Name, Box<[Sent]>>,
    /// The highest [`Sent::index`] among the entries that were removed with their recovered alerts.
    pub pruned: u64,
}

impl NotificationLog {
    /// At most one entry for each handler.
    pub fn of(&self, id: &str) -> &[Sent] {
        self.entries.get(id).map(|entries| &**entries).unwrap_or_default()
    }

    pub fn get(&self, id: &str, handler: &str) -> Option<&Sent> {
        self.of(id).iter().find(|sent| *sent.handler == *handler)
    }

    pub fn ids(&self) -> impl Iterator<Item = &Name> {
        self.entries.keys()
    }

    /// The id of an alert as the log stores it.
    pub(crate) fn shared_id(&self, id: &str) -> Option<Name> {
        self.entries.get_key_value(id).map(|(id, _)| id.clone())
    }

    /// Adds stored entries. They share the names of their handlers with those of the previous alert.
    pub fn load(&mut self, id: Name, mut entries: Vec<Sent>) {
        let previous = self.entries.values().next_back().map(|entries| &**entries).unwrap_or_default();
        for sent in &mut entries {
            if let Some(same) = previous.iter().find(|other| other.handler == sent.handler) {
                sent.handler = same.handler.clone();
            }
        }
        self.set(id, entries);
    }

    /// Replaces all entries of an alert.
    pub fn set(&mut self, id: Name, entries: Vec<Sent>) {
        if entries.is_empty() {
            self.entries.remove(&id);
        } else {
            self.entries.insert(id, entries.into());
        }
    }
}
