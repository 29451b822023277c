//! The data on a member's disk: the data directory, the segment log that all shards share, and
//! RocksDB for small keyed state. No other crate uses `rocksdb`.
//!
//! Everything here works on bytes and knows nothing of points, tasks or Raft.
//!
//! * [`DataDir`] owns the directory: lock, format version, identity files.
//! * [`Log`] is one append-only log for many groups; see [`mod@log`] for what is on disk.
//! * [`State`] is RocksDB with a column family for each kind of state.

pub mod data_dir;
mod error;
mod files;
mod flushes;
pub mod format;
pub mod log;
pub mod marks;
pub mod state;
mod versions;

pub use data_dir::DataDir;
pub use error::{Error, Result};
pub use files::free_bytes;
pub use flushes::Flushes;
pub use format::Format;
pub use log::{Bounds, Entry, Log, LogStats, Options, Position, Reader, Record, Recovery, TornTail};
pub use marks::{Mark, Marks};
pub use state::{Batch, Family, State};
