//! Errors of recordings. Each message includes advice for the operator.

use std::fmt::Display;
use std::io;
use std::path::{Path, PathBuf};

pub type Result<T> = std::result::Result<T, Error>;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot {operation} {}: {source}; check the disk and the permissions", path.display())]
    Io {
        /// A verb, such as "open" or "write".
        operation: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    /// The content of a file is not that of a recording.
    #[error("cannot read the recording {} {place}: {reason}", path.display())]
    Damaged { path: PathBuf, place: String, reason: String },
    #[error("the point cannot be recorded: {reason}")]
    BadPoint { reason: &'static str },
    #[error("{id:?} cannot name a recording: use 1 to 250 bytes, no slash, and no dot at the beginning")]
    BadId { id: String },
    #[error("there is no recording {id:?} in {}", directory.display())]
    NotFound { id: String, directory: PathBuf },
    #[error("the recording {} exists already: remove it, or choose another ID", path.display())]
    Exists { path: PathBuf },
    #[error("{} has both a stream and a batch recording {id:?}: rename one of the files", directory.display())]
    Ambiguous { id: String, directory: PathBuf },
}

impl Error {
    pub(crate) fn io(operation: &'static str, path: &Path, source: io::Error) -> Error {
        Error::Io { operation, path: path.to_owned(), source }
    }

    pub(crate) fn damaged(path: &Path, place: impl Display, reason: impl Display) -> Error {
        Error::Damaged { path: path.to_owned(), place: place.to_string(), reason: reason.to_string() }
    }

    /// Translates an error of a decoder, which reports damaged content and a failing disk alike.
    pub(crate) fn reading(path: &Path, place: impl Display, source: io::Error) -> Error {
        match source.kind() {
            _ if source.raw_os_error().is_some() => Error::io("read", path, source),
            io::ErrorKind::UnexpectedEof => Error::damaged(path, place, ENDS_EARLY),
            _ => Error::damaged(path, place, format_args!("{source}; copy the file again, or record again")),
        }
    }
}

pub(crate) const ENDS_EARLY: &str =
    "the file ends too early, so it was not recorded or copied to its end; copy it again, or record again";
