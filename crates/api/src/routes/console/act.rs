//! Carries out what the forms for tasks and templates ask for.

use super::form::{Sent, changed_meanwhile, lines};
use super::trial::{choices, unsaved};
use super::{script, start, tasks};
use crate::guard::may_call;
use crate::json::compact;
use crate::reply::{Content, Reply};
use crate::routes::{tables as api_tables, tasks as api_tasks};
use crate::task_request::Request as Definition;
use catalog::{Dbrp, Status, Var};
use console::start::Draft;
use console::task::{New, Script};
use console::trial::Tried;
use console::url::page;
use engine::Engine;
use http::{Method, StatusCode};
use offline::library::{TABLE, reads_table};
use serde_json::{Value, json};
use std::collections::BTreeMap;

impl Sent {
    pub async fn carry_out(&self) -> Result<Reply, Reply> {
        let path: Vec<&str> = self.asked.path.iter().map(String::as_str).collect();
        match path[..] {
            ["tasks", id] => self.change_task(id).await,
            ["templates", id] => self.change_template(id).await,
            ["edit"] => self.create_task().await,
            ["start"] => self.create_first().await,
            _ => Err(Reply::not_found()),
        }
    }

    /// Creates a task that runs. If it could not, nothing is made: the API would keep it with its error.
    async fn create(&self, task: Value) -> Result<(), Reply> {
        let path = "/kapacitor/v1/tasks";
        may_call(&self.server, self.asked.user.as_deref(), &Method::POST, path)?;
        let definition = Definition::read(&task)?.into_new();
        let checked = self.server.engine.check_task(definition, &BTreeMap::new()).await;
        checked.map_err(|error| api_tasks::failed(&error))?;
        self.ask(Method::POST, path, task, api_tasks::create).await
    }

    async fn delete(&self, id: &str) -> Result<Reply, Reply> {
        let path = format!("/kapacitor/v1/tasks/{id}");
        self.ask(Method::DELETE, &path, Value::Null, api_tasks::delete).await?;
        Ok(Reply::see_other("/console/tasks"))
    }

    async fn change(&self, id: &str, change: Value) -> Result<(), Reply> {
        let path = format!("/kapacitor/v1/tasks/{id}");
        self.ask(Method::PATCH, &path, change, api_tasks::update).await
    }

    async fn reload(&self, id: &str) -> Result<(), Reply> {
        let path = format!("/kapacitor/v1/tasks/{id}/reload");
        self.ask(Method::POST, &path, Value::Null, api_tasks::reload).await
    }

    /// Creates the library's table of thresholds if a script reads it, as `kapacitor library install` does.
    async fn create_table_for(&self, script: &str) -> Result<(), Reply> {
        let exists = self.server.engine.catalog().tables().contains_key(TABLE);
        if exists || !reads_table(script) {
            return Ok(());
        }
        let path = format!("/kapacitor/v1/tables/{TABLE}");
        self.ask(Method::PATCH, &path, json!({"rows": {}}), api_tables::update).await
    }

    /// Creates the task that the rule builder has written.
    async fn create_first(&self) -> Result<Reply, Reply> {
        let (id, script) = (self.form.get("id").to_owned(), lines(self.form.get("script")));
        let (mut refusal, mut tried) = (None, None);
        if self.form.get("do") == "try" {
            let task = unsaved(&id, Vec::new(), BTreeMap::new());
            tried = Some(self.try_script(&task, None, &script).await);
        } else {
            let created = async {
                self.create(json!({"id": id, "script": script, "status": "enabled"})).await?;
                self.create_table_for(&script).await
            };
            match created.await {
                Ok(()) => {
                    let page = self.asked.query.with("made", &id).on(&["start"]);
                    return Ok(Reply::see_other(&page));
                }
                Err(error) => refusal = Some(error.error_text()),
            }
        }
        let draft = Some(Draft { id, script, refusal });
        Ok(start::start(&self.server, &self.asked, draft, tried).await?.reply(&self.asked))
    }

    async fn create_task(&self) -> Result<Reply, Reply> {
        let (id, dbrp) = (self.form.get("id"), self.form.get("dbrp"));
        let text = lines(self.form.get("script"));
        let dbrps = match dbrp.split_once('.') {
            Some((db, rp)) => Ok(vec![Dbrp { db: db.into(), rp: rp.into() }]),
            None if dbrp.is_empty() => Ok(Vec::new()),
            None => Err(format!("Include the retention policy of {dbrp}, such as {dbrp}.autogen.")),
        };
        let (vars, mut notice) = (BTreeMap::new(), String::new());
        if self.form.get("do") == "try" {
            let tried = match dbrps {
                Ok(dbrps) => self.try_script(&unsaved(id, dbrps, vars.clone()), None, &text).await,
                Err(why) => Tried { data: String::new(), outcome: Err(why) },
            };
            let script = script::tried(&self.server.engine, text, Some(&vars)).await?;
            return Ok(self.new_task(script, Some(tried)));
        }
        if self.form.get("do") != "format" {
            let made = match dbrps {
                Ok(dbrps) => {
                    let task = json!({"id": id, "script": text, "dbrps": dbrps, "status": "enabled"});
                    self.create(task).await.map_err(|refusal| refusal.error_text())
                }
                Err(why) => Err(why),
            };
            match made {
                Ok(()) => return Ok(Reply::see_other(&page(&["tasks", id], &[]))),
                Err(why) => notice = why,
            }
            if notice.starts_with("must specify dbrp") {
                notice = "Specify what the task reads: enter telegraf.autogen under \"Database and retention policy\", or begin the script with dbrp \"telegraf\".\"autogen\".".to_owned();
            }
        }
        let script = script::edited(&self.server.engine, text, Some(&vars), notice).await;
        Ok(self.new_task(script, None))
    }

    /// The editor of a new task, as it was sent.
    fn new_task(&self, script: Script, tried: Option<Tried>) -> Reply {
        let (id, dbrp) = (self.form.get("id").to_owned(), self.form.get("dbrp").to_owned());
        let trials = choices(&self.server, None);
        let may_change = self.asked.may_change;
        tasks::new(New { id, dbrp, script, trials, tried, may_change }).reply(&self.asked)
    }

    async fn change_task(&self, id: &str) -> Result<Reply, Reply> {
        let here = Reply::see_other(&page(&["tasks", id], &[]));
        let saved = || Reply::see_other(&(page(&["tasks", id], &[("saved", "yes")]) + "#edit"));
        let action = self.form.get("do");
        if action == "delete" {
            return self.delete(id).await;
        }
        if let Some(status) =
            [("enable", "enabled"), ("disable", "disabled")].iter().find(|(name, _)| *name == action)
        {
            // The page of the task says why it does not start.
            let changed = self.change(id, json!({"status": status.1})).await;
            return changed.map(|()| here.clone()).or_else(|refusal| match refusal.status {
                StatusCode::INTERNAL_SERVER_ERROR => Ok(here),
                _ => Err(refusal),
            });
        }
        let task = self.server.engine.catalog().task(id).cloned().ok_or_else(api_tasks::no_task)?;
        let text = lines(self.form.get("script"));
        if action == "try" {
            let tried = self.try_script(&task, Some(&task.script), &text).await;
            let sent = script::tried(&self.server.engine, text, Some(&task.vars)).await?;
            let page = tasks::task(&self.server, &self.asked, id, Some(sent), Some(tried)).await?;
            return Ok(page.reply(&self.asked));
        }
        let mut notice = String::new();
        if action != "format" && self.form.get("modified") != task.modified.to_string() {
            notice = changed_meanwhile("task");
        } else if action != "format" {
            match self.change(id, json!({"script": text})).await {
                Ok(()) if task.status == Status::Disabled => return Ok(saved()),
                // As in Kapacitor, a task goes on with its old script until it is reloaded.
                Ok(()) => match self.reload(id).await {
                    Ok(()) => return Ok(saved()),
                    Err(refusal) => {
                        notice = format!("Saved, but the task is not running: {}", refusal.error_text())
                    }
                },
                Err(refusal) => notice = format!("Not saved: {}", refusal.error_text()),
            }
        }
        let edited = script::edited(&self.server.engine, text, Some(&task.vars), notice).await;
        Ok(tasks::task(&self.server, &self.asked, id, Some(edited), None).await?.reply(&self.asked))
    }
}

/// Checks a script for the editor. See [`script::check`].
pub async fn check(
    engine: &Engine,
    vars: Option<&BTreeMap<String, Var>>,
    text: &str,
) -> Result<Reply, Reply> {
    let checked = engine.check_script(|| compact(&script::check(engine, text, vars).json(text))).await;
    Ok(Reply::new(StatusCode::OK, Content::Json, checked.map_err(|error| api_tasks::failed(&error))?))
}
