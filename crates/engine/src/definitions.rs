//! Memory limits for definitions, which the server keeps in memory, some in several copies. Existing definitions are never
//! rejected.

use crate::engine::Engine;
use crate::error::TaskError;
use catalog::{Dbrp, Var};
use limits::Share;
use pipeline::task::Task;
use std::collections::BTreeMap;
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
        // A task that was accepted must be able to restart, also while memory is short.
        let (all, plan) = (description(share), &self.options().memory);
        let max = if share == Share::CompiledTasks { plan.max(share) } else { plan.limit(share) };
        let (mut bytes, mut longest) = (now, None);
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

    /// Rejects starts that would make the running tasks exceed their memory share.
    pub(crate) fn check_running<'t>(
        &self,
        tasks: impl IntoIterator<Item = &'t Arc<Task>>,
    ) -> Result<(), TaskError> {
        let running = self.host.router.tasks();
        let (mut before, mut now) = (0, 0);
        for task in tasks {
            now += task.bytes;
            before += running.iter().filter(|one| one.id == task.id).map(|one| one.bytes).sum::<usize>();
        }
        self.check_memory(
            Share::CompiledTasks,
            running.iter().map(|task| (&task.id, task.bytes)),
            before,
            now,
        )
    }
}

/// Bytes of a task's definition.
pub fn task_bytes(script: &str, vars: &BTreeMap<String, Var>, dbrps: &[Dbrp]) -> usize {
    let var = |(name, var): (&String, &Var)| {
        name.len() + var.description.len() + alert::spec::json_bytes(&var.value)
    };
    let dbrps = dbrps.iter().map(|dbrp| dbrp.db.len() + dbrp.rp.len());
    script.len() + vars.iter().map(var).sum::<usize>() + dbrps.sum::<usize>()
}
