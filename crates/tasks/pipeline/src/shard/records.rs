//! The values of a checkpoint that describe the shard and its tasks.

use crate::group::GroupBy;
use crate::task::{Failure, RestoredLevels};
use model::{Name, Time};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Serialize, Deserialize)]
pub(crate) struct Outline {
    /// Grouping of each space in use, by its slot, and the lifetime of its groups if a script sets one.
    pub spaces: Vec<Option<(GroupBy, Option<i64>)>>,
    /// Time of the next search for expired groups.
    pub sweep: Time,
    /// False if the shard has run without summaries, so that any saved ones are outdated.
    #[serde(default)]
    pub has_summaries: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct SavedTask {
    pub id: Name,
    /// The caller of [`Shard::load`] builds the task from this.
    pub definition: Arc<[u8]>,
    /// Event states that its alerts found in their topics when it was started.
    pub restored: RestoredLevels,
    /// Set if the task has stopped working.
    pub failed: Option<Failure>,
}
