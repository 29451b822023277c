//! The log of a shard as its leader uses it. Behind it is a Raft group, or a log that this member alone decides on.

use bytes::Bytes;
use cluster::raft::{EntryId, Proposal, ProposeError};
use futures::future::BoxFuture;
use shard::world::Checkpoint;

/// Resolves with the place of the entry once it is committed. The bytes are empty if it counts.
pub type Proposed = BoxFuture<'static, Result<(EntryId, Bytes), ProposeError>>;

pub trait Journal: Send + Sync {
    /// Waits until all of the log is committed, and returns the term in which this member leads.
    fn begin(&self) -> BoxFuture<'_, Result<u64, String>>;

    /// Proposes an entry that builds on all before it, while this member leads in `term`. Entries keep the order of
    /// the calls. What is committed comes back through the shard's feed.
    fn propose(&self, term: u64, proposal: Proposal) -> Proposed;

    /// Writes that are sent again are logged again, and not run again. The log of a member alone begins with a copy, of which
    /// the others may lack the end. Only what follows the copy is brought to them.
    fn repeats_writes(&self) -> bool {
        false
    }

    /// Saves a checkpoint, and lets the log go up to it. Returns false if it does not follow the last one.
    fn save(&self, checkpoint: &mut Checkpoint) -> BoxFuture<'_, Result<bool, String>>;
}
