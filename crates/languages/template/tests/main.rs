//! The integration tests of this package, in one binary.

mod fast;
mod fixture;
mod go;
mod limits;
mod marked;
mod numbers;
mod times;
