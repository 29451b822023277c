//! Parses line protocol directly into columns.
//!
//! A [`Parser`] takes the body of one write in chunks. For each line it asks the [`SeriesIndex`]
//! which series the raw key bytes name (the [`Router`] is asked once per key), and writes the
//! fields into the columns of a [`Builder`], one run per lane (shard) and origin. It accepts and
//! refuses the same lines as Kapacitor 1.5.7, with the same error messages, but also accepts CRLF and byte order marks.
//!
//! `fast` reads lines in the form that agents write, and leaves anything else to `strict`, which
//! defines the language.

mod ahead;
pub mod builder;
pub mod error;
mod fast;
mod fields;
mod index;
mod key;
mod number;
pub mod parser;
mod precision;
mod run;
pub mod scan;
mod shape;
mod slot;
mod spare;
mod stamp;
mod strict;
mod text;

pub use builder::{Builder, LaneRuns};
pub use error::{BadLine, Error, Limits};
pub use index::SeriesIndex;
pub use parser::{Parser, Summary};
pub use precision::Precision;
pub use scan::LineScan;
pub use slot::{LANE_NONE, MORE_NONE, Router, Slot};
