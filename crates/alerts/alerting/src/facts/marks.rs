//! How far the events of each shard were accepted, so that a replay changes nothing.

use alert_types::{NO_SHARD, Table};
use model::{Event, Identity, Name};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Which earlier events of its shard an event follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Order {
    /// All of them.
    Shard,
    /// Only those of its own task.
    Task,
}

#[derive(Clone, Debug, Default)]
pub struct Marks {
    pub taken: Table<u32, Identity>,
    /// By shard and task, the last event that was accepted before earlier ones of other tasks.
    pub ahead: Table<u32, BTreeMap<Name, Identity>>,
}

impl Marks {
    pub fn taken_of(&self, shard: u32) -> Option<Identity> {
        self.taken.get(&shard).copied()
    }

    /// Takes events of a shard behind `index` again.
    pub fn forget_taken_behind(&mut self, shard: u32, index: u64) {
        let ahead = self.ahead.get_mut(&shard).into_iter().flat_map(BTreeMap::values_mut);
        let later = self.taken.get_mut(&shard).into_iter().chain(ahead).filter(|taken| taken.index > index);
        for taken in later {
            *taken = Identity { shard, index, sequence: u32::MAX };
        }
    }

    /// The last log entry of a shard from which an event was taken; 0 if there is none.
    pub fn last_taken_index(&self, shard: u32) -> u64 {
        let ahead = self.ahead.get(&shard).into_iter().flat_map(BTreeMap::values);
        self.taken.get(&shard).into_iter().chain(ahead).map(|taken| taken.index).max().unwrap_or(0)
    }

    pub fn is_taken(&self, event: &Event) -> bool {
        let shard = event.identity.shard;
        let ahead = self.ahead.get(&shard).and_then(|tasks| tasks.get(&event.task));
        self.taken.get(&shard).max(ahead) >= Some(&event.identity)
    }

    /// Drops the marks of the tasks that the shard's own mark has reached.
    pub fn prune_ahead(&mut self, shard: u32) {
        let Some(tasks) = self.ahead.get_mut(&shard) else { return };
        tasks.retain(|_, last| self.taken.get(&shard) < Some(last));
        if tasks.is_empty() {
            self.ahead.remove(&shard);
        }
    }

    /// Marks an event and those that it follows. Returns false for a replay.
    pub fn take(&mut self, order: Order, event: &Event) -> bool {
        if self.is_taken(event) {
            return false;
        }
        let identity = event.identity;
        match order {
            Order::Shard => self.taken.insert(identity.shard, identity),
            Order::Task => self.ahead.get_or_default(identity.shard).insert(event.task.clone(), identity),
        };
        true
    }

    /// The identity for the next event that the command at `index` makes itself.
    pub fn next_identity(&self, index: u64) -> Identity {
        let last = self.taken_of(NO_SHARD).filter(|last| last.index == index);
        Identity { shard: NO_SHARD, index, sequence: last.map_or(0, |last| last.sequence + 1) }
    }
}
