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
    /// Rejects a definition of `now` bytes if those of its kind would exceed their memory share. `existing` has their names
    /// and sizes. The new one replaces `before` bytes of them.
    pub fn check_memory<N: Display>(
        &self,
        share: Share,
        existing: impl Iterator<Item = (N, usize)>,
        before: usize,
        now: usize,
    ) -> Result<(), TaskError> {
        if now <= before {
            return Ok(());
        }

        let all = description(share);
        let max = self.memory_for(share);
        let mut bytes = now;
        let mut longest = None;
        for (name, length) in existing {
            bytes += length;
            if longest.as_ref().is_none_or(|(_, longest)| length > *longest) {
                longest = Some((name, length));
            }
        }

        bytes -= before;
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

    /// Whether definitions of `total` bytes still fit if `now` bytes replace `before` bytes. It spares numerous definitions
    /// the listing for [`Self::check_memory`].
    pub(crate) fn has_memory(&self, share: Share, total: usize, before: usize, now: usize) -> bool {
        (total + now).saturating_sub(before) as u64 <= self.memory_for(share)
    }

    /// Rejects starts that would make the running tasks exceed their memory share.
    pub(crate) fn check_running<'t>(
        &self,
        tasks: impl IntoIterator<Item = &'t Arc<Task>>,
    ) -> Result<(), TaskError> {
        let router = &self.host.router;
        let mut before = 0;
        let mut now = 0;
        for task in tasks {
            now += task.bytes;
            before += router.task(&task.id).map_or(0, |running| running.bytes);
        }

        if self.has_memory(Share::CompiledTasks, router.task_bytes(), before, now) {
            return Ok(());
        }

        let running = router.tasks();
        self.check_memory(
            Share::CompiledTasks,
            running.iter().map(|task| (&task.id, task.bytes)),
            before,
            now,
        )
    }
}
