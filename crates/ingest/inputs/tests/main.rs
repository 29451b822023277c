//! The integration tests of this package, in one binary.

mod cases;
mod encode;
mod properties;
mod staleness;
