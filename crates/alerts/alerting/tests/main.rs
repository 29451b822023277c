//! The integration tests of this package, in one binary.

mod alerts;
mod common;
mod floods;
mod overtaking;
mod reconciler;
mod routes;
mod specification;
mod story;
mod topics;
