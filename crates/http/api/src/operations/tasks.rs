//! Changes of tasks, templates and rule files.

use super::Actor;
use crate::error::ApiError;
use crate::task_request::given;
use api_types::NewTemplate;
use catalog::{Task, Template};
use engine::{Engine, NewTask, ReloadSummary, TaskChange, TaskError, TemplateEdit};
use http::Method;
use model::Name;
use prometheus_rules::RuleFile;
use std::collections::BTreeMap;
use std::sync::Arc;

impl Actor {
    pub async fn create_task(&self, mut new: NewTask) -> Result<Arc<Task>, ApiError> {
        self.authorize(&Method::POST, "/tasks")?;
        self.admit_task(&mut new, None).await?;
        let actor = self.clone();
        self.detached(async move { actor.engine().create_task(new).await }).await
    }

    /// Checks a task without defining it, and returns its warnings. `templates` has the scripts of templates that are about
    /// to change. The check reads the task's sources.
    pub async fn check_task(
        &self,
        mut new: NewTask,
        templates: &BTreeMap<String, String>,
    ) -> Result<Vec<String>, ApiError> {
        if let Some(template) = &new.template_id {
            new.script = match templates.get(template) {
                Some(script) => script.clone(),
                None => self.template_script(template)?,
            };
        }

        let stored = self.engine().stored_task(&new.id).ok();
        self.admit_task(&mut new, stored.as_deref()).await?;

        // The engine gets the script that was admitted, even if the template has changed since.
        let template = new.template_id.clone().map(|id| (id, new.script.clone()));
        Ok(self.engine().check_task(new, &template.into_iter().collect()).await?)
    }

    pub async fn update_task(&self, id: &str, mut change: TaskChange) -> Result<Arc<Task>, ApiError> {
        self.authorize(&Method::PATCH, &format!("/tasks/{id}"))?;
        let exists = |id: &str| self.engine().catalog().task(id).is_some();
        if !exists(id) {
            return Err(ApiError::NotFound("task does not exist, cannot update".to_owned()));
        }

        if change.id.as_deref().is_some_and(|new| new != id && exists(new)) {
            return Err(ApiError::invalid(
                "failed to create new task during ID change: object already exists",
            ));
        }

        self.admit_task_change(id, &mut change).await?;
        let actor = self.clone();
        let id = id.to_owned();
        self.detached(async move { actor.engine().update_task(&id, change).await }).await
    }

    /// Restarts a task with its current definition. Without `reset`, unchanged nodes keep their state.
    pub async fn reload_task(&self, id: &str, reset: bool) -> Result<ReloadSummary, ApiError> {
        self.authorize(&Method::POST, &format!("/tasks/{id}/reload"))?;
        let actor = self.clone();
        let id = id.to_owned();
        self.detached(async move { actor.engine().reload_task(&id, reset).await }).await
    }

    pub async fn delete_task(&self, id: &str) -> Result<(), ApiError> {
        self.authorize(&Method::DELETE, &format!("/tasks/{id}"))?;
        let actor = self.clone();
        let id = id.to_owned();
        self.detached(async move { actor.engine().delete_task(&id).await }).await
    }

    pub async fn set_rule_file(&self, name: String, file: RuleFile) -> Result<(), ApiError> {
        self.authorize(&Method::PUT, &format!("/rules/{name}"))?;
        let actor = self.clone();
        self.detached(async move { actor.engine().set_rule_file(&name, file).await }).await
    }

    pub async fn delete_rule_file(&self, name: String) -> Result<(), ApiError> {
        self.authorize(&Method::DELETE, &format!("/rules/{name}"))?;
        let actor = self.clone();
        self.detached(async move { actor.engine().delete_rule_file(&name).await }).await
    }

    pub async fn create_template(
        &self,
        NewTemplate { id, script }: NewTemplate,
    ) -> Result<Arc<Template>, ApiError> {
        self.authorize(&Method::POST, "/templates")?;
        self.admit_new_template(&script).await?;
        let actor = self.clone();
        self.detached(async move { actor.engine().create_template(id, script).await }).await
    }

    /// Checks a template without defining it, with its tasks but those in `changing`.
    pub(crate) async fn check_template(
        &self,
        id: &str,
        script: &str,
        changing: &[String],
    ) -> Result<(), ApiError> {
        self.admit_template(id, script, changing).await?;
        Ok(self.engine().check_template(id, script, changing).await?)
    }

    /// Also returns the tasks that were reloaded.
    pub async fn update_template(
        &self,
        id: &str,
        change: NewTemplate,
    ) -> Result<(Arc<Template>, Vec<(Name, ReloadSummary)>), ApiError> {
        self.authorize(&Method::PATCH, &format!("/templates/{id}"))?;
        let exists = |id: &str| self.engine().catalog().template(id).is_some();
        if !exists(id) {
            return Err(ApiError::NotFound("template does not exist, cannot update".to_owned()));
        }

        if change.id != id && exists(&change.id) {
            return Err(ApiError::invalid(
                "failed to create new template for ID change: template already exists",
            ));
        }

        let script = given(change.script);
        let checked = match &script {
            Some(script) => self.admit_template(id, script, &[]).await?,
            None => None,
        };

        let edit = TemplateEdit { new_id: given(change.id), script, checked, ..TemplateEdit::default() };
        let actor = self.clone();
        let id = id.to_owned();
        self.detached(async move { actor.engine().update_template(&id, edit).await }).await
    }

    async fn detached<T: Send + 'static>(
        &self,
        change: impl Future<Output = Result<T, TaskError>> + Send + 'static,
    ) -> Result<T, ApiError> {
        Ok(detached(self.engine(), change).await?)
    }
}

/// Waits for a permit, then runs a change to completion even if the client disconnects.
pub(crate) async fn detached<T: Send + 'static>(
    engine: &Engine,
    change: impl Future<Output = Result<T, TaskError>> + Send + 'static,
) -> Result<T, TaskError> {
    let permit = engine.begin_change().await?;
    let change = async move {
        let _permit = permit;
        change.await
    };
    let panicked =
        |_| Err(TaskError::Unavailable("the change failed: the server's log has the details".into()));
    tokio::spawn(change).await.unwrap_or_else(panicked)
}
