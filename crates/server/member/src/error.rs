//! Errors of opening a member and of writes.

use shard::entry::POINTS_BYTES_MAX;
use std::time::Duration;

/// The member cannot start or continue.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Store(#[from] store::Error),
    /// The catalog cannot be read.
    #[error(transparent)]
    Catalog(#[from] catalog::Error),
    #[error(transparent)]
    Migration(#[from] Box<migrate::Error>),
    /// A shard cannot be restored.
    #[error("{0}")]
    Shard(String),
    /// The data directory was created with a different number of shards.
    #[error(
        "the data directory has {found} shards, the configuration says {wanted}: set [cluster] shards = {found}"
    )]
    Shards { found: u32, wanted: u32 },
    /// The member cannot take part in its cluster.
    #[error("{0}")]
    Cluster(String),
    #[error("cannot start a thread: {0}")]
    Thread(#[from] std::io::Error),
}

/// Explains why a member stops at a committed entry that it cannot decode.
pub fn needs_newer_build(index: u64, error: impl std::fmt::Display) -> String {
    format!(
        "this member stops at log entry {index}, which it cannot apply. It supports cluster versions up to \
         {}: install the release that the other members run. Cause: {error}",
        catalog::version::SUPPORTED
    )
}

/// A write failed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum WriteError {
    /// The body is not line protocol.
    #[error(transparent)]
    Line(#[from] line::Error),
    /// The tasks are behind and their queues are full.
    #[error(
        "timeout: tasks have been behind for {0:?}, their queues hold {1} bytes; slow down, or look for the slow task with kapacitor show"
    )]
    Busy(Duration, usize),
    #[error("cannot log the write: {0}")]
    Log(#[from] store::Error),
    /// A shard has no leader, or the leader does not respond.
    #[error(
        "timeout: the cluster did not confirm the write within {0:?}: {1}; it may have been accepted, so retrying it may count points twice"
    )]
    Unconfirmed(Duration, String),
    #[error(
        "shard {0} is lost, and its points were not accepted; any points of other shards were, so retrying may count them twice; see kapacitorctl status"
    )]
    Lost(u32),
    /// The member cannot route writes now.
    #[error("{0}; nothing was accepted, retry on another member or later")]
    NotReady(String),
    #[error("the server is stopping: retry on another member or later")]
    Stopping,
}

impl Error {
    pub fn cluster(why: impl std::fmt::Display) -> Error {
        Error::Cluster(why.to_string())
    }
}

impl WriteError {
    /// Whether the same write may succeed later without an operator.
    pub fn is_transient(&self) -> bool {
        !matches!(
            self,
            WriteError::Line(_) | WriteError::Log(store::Error::TooLarge { .. }) | WriteError::Lost(_)
        )
    }

    /// Returns an error if the entry is too large for a shard's log.
    pub fn too_large(entry_bytes: usize) -> Option<WriteError> {
        let bytes = entry_bytes as u64;
        let limit = POINTS_BYTES_MAX as u64;
        (bytes > limit).then_some(WriteError::Log(store::Error::TooLarge { bytes, limit }))
    }
}
