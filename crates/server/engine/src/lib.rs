//! The facade that the API calls: writes, tasks, topics, users, status and backups.
//!
//! [`Engine`] owns one member (the crate `member`) and what is built on it (`inspect`, `notifier` and `isolation`). It validates
//! requests and proposes them to the catalog.

pub mod backup;
mod builders;
pub mod cluster_log;
mod definitions;
mod disk;
mod effect_requests;
mod ended_series;
mod ending;
mod engine;
mod error;
mod far_ahead;
mod forget;
#[cfg(test)]
mod golden;
mod group_commit;
mod health;
pub mod inputs;
mod isolation;
mod load_dir;
mod markers;
mod open;
mod overrides;
mod pending;
mod retries;
mod routes;
pub mod rule_files;
pub mod rule_health;
mod samples;
mod script_queue;
mod scripts;
mod services;
mod silences;
mod slow_flush;
mod stalls;
pub mod stats;
mod subscriptions;
mod tables;
pub mod tasks;
mod this_member;
mod topics;
mod trial;
mod unflushed;
pub mod unread;
mod users;
mod warnings;
pub mod write;

pub use catalog::WITNESS;
pub use effects::clusters::{Clusters as InfluxClusters, Subscriptions, UdpSettings};
pub use effects::prometheus;
pub use effects::scale::Scalers;
pub use engine::Engine;
pub use error::TaskError;
pub use group_commit::{Client, Connection};
pub use inspect::cardinality::{
    REFUSAL_ADVICE as SERIES_LIMIT_ADVICE, describe_refusal as describe_series_refusal,
};
pub use inspect::rule_groups::GetRuleGroups;
pub use inspect::{summaries, targets, trends};
pub use member::clustered::member_id;
pub use member::error::{Error, WriteError};
pub use member::options::{
    self, ClusterOptions, ConfiguredServices, IsolationOptions, Options, ServiceFactory,
};
pub use member::task_stats;
pub use retries::{Attempt, CLIENT_TIMEOUT_MIN};
pub use script_queue::SCRIPT_BYTES_MAX;
pub use shard::{clock, definition};
pub use stalls::Arrival;
pub use stats::QueuedBytes;
pub use status;
pub use subscriptions::SUBSCRIPTION_PARAMETER;
pub use tasks::{NewTask, ReloadSummary, TaskChange, TaskView, TemplateEdit};
pub use trial::Cutover;
pub use users::SUBSCRIBER;
pub use write::{Write, WriteReceipt};
