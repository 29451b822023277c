//! Applies the rule of [`crate::host_access`] to each kind of request. Definitions also get the check of
//! [`super::secrets`] here, whoever sends them.

use super::Actor;
use crate::error::ApiError;
use crate::handler_request::specs;
use crate::host_access::{self, HostUse, uses};
use alert_types::HandlerSpec;
use catalog::{Rejection, Task, Var};
use config::Config;
use engine::definition::{compile_script, compile_template};
use engine::{NewTask, TaskChange, TaskError};
use pipeline::nodes::udf::data::Functions;
use routing::secret_files;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

type Vars = BTreeMap<String, Var>;

/// The script of a task with its variables, or that of a template.
#[derive(Clone, Copy)]
pub(super) struct Script<'s> {
    pub text: &'s str,
    /// `None` for a template.
    pub vars: Option<&'s Vars>,
}

impl<'s> Script<'s> {
    fn of_task(task: &'s Task) -> Script<'s> {
        Script { text: &task.script, vars: Some(&task.vars) }
    }

    fn of_template(text: &'s str) -> Script<'s> {
        Script { text, vars: None }
    }

    fn uses(self, functions: &Functions, server: &pipeline::Server) -> Result<Vec<HostUse>, TaskError> {
        let (_, compiled) = match self.vars {
            Some(vars) => compile_script(self.text, vars, functions)?,
            None => compile_template(self.text, functions)?,
        };
        Ok(uses::of_graph(&compiled.graph, server))
    }
}

impl Actor {
    fn admit(&self, wanted: Vec<HostUse>, stored: impl FnOnce() -> Vec<HostUse>) -> Result<(), ApiError> {
        host_access::check(&self.locality, &self.server.settings.auth.allowed, wanted, stored)
    }

    /// Checks the uses of a script for which `takes_effect` holds. A script that does not compile is refused with its error,
    /// because its uses are unknown.
    async fn admit_script(
        &self,
        script: Script<'_>,
        stored: &[Script<'_>],
        takes_effect: fn(&HostUse) -> bool,
    ) -> Result<(), ApiError> {
        // The engine refuses an empty script in words of its own.
        if !self.locality.is_remote() || script.text.is_empty() {
            return Ok(());
        }

        let engine = self.engine();
        let _permit = engine.begin_change().await?;
        let functions = engine.functions_for(script.text).await;
        let server = engine.server();
        let admit = || {
            let mut wanted = script.uses(&functions, &server)?;
            wanted.retain(takes_effect);
            let uses_of = |stored: &Script<'_>| stored.uses(&functions, &server).unwrap_or_default();
            self.admit(wanted, || stored.iter().flat_map(uses_of).collect())
        };
        engine.compile(admit).await
    }

    async fn admit_definition(&self, script: Script<'_>, stored: Option<Script<'_>>) -> Result<(), ApiError> {
        self.admit_script(script, stored.as_slice(), |_| true).await?;
        self.admit_script_secrets(script, stored).await
    }

    /// Whether scripts need any check. Without one, they cost no work here.
    fn checks_scripts(&self) -> bool {
        self.locality.is_remote() || self.engine().lends_secrets()
    }

    pub(super) fn template_script(&self, id: &str) -> Result<String, TaskError> {
        let script = self.engine().catalog().template(id).map(|template| template.script.clone());
        script.ok_or_else(|| TaskError::invalid(Rejection::NoTemplate(id.to_owned())))
    }

    /// Gives the task the script of its template, so that the engine refuses it if the template changes after this check.
    pub(super) async fn admit_task(&self, new: &mut NewTask, stored: Option<&Task>) -> Result<(), ApiError> {
        if !self.checks_scripts() {
            return Ok(());
        }

        if let Some(template) = &new.template_id
            && new.script.is_empty()
        {
            new.script = self.template_script(template)?;
        }
        let script = Script { text: &new.script, vars: Some(&new.vars) };
        self.admit_definition(script, stored.map(Script::of_task)).await
    }

    /// Completes the change with the script and the variables that were checked. Otherwise one request could change the
    /// script and a concurrent one the variables, to a pair that neither has checked.
    pub(super) async fn admit_task_change(&self, id: &str, change: &mut TaskChange) -> Result<(), ApiError> {
        if !self.checks_scripts() || !change.redefines() {
            return Ok(());
        }

        let stored = self.engine().stored_task(id)?;
        let given = change.script.take().filter(|script| !script.is_empty());
        let text = match (given, change.template_id.as_deref().or(stored.template_id.as_deref())) {
            (Some(given), _) => given,
            (None, Some(template)) => self.template_script(template)?,
            (None, None) => stored.script.clone(),
        };
        let vars = change.vars.take().unwrap_or_else(|| stored.vars.clone());

        let script = Script { text: &text, vars: Some(&vars) };
        self.admit_definition(script, Some(Script::of_task(&stored))).await?;
        change.script = Some(text);
        change.vars = Some(vars);
        Ok(())
    }

    /// Checks a script as that of a new template.
    pub(super) async fn admit_new_template(&self, text: &str) -> Result<(), ApiError> {
        self.admit_definition(Script::of_template(text), None).await
    }

    /// Checks the script that a template is to get, also with the variables of each of its tasks but those in `changing`.
    /// Returns the tasks that were checked, or `None` if the client needs no check.
    pub(super) async fn admit_template(
        &self,
        id: &str,
        text: &str,
        changing: &[String],
    ) -> Result<Option<Vec<Arc<Task>>>, ApiError> {
        if !self.checks_scripts() {
            return Ok(None);
        }

        let stored = self.template_script(id).ok();
        self.admit_definition(Script::of_template(text), stored.as_deref().map(Script::of_template)).await?;

        let mut tasks: Vec<Arc<Task>> = self.engine().catalog().tasks_of_template(id).cloned().collect();
        tasks.retain(|task| !changing.iter().any(|id| **id == *task.id));
        let mut checked = Vec::new();
        for task in tasks {
            let script = Script { text, vars: Some(&task.vars) };
            match self.admit_definition(script, Some(Script::of_task(&task))).await {
                Ok(()) => checked.push(task),
                // The engine explains which task does not compile with the script.
                Err(ApiError::Engine(TaskError::Script { .. } | TaskError::Invalid(_))) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(Some(checked))
    }

    /// Checks a script that the console tries. A trial reads files, but notifies nobody. `id` is the task or template that is
    /// being edited.
    pub async fn admit_trial(&self, id: &str, text: &str, vars: &Vars) -> Result<(), ApiError> {
        let task = self.engine().stored_task(id).ok();
        let template = self.template_script(id).ok();
        let stored = [task.as_deref().map(Script::of_task), template.as_deref().map(Script::of_template)];
        let stored: Vec<Script<'_>> = stored.into_iter().flatten().collect();
        self.admit_script(Script { text, vars: Some(vars) }, &stored, HostUse::is_read).await
    }

    /// Checks a replay that executes the handlers of a stored task.
    pub(crate) async fn admit_executing_replay(&self, task: &Task) -> Result<(), ApiError> {
        self.admit_script(Script::of_task(task), &[], |wanted| !wanted.is_read()).await
    }

    /// Checks a new handler, or a test of a stored one.
    pub fn admit_handler(&self, spec: &HandlerSpec) -> Result<(), ApiError> {
        self.admit(uses::of_handler(&spec.kind, &spec.options), Vec::new)
    }

    /// Checks a handler that replaces the handler `id` of a topic.
    pub(crate) fn admit_handler_change(
        &self,
        topic: &str,
        id: &str,
        spec: &HandlerSpec,
    ) -> Result<(), ApiError> {
        let stored = specs(&self.engine().catalog(), topic).find(|stored| *stored.id == *id).cloned();
        self.admit(uses::of_handler(&spec.kind, &spec.options), || {
            stored.iter().flat_map(|stored| uses::of_handler(&stored.kind, &stored.options)).collect()
        })?;
        self.admit_handler_secrets(spec, stored)
    }

    /// Also removes the files of secrets that the client may not have the server read. The tree has their content, so they are no
    /// reason to refuse it.
    pub(crate) fn admit_routes(&self, document: &mut Value) -> Result<(), ApiError> {
        let stored = self.engine().catalog().routes().cloned();
        let stored = stored.as_ref().map_or(&Value::Null, |routes| &routes.document);
        self.admit(uses::of_routes(document), || uses::of_routes(stored))?;

        let stored_files =
            || secret_files::of(stored).values().map(|path| uses::of_secret_file(path)).collect();
        let denies_files = self.engine().deliverer.is_disabled("sideload");
        let mut files = secret_files::take(document);
        files.retain(|_, path| {
            if denies_files {
                return self.server.settings.auth.allowed.may_read(Path::new(path));
            }
            self.admit(vec![uses::of_secret_file(path)], stored_files).is_ok()
        });
        secret_files::put(document, files);
        Ok(())
    }

    /// `current` is the configuration with its overrides.
    pub(super) fn admit_config_change(
        &self,
        current: &Config,
        section: &str,
        element: Option<&str>,
        change: &config::Change,
    ) -> Result<(), ApiError> {
        let uses_of = |options: &Option<BTreeMap<String, Value>>| {
            uses::of_settings(
                section,
                options.iter().flatten().map(|(option, value)| (option.as_str(), value)),
            )
        };

        self.admit(uses_of(&change.add), Vec::new)?;
        self.admit(uses_of(&change.set), || {
            let elements = current.shown().remove(section).unwrap_or_default();
            let stored = elements.iter().filter(|stored| Some(stored.name.as_str()) == element);
            let options = stored.flat_map(|stored| &stored.options);
            uses::of_settings(section, options.map(|(option, value)| (*option, value)))
        })
    }

    pub(crate) fn admit_backup(&self) -> Result<(), ApiError> {
        self.admit(vec![HostUse::Backup], Vec::new)
    }
}
