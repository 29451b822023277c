//! Errors of opening the engine, of writes and of changes to tasks.

use shard::definition::DefinitionError;
use shard::entry::POINTS_BYTES_MAX;
use std::time::Duration;

/// The engine cannot be opened or go on.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The store.
    #[error(transparent)]
    Store(#[from] store::Error),
    /// The control state does not read.
    #[error(transparent)]
    Catalog(#[from] catalog::Error),
    #[error(transparent)]
    Migration(#[from] Box<migrate::Error>),
    /// A shard cannot be brought back.
    #[error("{0}")]
    Shard(String),
    /// The data directory was made for another number of shards.
    #[error(
        "the data directory has {found} shards, the configuration says {wanted}: set [cluster] shards = {found}"
    )]
    Shards { found: u32, wanted: u32 },
    /// The member cannot take part in its cluster.
    #[error("{0}")]
    Cluster(String),
    /// A thread does not start.
    #[error("cannot start a thread: {0}")]
    Thread(#[from] std::io::Error),
}

/// Explains why a member stops at a committed entry that it cannot decode.
pub(crate) fn needs_newer_build(index: u64, error: impl std::fmt::Display) -> String {
    format!(
        "this member stops at log entry {index}, which it cannot apply. It supports cluster versions up to \
         {}: install the release that the other members run. Cause: {error}",
        catalog::version::SUPPORTED
    )
}

/// A write is not taken.
#[derive(Debug, thiserror::Error)]
pub enum WriteError {
    /// The body is not line protocol.
    #[error(transparent)]
    Line(#[from] line::Error),
    /// The tasks do not keep up, and there is no room to queue more.
    #[error(
        "timeout: tasks have been behind for {0:?}, their queues hold {1} bytes; slow down, or look for the slow task with kapacitor show"
    )]
    Busy(Duration, usize),
    /// The log does not take it.
    #[error("cannot log the write: {0}")]
    Log(#[from] store::Error),
    /// A shard has no leader, or it does not answer.
    #[error(
        "timeout: the cluster did not confirm the write within {0:?}: {1}; it may have been accepted, so retrying it may count points twice"
    )]
    Unconfirmed(Duration, String),
    /// The member cannot route writes now.
    #[error("{0}; nothing was accepted, retry on another member or later")]
    NotReady(String),
    /// The server is stopping.
    #[error("the server is stopping: retry on another member or later")]
    Stopping,
}

impl WriteError {
    /// The refusal of a write that would leave too large an entry in a shard's log.
    pub fn too_large(entry_bytes: usize) -> Option<WriteError> {
        let (bytes, limit) = (entry_bytes as u64, POINTS_BYTES_MAX as u64);
        (bytes > limit).then_some(WriteError::Log(store::Error::TooLarge { bytes, limit }))
    }
}

/// A task is not defined, changed or started.
#[derive(Debug, thiserror::Error)]
pub enum TaskError {
    /// The request is wrong.
    #[error("{0}")]
    Invalid(String),
    /// The script is wrong; the diagnostic says where.
    #[error("invalid TICKscript: {line}")]
    Script {
        /// Kapacitor's one-line form.
        line: String,
        /// All of it.
        diagnostic: Box<tick::Diagnostic>,
    },
    /// There is no such task.
    #[error("no task exists")]
    NoTask,
    #[error("no template exists")]
    NoTemplate,
    #[error("recording not found: no recording exists")]
    NoRecording,
    /// It is stored, but does not start.
    #[error("{0}")]
    Start(String),
    /// The server cannot do it now.
    #[error("{0}")]
    Unavailable(String),
    #[error("the change has {bytes} bytes, and {limit} are allowed: make it in several requests")]
    TooLarge { bytes: usize, limit: usize },
}

/// Why a change of the catalog was not made.
#[derive(Clone, Debug)]
pub enum ChangeError {
    /// The catalog rejects it.
    Rejected(String),
    /// It was not made, because it cannot be agreed on now.
    Unavailable(String),
    /// It may have been made.
    Unknown(String),
}

impl From<ChangeError> for TaskError {
    fn from(error: ChangeError) -> TaskError {
        match error {
            ChangeError::Rejected(text) => TaskError::Invalid(text),
            ChangeError::Unavailable(text) | ChangeError::Unknown(text) => TaskError::Unavailable(text),
        }
    }
}

impl From<DefinitionError> for TaskError {
    fn from(error: DefinitionError) -> TaskError {
        match error {
            DefinitionError::Var(text) | DefinitionError::Type(text) => TaskError::Invalid(text),
            DefinitionError::Script { line, diagnostic } => TaskError::Script { line, diagnostic },
            DefinitionError::Start(text) => TaskError::Start(text),
        }
    }
}
