//! The leader's interface to a shard's log, backed by a Raft group or a standalone log.

use bytes::Bytes;
use cluster::raft::{EntryId, Proposal, ProposeError};
use futures::future::BoxFuture;
use limits::Failure;
use shard::world::Checkpoint;

/// Resolves with the entry's ID once it is committed. The bytes are empty unless it was skipped.
pub type PendingProposal = BoxFuture<'static, Result<(EntryId, Bytes), ProposeError>>;

pub trait Journal: Send + Sync {
    /// Waits until all of the log is committed, and returns the term in which this member leads.
    fn begin(&self) -> BoxFuture<'_, Result<u64, Failure>>;

    /// Proposes an entry that builds on all earlier ones, while this member leads in `term`. Entries keep the call order.
    /// Committed entries come back through the shard's feed.
    fn propose(&self, term: u64, proposal: Proposal) -> PendingProposal;

    /// False while entries cannot be committed, although this member still leads.
    fn is_available(&self) -> bool {
        true
    }

    /// Whether duplicate writes are logged again (but not run again). An isolated member's log starts with a copy whose tail
    /// the others may lack, and only entries after the copy are backfilled.
    fn repeats_writes(&self) -> bool {
        false
    }

    /// Saves a checkpoint and compacts the log up to it. Returns false if it does not follow the previous one.
    fn save(&self, checkpoint: &mut Checkpoint) -> BoxFuture<'_, Result<bool, Failure>>;
}
