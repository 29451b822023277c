//! The checkpoint of a shard in the store: the pipeline's state, plus the keys below.

use crate::timekeeper::ShardTime;
use model::Time;
use pipeline::checkpoint::{self, Source};
use std::ops::ControlFlow;
use store::{Family, State};

/// Key of the [`raft_log::Position`] of the last entry that it contains.
pub const POSITION: &[u8] = b"p";

/// Key of the clock of that entry. No later entry may have an earlier one.
pub const CLOCK: &[u8] = b"c";

/// Key of the [`ShardTime`], once the log has had a time entry.
pub const TIME: &[u8] = b"k";

/// Key of the last writes of all senders, and of the chain of the leader.
pub const TAKEN: &[u8] = b"o";

/// Key of the points that tasks wrote back and that may not be logged yet.
pub const LOOPBACK: &[u8] = b"w";

/// The prefix of all keys of a shard.
pub fn prefix(shard: u32) -> Vec<u8> {
    shard.to_be_bytes().to_vec()
}

/// The checkpoint of one shard.
pub struct SavedShard<'a> {
    state: &'a State,
    prefix: Vec<u8>,
}

impl<'a> SavedShard<'a> {
    pub fn new(state: &'a State, shard: u32) -> SavedShard<'a> {
        SavedShard { state, prefix: prefix(shard) }
    }

    pub fn value(&self, key: &[u8]) -> store::Result<Option<Vec<u8>>> {
        self.state.get(Family::Checkpoints, &[&self.prefix, key].concat())
    }

    /// The clock of its last entry; 0 without a checkpoint.
    pub fn clock(&self) -> store::Result<Time> {
        Ok(self.value(CLOCK)?.and_then(|bytes| bytes.try_into().ok()).map_or(0, Time::from_be_bytes))
    }

    pub fn time(&self) -> Result<ShardTime, Box<dyn std::error::Error>> {
        match self.value(TIME)? {
            Some(bytes) => Ok(postcard::from_bytes(&bytes)?),
            None => Ok(ShardTime { now: self.clock()?, lead: None }),
        }
    }

    /// The last entry that it contains. `None` without a checkpoint.
    pub fn position(&self) -> Result<Option<raft_log::Position>, raft_log::Error> {
        self.value(POSITION)?.map(|bytes| raft_log::Position::decode(&bytes)).transpose()
    }
}

impl Source for SavedShard<'_> {
    fn scan(&self, prefix: &[u8], visit: checkpoint::Visitor<'_>) -> Result<(), checkpoint::Error> {
        let whole = [&self.prefix, prefix].concat();
        let mut result = Ok(());
        let scanned = self.state.scan_from(Family::Checkpoints, &whole, &whole, |key, value| {
            result = visit(&key[self.prefix.len()..], value);
            if result.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });
        scanned.map_err(|error| checkpoint::Error::Store(error.to_string()))?;
        result
    }
}
