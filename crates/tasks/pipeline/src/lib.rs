//! The pipeline: nodes, the graph that a script describes, and the shard that runs it. Pure: no
//! clock, I/O, thread or random number. Entries go in, effects come out.
//!
//! Read [`node`] first, then any file of [`nodes`], then [`shard`].

pub mod args;
pub mod budget;
pub mod buffer;
pub mod cadence;
mod canonical;
pub mod compile;
mod constant;
pub mod counter;
pub mod dimensions;
pub mod edge;
pub mod endpoint;
pub mod evidence;
#[cfg(test)]
mod fixture;
mod fusion;
#[cfg(test)]
mod golden;
pub mod graph;
pub mod group;
pub mod group_set;
pub mod health;
pub mod idle;
pub mod lines;
pub mod logfmt;
pub mod lookback;
pub mod memory;
pub mod merge;
pub mod node;
pub mod nodes;
mod observation;
pub mod observed;
pub mod partition;
mod pending_points;
mod per_series;
mod pieces;
mod pool;
pub mod reach;
pub mod reasons;
pub mod recent;
pub mod reload;
mod repeated;
pub mod reshard;
mod resource;
mod restored;
pub mod rowshape;
pub mod rowwise;
pub mod rule_state;
pub mod shard;
pub mod state;
pub mod stats;
pub mod summary;
mod tag_map;
pub mod task;
mod task_index;
pub mod trace;
pub mod traces;
pub mod tracking;
pub mod view;

pub use idle::Lifetimes;
pub use node::{Effects, Server};
pub use shard::{SeriesUse, Shard, checkpoint};
pub use task::Task;
