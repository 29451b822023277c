//! The binary encoding of log entries.
//!
//! An entry is a version byte, the clock, a dictionary of origins, the new series and the runs.
//! Columns are copied as they are, little-endian, unless a quick check shows that they shrink:
//! repeated values (the times of a write), small offsets from a base (series), small steps
//! (ordinals). No part of an entry takes more than about sixty times its bytes in memory, so that
//! damaged or hostile bytes cannot make the decoder allocate without bound.

mod column;
mod pack;
mod read;
mod write;

pub use read::{Decoder, clock, decode};
pub use write::encode;

const VERSION: u8 = 1;

/// The version of an entry that has named writes before its runs.
const VERSION_NAMED: u8 = 2;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CodecError {
    #[error("entry has version {0}, this program reads up to {VERSION_NAMED}; upgrade this member first")]
    Version(u8),
    #[error("entry ends in the middle; its bytes are damaged")]
    Truncated,
    #[error("entry has {0} bytes behind its end; its bytes are damaged")]
    Trailing(usize),
    #[error("entry has an impossible {0}; its bytes are damaged")]
    Invalid(&'static str),
    #[error(
        "entry begins its series at number {found}, but {expected} come before it; an entry was skipped or read twice"
    )]
    SeriesGap { expected: u32, found: u32 },
}
