//! The integration tests of this package, in one binary.

mod batch;
mod damaged;
mod directory;
mod files;
mod order;
mod stream;
