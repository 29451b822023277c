//! POST /check: validates templates, tasks and handlers without defining them, and returns their errors and warnings. The
//! definitions may depend on each other. It also compares settings with the configuration.

use super::topics::handlers;
use crate::call::Call;
use crate::error::ApiError;
use crate::go_json::{self, member, text};
use crate::handler_request;
use crate::operations::Actor;
use crate::reply::Reply;
use crate::task_request::new_task;
use api_types::{Refusal, Refusals, Warning};
use engine::TaskError;
use http::Method;
use serde_json::Value;
use std::collections::BTreeMap;

pub async fn check(mut call: Call) -> Result<Reply, Reply> {
    let body = call.read_object().await?;
    let actor = call.into_actor();
    let engine = &actor.server.engine;
    let mut templates = BTreeMap::new();
    let mut refused = Vec::new();
    let mut warnings = Vec::new();

    let mut note = |kind: &str, id: &str, checked: Result<Vec<String>, String>| match checked {
        Ok(found) => {
            let found =
                found.into_iter().map(|warning| Warning { kind: kind.into(), id: id.into(), warning });
            warnings.extend(found);
        }
        Err(error) => refused.push(Refusal { kind: kind.into(), id: id.into(), error }),
    };

    for template in list(&body, "templates")? {
        templates.insert(text(template, "id")?, text(template, "script")?);
    }

    let tasks = list(&body, "tasks")?;
    let ids = tasks.iter().map(|task| text(task, "id")).collect::<Result<Vec<_>, _>>()?;
    for (id, script) in &templates {
        let checked = actor.check_template(id, script, &ids).await.map(|()| Vec::new());
        note("template", id, verdict(checked)?);
    }

    for (task, id) in tasks.iter().zip(&ids) {
        let checked = match go_json::parse(task).and_then(new_task) {
            Ok(task) => verdict(actor.check_task(task, &templates).await)?,
            Err(error) => Err(error.to_string()),
        };
        note("task", id, checked);
    }

    let mut changed_handlers = Vec::new();
    for handler in list(&body, "handlers")? {
        let id = format!("{}/{}", text(handler, "topic")?, text(handler, "id")?);
        let checked = engine.check_script(|| check_handler(&actor, handler)).await?;
        if checked.as_ref().is_ok_and(|checked| checked.is_changed) {
            changed_handlers.push(id.clone());
        }
        note("handler", &id, checked.map(|checked| checked.warnings));
    }

    let changed_settings = changed_settings(&actor, list(&body, "settings")?)?;
    Ok(Reply::object(Refusals { refused, warnings, changed_handlers, changed_settings }))
}

/// The IDs of the configuration's elements that are missing or have other options.
fn changed_settings(actor: &Actor, settings: &[Value]) -> Result<Vec<String>, ApiError> {
    let mut changed = Vec::new();
    for setting in settings {
        let id = setting["id"].as_str().unwrap_or_default();
        let (section, element) = id.split_once('/').unwrap_or((id, ""));

        // The result confirms a guessed secret, so it is only for users who could replace that secret.
        actor.authorize(&Method::POST, &format!("/config/{section}"))?;
        let options = setting["options"].as_object().into_iter().flatten();
        let options = options.map(|(name, value)| (name.clone(), value.clone())).collect();
        if !actor.server.engine.has_options(section, element, options) {
            changed.push(id.to_owned());
        }
    }
    Ok(changed)
}

/// Returns the warnings or the error of a definition. The outer error is the response if the server is too busy to check.
fn verdict(checked: Result<Vec<String>, ApiError>) -> Result<Result<Vec<String>, String>, Reply> {
    match checked {
        Err(error @ ApiError::Engine(TaskError::Unavailable(_))) => Err(Reply::from(error)),
        checked => Ok(checked.map_err(|error| error.to_string())),
    }
}

struct CheckedHandler {
    warnings: Vec<String>,
    /// A stored handler has other options.
    is_changed: bool,
}

fn check_handler(actor: &Actor, given: &Value) -> Result<CheckedHandler, String> {
    let engine = &actor.server.engine;
    let handler_request::HandlerRequest { mut spec, topic, ignored } = handler_request::read(given)?;
    handler_request::check_names(&topic, &spec)?;
    let mut is_changed = false;
    if let Ok(before) = handlers::known(engine, &topic, &spec.id) {
        handler::restore_secrets(&mut spec, &before);
        is_changed = spec.options != before.options;
    }
    actor.admit_handler_change(&topic, &spec.id, &spec).map_err(|error| error.to_string())?;
    engine.check_handler(&topic, &spec).map_err(|error| error.to_string())?;
    Ok(CheckedHandler { warnings: [ignored, engine.handler_warnings(&spec)].concat(), is_changed })
}

/// A list that may be missing.
fn list<'b>(body: &'b Value, name: &str) -> Result<&'b [Value], Reply> {
    match member(body, name) {
        None | Some(Value::Null) => Ok(&[]),
        Some(Value::Array(items)) if items.iter().all(Value::is_object) => Ok(items),
        Some(_) => Err(Reply::bad_request(&format!("{name} must be a list of objects"))),
    }
}
