//! The error for an invalid query, with its position.

use thiserror::Error;

#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{message} at line {line}, char {char}")]
pub struct Error {
    pub message: String,
    /// From 1, like `char`.
    pub line: usize,
    pub char: usize,
}

impl Error {
    pub(crate) fn new(source: &str, offset: usize, message: impl Into<String>) -> Error {
        let before = &source[..offset];
        let line_start = before.rfind('\n').map_or(0, |newline| newline + 1);
        Error {
            message: message.into(),
            line: 1 + before.matches('\n').count(),
            char: 1 + before[line_start..].chars().count(),
        }
    }
}
