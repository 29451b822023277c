//! Parses, changes and prints a `SELECT` statement of InfluxQL, as the `query` node of batch tasks needs it.
//!
//! Call [`parse`] once, check [`Select::measurements`], replace [`Select::group_by`] and
//! [`Select::fill`], and then [`Select::prepare`] the text that each run completes with its time range.

pub mod ast;
mod create;
mod error;
mod lex;
mod parse;
mod prepare;
mod print;
mod types;

pub use ast::{Fill, GroupBy, Measurement, Select, TimeGrouping};
pub use create::count_creations;
pub use error::Error;
pub use parse::{MAX_NESTING, MAX_QUERY_BYTES, parse};
pub use prepare::PreparedQuery;
