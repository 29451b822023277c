//! Handles the forms for tasks and templates.

use super::form::{Submission, changed_meanwhile, lines};
use super::trial::{choices, unsaved};
use super::{script, start, tasks, variables};
use api::ApiError;
use api::reply::Reply;
use api::task_request::given;
use catalog::{Dbrp, Status, Task, Var};
use console_pages::start::Draft;
use console_pages::task::{Script, TaskEditor};
use console_pages::trial::TrialResult;
use console_pages::url::page;
use engine::{Engine, NewTask, TaskChange, TaskError};
use http::Method;
use offline::library::{TABLE, reads_table};
use std::collections::BTreeMap;

impl Submission {
    pub async fn carry_out(&self) -> Result<Reply, Reply> {
        let path: Vec<&str> = self.request.path.iter().map(String::as_str).collect();
        match path[..] {
            ["tasks", id] => self.change_task(id).await,
            ["templates", id] => self.change_template(id).await,
            ["edit"] => self.create_task().await,
            ["start"] => self.create_first().await,
            _ => Err(Reply::not_found()),
        }
    }

    /// Creates an enabled task. It is checked first, because the API would store a task that cannot start.
    async fn create(&self, id: &str, script: &str, dbrps: &[Dbrp]) -> Result<(), ApiError> {
        let actor = &self.actor;
        let status = Status::Enabled;
        let task = || NewTask {
            id: id.into(),
            script: script.into(),
            dbrps: dbrps.into(),
            status,
            ..NewTask::default()
        };

        actor.authorize(&Method::POST, "/tasks")?;
        actor.check_task(task(), &BTreeMap::new()).await?;
        actor.create_task(task()).await.map(drop)
    }

    /// Creates the library's table of thresholds if a script reads it, as `kapacitor library install` does.
    pub async fn create_table_for(&self, script: &str) -> Result<(), ApiError> {
        let exists = self.server.engine.catalog().tables().contains_key(TABLE);
        if exists || !reads_table(script) {
            return Ok(());
        }
        self.actor.merge_table(TABLE, &Default::default()).await
    }

    /// Creates the task that the rule builder has written.
    async fn create_first(&self) -> Result<Reply, Reply> {
        let id = self.form.get("id").to_owned();
        let script = lines(self.form.get("script"));
        let mut refusal = None;
        let mut tried = None;
        if self.form.get("do") == "try" {
            let task = unsaved(&id, Vec::new(), BTreeMap::new());
            tried = Some(self.try_script(&task, None, &script).await);
        } else {
            let created = async {
                self.create(&id, &script, &[]).await?;
                self.create_table_for(&script).await
            };

            match created.await {
                Ok(()) => {
                    let page = self.request.query.with("made", &id).on(&["start"]);
                    return Ok(Reply::see_other(&page));
                }
                Err(error) => refusal = Some(error.to_string()),
            }
        }

        let draft = Some(Draft { id, script, refusal });
        Ok(start::start(&self.server, &self.request, draft, tried).await?.reply(&self.request))
    }

    async fn create_task(&self) -> Result<Reply, Reply> {
        let id = self.form.get("id");
        let dbrp = self.form.get("dbrp");
        let text = lines(self.form.get("script"));
        let dbrps = match dbrp.split_once('.') {
            Some((db, rp)) => Ok(vec![Dbrp { db: db.into(), rp: rp.into() }]),
            None if dbrp.is_empty() => Ok(Vec::new()),
            None => Err(format!("Include the retention policy of {dbrp}, such as {dbrp}.autogen.")),
        };

        let vars = BTreeMap::new();
        let mut notice = String::new();
        if self.form.get("do") == "try" {
            let tried = match dbrps {
                Ok(dbrps) => self.try_script(&unsaved(id, dbrps, vars.clone()), None, &text).await,
                Err(why) => TrialResult { data: String::new(), outcome: Err(why) },
            };
            let script = script::tried(&self.server.engine, text, Some(&vars)).await?;
            return Ok(self.new_task(script, Some(tried)));
        }

        if self.form.get("do") != "format" {
            let created = async { self.create(id, &text, &dbrps.map_err(ApiError::Invalid)?).await };
            notice = match created.await {
                Ok(()) => return Ok(Reply::see_other(&page(&["tasks", id], &[]))),
                Err(ApiError::Engine(TaskError::NoDbrp)) => "Specify what the task reads: enter telegraf.autogen under \"Database and retention policy\", or begin the script with dbrp \"telegraf\".\"autogen\".".to_owned(),
                Err(error) => error.to_string(),
            };
        }

        let script = script::edited(&self.server.engine, text, Some(&vars), notice).await;
        Ok(self.new_task(script, None))
    }

    /// The editor of a new task, as it was sent.
    fn new_task(&self, script: Script, tried: Option<TrialResult>) -> Reply {
        let id = self.form.get("id").to_owned();
        let dbrp = self.form.get("dbrp").to_owned();
        let trials = choices(&self.server, None);
        let may_change = self.request.may_change;
        tasks::new(TaskEditor { id, dbrp, script, trials, tried, may_change }).reply(&self.request)
    }

    async fn change_task(&self, id: &str) -> Result<Reply, Reply> {
        let here = Reply::see_other(&page(&["tasks", id], &[]));
        let action = self.form.get("do");
        let actor = &self.actor;
        if action == "delete" {
            actor.delete_task(id).await?;
            return Ok(Reply::see_other("/console/tasks"));
        }

        if matches!(action, "enable" | "disable") {
            let status = Some(if action == "enable" { Status::Enabled } else { Status::Disabled });
            return match actor.update_task(id, TaskChange { status, ..TaskChange::default() }).await {
                // The page of the task shows why it does not start.
                Ok(_) | Err(ApiError::Engine(TaskError::Start(_))) => Ok(here),
                Err(error) => Err(error.into()),
            };
        }

        let task = self.server.engine.catalog().task(id).cloned().ok_or(TaskError::NoTask)?;
        self.edit_task(&task, action).await
    }

    /// Saves, tries or formats the script and the variables of a task.
    async fn edit_task(&self, task: &Task, action: &str) -> Result<Reply, Reply> {
        let engine = &self.server.engine;
        let text = self.form.all("script").next().map_or_else(|| task.script.clone(), lines);
        let changed = engine.check_script(|| variables::apply(task, &text, &self.form)).await?;
        let mut tried = None;

        let script = match action {
            "try" => {
                tried = Some(match changed {
                    Ok(changed) => self.try_script(&changed, Some(task), &changed.script).await,
                    Err(why) => TrialResult { data: String::new(), outcome: Err(why) },
                });
                script::tried(engine, text, Some(&task.vars)).await?
            }
            "format" => script::edited(engine, text, Some(&task.vars), String::new()).await,
            _ => match self.save_task(task, changed).await {
                Ok(()) => {
                    // The page confirms it in this section.
                    let section = if variables::of(task, &text).is_empty() { "#edit" } else { "#variables" };
                    return Ok(Reply::see_other(
                        &(page(&["tasks", &task.id], &[("saved", "yes")]) + section),
                    ));
                }
                Err(notice) => script::edited(engine, text, Some(&task.vars), notice).await,
            },
        };
        let unsaved = tasks::UnsavedEdit { script, form: self.form.clone(), tried };
        Ok(tasks::task(&self.server, &self.request, &task.id, Some(unsaved)).await?.reply(&self.request))
    }

    /// The error is a notice for the reader.
    async fn save_task(&self, task: &Task, changed: Result<Task, String>) -> Result<(), String> {
        if self.form.get("modified") != task.modified.to_string() {
            return Err(changed_meanwhile("task"));
        }

        let Task { script, vars, .. } = changed.map_err(|why| format!("Not saved: {why}"))?;
        let vars = Some(vars).filter(|vars| *vars != task.vars);
        let change = TaskChange { script: given(script), vars, ..TaskChange::default() };
        self.actor.update_task(&task.id, change).await.map_err(|refusal| format!("Not saved: {refusal}"))?;

        if task.status == Status::Disabled {
            return Ok(());
        }

        // As in Kapacitor, a task continues with its old script until it is reloaded.
        let reloaded = self.actor.reload_task(&task.id, false).await;
        reloaded.map(drop).map_err(|refusal| format!("Saved, but the task is not running: {refusal}"))
    }
}

/// Checks a script for the editor. See [`script::check`].
pub async fn check(
    engine: &Engine,
    vars: Option<&BTreeMap<String, Var>>,
    text: &str,
) -> Result<Reply, Reply> {
    Ok(engine.check_script(|| Reply::compact(&script::check(engine, text, vars).json(text))).await?)
}
