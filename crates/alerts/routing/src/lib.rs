//! Reads a routing file in Alertmanager's format: routes, receivers, inhibition rules, time intervals and templates.

mod inhibition;
mod intervals;
mod matchers;
mod routes;
pub mod secret_files;
pub mod secrets;
mod section;
mod severities;
pub mod templates;
mod tree;
mod version_6;

pub use alert_types::notification::{Notification, RoutedAlert};
pub use inhibition::Rule;
pub use matchers::parse_label;
pub use prometheus_rules::duration::parse as duration;
pub use routes::{BYTES_MAX, Integration, Routes};
pub use section::{Findings, Problem, Problems, Section};
pub use severities::Severities;
pub use tree::{Route, Timing};
