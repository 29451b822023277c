//! The ways in which an agent fails.

use std::time::Duration;
use thiserror::Error;

const TEXT_BYTES_MAX: usize = 4 << 10;

/// Why an agent could not start, or has ended.
#[derive(Debug, Error)]
pub enum Error {
    #[error("cannot start {program}: {why}")]
    Start { program: String, why: std::io::Error },
    #[error("cannot connect to the agent's socket {path}: {why}. Is the agent running?")]
    Connect { path: String, why: std::io::Error },
    #[error("the agent ended: {0}")]
    Ended(String),
    #[error("the agent did not respond within {0:?}. If it needs longer, raise the function's timeout")]
    Silent(Duration),
    #[error("the agent did not end within {0:?} after its input was closed, and was killed")]
    Killed(Duration),
    #[error("the agent reported an error: {0}")]
    Reported(String),
    #[error("the agent refused to start: {0}")]
    Refused(String),
    #[error("the agent cannot restore its snapshot: {0}")]
    NotRestored(String),
    #[error("the agent violated the protocol: {0}")]
    Protocol(String),
}

impl Error {
    /// Another start with the same arguments may succeed.
    pub fn is_retryable(&self) -> bool {
        matches!(self, Error::Connect { .. } | Error::Ended(_) | Error::Silent(_) | Error::Killed(_))
    }
}

/// The agent accepts no more input. [`Agent::next`](crate::Agent::next) returns the reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("the agent no longer accepts input")]
pub struct Closed;

/// Truncates a message from an agent, because errors end up in logs and in the catalog.
pub fn shortened(mut text: String) -> String {
    text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
    text
}
