//! What has happened to each series and group in the last day, to explain why an alert did not fire. Summaries are not state:
//! nothing that the pipeline computes depends on them, and they have a separate budget.
//!
//! They count in the time of the shard's clock. Only [`crate::Shard::save`] writes them, unless groups have ended.

mod activity;
mod readings;

pub use activity::Activity;
pub use readings::{Hour, Peak, Readings};

use crate::budget::{Budget, SummaryPool};
use crate::edge::Message;
use crate::state::{AnyStates, GroupState, States};
use activity::{CELL_MINUTES, MINUTE, minute_of};
use model::Time;
use std::sync::Arc;

/// How far back summaries reach, in nanoseconds.
pub const SPAN: i64 = 24 * 60 * MINUTE;

pub trait Record: GroupState {
    /// The most memory that one takes.
    const BYTES: usize;
    const POOL: SummaryPool;

    fn activity(&self) -> &Activity;

    /// Notes the first point of a minute.
    fn advance(&mut self, minute: u32);
}

/// A record for each series of a shard, or for each group of a node.
pub struct Records<T: Record> {
    /// Their `due` is the time of the first record.
    states: States<T>,
    count: usize,
    budget: Arc<Budget>,
    is_partial: bool,
    /// The checkpoint has records whose numbers other groups may get.
    has_ended_groups: bool,
}

impl<T: Record> Records<T> {
    pub(crate) fn new(budget: Arc<Budget>) -> Records<T> {
        Records { states: States::default(), count: 0, budget, is_partial: false, has_ended_groups: false }
    }

    /// When the first record was made.
    pub fn since(&self) -> Option<Time> {
        Some(self.states.due()).filter(|since| *since < Time::MAX)
    }

    /// Whether the budget has refused a record since groups last ended.
    pub fn is_partial(&self) -> bool {
        self.is_partial
    }

    pub fn iter(&self) -> impl Iterator<Item = (u32, &T)> {
        self.states.iter()
    }

    /// Notes a point, and returns its record unless there is no memory for one.
    #[inline]
    pub(crate) fn touch(&mut self, key: u32, now: Time) -> Option<&mut T> {
        let minute = minute_of(now);
        let is_current = self.states.peek(key).is_some_and(|record| record.activity().minute() == minute);
        if is_current || self.advance(key, minute) { self.states.peek_mut(key) } else { None }
    }

    #[inline(never)]
    fn advance(&mut self, key: u32, minute: u32) -> bool {
        if !self.states.is_used(key) {
            if !self.budget.has_summary_capacity(T::POOL) {
                self.is_partial = true;
                return false;
            }
            self.resize(self.count + 1);
            self.states.wake_by(Time::from(minute) * MINUTE);
            self.states.get(key);
        }

        let Some(record) = self.states.peek_mut(key) else { return false };
        let is_new_cell = record.activity().minute() / CELL_MINUTES != minute / CELL_MINUTES;
        record.advance(minute);
        if is_new_cell {
            self.states.get(key);
        }
        true
    }

    /// Changes a record that exists. It is saved if `change` returns true.
    #[inline]
    pub(crate) fn edit(&mut self, key: u32, change: impl FnOnce(&mut T) -> bool) {
        if self.states.is_used(key) && self.states.peek_mut(key).is_some_and(change) {
            self.states.get(key);
        }
    }

    fn resize(&mut self, count: usize) {
        self.budget.count_summaries(T::POOL, (count as i64 - self.count as i64) * T::BYTES as i64);
        self.count = count;
    }

    fn forget(&mut self, keys: &[u32]) {
        for key in keys.iter() {
            self.states.forget(*key);
        }
        self.has_ended_groups |= self.states.count() < self.count;
        self.resize(self.states.count());
        self.is_partial = false;
    }

    pub(crate) fn save(&mut self, is_due: bool, put: &mut dyn FnMut(u32, Vec<u8>)) {
        if std::mem::take(&mut self.has_ended_groups) || is_due {
            self.states.save(put);
        }
    }

    /// Ignores a chunk that cannot be read.
    pub(crate) fn load(&mut self, chunk: u32, bytes: &[u8]) {
        self.is_partial |= self.states.load(chunk, bytes).is_err();
        self.resize(self.states.count());
    }
}

impl<T: Record> Drop for Records<T> {
    fn drop(&mut self) {
        self.resize(0);
    }
}

/// The records of one node in one shard.
pub enum Summary {
    /// Of a node above an alert, by the groups of its output.
    Output(Records<Activity>),
    /// Of an alert node, by the groups of its input.
    Alert(Records<Readings>),
}

impl Summary {
    /// The space of its groups, given those of its node's input and output.
    pub(crate) fn space(&self, (input, output): (usize, usize)) -> usize {
        match self {
            Summary::Output(_) => output,
            Summary::Alert(_) => input,
        }
    }

    pub(crate) fn prefetch(&self) {
        match self {
            Summary::Output(records) => records.states.prefetch(),
            Summary::Alert(records) => records.states.prefetch(),
        }
    }

    pub(crate) fn note_output(&mut self, message: &Message, now: Time) {
        let Summary::Output(records) = self else { return };
        match message {
            Message::None => {}
            Message::Stream(run) => records.touch_all(&run.groups, now),
            Message::Batches(batches) => {
                for batch in batches.iter().filter(|batch| !batch.rows.is_empty()) {
                    records.touch(batch.group, now);
                }
            }
        }
    }

    pub(crate) fn readings(&mut self) -> Option<&mut Records<Readings>> {
        if let Summary::Alert(records) = self { Some(records) } else { None }
    }

    pub(crate) fn forget(&mut self, groups: &[u32]) {
        match self {
            Summary::Output(records) => records.forget(groups),
            Summary::Alert(records) => records.forget(groups),
        }
    }

    /// Prepares it for the node of an edited script, which may have other thresholds and no longer `has_state`.
    pub(crate) fn transfer(&mut self, has_state: bool) {
        match self {
            Summary::Output(records) => records.states.transfer(),
            Summary::Alert(records) => {
                for group in records.states.used() {
                    records.states.get(group).reload(has_state);
                }
                records.states.transfer();
            }
        }
    }

    pub(crate) fn save(&mut self, is_due: bool, put: &mut dyn FnMut(u32, Vec<u8>)) {
        match self {
            Summary::Output(records) => records.save(is_due, put),
            Summary::Alert(records) => records.save(is_due, put),
        }
    }

    pub(crate) fn load(&mut self, chunk: u32, bytes: &[u8]) {
        match self {
            Summary::Output(records) => records.load(chunk, bytes),
            Summary::Alert(records) => records.load(chunk, bytes),
        }
    }
}

impl Records<Activity> {
    pub(crate) fn touch_all(&mut self, keys: &[u32], now: Time) {
        for &key in keys {
            self.touch(key, now);
        }
    }
}
