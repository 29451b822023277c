//! The integration tests of this package, in one binary.

mod alerts;
mod common;
mod config_overrides;
mod flux;
mod load_dir;
mod members;
mod overtaking;
mod random;
mod reconciler;
mod recordings;
mod routes;
mod specification;
mod story;
mod templates;
mod topics;
mod users;
