//! A shard at work: the entries of its log, the checkpoint, the recovery from both, and the threads that run the
//! pipelines of the shards that this member leads.
//!
//! The leader of a shard gives each write its place in the log ([`sequencer`]). What the log takes comes back through
//! a [`feed`] to the thread of the shard ([`worker`]), which runs it ([`running`]). What tasks want outside of their
//! shard goes to a [`world`]. Whether the log is local or that of a Raft group is not known here.

pub mod asked;
pub mod backlog;
pub mod changes;
pub mod clock;
pub mod crashes;
pub mod definition;
pub mod directory;
pub mod entry;
pub mod feed;
#[cfg(test)]
mod golden;
pub mod quarantine;
pub mod queue;
pub mod recovery;
pub mod reshard;
pub mod running;
pub mod saved;
mod schedule;
pub mod sequencer;
pub mod series_memory;
pub mod status;
pub mod taken;
pub mod tasks;
pub mod translation;
pub mod worker;
pub mod world;
pub mod zone;
