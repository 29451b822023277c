//! The integration tests of this package, in one binary.

mod real;
mod requests;
mod support;
