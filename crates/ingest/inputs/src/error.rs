//! Errors of the parsers.

/// Input that cannot be read. The points before the error may be written already.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("{0}")]
    Malformed(String),
    /// A point or a series is rejected. The rest of the input is still accepted.
    #[error("{0}")]
    Rejected(String),
    /// A compression or a message type that is not implemented.
    #[error("{0}")]
    Unsupported(String),
    #[error("the input takes more than {0} bytes when it is unpacked: send smaller batches")]
    TooLarge(usize),
    #[error("there is no memory for {0} bytes more: try again, or send smaller batches")]
    NoMemory(usize),
}

impl Error {
    pub(crate) fn new(text: impl Into<String>) -> Error {
        Error::Malformed(text.into())
    }
}

/// Longest piece of the input that an error shows.
const SHOWN_CHARS_MAX: usize = 100;

/// A piece of the input for an error message.
pub(crate) fn shown(text: &str) -> String {
    match text.char_indices().nth(SHOWN_CHARS_MAX) {
        Some((end, _)) => format!("{:?}...", &text[..end]),
        None => format!("{text:?}"),
    }
}
