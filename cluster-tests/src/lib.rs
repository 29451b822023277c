//! Starts real members on loopback addresses, writes points to them, injects faults, and compares the events
//! with those of a single server that got the same points.
//!
//! A scenario (`tests/scenarios/`) is a function over a [`run::Run`]: it reads as a timeline. The
//! [`runner`] gives each scenario a process in its own network, mount and process namespaces, so that
//! ports never clash, faults of the network touch nobody else, and nothing outlives the scenario.

pub mod binary;
pub mod bulk;
pub mod catalogs;
pub mod clock;
pub mod cluster;
pub mod control_group;
pub mod disk;
pub mod docker;
pub mod failure;
pub mod feeder;
pub mod http;
pub mod influxdb;
pub mod isolation;
pub mod member;
pub mod network;
pub mod oracle;
pub mod parent_death;
pub mod points;
pub mod random;
pub mod receiver;
pub mod roles;
pub mod run;
pub mod runner;
pub mod sockets;
pub mod statistics;
pub mod sums;
pub mod tasks;
pub mod timeline;
pub mod unkeyed;
pub mod wait;

pub use failure::{Failure, Outcome};
