//! Prometheus' rule groups: their definitions, the scripts that store them, and what a rule makes of a query's result.
//! The store evaluates the expressions. See `docs/internals/prometheus-rules.md`.

mod alert_id;
pub mod duration;
mod file_check;
mod group;
pub mod identity;
pub mod results;
mod sample;
mod task;
pub mod templates;

pub use alert_id::alert_id;
pub use file_check::FileSize;
pub use group::{Group, PartialResponse, Rule, RuleFile, RuleKey};
pub use sample::Sample;
pub use task::{GroupTask, Rules};

/// The topic of the rules' alerts. They enter the routing tree without a handler.
pub const TOPIC: &str = "prometheus:rules";

/// The topic of the alerts of a file in shadow mode. They are not routed.
pub const SHADOW_TOPIC: &str = "prometheus:shadow";

/// Begins the names of the rules' alert nodes. It tells their alerts from those of a script that uses one of these topics.
pub const NODE_STEM: &str = "rule";

pub fn is_topic(topic: &str) -> bool {
    topic == TOPIC || topic == SHADOW_TOPIC
}
