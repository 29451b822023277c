//! Reloads the sources of sideload nodes, and rejects tasks that would send points in a cycle.

use super::loops;
use crate::engine::Engine;
use crate::error::TaskError;
use limits::Failure;
use member::host::queries::ReloadSources;
use model::Name;
use pipeline::task::Task;
use std::collections::BTreeMap;
use std::sync::Arc;

impl Engine {
    /// Reloads the sources of all sideload nodes on all members. A node whose source cannot be read keeps its content.
    /// Returns the first error.
    pub async fn reload_sources(&self) -> Result<(), Failure> {
        let own = self.host.reload_sources().await;
        self.membership.command_all(&ReloadSources, own).await
    }

    /// Rejects tasks that would form a cycle if all of them ran.
    pub(crate) fn reject_cycles<'t>(
        &self,
        tasks: impl IntoIterator<Item = &'t Arc<Task>>,
    ) -> Result<(), TaskError> {
        let tasks: BTreeMap<&Name, &Arc<Task>> = tasks.into_iter().map(|task| (&task.id, task)).collect();
        if tasks.values().all(|task| task.loopbacks.is_empty()) {
            return Ok(());
        }

        let running = self.host.router.tasks();
        let others = running.iter().filter(|task| !tasks.contains_key(&task.id));
        let all: Vec<Arc<Task>> = others.chain(tasks.values().copied()).cloned().collect();
        match tasks.values().find_map(|task| loops::cycle(task, &all)) {
            Some(cycle) => Err(TaskError::Start(loops::refusal(&cycle))),
            None => Ok(()),
        }
    }

    /// Another member may have started a task concurrently and closed a cycle. Stops this task if it was the last of the
    /// cycle to start.
    pub(crate) async fn break_cycle(&self, task: &Task) -> Result<(), TaskError> {
        if task.loopbacks.is_empty() {
            return Ok(());
        }

        let Some(cycle) = loops::cycle(task, &self.host.router.tasks()) else { return Ok(()) };
        let last = {
            let catalog = self.catalog();
            let revision = |id: &str| catalog.run(id).map_or(0, |run| run.revision);
            cycle.iter().all(|id| revision(id) <= revision(&task.id))
        };

        if !last {
            return Ok(());
        }

        self.stop_task(&task.id).await?;
        Err(TaskError::Start(loops::refusal(&cycle)))
    }
}
