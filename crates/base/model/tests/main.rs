//! The integration tests of this package, in one binary.

mod codec;
mod sparse;
