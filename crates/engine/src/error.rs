//! Errors of changes to tasks and other definitions.

use member::error::ChangeError;
use shard::definition::DefinitionError;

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
