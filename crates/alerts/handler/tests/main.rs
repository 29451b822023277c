//! The integration tests of this package, in one binary.

mod charts;
mod common;
mod content;
mod deliver;
mod email;
mod hosts;
mod kafka;
mod kinds;
mod links;
mod manual;
mod mqtt;
mod outbox;
mod rate_limits;
mod rotation;
mod routed;
mod routing_files;
mod scripts;
mod services;
