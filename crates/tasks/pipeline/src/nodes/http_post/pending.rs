//! The queue of data that waits for responses.

use crate::edge::Batch;
use crate::group::Group;
use crate::kept::Kept;
use model::{Rows, SeriesTable, TagSet, Time};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// Points, batches and marks that wait.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Pending(VecDeque<Waiting>);

#[derive(Debug, Serialize, Deserialize)]
struct Waiting {
    /// Index and sequence of the call whose response it waits for. `None` if the response has come, or if
    /// there was no call.
    call: Option<(u64, u32)>,
    /// Status code of the response; 0 for none.
    code: i64,
    /// After this time it is sent on without a response.
    deadline: Time,
    what: What,
}

#[derive(Debug, Serialize, Deserialize)]
pub enum What {
    Point(Kept),
    Batch {
        kept: Kept,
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

impl What {
    pub fn point(rows: &Rows, row: usize, group: Group, series: &SeriesTable) -> What {
        let mut kept = Kept::new(rows.origins.get(row), group);
        kept.push(rows, row, series);
        What::Point(kept)
    }

    pub fn batch(batch: &Batch, group: Group, series: &SeriesTable) -> What {
        let mut kept = Kept::new(&batch.origin, group);
        for row in 0..batch.rows.len() {
            kept.push(&batch.rows, row, series);
        }
        What::Batch { kept, tags: batch.tags.clone(), time: batch.time }
    }

    /// The tags that decide its shard.
    pub fn tags(&self) -> TagSet {
        match self {
            What::Point(kept) => kept.rows().tags.get(0, &SeriesTable::default()).clone(),
            What::Batch { tags, .. } => tags.clone(),
            What::Mark { group, .. } => group.tags.clone(),
        }
    }
}

impl Pending {
    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds an item that waits for the response to a call, or only for the items before it.
    pub fn push(&mut self, call: Option<(u64, u32)>, deadline: Time, what: What) {
        self.0.push_back(Waiting { call, code: 0, deadline, what });
    }

    /// Adds an item that has its status code.
    pub fn push_answered(&mut self, code: i64, what: What) {
        self.0.push_back(Waiting { call: None, code, deadline: Time::MAX, what });
    }

    /// Records the status code of a response. Returns false if no item waits for it.
    pub fn answer(&mut self, call: (u64, u32), code: i64) -> bool {
        let waiting = self.0.iter_mut().find(|waiting| waiting.call == Some(call));
        let Some(waiting) = waiting else { return false };
        (waiting.call, waiting.code) = (None, code);
        true
    }

    /// Stops waiting for responses that are overdue, and returns their number.
    pub fn give_up(&mut self, now: Time) -> u64 {
        let late = self.0.iter_mut().filter(|waiting| waiting.call.is_some() && waiting.deadline <= now);
        late.map(|waiting| waiting.call = None).count() as u64
    }

    /// The first deadline.
    pub fn due(&self) -> Time {
        let unanswered = self.0.iter().filter(|waiting| waiting.call.is_some());
        unanswered.map(|waiting| waiting.deadline).min().unwrap_or(Time::MAX)
    }

    /// Removes the first item, unless it still waits for a response. Returns it with its status code.
    pub fn pop(&mut self) -> Option<(i64, What)> {
        if self.0.front()?.call.is_some() {
            return None;
        }
        self.0.pop_front().map(|first| (first.code, first.what))
    }
}
