//! Reads the sources of sideload nodes again, and refuses tasks that would send points round in a circle.

use super::loops;
use crate::engine::Engine;
use crate::error::TaskError;
use member::host::queries::ReloadSources;
use model::Name;
use pipeline::task::Task;
use std::collections::BTreeMap;
use std::sync::Arc;

impl Engine {
    /// Has all sideload nodes read their sources again, on all members. A node whose source cannot be
    /// read keeps what it has; the error is that of the first such one.
    pub async fn reload_sources(&self) -> Result<(), String> {
        let own = self.host.reload_sources().await;
        self.membership.command_all(&ReloadSources, own).await
    }

    /// Refuses tasks through which points would go round, if all of them ran.
    pub(crate) fn refuse_circles<'t>(
        &self,
        tasks: impl IntoIterator<Item = &'t Arc<Task>>,
    ) -> Result<(), TaskError> {
        let tasks: BTreeMap<&Name, &Arc<Task>> = tasks.into_iter().map(|task| (&task.id, task)).collect();
        let running = self.host.router.tasks();
        let others = running.iter().filter(|task| !tasks.contains_key(&task.id));
        let all: Vec<Arc<Task>> = others.chain(tasks.values().copied()).cloned().collect();
        match tasks.values().find_map(|task| loops::circle(task, &all)) {
            Some(circle) => Err(TaskError::Start(loops::refusal(&circle))),
            None => Ok(()),
        }
    }

    /// In a cluster another member may have started a task at the same time, so that there is a circle
    /// now: of its tasks the last one that was started is stopped again.
    pub(crate) async fn break_circle(&self, task: &Task) -> Result<(), TaskError> {
        let Some(circle) = loops::circle(task, &self.host.router.tasks()) else { return Ok(()) };
        let last = {
            let catalog = self.catalog();
            let revision = |id: &str| catalog.run(id).map_or(0, |run| run.revision);
            circle.iter().all(|id| revision(id) <= revision(&task.id))
        };
        if !last {
            return Ok(());
        }
        self.stop_task(&task.id).await?;
        Err(TaskError::Start(loops::refusal(&circle)))
    }
}
