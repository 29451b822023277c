//! Small state that a group keeps beside its log, in the state's family `Raft`: its vote, its purge mark (the
//! last purged entry) and its commit mark (a lower bound of what is committed).

use std::sync::Arc;

use store::{Batch, Family, State};

use super::error::Error;
use super::types::{Vote, from_log_id, to_log_id};
use super::wire::{FromWire, ToWire};
use raft_log::EntryId;
use raft_log::codec::{DecodeError, Reader};

const FORMAT: u8 = 1;

/// The letter follows the group in the key. It must never be used for anything else.
#[derive(Clone, Copy)]
enum Mark {
    Vote = b'v' as isize,
    Purged = b'p' as isize,
    Committed = b'c' as isize,
    /// This member has deleted its replica, and has not caught up with the group since.
    Left = b'l' as isize,
}

#[derive(Clone)]
pub(crate) struct Marks {
    state: Arc<State>,
    group: u64,
}

impl Marks {
    pub(crate) fn new(state: Arc<State>, group: u64) -> Marks {
        Marks { state, group }
    }

    pub(crate) fn vote(&self) -> Result<Option<Vote>, Error> {
        vote(&self.state, self.group)
    }

    pub(crate) fn purged(&self) -> Result<Option<EntryId>, Error> {
        Ok(get(&self.state, self.group, Mark::Purged, "a purge mark")?.map(from_log_id))
    }

    pub(crate) fn committed(&self) -> Result<Option<EntryId>, Error> {
        Ok(get(&self.state, self.group, Mark::Committed, "a commit mark")?.map(from_log_id))
    }

    /// Blocks until the vote is durable.
    pub(crate) fn save_vote(&self, vote: &Vote) -> Result<(), Error> {
        save_vote(&self.state, self.group, vote)
    }

    /// Saves the last entry that is about to be purged. Blocks until that is durable, because the log does
    /// not keep the term of purged entries.
    pub(crate) fn save_purged(&self, id: EntryId) -> Result<(), Error> {
        Ok(put(&self.state, self.group, Mark::Purged, &to_log_id(id), true)?)
    }

    /// This member has deleted its replica, and has not caught up with the group since.
    pub(crate) fn has_left(&self) -> Result<bool, Error> {
        Ok(self.state.get(Family::Raft, &key(self.group, Mark::Left))?.is_some())
    }

    /// Records that this member has caught up with the group. Blocks until that is durable.
    pub(crate) fn save_caught_up(&self) -> Result<(), Error> {
        Ok(self.state.delete_prefix(Family::Raft, &key(self.group, Mark::Left), true)?)
    }

    /// Whether the state is being flushed, for which any write would wait.
    pub(crate) fn is_flushing(&self) -> bool {
        !self.state.flushes().waited().is_zero()
    }

    /// Saves a lower bound of what is committed. It survives the process, but not a power failure.
    pub(crate) fn save_committed(&self, id: EntryId) -> Result<(), Error> {
        Ok(put(&self.state, self.group, Mark::Committed, &to_log_id(id), false)?)
    }
}

fn get<T: FromWire>(state: &State, group: u64, mark: Mark, what: &'static str) -> Result<Option<T>, Error> {
    let Some(value) = state.get(Family::Raft, &key(group, mark))? else {
        return Ok(None);
    };
    let read = || -> Result<T, DecodeError> {
        let mut reader = Reader::new(value.into());
        reader.version(FORMAT)?;
        let value = T::read(&mut reader)?;
        reader.end()?;
        Ok(value)
    };
    read().map(Some).map_err(|torn| Error::torn(what, torn))
}

/// Blocks until the vote is durable.
pub(crate) fn save_vote(state: &State, group: u64, vote: &Vote) -> Result<(), Error> {
    Ok(put(state, group, Mark::Vote, vote, true)?)
}

pub(crate) fn vote(state: &State, group: u64) -> Result<Option<Vote>, Error> {
    get(state, group, Mark::Vote, "a vote")
}

/// Records that this member is deleting its replica. Blocks until that is durable.
pub(crate) fn save_left(state: &State, group: u64) -> Result<(), Error> {
    let mut batch = Batch::new();
    batch.put(Family::Raft, key(group, Mark::Left), vec![FORMAT]);
    Ok(state.write(&batch, true)?)
}

/// Keeps the vote. A member that comes back to the group must not vote twice in a term, nor follow a leader that was
/// replaced while it was away.
pub(crate) fn forget(state: &State, group: u64) -> Result<(), Error> {
    for mark in [Mark::Purged, Mark::Committed] {
        state.delete_prefix(Family::Raft, &key(group, mark), true)?;
    }
    Ok(())
}

fn put(state: &State, group: u64, mark: Mark, value: &impl ToWire, durable: bool) -> store::Result<()> {
    let mut bytes = vec![FORMAT];
    value.write(&mut bytes);
    let mut batch = Batch::new();
    batch.put(Family::Raft, key(group, mark), bytes);
    state.write(&batch, durable)
}

fn key(group: u64, mark: Mark) -> Vec<u8> {
    let mut key = group.to_be_bytes().to_vec();
    key.push(mark as u8);
    key
}
