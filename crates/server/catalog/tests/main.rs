//! The integration tests of this package, in one binary.

mod common;
mod config_overrides;
mod flux;
mod load_dir;
mod members;
mod random;
mod recordings;
mod tasks;
mod templates;
mod users;
