//! The earlier run that a start takes over, and the errors of a start.

use crate::error::TaskError;
use pipeline::task::Task;
use shard::definition::DefinitionError;

/// The run that a start takes over.
pub enum PreviousRun<'a> {
    /// None: all nodes begin with empty state.
    Nothing,
    /// One that was disabled. If that was within a minute, deadmen keep the groups that were reporting.
    Disabled,
    /// One of the same definition, if there is one.
    Same,
    /// One of this definition.
    Defined(&'a Task),
}

/// Why a script that was valid when it was stored does not start.
pub fn not_started(error: DefinitionError) -> TaskError {
    match error.into() {
        TaskError::Script { line, .. } => TaskError::Start(line),
        other => other,
    }
}
