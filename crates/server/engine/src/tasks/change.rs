//! Defining, changing and deleting tasks, with Kapacitor's rules for what a request must hold.

use super::previous_run::PreviousRun;
use crate::engine::Engine;
use crate::error::TaskError;
use catalog::{Command, Dbrp, Status, TaskKind, TaskPatch, Var, task_bytes};
use member::wire::AppliedCommand;
use pipeline::compile::CompiledScript;
use pipeline::nodes::udf::data::Functions;
use shard::definition::compile_script;
use std::collections::BTreeMap;
use std::sync::Arc;
use tick::TaskType;

/// A task as a request defines it.
#[derive(Clone, Debug, Default)]
pub struct NewTask {
    /// If empty, the server generates one.
    pub id: String,
    /// `None` if the script decides.
    pub kind: Option<TaskKind>,
    /// Databases and retention policies that the task reads. Empty if the script names them.
    pub dbrps: Vec<Dbrp>,
    /// Empty if it is that of a template.
    pub script: String,
    pub template_id: Option<String>,
    pub vars: BTreeMap<String, Var>,
    pub status: Status,
}

/// A requested change of a task. `None` leaves a value as it is.
#[derive(Clone, Debug, Default)]
pub struct TaskChange {
    pub id: Option<String>,
    pub kind: Option<TaskKind>,
    pub dbrps: Option<Vec<Dbrp>>,
    pub script: Option<String>,
    pub template_id: Option<String>,
    pub vars: Option<BTreeMap<String, Var>>,
    pub status: Option<Status>,
}

impl TaskChange {
    /// Whether it changes the task's behaviour.
    pub fn redefines(&self) -> bool {
        self.template_id.is_some() || self.script.is_some() || self.vars.is_some() || self.dbrps.is_some()
    }
}

/// Facts about a task that follow from its script.
pub(super) struct ScriptInfo {
    pub kind: TaskKind,
    pub dbrps: Vec<Dbrp>,
}

impl ScriptInfo {
    pub fn of((task_type, compiled): (TaskType, CompiledScript)) -> ScriptInfo {
        let kind = match task_type {
            TaskType::Stream => TaskKind::Stream,
            TaskType::Batch => TaskKind::Batch,
        };
        let dbrps = compiled.dbrps.into_iter().map(|(db, rp)| Dbrp { db: db.into(), rp: rp.into() });
        ScriptInfo { kind, dbrps: dbrps.collect() }
    }
}

impl Engine {
    /// Defines a task, and starts it if it is to run. A task that does not start is kept with its
    /// error.
    pub async fn create_task(&self, mut new: NewTask) -> Result<Arc<catalog::Task>, TaskError> {
        let mut id = std::mem::take(&mut new.id);
        if id.is_empty() {
            id = uuid::Uuid::new_v4().to_string();
        }

        check_id(&id)?;
        // A deleted task may have had this id. Wait outside the lock, so that other tasks can change meanwhile.
        self.last_run_ended(&id).await;
        self.check_new(&id)?;

        if let Some(template) = &new.template_id {
            new.script = self.template_script(template, &new.script).await?;
        }

        require_script(&new.script)?;
        let twice = "both implicitly and explicitly";

        // Compile outside the lock too: a long script would delay the short ones.
        let functions = self.functions_for(&new.script).await;
        let checked =
            self.try_compile(|| check(&new.script, &new.vars, &new.dbrps, &functions, twice)).await??;
        let _guard = self.changing.lock().await;
        self.check_new(&id)?;
        self.check_task_memory(0, task_bytes(&new.script, &new.vars, &checked.dbrps))?;

        let task = task(&id, new, checked);
        let now = shard::clock::wall();
        let outcome = self.propose(Command::CreateTask { task, now }).await?;
        let task = stored(outcome)?;
        if task.status == Status::Enabled {
            self.start_task(&task, PreviousRun::Nothing).await?;
        }
        self.stored_task(&id)
    }

    /// Checks a task without storing or starting it, and returns warnings if it is to run. `templates` has the scripts of
    /// templates that are about to change.
    pub async fn check_task(
        &self,
        mut new: NewTask,
        templates: &BTreeMap<String, String>,
    ) -> Result<Vec<String>, TaskError> {
        let id = std::mem::take(&mut new.id);
        check_id(&id)?;
        let _check = self.begin_check().await?;
        if let Some(template) = &new.template_id {
            new.script = match templates.get(template) {
                Some(script) => script.clone(),
                None => self.template_script(template, "").await?,
            };
        }

        require_script(&new.script)?;
        let functions = self.functions_for(&new.script).await;
        let twice = "both implicitly and explicitly";
        let checked = self.compile(|| check(&new.script, &new.vars, &new.dbrps, &functions, twice)).await?;
        let task = task(&id, new, checked);
        if task.status == Status::Disabled {
            return Ok(Vec::new());
        }

        let (built, _) = self.prepare(&task, PreviousRun::Nothing).await?;
        self.check_start(&built)?;
        Ok([catalog::vars::undeclared(&task.script, task.vars.keys()), self.task_warnings(&built)].concat())
    }

    fn check_new(&self, id: &str) -> Result<(), TaskError> {
        match self.catalog().task(id) {
            Some(_) => Err(TaskError::Invalid(format!("task {id} already exists"))),
            None => Ok(()),
        }
    }

    /// Rejects tasks that exceed the memory limit. They have `now` bytes, and replace `before` bytes.
    pub(super) fn check_task_memory(&self, before: usize, now: usize) -> Result<(), TaskError> {
        let catalog = self.catalog();
        let templates = || catalog.templates().map(|template| (&template.id, template.script.len()));
        let total = catalog.task_bytes() + templates().map(|(_, bytes)| bytes).sum::<usize>();
        if self.has_memory(limits::Share::Scripts, total, before, now) {
            return Ok(());
        }
        let tasks = catalog.tasks().map(|task| (&task.id, task.bytes()));
        self.check_memory(limits::Share::Scripts, tasks.chain(templates()), before, now)
    }

    /// Changes a task. As in Kapacitor, a running task keeps its old script until it is enabled again.
    pub async fn update_task(&self, id: &str, change: TaskChange) -> Result<Arc<catalog::Task>, TaskError> {
        self.update_task_after(id, change, PreviousRun::Disabled).await
    }

    /// Like [`Self::update_task`]. If the task starts, it takes over `previous`.
    pub(super) async fn update_task_after(
        &self,
        id: &str,
        mut change: TaskChange,
        previous: PreviousRun<'_>,
    ) -> Result<Arc<catalog::Task>, TaskError> {
        if change.status == Some(Status::Enabled) {
            self.last_run_ended(id).await;
        }

        let _guard = self.changing.lock().await;
        let before = self.stored_task(id)?;
        let new_id = change.id.clone().filter(|new| !new.is_empty() && *new != *before.id);
        if let Some(new) = &new_id {
            check_id(new)?;
            // Check before the task is stopped below.
            self.check_new(new)?;
        }

        self.follow_template(&before, &mut change).await?;
        let functions = match &change.script {
            Some(script) => self.functions_for(script).await,
            // Disabling a task must not wait for an unresponsive agent.
            None => self.functions(),
        };

        let patch = if change.redefines() {
            self.try_compile(|| patch(&before, change, &functions)).await??
        } else {
            patch(&before, change, &functions)?
        };

        let now = task_bytes(
            patch.script.as_ref().unwrap_or(&before.script),
            patch.vars.as_ref().unwrap_or(&before.vars),
            patch.dbrps.as_ref().unwrap_or(&before.dbrps),
        );
        self.check_task_memory(before.bytes(), now)?;

        let renamed = new_id.is_some();
        let runs = self.catalog().run(id).is_some();
        let stops = runs && (renamed || patch.status == Some(Status::Disabled));
        if stops {
            self.stop_task(id).await?;
        }

        if renamed {
            // The task's topics are renamed too, so its pending events must be published first.
            self.last_run_ended(id).await;
        }

        let name = before.id.clone();
        let now = shard::clock::wall();
        let task = stored(self.propose(Command::UpdateTask { id: name, patch, now }).await?)?;
        if task.status == Status::Disabled {
            // Another member may have started it meanwhile.
            self.end_last_run(&task.id);
        }

        let starts = task.status == Status::Enabled && (stops || before.status == Status::Disabled || !runs);
        if starts {
            // Otherwise an earlier run with this id was that of a deleted task.
            let has_run = before.last_enabled.is_some() && !renamed;
            self.start_task(&task, if has_run { previous } else { PreviousRun::Nothing }).await?;
        } else if task.status == Status::Disabled && !task.error.is_empty() {
            self.propose(Command::SetTaskError { id: task.id.clone(), error: String::new() }).await?;
        }

        self.stored_task(&task.id)
    }

    /// A task as it would be with another script. Nothing is stored.
    pub async fn with_script(&self, task: &catalog::Task, script: &str) -> Result<catalog::Task, TaskError> {
        let functions = self.functions_for(script).await;
        let change = TaskChange { script: Some(script.to_owned()), ..TaskChange::default() };
        let patch = self.try_compile(|| patch(task, change, &functions)).await??;
        let mut changed = task.clone();
        changed.kind = patch.kind.unwrap_or(changed.kind);
        changed.dbrps = patch.dbrps.unwrap_or(changed.dbrps);
        changed.script = patch.script.unwrap_or(changed.script);
        Ok(changed)
    }

    /// Adds the template's script to a redefinition, so that the catalog can reject it if the template has changed meanwhile.
    async fn follow_template(
        &self,
        before: &catalog::Task,
        change: &mut TaskChange,
    ) -> Result<(), TaskError> {
        let template = change.template_id.as_deref().or(before.template_id.as_deref());
        if let Some(template) = template
            && change.redefines()
        {
            let given = change.script.take().unwrap_or_default();
            change.script = Some(self.template_script(template, &given).await?);
        }
        Ok(())
    }

    /// The script of a template, for one of its tasks. `given` is the script in the request, which may be the same one.
    async fn template_script(&self, id: &str, given: &str) -> Result<String, TaskError> {
        let template = self.catalog().template(id).cloned();
        let template = template
            .ok_or_else(|| TaskError::Invalid(catalog::Rejection::NoTemplate(id.to_owned()).to_string()))?;
        let is_same = given.is_empty()
            || given == template.script
            || self.try_compile(|| is_same_script(given, &template.script)).await?;

        if is_same {
            return Ok(template.script.clone());
        }

        Err(TaskError::Invalid(format!(
            "the script of this task is that of template {id}: change the template, or leave out the script"
        )))
    }

    /// Deletes a task; one that does not exist is no error.
    pub async fn delete_task(&self, id: &str) -> Result<(), TaskError> {
        let _guard = self.changing.lock().await;
        self.stop_task(id).await?;
        let ending = self.end_last_run(id);
        let id = id.into();
        let command = if ending { Command::RetireTask { id } } else { Command::DeleteTask { id } };
        self.propose(command).await.map(|_| ())
    }

    pub fn stored_task(&self, id: &str) -> Result<Arc<catalog::Task>, TaskError> {
        self.catalog().task(id).cloned().ok_or(TaskError::NoTask)
    }
}

fn task(id: &str, new: NewTask, checked: ScriptInfo) -> catalog::Task {
    catalog::Task {
        id: id.into(),
        kind: checked.kind,
        dbrps: checked.dbrps,
        script: new.script,
        vars: new.vars,
        template_id: new.template_id.map(|id| id.as_str().into()),
        status: new.status,
        error: String::new(),
        created: 0,
        modified: 0,
        last_enabled: None,
    }
}

fn stored(applied: AppliedCommand) -> Result<catalog::Task, TaskError> {
    applied.task.ok_or_else(|| {
        TaskError::Unavailable("someone else made a concurrent change: review it and try again".into())
    })
}

pub(super) fn require_script(script: &str) -> Result<(), TaskError> {
    if script.is_empty() { Err(TaskError::invalid("must provide TICKscript")) } else { Ok(()) }
}

fn check_id(id: &str) -> Result<(), TaskError> {
    let checked = alert_types::check_new_name(id).and_then(|()| alert_types::check_task_id(id));
    checked.map_err(TaskError::invalid)
}

/// Advice when both the script and the request name databases.
const DUPLICATE_DBRP_ADVICE: &str = "omit -dbrp, or remove the dbrp line from the script";

/// True if two scripts differ in their layout at most: clients send back what they were shown.
fn is_same_script(left: &str, right: &str) -> bool {
    let formatted = |script| tick::parse(script).map(|program| tick::format(&program)).ok();
    formatted(left).is_some_and(|left| Some(left) == formatted(right))
}

/// Checks a script with its variables, and determines its databases. `twice` is the wording of the error for
/// databases that are named in two places, which differs between Kapacitor's routes.
fn check(
    script: &str,
    vars: &BTreeMap<String, Var>,
    dbrps: &[Dbrp],
    functions: &Functions,
    twice: &str,
) -> Result<ScriptInfo, TaskError> {
    // Errors in the script take precedence over those in the request.
    let ScriptInfo { kind, dbrps: in_script } = ScriptInfo::of(compile_script(script, vars, functions)?);
    if in_script.is_empty() && dbrps.is_empty() && !prometheus_rules::GroupTask::is_script(script) {
        return Err(TaskError::NoDbrp);
    }
    if !in_script.is_empty() && !dbrps.is_empty() {
        return Err(TaskError::Invalid(format!("cannot specify dbrp in {twice}; {DUPLICATE_DBRP_ADVICE}")));
    }

    let dbrps = if in_script.is_empty() { dbrps.to_vec() } else { in_script };
    Ok(ScriptInfo { kind, dbrps })
}

/// Turns a requested change into one of the catalog. The task that results is checked as a whole.
fn patch(before: &catalog::Task, change: TaskChange, functions: &Functions) -> Result<TaskPatch, TaskError> {
    let mut patch = TaskPatch {
        id: change.id.filter(|id| !id.is_empty()).map(|id| id.as_str().into()),
        status: change.status,
        ..TaskPatch::default()
    };

    let script = change.script.filter(|script| !script.is_empty());
    if script.is_none() && change.vars.is_none() && change.dbrps.is_none() {
        return Ok(patch);
    }

    let text = script.as_deref().unwrap_or(&before.script);
    let vars = change.vars.as_ref().unwrap_or(&before.vars);
    let given = change.dbrps.filter(|dbrps| !dbrps.is_empty());
    let in_script = tick::parse(text).map(|program| !tick::dbrps(&program).is_empty()).unwrap_or(false);

    let dbrps = match given {
        Some(given) => given,
        None if in_script => Vec::new(),
        None => before.dbrps.clone(),
    };
    let checked = check(text, vars, &dbrps, functions, "implicitly and explicitly")?;

    // Omit unchanged values: another client may change them concurrently.
    patch.kind = Some(checked.kind).filter(|kind| *kind != before.kind);
    patch.dbrps = Some(checked.dbrps).filter(|dbrps| *dbrps != before.dbrps);
    patch.vars = change.vars;

    let template_id = change.template_id.filter(|id| Some(id.as_str()) != before.template_id.as_deref());
    patch.template_id = template_id.map(|id| catalog::TemplateChange::Set(id.into()));
    patch.script = script;
    Ok(patch)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn databases_in_two_places_are_refused_in_the_words_of_each_request() {
        let script = "dbrp \"d\".\"r\"\nstream|from()";
        let dbrps = [Dbrp { db: "x".into(), rp: "y".into() }];
        for twice in ["both implicitly and explicitly", "implicitly and explicitly"] {
            let error = check(script, &BTreeMap::new(), &dbrps, &Functions::new(), twice)
                .err()
                .expect("it is refused");
            assert_eq!(error.to_string(), format!("cannot specify dbrp in {twice}; {DUPLICATE_DBRP_ADVICE}"));
        }
    }
}
