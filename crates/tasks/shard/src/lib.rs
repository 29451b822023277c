//! A running shard: its log entries, its checkpoint, recovery from both, and the threads that run the pipelines of the
//! shards that this member leads.
//!
//! The leader of a shard assigns each write its position in the log ([`sequencer`]). Committed entries pass through a
//! [`feed`] to the shard's thread ([`worker`]), which runs them ([`running`]). The side effects of tasks go to a
//! [`world`]. This crate does not know whether the log is local or replicated by Raft.

pub mod backfill;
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
pub mod pending_calls;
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
pub mod tail;
pub mod taken;
pub mod tasks;
pub mod timekeeper;
pub mod translation;
mod utilization;
pub mod worker;
pub mod world;
pub mod zone;
