//! The state machine that the engine puts behind a group.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;

use raft_log::{CommittedEntry, Position};

/// The state machine of one group.
///
/// An error of [`Machine::apply`] or [`Machine::install`] stops the group permanently (see
/// [`super::Status::fatal`]), because an entry that cannot be applied must not be skipped.
pub trait Machine: Send + Sync + 'static {
    /// Position of the saved state, or `None` if nothing is saved yet. Called once, at start.
    fn position(&self) -> Option<Position>;

    /// Applies committed entries, in order, starting after [`Machine::position`], each once in the life of
    /// the process. Returns one response for each entry, which may be empty. A proposal's response goes to its
    /// proposer. The future is dropped if it is pending when the group stops.
    fn apply(&mut self, entries: Vec<CommittedEntry>) -> BoxFuture<'_, io::Result<Vec<Bytes>>>;

    /// Returns the saved state and its position, for a member that lags behind the log, or `None` if nothing
    /// is saved yet. It must be at least as new as [`Machine::position`] and the last installed snapshot.
    fn saved(&self) -> Option<(Position, Arc<dyn SnapshotSource>)>;

    /// Replaces the whole state by a snapshot from another member, a file to be read from its start. On
    /// return the state must be saved, so that [`Machine::position`] finds it after a restart.
    fn install(&mut self, position: Position, snapshot: std::fs::File) -> BoxFuture<'_, io::Result<()>>;
}

pub trait SnapshotSource: Send + Sync {
    /// Writes the saved state. Called only when a snapshot is really sent, on a thread that may block.
    /// Returns the position of what was written, which may be newer than when the source was handed out.
    ///
    /// # Errors
    /// After any error the snapshot is sent again later.
    fn write(&self, out: &mut dyn io::Write) -> io::Result<Position>;
}
