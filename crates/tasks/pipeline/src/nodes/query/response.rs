//! Responses of InfluxDB, as they come back to the node through the log of its shard.

use crate::node::NodeResponse;
use model::{Column, Name, TagSet, Time, Value};
use serde::{Deserialize, Serialize};

/// A piece of a response. A large response comes in several entries of the log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Part {
    /// The response begins here. Any earlier parts belong to an abandoned attempt.
    pub first: bool,
    pub series: Vec<Series>,
    pub end: End,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum End {
    /// Another part follows.
    More,
    Done,
    Failed(String),
}

/// A batch that was recorded. A node that gets one stops querying InfluxDB.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RecordedBatch {
    /// End of the batch.
    pub time: Time,
    pub series: Series,
}

/// The call ID of responses with recorded batches. No call has it, because the entries of a log are numbered from 1.
pub const RECORDED: (u64, u32) = (0, 0);

/// Rows of one series.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Series {
    /// They belong to the last series of the part before.
    pub continues: bool,
    pub name: Name,
    pub tags: TagSet,
    pub times: Vec<Time>,
    /// Sorted by name.
    pub fields: Vec<(Name, Column)>,
}

impl Part {
    pub fn encode(&self) -> Vec<u8> {
        postcard::to_vec(self).expect("plain values always encode")
    }

    pub fn decode(bytes: &[u8]) -> Result<Part, String> {
        postcard::from_bytes(bytes).map_err(|error| error.to_string())
    }
}

impl RecordedBatch {
    /// The response that delivers a batch to a node. `None` only ends the node's own queries.
    pub fn response(batch: Option<&RecordedBatch>, task: &Name, node: &Name) -> NodeResponse {
        let bytes = postcard::to_vec(&batch).expect("plain values always encode");
        NodeResponse { task: task.clone(), node: node.clone(), call: RECORDED, last: true, bytes }
    }
}

impl Series {
    /// Adds the rows of a series that continues this one.
    pub fn append(&mut self, more: Series) {
        let rows = self.times.len();
        self.times.extend(more.times);
        for (name, column) in more.fields {
            match self.fields.binary_search_by(|(own, _)| own.cmp(&name)) {
                Ok(at) => self.fields[at].1.append(&column),
                Err(at) => {
                    let mut padded = Column::default();
                    padded.pad(rows);
                    padded.append(&column);
                    self.fields.insert(at, (name, padded));
                }
            }
        }

        for (_, column) in self.fields.iter_mut() {
            column.pad(self.times.len());
        }
    }

    /// Drops the rows in which no field has a value.
    pub fn drop_empty_rows(&mut self) {
        if self.fields.iter().any(|(_, column)| column.mask.is_full()) {
            return;
        }

        let has_value = |row: &u32| self.fields.iter().any(|(_, column)| column.mask.get(*row as usize));
        let kept: Vec<u32> = (0..self.times.len() as u32).filter(has_value).collect();
        if kept.len() < self.times.len() {
            self.times = kept.iter().map(|&row| self.times[row as usize]).collect();
            for (_, column) in self.fields.iter_mut() {
                *column = column.gather(&kept);
            }
        }
    }

    /// Whether the rows show that the series has had a point after `time`. Zeros that follow older rows do not, because `count`
    /// and `fill(0)` give them for intervals without points.
    pub(super) fn has_point_after(&self, time: Time) -> bool {
        let has_older = self.times.iter().any(|at| *at <= time);
        let is_evidence = |value: Value| match value {
            Value::Int(number) => number != 0 || !has_older,
            Value::Float(number) => number != 0.0 || !has_older,
            _ => true,
        };

        let mut newer = (0..self.times.len()).filter(|row| self.times[*row] > time);
        newer.any(|row| self.fields.iter().any(|(_, column)| column.get(row).is_some_and(is_evidence)))
    }

    /// Approximate size in memory.
    pub fn bytes(&self) -> usize {
        let values: usize = self.fields.iter().map(|(_, column)| column.stored()).sum();
        (self.times.len() + values) * size_of::<f64>()
    }
}
