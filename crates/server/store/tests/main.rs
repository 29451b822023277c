//! The integration tests of this package, in one binary.

mod data_dir;
mod log_append;
mod log_crash;
mod log_model;
mod log_power;
mod state;
mod support;
mod units;
