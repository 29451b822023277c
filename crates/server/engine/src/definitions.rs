//! Memory limits for definitions, which the server keeps in memory, some in several copies. Existing definitions are never
//! rejected.

use crate::engine::Engine;
use crate::error::TaskError;
use limits::Share;
use pipeline::task::Task;
use std::fmt::Display;
use std::sync::Arc;

fn description(share: Share) -> &'static str {
    match share {
        Share::Scripts => "the scripts of all tasks",
        Share::CompiledTasks => "the running tasks",
        Share::FluxScripts => "the scripts of all Flux tasks",
        Share::Handlers => "the handlers of all topics",
        Share::Overrides => "the overrides of the configuration",
        _ => "the definitions",
    }
}

impl Engine {
    /// Rejects a definition of `new_bytes` bytes if those of its kind would exceed their memory share. `existing` has their names
    /// and sizes. The new one replaces `old_bytes` bytes of them.
    pub fn check_memory<N: Display>(
        &self,
        share: Share,
        existing: impl Iterator<Item = (N, usize)>,
        old_bytes: usize,
        new_bytes: usize,
    ) -> Result<(), TaskError> {
        if new_bytes <= old_bytes {
            return Ok(());
        }

        let all = description(share);
        let max = self.memory_for(share);
        let mut bytes = new_bytes;
        let mut longest = None;
        for (name, length) in existing {
            bytes += length;
            if longest.as_ref().is_none_or(|(_, longest)| length > *longest) {
                longest = Some((name, length));
            }
        }

        bytes -= old_bytes;
        if bytes as u64 <= max {
            return Ok(());
        }

        let longest = longest.map(|(name, length)| format!("; the longest is {name} with {length}"));
        Err(TaskError::Invalid(format!(
            "{all} would take {bytes} bytes together, and this server has memory for {max}: delete some, or give the \
             server more memory{}",
            longest.unwrap_or_default()
        )))
    }

    /// The bytes that the definitions of a kind may take together.
    fn memory_for(&self, share: Share) -> u64 {
        // A task that was accepted must be able to restart, also while memory is short.
        let plan = &self.options().memory;
        if share == Share::CompiledTasks { plan.max(share) } else { plan.limit(share) }
    }

    /// Whether definitions of `total` bytes still fit if `new_bytes` bytes replace `old_bytes` bytes. It spares numerous definitions
    /// the listing for [`Self::check_memory`].
    pub(crate) fn has_memory(&self, share: Share, total: usize, old_bytes: usize, new_bytes: usize) -> bool {
        (total + new_bytes).saturating_sub(old_bytes) as u64 <= self.memory_for(share)
    }

    /// Rejects starts that would make the running tasks exceed their memory share.
    pub(crate) fn check_running<'t>(
        &self,
        tasks: impl IntoIterator<Item = &'t Arc<Task>>,
    ) -> Result<(), TaskError> {
        let router = &self.host.router;
        let mut old_bytes = 0;
        let mut new_bytes = 0;
        for task in tasks {
            new_bytes += task.bytes;
            old_bytes += router.task(&task.id).map_or(0, |running| running.bytes);
        }

        if self.has_memory(Share::CompiledTasks, router.task_bytes(), old_bytes, new_bytes) {
            return Ok(());
        }

        let running = router.tasks();
        self.check_memory(
            Share::CompiledTasks,
            running.iter().map(|task| (&task.id, task.bytes)),
            old_bytes,
            new_bytes,
        )
    }
}
