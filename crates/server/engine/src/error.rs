//! Errors of changes to tasks and other definitions.

use limits::Failure;
use shard::definition::DefinitionError;
use std::fmt::Display;

/// Why a task could not be defined, changed or started.
#[derive(Debug, thiserror::Error)]
pub enum TaskError {
    /// The request is invalid.
    #[error("{0}")]
    Invalid(String),
    /// The script is invalid. The diagnostic has the position.
    #[error("invalid TICKscript: {line}")]
    Script {
        /// Kapacitor's one-line form.
        line: String,
        /// The full diagnostic.
        diagnostic: Box<tick::Diagnostic>,
    },
    #[error(r#"must specify dbrp; set dbrps, or begin the script with dbrp "telegraf"."autogen""#)]
    NoDbrp,
    /// There is no such task.
    #[error("no task exists")]
    NoTask,
    #[error("no template exists")]
    NoTemplate,
    #[error("recording not found: no recording exists")]
    NoRecording,
    /// The task is stored, but does not start.
    #[error("{0}")]
    Start(String),
    /// The server cannot do it now.
    #[error("{0}")]
    Unavailable(String),
    #[error("the change has {bytes} bytes, and {limit} are allowed: make it in several requests")]
    TooLarge { bytes: usize, limit: usize },
}

impl TaskError {
    pub fn invalid(why: impl Display) -> TaskError {
        TaskError::Invalid(why.to_string())
    }

    pub fn unavailable(why: impl Display) -> TaskError {
        TaskError::Unavailable(why.to_string())
    }
}

impl From<Failure> for TaskError {
    fn from(failure: Failure) -> TaskError {
        match failure {
            Failure::Transient(why) => TaskError::Unavailable(why),
            Failure::Permanent(why) => TaskError::Invalid(why),
        }
    }
}

impl From<TaskError> for Failure {
    fn from(error: TaskError) -> Failure {
        Failure::new(matches!(error, TaskError::Unavailable(_)), error)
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
