//! The integration tests of this package, in one binary.

mod common;
mod content;
mod deliver;
mod email;
mod kafka;
mod kinds;
mod manual;
mod mqtt;
mod outbox;
mod rate_limits;
mod scripts;
mod services;
