//! The integration tests of this package, in one binary.

mod broken;
mod cases;
mod data;
mod examples;
mod fleet;
mod limits;
mod run;
