//! The integration tests of this package, in one binary.

mod cases;
mod limits;
mod properties;
mod support;
