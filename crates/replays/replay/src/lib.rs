//! Runs a task over recorded data, in a dedicated shard. Its side effects are written to a [`Report`], and the
//! [`World`] also executes them if the replay requests that.
//!
//! The clock of a replay is the time of its data. Windows, barriers and deadmen see what they would have seen when the
//! data arrived, however fast the replay runs.

mod batches;
mod lines;
pub mod past;
mod player;
mod recorder;
mod report;
mod series;
mod stream;
mod topics;

pub use batches::play_batches;
pub use lines::LinePlayer;
pub use player::{Player, Times};
pub use recorder::{Recorder, World, accepted};
pub use report::{Effect, EffectKind, Report};
pub use stream::play_stream;
pub use topics::{specs, topics};

/// Why a replay ends early.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Recording(#[from] recording::Error),
    /// The [`World`] has ended the replay.
    #[error("the replay was stopped")]
    Stopped,
    #[error("the recording has a point that cannot be read: {0}; record again")]
    Point(String),
    #[error(
        "the recording has the results of {recorded} queries and the task makes {wanted}: replay it with \
         the task that it was recorded for, or record again"
    )]
    Queries { recorded: usize, wanted: usize },
    /// A line of line protocol cannot be read.
    #[error("{why}")]
    Line {
        /// Counted from 1.
        number: u64,
        /// It names the line, and maybe others after it.
        why: String,
    },
    #[error("{0}")]
    TooLarge(&'static str),
    #[error("the task failed: {0}")]
    Failed(String),
}
