//! Farad's monitoring of itself: alerts in the built-in topic, and a heartbeat for an external dead man's switch.

mod checks;
mod counters;
mod finding;
mod heartbeat;
mod monitor;
mod rule_groups;
mod transitions;

pub use heartbeat::Heartbeat;
pub use monitor::start;
