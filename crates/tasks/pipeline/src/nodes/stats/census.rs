//! What a deadman that is divided among shards must know of the others. It asks the server, and the response enters the shard's
//! log, so every replay decides alike.

use super::PointCount;
use crate::endpoint::EndpointRow;
use crate::state::States;
use model::{Row, TagSet, Value};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The groups of a `stats` node, summed over the shards that have responded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Census {
    pub(super) shards: u32,
    pub(super) groups: u64,
    /// The groups that wrote to this member before it became isolated.
    pub(super) local: u64,
    /// The local groups that still write to it.
    pub(super) active: u64,
}

impl Census {
    /// Sums the rows that the node shows. A shard whose leader changes meanwhile can have two, and counts once.
    pub fn of_rows(rows: &[Option<Arc<Row>>]) -> Census {
        let mut census = Census::default();
        let mut shards = BTreeSet::new();
        for values in rows.iter().flatten().filter_map(|row| row.values.first()) {
            let [
                Some(Value::Int(shard)),
                Some(Value::Int(groups)),
                Some(Value::Int(local)),
                Some(Value::Int(active)),
            ] = values[..]
            else {
                continue;
            };
            if !shards.insert(shard) {
                continue;
            }

            census.shards += 1;
            census.groups += groups.unsigned_abs();
            census.local += local.unsigned_abs();
            census.active += active.unsigned_abs();
        }
        census
    }

    pub fn encode(&self) -> Vec<u8> {
        postcard::to_vec(self).expect("plain values always encode")
    }

    /// Unreadable bytes are a census to which no shard has responded.
    pub(super) fn decode(bytes: &[u8]) -> Census {
        postcard::from_bytes(bytes).unwrap_or_default()
    }
}

/// The part of one shard.
pub(super) fn row(states: &States<PointCount>, shard: u32) -> EndpointRow {
    let local = || states.iter().filter(|(_, count)| count.is_local);
    let active = local().filter(|(_, count)| count.is_seen && count.is_reporting());
    let counts = [shard as usize, states.iter().count(), local().count(), active.count()];

    let row = Row {
        name: "census".into(),
        tags: TagSet::empty(),
        columns: vec!["shard".into(), "groups".into(), "local".into(), "active".into()],
        values: vec![counts.map(|count| Some(Value::Int(count as i64))).into()],
    };
    EndpointRow { since: (0, 0), row: Some(row.into()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shard_that_responds_twice_does_not_stand_in_for_another() {
        let rows = [0, 1, 1].map(|shard| row(&States::default(), shard).row);
        assert_eq!(Census::of_rows(&rows).shards, 2);
    }
}
