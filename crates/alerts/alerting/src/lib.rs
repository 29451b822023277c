//! Alerts, and who is notified of them (`docs/internals/alerting.md`).
//!
//! [`Facts`] are replicated. The module `apply` changes them, and can see nothing else. [`Alerting`] adds what only one member
//! knows. From both, [`plan`](plan::plan) decides what a receiver needs. It runs only on the member that owns the receiver, in
//! a [`Planner`], and only its results are replicated.

mod apply;
mod error;
pub mod explain;
mod facts;
pub mod health;
mod local;
pub mod plan;
pub mod planner;

pub use apply::{
    ACKS_MAX, ApplyContext, Decision, Disposition, Orphan, QueueChanges, TaskChange, TopicDecision, Verdict,
    resolved_state,
};
pub use error::Error;
pub use facts::hold::Hold;
pub use facts::key::AlertKey;
pub use facts::marks::Order;
pub use facts::record::Alert;
pub use facts::topic::{RECOVERED_MAX, Topic, TopicDefinition};
pub use facts::topics::Topics;
pub use facts::trial::Trial;
pub use facts::{
    Changes, Facts, capacity, groups, hold, log, marks, outbox, received, record, rejoin, resets, results,
    scripts, subscription,
};
pub use local::holds::HoldScope;
pub use local::{Alerting, downtime, view};
pub use planner::Planner;
