//! Commands about tasks.

pub(crate) mod runs;
pub(crate) mod templates;

use crate::{Outcome, Rejection, Run, Status, Task, TaskPatch, Template, TemplateChange};
use alert_types::Table;
use alert_types::check_task_id;
use alerting::TaskChange;
use model::{Name, Time};
use std::sync::Arc;

#[derive(Clone, Debug, Default)]
pub(crate) struct Definitions {
    pub tasks: Table<Name, Arc<Task>>,
    pub templates: Table<Name, Arc<Template>>,
    pub runs: Table<Name, Run>,
    /// See [`crate::Catalog::ending`].
    pub ending: Table<Name, u64>,
    /// Not stored.
    pub task_bytes: usize,
    /// The index of the current command.
    pub applied: u64,
    /// That command's changes to tasks, for the alert state.
    pub task_changes: Vec<TaskChange>,
}

impl Definitions {
    pub(crate) fn create_task(&mut self, task: &Task, now: Time) -> Result<Outcome, Rejection> {
        check_task_id(&task.id)?;
        if self.tasks.contains_key(&task.id) {
            return Err(Rejection::TaskExists(task.id.to_string()));
        }

        self.check_template(task)?;
        self.task_changes.push(TaskChange::Created(task.id.clone()));
        let mut task = task.clone();
        task.created = now;
        task.modified = now;
        task.last_enabled = (task.status == Status::Enabled).then_some(now);
        Ok(self.put_task(task))
    }

    pub(crate) fn update_task(
        &mut self,
        id: &Name,
        patch: &TaskPatch,
        now: Time,
    ) -> Result<Outcome, Rejection> {
        let before = self.tasks.get(id).ok_or_else(|| Rejection::NoTask(id.to_string()))?;
        let mut task = Task::clone(before);
        let enabled = before.status == Status::Disabled && patch.status == Some(Status::Enabled);
        if let Some(new) = patch.id.as_ref().filter(|new| *new != id) {
            check_task_id(new)?;
            if self.tasks.contains_key(new) {
                return Err(Rejection::TaskExists(new.to_string()));
            }
            task.id = new.clone();
        }

        set(&mut task.kind, &patch.kind);
        set(&mut task.dbrps, &patch.dbrps);
        set(&mut task.script, &patch.script);
        set(&mut task.vars, &patch.vars);
        set(&mut task.status, &patch.status);
        match &patch.template_id {
            Some(TemplateChange::Set(id)) => task.template_id = Some(id.clone()),
            Some(TemplateChange::Remove) => task.template_id = None,
            None => {}
        }
        self.check_template(&task)?;
        task.modified = later(now, before.modified);

        if enabled {
            task.last_enabled = Some(now);
        }

        if task.id != *id {
            self.replace_task(id, None);
            // The run has the old id, so it ends.
            self.stop_task(id);
            self.ending.remove(id);
            self.task_changes.push(TaskChange::Renamed { from: id.clone(), to: task.id.clone() });
        }

        if task.status == Status::Disabled {
            // A concurrent request may have started it meanwhile.
            self.stop_task(&task.id);
        }
        Ok(self.put_task(task))
    }

    pub(crate) fn retire_task(&mut self, id: &Name) -> Outcome {
        self.replace_task(id, None);
        self.stop_task(id)
    }

    pub(crate) fn end_task(&mut self, id: &Name, topics: &[Name]) -> Outcome {
        if self.runs.contains_key(id) {
            return Outcome::Done;
        }
        self.ending.remove(id);
        self.task_changes.push(TaskChange::Ended(id.clone(), topics.to_vec()));
        if self.tasks.contains_key(id) { Outcome::Done } else { self.delete_task(id) }
    }

    pub(crate) fn delete_task(&mut self, id: &Name) -> Outcome {
        self.retire_task(id);
        self.ending.remove(id);
        self.task_changes.push(TaskChange::Deleted(id.clone()));
        Outcome::Done
    }

    pub(crate) fn set_task_error(&mut self, id: &Name, error: &str) -> Result<Outcome, Rejection> {
        let task = self.tasks.get(id).ok_or_else(|| Rejection::NoTask(id.to_string()))?;
        let mut task = Task::clone(task);
        error.clone_into(&mut task.error);
        Ok(self.put_task(task))
    }

    pub(crate) fn put_task(&mut self, task: Task) -> Outcome {
        let task = Arc::new(task);
        self.replace_task(&task.id, Some(task.clone()));
        Outcome::Task(task)
    }

    /// Adds, replaces or removes a task, and returns the previous one.
    pub(crate) fn replace_task(&mut self, id: &Name, task: Option<Arc<Task>>) -> Option<Arc<Task>> {
        self.task_bytes += task.as_deref().map_or(0, Task::bytes);
        let before = match task {
            Some(task) => self.tasks.insert(id.clone(), task),
            None => self.tasks.remove(id),
        };
        self.task_bytes -= before.as_deref().map_or(0, Task::bytes);
        before
    }
}

/// The modification time for a change. It increases strictly even if the members' clocks differ, so that it
/// detects concurrent changes.
pub(crate) fn later(now: Time, before: Time) -> Time {
    now.max(before.saturating_add(1))
}

fn set<T: Clone>(place: &mut T, new: &Option<T>) {
    if let Some(new) = new {
        place.clone_from(new);
    }
}
