//! The integration tests of this package, in one binary.

mod agents;
mod manual;
mod memory;
mod numbering;
mod time;
mod ways;
mod weight;
