//! Reads and writes Kapacitor's recording files, so that each server can replay what the other recorded.
//!
//! A stream recording (`.srpl`) is a gzip file. It has three lines for each point: database, retention policy,
//! and line protocol with the time in nanoseconds.
//!
//! A batch recording (`.brpl`) is a zip archive. It has an entry for each query of the task, which holds the
//! batches as JSON objects. The entries are in the reverse of the script's order. Farad's batches indicate that with
//! `"reversed":true`; those with only `"integers":true` are from a release that wrote the script's order.
//!
//! Farad reads some recordings better than Kapacitor:
//!
//! * A text field may hold newlines. Kapacitor writes them, but fails when it reads them.
//! * A point may have up to 32 MB. Kapacitor stops without an error at the first line of 64 KB or more.
//! * Integers in batches stay integers if Farad recorded them. Farad marks such a batch with the member
//!   `"integers":true`, and gives every float a fraction or an exponent. Kapacitor ignores the mark and reads
//!   every number as a float. Its own recordings do not distinguish 3 from 3.0, so all their numbers are floats.

mod archive;
mod batch_reader;
mod batch_writer;
mod directory;
mod error;
mod objects;
mod partial;
mod stream_reader;
mod stream_writer;

pub use batch_reader::QueryReader;
pub use batch_writer::{BatchWriter, QueryWriter};
pub use directory::{Kind, Recording, RecordingDirectory};
pub use error::{Error, Result};
pub use stream_reader::{StreamPoint, StreamReader};
pub use stream_writer::StreamWriter;

use model::{Name, TagSet, Time, Value};

/// Longest text of one point, in bytes: twice the longest line that a write may have.
const POINT_BYTES_MAX: usize = 32 << 20;

/// Bytes of text that are buffered before compression.
const BUFFER_BYTES: usize = 64 << 10;

/// The size of a recording that is complete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Summary {
    /// Of the file.
    pub bytes: u64,
    pub points: u64,
}

/// The values that all points of a batch share.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct BatchHead {
    /// Measurement.
    pub name: Name,
    /// The tags that the query groups by.
    pub tags: TagSet,
    /// True if the query groups by measurement.
    pub by_name: bool,
    /// End of the batch. `None` if it was not recorded; the time of the last point is then used.
    pub time: Option<Time>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct BatchPoint {
    pub time: Time,
    /// A point that was recorded without tags has those of its batch.
    pub tags: TagSet,
    pub fields: Vec<(Name, Value)>,
}
