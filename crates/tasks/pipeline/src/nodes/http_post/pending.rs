//! The queue of data that waits for responses.

use crate::edge::Batch;
use crate::group::Group;
use crate::pending_points::PendingPoints;
use model::{Rows, SeriesTable, TagSet, Time};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// Points, batches and marks that wait.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct PostQueue(VecDeque<QueuedItem>);

#[derive(Debug, Serialize, Deserialize)]
struct QueuedItem {
    /// Index and sequence of the call whose response it waits for. `None` if the response has come, or if
    /// there was no call.
    call: Option<(u64, u32)>,
    /// Status code of the response; 0 for none.
    code: i64,
    /// After this time it is emitted without a response.
    deadline: Time,
    what: Payload,
}

#[derive(Debug, Serialize, Deserialize)]
pub enum Payload {
    Point(PendingPoints),
    Batch {
        kept: PendingPoints,
        tags: TagSet,
        /// End of the batch.
        time: Time,
    },
    /// A mark that came after waiting data.
    Mark {
        group: Group,
        /// Time of a barrier. `None` is the end of the group.
        barrier: Option<Time>,
    },
}

impl Payload {
    pub fn point(rows: &Rows, row: usize, group: Group, series: &SeriesTable) -> Payload {
        let mut kept = PendingPoints::new(rows.origins.get(row), group);
        kept.push(rows, row, series);
        Payload::Point(kept)
    }

    pub fn batch(batch: &Batch, group: Group, series: &SeriesTable) -> Payload {
        let mut kept = PendingPoints::new(&batch.origin, group);
        for row in 0..batch.rows.len() {
            kept.push(&batch.rows, row, series);
        }
        Payload::Batch { kept, tags: batch.tags.clone(), time: batch.time }
    }

    /// The tags that decide its shard.
    pub fn tags(&self) -> TagSet {
        match self {
            Payload::Point(kept) => kept.rows().tags.get(0, &SeriesTable::default()).clone(),
            Payload::Batch { tags, .. } => tags.clone(),
            Payload::Mark { group, .. } => group.tags.clone(),
        }
    }
}

impl PostQueue {
    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds an item that waits for the response to a call, or only for the items before it.
    pub fn push(&mut self, call: Option<(u64, u32)>, deadline: Time, what: Payload) {
        self.0.push_back(QueuedItem { call, code: 0, deadline, what });
    }

    /// Adds an item that has its status code.
    pub fn push_completed(&mut self, code: i64, what: Payload) {
        self.0.push_back(QueuedItem { call: None, code, deadline: Time::MAX, what });
    }

    /// Records the status code of a response. Returns false if no item waits for it.
    pub fn set_status(&mut self, call: (u64, u32), code: i64) -> bool {
        let waiting = self.0.iter_mut().find(|waiting| waiting.call == Some(call));
        let Some(waiting) = waiting else { return false };
        waiting.call = None;
        waiting.code = code;
        true
    }

    /// Stops waiting for responses that are overdue, and returns their number.
    pub fn expire_overdue(&mut self, now: Time) -> u64 {
        let mut overdue = 0;
        for waiting in &mut self.0 {
            if waiting.call.is_some() && waiting.deadline <= now {
                waiting.call = None;
                overdue += 1;
            }
        }
        overdue
    }

    /// The first deadline.
    pub fn due(&self) -> Time {
        let unanswered = self.0.iter().filter(|waiting| waiting.call.is_some());
        unanswered.map(|waiting| waiting.deadline).min().unwrap_or(Time::MAX)
    }

    /// Removes the first item, unless it still waits for a response. Returns it with its status code.
    pub fn pop(&mut self) -> Option<(i64, Payload)> {
        if self.0.front()?.call.is_some() {
            return None;
        }
        self.0.pop_front().map(|first| (first.code, first.what))
    }
}
