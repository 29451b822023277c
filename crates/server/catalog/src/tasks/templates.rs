//! Templates: scripts that several tasks share, each with its own variables.

use crate::tasks::Definitions;
use crate::tasks::later;
use crate::{Dbrp, Outcome, Rejection, Task, TaskKind};
use alert_types::{HandlerSpec, check_task_id};
use alerting::Facts;
use model::{Name, Time};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Template {
    pub id: Name,
    pub kind: TaskKind,
    pub script: String,
    pub created: Time,
    pub modified: Time,
}

/// A change of a template and of all its tasks.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TemplateUpdate {
    /// The id before.
    pub id: Name,
    /// `modified` of the template when the change was checked.
    pub modified: Time,
    /// `created` and `modified` are set by the catalog.
    pub template: Template,
    /// The databases that the script names. If there are none, the tasks keep theirs.
    pub dbrps: Vec<Dbrp>,
    /// All tasks of the template, sorted by id.
    pub tasks: Vec<TemplateTask>,
}

/// A task that the new script was checked with.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TemplateTask {
    pub id: Name,
    /// `modified` of the task when it was checked.
    pub modified: Time,
    /// Starts the task with the new script.
    pub start: Option<TaskStart>,
}

/// The start of a task, as in [`crate::Command::StartTask`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TaskStart {
    pub continues: Option<Vec<(Name, Name)>>,
    pub definition: Vec<u8>,
    pub topics: Vec<(Name, Vec<HandlerSpec>)>,
}

impl Definitions {
    /// Refuses a task that does not have the script of its template. The template has changed since the task was
    /// checked.
    pub(crate) fn check_template(&self, task: &Task) -> Result<(), Rejection> {
        let Some(id) = &task.template_id else { return Ok(()) };
        let template = self.templates.get(id).ok_or_else(|| Rejection::NoTemplate(id.to_string()))?;
        if template.script == task.script { Ok(()) } else { Err(Rejection::TemplateChanged(id.to_string())) }
    }

    pub(crate) fn create_template(&mut self, template: &Template, now: Time) -> Result<Outcome, Rejection> {
        self.check_new_template(&template.id)?;
        self.put_template(Template { created: now, modified: now, ..template.clone() });
        Ok(Outcome::Done)
    }

    fn check_new_template(&self, id: &Name) -> Result<(), Rejection> {
        check_task_id(id).map_err(|_| Rejection::TemplateId(id.to_string()))?;
        if self.templates.contains_key(id) {
            return Err(Rejection::TemplateExists(id.to_string()));
        }
        Ok(())
    }

    pub(crate) fn update_template(
        &mut self,
        alerting: &Facts,
        update: &TemplateUpdate,
        now: Time,
    ) -> Result<Outcome, Rejection> {
        let TemplateUpdate { id, template, dbrps, tasks, .. } = update;
        let before = self.templates.get(id).ok_or_else(|| Rejection::NoTemplate(id.to_string()))?;
        let checked = tasks.iter().map(|task| (&task.id, task.modified));
        if before.modified != update.modified
            || !self.tasks_of_template(id).map(|task| (&task.id, task.modified)).eq(checked)
        {
            return Err(Rejection::TemplateChanged(id.to_string()));
        }

        if template.id != *id {
            self.check_new_template(&template.id)?;
        }

        let mut starts = Vec::new();
        for task in tasks {
            if let Some(start) = &task.start {
                starts.push((&task.id, start, self.check_start(alerting, &task.id, &start.topics)?));
            }
        }

        let created = before.created;
        let modified = later(now, before.modified);
        self.templates.remove(id);
        self.put_template(Template { created, modified, ..template.clone() });

        for task in tasks {
            let Some(before) = self.tasks.get(&task.id) else { continue };
            let mut task = Task::clone(before);
            task.template_id = Some(template.id.clone());
            task.kind = template.kind;
            task.script.clone_from(&template.script);
            task.modified = later(now, before.modified);

            if !dbrps.is_empty() {
                task.dbrps.clone_from(dbrps);
            }
            self.put_task(task);
        }

        for (id, start, topics) in starts {
            self.begin_run(id, start.continues.as_deref(), &start.definition, topics);
        }
        Ok(Outcome::Done)
    }

    /// Deletes a template. Its tasks keep its script, and have no template any more.
    pub(crate) fn delete_template(&mut self, id: &Name) -> Outcome {
        let orphans: Vec<Arc<Task>> = self.tasks_of_template(id).cloned().collect();
        for task in orphans {
            self.put_task(Task { template_id: None, ..Task::clone(&task) });
        }
        self.templates.remove(id);
        Outcome::Done
    }

    fn put_template(&mut self, template: Template) {
        self.templates.insert(template.id.clone(), Arc::new(template));
    }

    pub(crate) fn tasks_of_template<'c>(&'c self, id: &'c str) -> impl Iterator<Item = &'c Arc<Task>> {
        self.tasks.values().filter(move |task| task.template_id.as_deref() == Some(id))
    }
}
