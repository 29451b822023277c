//! The tasks that run: started and stopped once for the whole cluster.

use crate::tasks::Definitions;
use crate::{Outcome, Rejection, Status, Task};
use alert_types::{Handler, HandlerSpec};
use alerting::Facts;
use alerting::TaskChange;
use model::Name;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A task that runs, as it was when it was started.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    /// Index of the start in the catalog's log: a later start has a higher one.
    pub revision: u64,
    /// The start from which its state goes back: the same as `revision`, unless it continues earlier runs.
    pub since: u64,
    /// Opaque to the catalog.
    pub definition: Arc<[u8]>,
}

/// The anonymous topics of a task with their handlers, which were checked.
type Handlers = Vec<(Name, Vec<Handler>)>;

impl Definitions {
    pub(crate) fn start_task(
        &mut self,
        alerting: &Facts,
        id: &Name,
        continues: Option<&[(Name, Name)]>,
        definition: &[u8],
        topics: &[(Name, Vec<HandlerSpec>)],
    ) -> Result<Outcome, Rejection> {
        let topics = self.check_start(alerting, id, topics)?;
        self.begin_run(id, continues, definition, topics);
        Ok(Outcome::Started { revision: self.applied })
    }

    /// Checks everything about a start before the first change.
    pub(crate) fn check_start(
        &self,
        alerting: &Facts,
        id: &Name,
        topics: &[(Name, Vec<HandlerSpec>)],
    ) -> Result<Handlers, Rejection> {
        let task = self.tasks.get(id).ok_or_else(|| Rejection::NoTask(id.to_string()))?;
        if task.status == Status::Disabled {
            return Err(Rejection::Disabled(id.to_string()));
        }
        topics
            .iter()
            .map(|(topic, specs)| Ok((topic.clone(), alerting.checked_handlers(topic, specs)?)))
            .collect()
    }

    pub(crate) fn begin_run(
        &mut self,
        id: &Name,
        continues: Option<&[(Name, Name)]>,
        definition: &[u8],
        topics: Handlers,
    ) {
        let revision = self.applied;
        let since = match self.runs.get(id) {
            Some(run) if continues.is_some() => run.since,
            _ => revision,
        };

        // Two members may propose the same reload.
        let renumbered = self.runs.get(id).map(|run| match continues {
            Some(nodes) if *run.definition != *definition => nodes.to_vec(),
            _ => Vec::new(),
        });

        self.task_changes.push(TaskChange::Started {
            task: id.clone(),
            is_from_scratch: since == revision,
            renumbered,
            topics,
        });

        if let Some(failed) = self.tasks.get(id).filter(|task| !task.error.is_empty()) {
            self.put_task(Task { error: String::new(), ..Task::clone(failed) });
        }

        self.ending.remove(id);
        self.runs.insert(id.clone(), Run { revision, since, definition: definition.into() });
    }

    /// Removes the run of a task and its inhibitors. A task that does not run is no error.
    pub(crate) fn stop_task(&mut self, id: &Name) -> Outcome {
        self.task_changes.push(TaskChange::Stopped(id.clone()));
        if self.runs.remove(id).is_some() {
            self.ending.insert(id.clone(), self.applied);
        }
        Outcome::Done
    }
}
