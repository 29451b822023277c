//! The integration tests of this package, in one binary.

mod anything;
mod columns;
mod kapacitor;
mod semantics;
mod support;
