//! One member, as a single server or in a cluster: it routes points, keeps the logs of the shards and the catalog, runs the
//! shards that it leads, and publishes their events.
//!
//! [`open`] assembles a [`host::Host`], which has the parts that both modes share, and a [`membership::Membership`], which
//! commits changes: [`standalone`] on a single server, [`clustered`] through Raft. Peer requests use [`calls`].

pub mod backfill_notice;
pub mod batches;
pub mod calls;
pub mod cardinality;
pub mod catalog_lock;
pub mod catalog_store;
pub mod charts;
pub mod clustered;
mod commits;
pub mod configuration;
pub mod coverage;
pub mod error;
pub mod forget;
pub mod fork;
pub mod freeing;
#[cfg(test)]
mod golden;
mod held_reports;
pub mod host;
mod in_flight;
mod intake;
mod journal;
pub mod latest;
pub mod leases;
pub mod membership;
pub mod merge;
pub mod notifier;
pub mod open;
pub mod options;
mod orphans;
mod publisher;
pub mod renewal;
mod replica;
pub mod replicated;
mod reports;
pub mod router;
pub mod rule_groups;
pub mod samples;
pub mod shard_count;
pub mod standalone;
pub mod summaries;
mod supervisor;
pub mod table_rows;
pub mod tap;
pub mod targets;
pub mod task_stats;
mod ticker;
mod timers;
pub mod trends;
pub mod trial;
pub mod version;
mod wanted;
pub mod wire;
