//! The routing tree in Alertmanager's format, and the groups of alerts that it makes. Each notification of a group is one
//! event in the topic of its receiver, so the outbox and the notification log treat it like any other.

mod dispatcher;
mod inhibition;
mod intervals;
mod matchers;
mod notification;
mod routes;
pub mod secrets;
mod section;
mod severities;
pub mod templates;
mod tree;

pub use dispatcher::{Changed, Dispatcher, Flush, Group, Standing, Tracked};
pub use matchers::parse_label;
pub use notification::{Alert, Notification};
pub use routes::{Integration, Routes};
pub use section::{Problem, Problems, Section};
pub use severities::Severities;
pub use tree::Route;
