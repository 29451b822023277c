//! Runs scripts on the pipeline of the server, without a server: to test alert rules, to put files through a script, and
//! to compare two versions of one. The clock follows the data, so runs are fast and deterministic.
//!
//! A [`Script`] becomes a [`Run`], which plays lines, recordings and query results, and reports each [`Observation`] to
//! its listener. [`suite`] reads test files and runs them. [`what_if()`] returns the alerts of two versions.

mod agents;
mod export;
mod fact;
pub mod input;
pub mod library;
mod notation;
mod past;
pub mod plots;
mod probe;
pub mod rows;
mod run;
mod script;
pub mod suite;
mod table;
mod task_file;
mod what_if;
mod world;

pub use agents::{FunctionConfigs, functions};
pub use fact::Fact;
pub use past::Past;
pub use run::{Places, Run, Setup, failures, points};
pub use script::{PreparedTask, Script, ScriptError, WatchList};
pub use table::Columns;
pub use what_if::{Data, what_if};
pub use world::{Listener, Observation, Sink, TaskOutput};

/// Why a run ends early.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Script(#[from] ScriptError),
    /// The data is unavailable or unusable. The string is the whole message.
    #[error("{0}")]
    Data(String),
    /// A line of a file cannot be read. Those before it were played. The text is the whole message.
    #[error("{0}")]
    Line(String),
    #[error(transparent)]
    TestFile(#[from] suite::TestFileError),
    #[error(transparent)]
    Replay(#[from] replay::Error),
}
