//! The integration tests of this package, in one binary.

mod batch;
mod damaged;
mod files;
mod folder;
mod order;
mod stream;
