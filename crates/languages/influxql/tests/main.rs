//! The integration tests of this package, in one binary.

mod cases;
mod changes;
mod limits;
mod properties;
mod types;
