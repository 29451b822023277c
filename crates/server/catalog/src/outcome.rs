//! The result of a command that the catalog has accepted.

use crate::{DroppedDelivery, QueueChanges, Task};
use std::sync::Arc;

#[derive(Clone, Debug)]
pub enum Outcome {
    /// The log index was applied before, so nothing has changed.
    Repeated,
    Done,
    /// The task after the command.
    Task(Arc<Task>),
    Published(QueueChanges),
    Dropped(Vec<DroppedDelivery>),
    Started {
        /// Index of the start in the catalog's log.
        revision: u64,
    },
}
