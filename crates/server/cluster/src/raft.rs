//! Raft groups: the members of a group replicate one log. This is the only module that uses openraft.
//!
//! * [`Group`] is this member's replica of one group. The engine proposes entries to it.
//! * [`Machine`] is the state machine that the engine provides. It applies committed entries.
//! * [`Groups`] passes requests of other members to their group.
//!
//! Entries are in the segment log that all groups share. Votes, purge marks and commit marks are in the state's
//! family `Raft`. The encoding on disk and on the wire is our own ([`raft_log`]), because openraft does not
//! promise to keep its encoding.

mod apply;
mod changes;
mod divergence;
mod entries;
mod error;
mod failover;
mod follow;
#[cfg(test)]
mod golden;
mod group;
mod groups;
mod joining;
mod link;
mod local;
mod machine;
mod marks;
mod members;
mod network;
mod prefetch;
mod pulse;
mod recent;
mod record;
mod settle;
mod spool;
mod status;
mod stream;
mod types;
mod wire;

#[cfg(test)]
mod follow_tests;
#[cfg(test)]
mod storage_tests;
#[cfg(test)]
mod wire_tests;

pub use error::{Error, ProposeError};
pub use group::{Group, Options, Timing};
pub use groups::Groups;
pub use local::{LOCAL_TERM, LocalEntry, append_local, append_voter, begin_local, local_position};
pub use machine::{Machine, SnapshotSource};
pub use raft_log::{
    CommittedEntry, Content, EntryId, Membership, PROPOSAL_BYTES_MAX, Position, Proposal, read_committed,
};
pub use settle::{adopt, force_voter, forget};
pub use status::{Changes, Role, Status};
