//! Templates: scripts that tasks share. A change of a template changes all of its tasks, or nothing.

use super::ReloadSummary;
use super::change::{ScriptInfo, require_script};
use super::previous_run::{PreviousRun, not_started};
use crate::engine::Engine;
use crate::error::TaskError;
use catalog::{
    Command, Dbrp, Rejection, Status, TaskKind, TaskPatch, TaskStart, Template, TemplateTask, TemplateUpdate,
    Var, task_bytes,
};
use member::wire::SettleStage;
use model::Name;
use pipeline::nodes::udf::data::Functions;
use pipeline::reload::kept_nodes;
use pipeline::task::Task;
use shard::definition::{compile_script, compile_template};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A running task before and after it gets a new script.
struct Restart {
    /// `None` if it did not run.
    before: Option<Arc<Task>>,
    now: Arc<Task>,
}

/// A change of a template.
#[derive(Default)]
pub struct TemplateEdit {
    pub new_id: Option<String>,
    pub script: Option<String>,
    /// These tasks get their variables together with the new script, so the old script need not work with them, nor the new
    /// one with the old variables.
    pub vars: BTreeMap<String, BTreeMap<String, Var>>,
    /// The tasks with which the caller has checked the script. The change fails if the template has gained a task since, or
    /// a task has other variables.
    pub checked: Option<Vec<Arc<catalog::Task>>>,
}

impl Engine {
    /// Defines a template. If the id is empty, the server generates one.
    pub async fn create_template(&self, id: String, script: String) -> Result<Arc<Template>, TaskError> {
        let id = if id.is_empty() { uuid::Uuid::new_v4().to_string() } else { id };
        check_id(&id)?;
        if self.catalog().template(&id).is_some() {
            return Err(TaskError::Invalid(Rejection::TemplateExists(id).to_string()));
        }

        let functions = self.functions_for(&script).await;
        let ScriptInfo { kind, .. } = self.try_compile(|| check(&script, &functions)).await??;
        let _guard = self.changing.lock().await;
        self.check_task_memory(0, script.len())?;

        let template = template(&id, kind, script);
        let command = Command::CreateTemplate { template, now: shard::clock::wall() };
        self.propose(command).await?;
        self.stored_template(&id)
    }

    /// Checks a template without storing it, and its tasks that are not about to change, too.
    pub async fn check_template(&self, id: &str, script: &str, changing: &[String]) -> Result<(), TaskError> {
        check_id(id)?;
        let _check = self.begin_check().await?;
        let functions = self.functions_for(script).await;
        let ScriptInfo { dbrps, .. } = self.compile(|| check(script, &functions)).await?;

        let tasks: Vec<Arc<catalog::Task>> = self.catalog().tasks_of_template(id).cloned().collect();
        for task in tasks.iter().filter(|task| !changing.iter().any(|id| **id == *task.id)) {
            let adapted = self.adapt(task, script, &dbrps).await;
            adapted.map_err(|error| cannot_follow(&task.id, &error))?;
        }
        Ok(())
    }

    /// Changes the id or the script of a template. Its tasks get the new script, and running ones are reloaded. If one of
    /// them cannot be, nothing changes. Also returns the reloaded tasks.
    pub async fn update_template(
        &self,
        id: &str,
        TemplateEdit { new_id, script, vars, checked }: TemplateEdit,
    ) -> Result<(Arc<Template>, Vec<(Name, ReloadSummary)>), TaskError> {
        self.ready().await.map_err(TaskError::unavailable)?;
        let _guard = self.changing.lock().await;
        self.wait_for_runs().await?;

        let before = self.stored_template(id)?;
        let new_id = new_id.unwrap_or_else(|| id.to_owned());
        check_id(&new_id)?;

        let script = script.unwrap_or_else(|| before.script.clone());
        let functions = self.functions_for(&script).await;
        let ScriptInfo { kind, dbrps } = self.try_compile(|| check(&script, &functions)).await??;
        let stored: Vec<Arc<catalog::Task>> = self.catalog().tasks_of_template(id).cloned().collect();
        let scripts = 1 + stored.len();
        let new_vars = |task: &catalog::Task| vars.get(&*task.id).filter(|vars| **vars != task.vars);
        let mut bytes_before = before.script.len() * scripts;
        let mut bytes = script.len() * scripts;

        for task in &stored {
            bytes_before += task_bytes("", &task.vars, &[]);
            bytes += task_bytes("", new_vars(task).unwrap_or(&task.vars), &[]);
        }

        self.check_task_memory(bytes_before, bytes)?;
        let mut tasks = Vec::new();
        let mut restarts = Vec::new();
        for task in &stored {
            let mut start = None;
            if script != before.script {
                let vars = new_vars(task).unwrap_or(&task.vars).clone();
                let adapted = self.adapt(&catalog::Task { vars, ..(**task).clone() }, &script, &dbrps).await;
                if let Some((restart, prepared)) = adapted.map_err(|error| cannot_follow(&task.id, &error))? {
                    restarts.push(restart);
                    start = Some(prepared);
                }
            }

            tasks.push(TemplateTask { id: task.id.clone(), modified: task.modified, start });
        }

        if let Some(checked) = &checked
            && script != before.script
        {
            require_checked(&stored, checked)?;
        }

        self.reject_cycles(restarts.iter().map(|restart| &restart.now))?;
        self.check_running(restarts.iter().map(|restart| &restart.now))?;
        for rules in restarts.iter().filter_map(|restart| restart.now.rule_group()) {
            self.check_group(&rules.task)?;
        }
        self.check_disk_space()?;

        let template = template(&new_id, kind, script);
        let update = TemplateUpdate { id: id.into(), modified: before.modified, template, dbrps, tasks };
        let command = Command::UpdateTemplate { update, now: shard::clock::wall() };
        let index = self.propose(command).await?.index;

        // The runs have the new variables already.
        for (task, vars) in stored.iter().filter_map(|task| Some((task, new_vars(task)?))) {
            let patch = TaskPatch { vars: Some(vars.clone()), ..TaskPatch::default() };
            self.propose(Command::UpdateTask { id: task.id.clone(), patch, now: shard::clock::wall() })
                .await?;
        }

        self.membership.settle(index, SettleStage::InForce).await;
        let mut reloaded = Vec::new();
        for Restart { before, now } in restarts {
            let kept = before
                .as_ref()
                .map_or_else(|| vec![None; now.names.len()], |before| kept_nodes(before, &now));
            reloaded.push((now.id.clone(), ReloadSummary::of(&now, &kept)));

            if let Some(before) = before {
                self.leave_topics(&before, &now);
            }

            if let Err(error) = self.break_cycle(&now).await {
                let id = now.id.clone();
                let error = error.to_string();
                self.propose(Command::SetTaskError { id, error }).await?;
            }
        }

        Ok((self.stored_template(&new_id)?, reloaded))
    }

    /// Checks a task with the new script of its template. Prepares its start, unless it is disabled.
    async fn adapt(
        &self,
        task: &catalog::Task,
        script: &str,
        dbrps: &[Dbrp],
    ) -> Result<Option<(Restart, TaskStart)>, TaskError> {
        if task.status == Status::Disabled {
            let functions = self.functions();
            let compiled = self.compile(|| compile_script(script, &task.vars, &functions)).await;
            return compiled.map(|_| None).map_err(not_started);
        }

        let mut task = catalog::Task { script: script.to_owned(), ..task.clone() };
        if !dbrps.is_empty() {
            task.dbrps = dbrps.to_vec();
        }

        let before = self.running(&task.id);
        let continued = before.as_deref().map_or(PreviousRun::Nothing, PreviousRun::Defined);
        let (now, start) = self.prepare(&task, continued).await?;
        Ok(Some((Restart { before, now }, start)))
    }

    /// Deletes a template; one that does not exist is no error. Its tasks keep its script.
    pub async fn delete_template(&self, id: &str) -> Result<(), TaskError> {
        let _guard = self.changing.lock().await;
        self.propose(Command::DeleteTemplate { id: id.into() }).await.map(drop)
    }

    fn stored_template(&self, id: &str) -> Result<Arc<Template>, TaskError> {
        self.catalog().template(id).cloned().ok_or(TaskError::NoTemplate)
    }
}

fn template(id: &str, kind: TaskKind, script: String) -> Template {
    Template { id: id.into(), kind, script, created: 0, modified: 0 }
}

fn check(script: &str, functions: &Functions) -> Result<ScriptInfo, TaskError> {
    require_script(script)?;
    Ok(ScriptInfo::of(compile_template(script, functions)?))
}

fn require_checked(tasks: &[Arc<catalog::Task>], checked: &[Arc<catalog::Task>]) -> Result<(), TaskError> {
    let checked: BTreeMap<&Name, _> = checked.iter().map(|task| (&task.id, &task.vars)).collect();
    match tasks.iter().find(|task| checked.get(&task.id) != Some(&&task.vars)) {
        Some(task) => {
            Err(TaskError::Unavailable(format!("task {} has changed meanwhile: try again", task.id)))
        }
        None => Ok(()),
    }
}

fn check_id(id: &str) -> Result<(), TaskError> {
    alert_types::check_new_name(id).map_err(TaskError::invalid)
}

fn cannot_follow(task: &str, error: &TaskError) -> TaskError {
    let error = error.to_string();
    let error = error.trim_end_matches('.');
    TaskError::Start(format!(
        "error reloading associated task {task}: {error}; nothing was changed: adapt the task to the new \
         script first, or give it another template"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{NewTask, Options};
    use std::assert_matches;
    use std::time::Duration;
    use store::DataDir;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_task_that_starts_while_its_template_changes_gets_the_new_script() {
        let dir = tempfile::tempdir().unwrap();
        let data_dir = DataDir::open(dir.path()).unwrap();
        let engine =
            tokio::task::block_in_place(|| Engine::open(Options::new(dir.path()), data_dir)).unwrap();
        let script = |end: &str| format!("dbrp \"db\".\"rp\"\nstream|from()|{end}");
        engine.create_template("t".into(), script("log()")).await.unwrap();

        let template_id = Some("t".into());
        let status = Status::Enabled;
        let new = NewTask { id: "a".into(), template_id, status, ..NewTask::default() };

        // Another member has read this, and starts it after the change.
        let before = engine.create_task(new).await.unwrap();
        engine
            .update_template("t", TemplateEdit { script: Some(script("httpOut('n')")), ..Default::default() })
            .await
            .unwrap();
        engine.start_task(&before, PreviousRun::Nothing).await.unwrap();
        assert!(engine.endpoint("a", "n").await.is_some());
        engine.stop(Duration::from_secs(20)).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_checked_update_fails_if_the_template_has_gained_a_task() {
        let dir = tempfile::tempdir().unwrap();
        let data_dir = DataDir::open(dir.path()).unwrap();
        let engine =
            tokio::task::block_in_place(|| Engine::open(Options::new(dir.path()), data_dir)).unwrap();
        let script = |end: &str| format!("dbrp \"db\".\"rp\"\nstream|from()|{end}");
        engine.create_template("t".into(), script("log()")).await.unwrap();
        let new = NewTask { id: "a".into(), template_id: Some("t".into()), ..NewTask::default() };
        let task = engine.create_task(new).await.unwrap();

        let edit = |checked| TemplateEdit {
            script: Some(script("httpOut('n')")),
            checked: Some(checked),
            ..Default::default()
        };
        let refused = engine.update_template("t", edit(Vec::new())).await;
        assert_matches!(refused, Err(TaskError::Unavailable(_)));
        engine.update_template("t", edit(vec![task])).await.unwrap();
        engine.stop(Duration::from_secs(20)).await;
    }
}
