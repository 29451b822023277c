//! The data that nodes send to each other.

use model::{Origin, Rows, TagSet, Time};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EdgeKind {
    /// Single points.
    Stream,
    /// Bounded groups of points.
    Batch,
}

impl EdgeKind {
    pub fn name(self) -> &'static str {
        match self {
            EdgeKind::Stream => "stream",
            EdgeKind::Batch => "batch",
        }
    }
}

/// The data that one entry of the shard's log sends along one edge. A stream edge has at most one
/// run, in which the rows of several measurements are merged by their ordinals.
#[derive(Clone, Debug, Default)]
pub enum Message {
    #[default]
    None,
    Stream(Run),
    /// Batches in the order in which they were completed.
    Batches(Vec<Batch>),
}

/// Points on a stream edge, sorted by ordinal, each with its group.
#[derive(Clone, Debug)]
pub struct Run {
    pub rows: Rows,
    /// Index of each point's group in the edge's [`crate::group::GroupTable`].
    pub groups: Arc<Vec<u32>>,
    /// One past the highest group.
    pub groups_end: u32,
}

#[derive(Clone, Debug)]
pub struct Batch {
    /// Index of its group.
    pub group: u32,
    /// Ordinal of the point that completed it.
    pub ordinal: u32,
    /// Name of the batch, and the database that its points came from.
    pub origin: Arc<Origin>,
    /// The group's tags and what nodes added to them.
    pub tags: TagSet,
    /// End of the batch.
    pub time: Time,
    /// The points, with their own tags.
    pub rows: Rows,
}

/// Sent along an edge when no points came. A clock tick, a response to a call or the end of the task
/// can release data, and marks can follow it.
#[derive(Clone, Debug)]
pub enum Flow {
    Data(Message),
    /// Marks, which apply after all data that was sent before them.
    Marks(Vec<Mark>),
}

/// Information about a group without a point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    /// A low watermark: no point before this time will come.
    Barrier { group: u32, time: Time },
    /// The group has ended, and nodes drop its state.
    Delete { group: u32 },
}

impl Mark {
    pub fn group(self) -> u32 {
        match self {
            Mark::Barrier { group, .. } | Mark::Delete { group } => group,
        }
    }
}

impl Flow {
    pub fn data(&self) -> Option<&Message> {
        match self {
            Flow::Data(message) => Some(message),
            Flow::Marks(_) => None,
        }
    }

    pub fn marks(&self) -> &[Mark] {
        match self {
            Flow::Data(_) => &[],
            Flow::Marks(marks) => marks,
        }
    }
}

impl From<Message> for Flow {
    fn from(message: Message) -> Flow {
        Flow::Data(message)
    }
}

impl Message {
    /// One past the highest group in the message. 0 if there is none.
    pub fn groups_end(&self) -> u32 {
        match self {
            Message::None => 0,
            Message::Stream(run) => run.groups_end,
            Message::Batches(batches) => batches.iter().map(|b| b.group + 1).max().unwrap_or(0),
        }
    }

    /// Number of points, including those in batches. An empty batch counts as one.
    pub fn points(&self) -> u64 {
        match self {
            Message::Batches(batches) => batches.iter().map(|batch| batch.rows.len().max(1) as u64).sum(),
            _ => self.count(),
        }
    }

    /// Number of messages as Kapacitor counts them: points, or batches.
    pub fn count(&self) -> u64 {
        match self {
            Message::None => 0,
            Message::Stream(run) => run.rows.len() as u64,
            Message::Batches(batches) => batches.len() as u64,
        }
    }
}

impl Run {
    pub fn slice(&self, from: usize, to: usize) -> Run {
        Run {
            rows: self.rows.slice(from, to),
            groups: Arc::new(self.groups[from..to].to_vec()),
            groups_end: self.groups_end,
        }
    }

    /// The points at `rows`, in that order.
    pub fn gather(&self, rows: &[u32]) -> Run {
        Run {
            rows: self.rows.gather(rows),
            groups: Arc::new(rows.iter().map(|&r| self.groups[r as usize]).collect()),
            groups_end: self.groups_end,
        }
    }
}
