//! The integration tests of this package, in one binary.

mod agents;
mod cadence;
mod manual;
mod memory;
mod numbering;
mod placement;
mod time;
mod unobservable;
mod ways;
mod weight;
