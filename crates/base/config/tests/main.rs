//! The integration tests of this package, in one binary.

mod environment;
mod file;
mod overrides;
mod print;
mod probe;
mod search;
