//! Alerts, and who is notified of them (`docs/internals/alerting.md`).
//!
//! [`Alerting`] holds the replicated facts, and the module `apply` changes them. [`plan`](plan::plan) decides what a receiver
//! needs. It runs only on the member that owns the receiver, in a [`Planner`], and only its results are replicated.

mod apply;
pub mod capacity;
mod displaced;
pub mod downtime;
mod error;
pub mod explain;
pub mod groups;
pub mod health;
pub mod hold;
mod indexed;
mod invariants;
mod key;
pub mod log;
pub mod marks;
pub mod outbox;
pub mod plan;
pub mod planner;
pub mod received;
pub mod record;
pub mod rejoin;
pub mod resets;
pub mod results;
pub mod scripts;
mod state;
pub mod subscription;
mod topic;
mod topics;
pub mod view;

pub use apply::{
    ACKS_MAX, ApplyContext, Decision, Disposition, Orphan, QueueChanges, TaskChange, TopicDecision, Trial,
    Verdict, resolved_state,
};
pub use error::Error;
pub use hold::{Hold, HoldScope};
pub use key::AlertKey;
pub use marks::Order;
pub use planner::Planner;
pub use record::Alert;
pub use state::{Alerting, Changes};
pub use topic::{RECOVERED_MAX, Topic, TopicDefinition};
pub use topics::Topics;
