//! One member, as a single server or in a cluster: it routes points, keeps the logs of the shards and the catalog, runs the
//! shards that it leads, and publishes their events.
//!
//! [`open`] assembles a [`host::Host`], which has the parts that both modes share, and a [`membership::Membership`], which
//! commits changes: [`standalone`] on a single server, [`clustered`] through Raft. Peer requests use [`calls`].

pub mod batches;
pub mod calls;
pub mod catalog_lock;
pub mod catalog_store;
pub mod clustered;
mod commits;
pub mod configuration;
pub mod error;
pub mod forget;
pub mod freeing;
#[cfg(test)]
mod golden;
mod health_report;
mod held_reports;
pub mod host;
mod in_flight;
mod intake;
mod journal;
pub mod leases;
pub mod membership;
pub mod merge;
pub mod open;
pub mod options;
pub mod planning;
pub mod publisher;
pub mod replica;
pub mod replicated;
pub mod router;
pub mod shard_count;
pub mod standalone;
mod supervisor;
pub mod tap;
pub mod task_stats;
mod ticker;
pub mod timers;
pub mod version;
mod version_5;
mod wanted;
pub mod wire;
