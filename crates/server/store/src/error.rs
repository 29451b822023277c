//! Failures of a member's disk. Each message says what the operator can do.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::versions::{NEWEST, OLDEST};

pub type Result<T> = std::result::Result<T, Error>;

/// A failure of the disk, or a request that the store cannot carry out.
///
/// Errors are `Clone` because one failed write is reported to every caller whose records were in it.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    #[error("cannot {operation} {}: {source}; check the disk and the permissions", path.display())]
    Io {
        /// A verb, such as "open" or "write".
        operation: &'static str,
        path: PathBuf,
        source: Arc<io::Error>,
    },
    /// No space (or no quota) is left. Nothing was written; the same call may succeed later.
    #[error(
        "no space left to write {needed} bytes to {}: free disk space or enlarge the volume; writing \
         resumes automatically",
        path.display()
    )]
    DiskFull { path: PathBuf, needed: u64 },
    #[error(
        "the data directory {} is in use by {}: stop that process, or give this member a data \
         directory of its own",
        path.display(), holder(*pid)
    )]
    Locked { path: PathBuf, pid: Option<u32> },
    #[error(
        "{} cannot be the data directory: it holds {entry:?} of another program, and this server needs \
         that name; move it away, or use another directory",
        path.display()
    )]
    NotOurs { path: PathBuf, entry: String },
    /// `found` is `None` if the file names no version.
    #[error("{} {}. The data directory was not changed", path.display(), unknown_format(*found))]
    UnknownFormat { path: PathBuf, found: Option<u32> },
    /// A segment of the log has another version.
    #[error(
        "{} has version {found}, but this build reads version {wanted}: install the release that wrote \
         it, or restore a backup into an empty data directory",
        path.display()
    )]
    Version { path: PathBuf, found: String, wanted: u32 },
    #[error(
        "a backup was not completely restored into {}: run kapacitord restore again, or remove {} to start with no data",
        path.display(), marker.display()
    )]
    Unrestored { path: PathBuf, marker: PathBuf },
    /// Bytes that were safely on disk are no longer what they were.
    #[error(
        "{} is damaged at byte {offset}: {reason}; restore the data directory from a backup, or \
         move it away and let this member start empty",
        path.display()
    )]
    Corrupt {
        path: PathBuf,
        /// In bytes from the start of the file; 0 when unknown.
        offset: u64,
        reason: String,
    },
    #[error(
        "group {group}: index {index} does not follow, the next index is {expected}; truncate the \
         group first to write over its tail"
    )]
    OutOfOrder {
        group: u64,
        index: u64,
        /// The smallest index that would have been right.
        expected: u64,
    },
    #[error("group {group}: index {index} is purged, the log starts at {first}; load a checkpoint")]
    Purged {
        group: u64,
        index: u64,
        /// The first index that is still there, or the next one to be written.
        first: u64,
    },
    #[error("cannot append {bytes} bytes at once, the limit is {limit}: split the write")]
    TooLarge { bytes: u64, limit: u64 },
    /// `fdatasync` failed. The content of the disk is unknown, so nothing more is accepted.
    #[error("cannot flush {} to disk: {source}; replace the disk if it fails, then restart", path.display())]
    SyncFailed { path: PathBuf, source: Arc<io::Error> },
    /// RocksDB refused an operation for a reason not listed above.
    #[error("cannot {operation} the state in {}: {message}", path.display())]
    State { operation: &'static str, path: PathBuf, message: String },
    /// The log was closed while the caller waited.
    #[error("the log is closed; the member is stopping")]
    Closed,
}

impl Error {
    pub fn is_retriable(&self) -> bool {
        matches!(self, Error::DiskFull { .. })
    }

    /// Translates an operating system error; a full disk becomes [`Error::DiskFull`].
    pub(crate) fn io(operation: &'static str, path: &Path, needed: u64, source: io::Error) -> Self {
        if is_full(&source) {
            return Error::DiskFull { path: path.to_owned(), needed };
        }
        Error::Io { operation, path: path.to_owned(), source: Arc::new(source) }
    }

    pub(crate) fn corrupt(path: &Path, offset: u64, reason: impl Into<String>) -> Self {
        Error::Corrupt { path: path.to_owned(), offset, reason: reason.into() }
    }
}

/// No space, no quota, or a file size limit: all of them mean that the disk is full.
fn is_full(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::ENOSPC | libc::EDQUOT | libc::EFBIG))
}

fn unknown_format(found: Option<u32>) -> String {
    let supported = format!("this build supports formats {OLDEST} to {NEWEST}");
    match found {
        Some(found) => format!(
            "names format {found}, but {supported}: install a release that supports format {found}, or \
             restore a backup from before the upgrade into an empty data directory"
        ),
        None => format!(
            "is truncated or damaged: it must hold \"farad N\", where N is the format, and {supported}. \
             Copy the file from another member, or restore a backup into an empty data directory"
        ),
    }
}

fn holder(pid: Option<u32>) -> String {
    match pid {
        Some(pid) => format!("process {pid}"),
        None => "another process".to_owned(),
    }
}
