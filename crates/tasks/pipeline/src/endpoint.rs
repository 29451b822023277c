//! The content of a node's HTTP endpoint: one row per group.

use model::{Row, Value};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The row of one group, with a key that sorts the rows of all shards.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EndpointRow {
    /// When the group was first seen: the entry's clock and the point's ordinal in it.
    pub since: (i64, u32),
    /// Shared with the state of the node. `None` if the group has no result yet.
    pub row: Option<Arc<Row>>,
}

impl EndpointRow {
    /// About how many bytes it takes in memory.
    pub fn bytes(&self) -> usize {
        size_of::<EndpointRow>() + self.row.as_ref().map_or(0, |row| row_bytes(row))
    }
}

/// Names are shared between rows, so only the strings of tags and values count.
fn row_bytes(row: &Row) -> usize {
    let tags: usize = row.tags.iter().map(|(key, value)| key.len() + value.len()).sum();
    let text = |cell: &Option<Value>| match cell {
        Some(Value::Str(text)) => text.len(),
        _ => 0,
    };
    let values =
        row.values.iter().map(|cells| size_of_val(&cells[..]) + cells.iter().map(text).sum::<usize>());
    size_of::<Row>() + tags + size_of_val(&row.columns[..]) + values.sum::<usize>()
}
