//! The entries of a Raft group's log, and their encoding. Code that only reads logs uses this crate, and so does not
//! depend on openraft or the network. `cluster::raft` replicates the entries.

pub mod codec;
mod ids;
pub mod record;

pub use ids::{CommittedEntry, Content, EntryId, Membership, Position, Proposal};
pub use record::read_committed;

pub type MemberId = u64;

/// Largest proposal, in bytes. An entry travels in one message, and a message has at most 64 MiB.
pub const PROPOSAL_BYTES_MAX: usize = 32 << 20;

/// Why a stored entry or position cannot be read or written.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Store(#[from] store::Error),
    #[error("cannot read {what}: {why}; was it written by a newer version?")]
    Torn { what: &'static str, why: String },
}
