//! Extracts what Farad offers to programs and operators from the built binaries and the sources. `references.rs` generates
//! the reference pages from it.

pub mod commands;
pub mod keys;
pub mod metrics;
mod routes;
pub mod scenario;
pub mod source;
