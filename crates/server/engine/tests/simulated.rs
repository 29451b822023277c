//! Whole clusters in a deterministic simulation.

mod simulation;
