//! Chooses how a run is spread over shards. The choice is stored in its definition, so that all members route alike.

use super::previous_run::{PreviousRun, not_started};
use crate::engine::Engine;
use crate::error::TaskError;
use pipeline::partition::Placement;
use pipeline::reload::kept_placement;
use pipeline::task::Task;
use shard::definition::Definition;
use std::sync::Arc;

impl Engine {
    /// Sets the locality and the placement of a definition, and builds it. State that the run takes over stays in its shards.
    /// Call it within one [`Self::compile`], so that no request holds a built task while it waits for a slot.
    pub(super) fn build_placed(
        &self,
        definition: &mut Definition,
        before: &PreviousRun<'_>,
    ) -> Result<Arc<Task>, TaskError> {
        definition.keeps_watched = matches!(before, PreviousRun::Disabled);
        let running = self.host.router.task(&definition.id);
        let before = match before {
            PreviousRun::Nothing | PreviousRun::Disabled => None,
            PreviousRun::Same => running.as_deref(),
            PreviousRun::Defined(before) => Some(*before),
        };
        definition.locality = before.map_or_else(|| self.locality(), |before| before.locality().cloned());
        definition.placement = None;
        let built = self.build_run(definition)?;

        let ordered = built.divided_placement();
        let needs_one_shard = matches!(built.placement, Placement::Whole(_));
        let kept = before.and_then(|before| kept_placement(before, &built));
        let placement = kept.unwrap_or_else(|| ordered.clone());
        let built = if placement == built.placement {
            built
        } else {
            definition.placement = Some(placement);
            if !needs_one_shard {
                // The placement is narrower, so one shard may get the groups that would have been spread over all.
                definition.memory_max = self.host.options.task_memory_in(1).map(|limit| limit.bytes);
            }
            self.build_run(definition)?
        };
        // A kept placement may also be narrower than the IDs need.
        if built.placement != ordered && built.placement != built.ordered_placement() {
            tracing::warn!(
                task = &*built.id,
                advice = "disable and enable the task once its alerts are OK",
                "groups that share an alert ID can be in different shards, so their events can arrive out of order"
            );
        }
        Ok(built)
    }

    fn build_run(&self, definition: &Definition) -> Result<Arc<Task>, TaskError> {
        self.host.recovery.tasks.prepare(definition).map_err(not_started)
    }

    /// The tag that the placement of a new run prefers.
    fn locality(&self) -> Option<model::Name> {
        let options = &self.host.options;
        let tag = match options.locality_tag.as_str() {
            "auto" if self.cluster().is_ok_and(|cluster| cluster.has_default_locality()) => "host",
            "auto" | "" => return None,
            tag => tag,
        };
        Some(tag.into())
    }
}
