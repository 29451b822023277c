//! Defines, lists, shows, changes and deletes templates.

use super::tasks::{detached, failed, show_reloaded};
use crate::call::{Call, one_of};
use crate::json::{link, time};
use crate::listing;
use crate::path::BASE;
use crate::reply::Reply;
use crate::state::Server;
use crate::task_request::{check, text};
use crate::var_json;
use catalog::Template;
use engine::definition::compile_template;
use engine::{Reloaded, TaskError};
use http::StatusCode;
use model::Name;
use pipeline::compile::Compiled;
use pipeline::nodes::udf::data::Functions;
use serde_json::{Value, json};
use std::sync::Arc;

const PREFIX: &str = "/kapacitor/v1/templates/";

/// The fields of lists, in the order in which Go sorts them.
const FIELDS: [&str; 8] = ["created", "dot", "error", "id", "link", "modified", "script", "type"];

/// GET /templates
pub async fn list(call: Call) -> Reply {
    let templates: Vec<Arc<Template>> = call.server.engine.catalog().templates().cloned().collect();
    let permit = call.server.cpu.acquire().await;
    permit.run(|| listed(&call, templates)).unwrap_or_else(|reply| reply)
}

fn listed(call: &Call, templates: Vec<Arc<Template>>) -> Result<Reply, Reply> {
    let raw = is_raw(call)?;
    let templates = listing::page(call, templates, |template| &template.id)?;
    let fields = listing::fields(call, &FIELDS, &["vars"])?;
    let item = |template: Arc<Template>| {
        let view = View::of(&template, &call.server.engine.functions());
        listing::item(&fields, |name| view.field(name, raw))
    };
    Ok(Reply::json(&json!({"templates": templates.map(item).collect::<Vec<_>>()})))
}

fn is_raw(call: &Call) -> Result<bool, Reply> {
    Ok(one_of(call, "script-format", &["formatted", "raw"])? == "raw")
}

/// GET /templates/ID
pub async fn show(call: Call) -> Reply {
    let id = call.rest(PREFIX);
    if id.is_empty() {
        return no_id();
    }
    let template = call.server.engine.catalog().template(id).cloned();
    let Some(template) = template else { return failed(&TaskError::NoTemplate) };
    match is_raw(&call) {
        Ok(raw) => call.server.cpu.acquire().await.run(|| whole(&call.server, &template, raw, &[])),
        Err(reply) => reply,
    }
}

/// POST /templates
pub async fn create(mut call: Call) -> Reply {
    let (id, script) = match read(&mut call).await {
        Ok(request) => request,
        Err(reply) => return reply,
    };
    let (server, engine) = (call.server.clone(), call.server.engine.clone());
    let created = async move {
        let _reservation = call.memory;
        engine.create_template(id, script).await
    };
    match detached(&server.engine, created).await {
        Ok(template) => server.cpu.acquire().await.run(|| whole(&server, &template, false, &[])),
        Err(error) => failed(&error),
    }
}

/// PATCH /templates/ID
pub async fn update(mut call: Call) -> Reply {
    let id = call.rest(PREFIX).to_owned();
    if id.is_empty() {
        return no_id();
    }
    let (new, script) = match read(&mut call).await {
        Ok(request) => request,
        Err(reply) => return reply,
    };
    let (server, engine) = (call.server.clone(), call.server.engine.clone());
    if engine.catalog().template(&id).is_none() {
        return Reply::error(StatusCode::NOT_FOUND, "template does not exist, cannot update");
    }
    if new != id && engine.catalog().template(&new).is_some() {
        let text = "failed to create new template for ID change: template already exists";
        return Reply::bad_request(text);
    }
    let given = |text: String| Some(text).filter(|text| !text.is_empty());
    let updated = async move {
        let _reservation = call.memory;
        engine.update_template(&id, given(new), given(script)).await
    };
    match detached(&server.engine, updated).await {
        Ok((template, reloaded)) => {
            server.cpu.acquire().await.run(|| whole(&server, &template, false, &reloaded))
        }
        Err(error) => failed(&error),
    }
}

/// DELETE /templates/ID
pub async fn delete(call: Call) -> Reply {
    let id = call.rest(PREFIX).to_owned();
    if id.is_empty() {
        return no_id();
    }
    let engine = call.server.engine.clone();
    match detached(&call.server.engine, async move { engine.delete_template(&id).await }).await {
        Ok(()) => Reply::no_content(),
        Err(error) => failed(&error),
    }
}

/// Reads the id and the script of a request; both may be empty. The script says what type it has.
async fn read(call: &mut Call) -> Result<(String, String), Reply> {
    let body = call.read_valid_json().await?;
    check(&body)?;
    Ok((text(&body, "id")?, text(&body, "script")?))
}

fn no_id() -> Reply {
    Reply::bad_request("must specify template id on path")
}

/// All fields of a template, in Kapacitor's order, and one of Farad's own after a change: the tasks that were reloaded.
fn whole(server: &Server, template: &Template, raw: bool, reloaded: &[(Name, Reloaded)]) -> Reply {
    let order = ["link", "id", "type", "script", "vars", "dot", "error", "created", "modified"];
    let view = View::of(template, &server.engine.functions());
    let mut shown = listing::item(&order, |name| view.field(name, raw));
    if !reloaded.is_empty() {
        let tasks = reloaded.iter().map(|(id, nodes)| (id.to_string(), show_reloaded(nodes)));
        shown["reloaded"] = Value::Object(tasks.collect());
    }
    Reply::json(&shown)
}

/// A template as this version reads it. One that an earlier version took may not compile.
struct View<'t> {
    template: &'t Template,
    compiled: Result<Compiled, String>,
}

impl View<'_> {
    fn of<'t>(template: &'t Template, functions: &Functions) -> View<'t> {
        let compiled = compile_template(&template.script, functions);
        View { template, compiled: compiled.map(|(_, compiled)| compiled).map_err(|error| error.to_string()) }
    }

    fn field(&self, name: &str, raw: bool) -> Option<Value> {
        let View { template, compiled } = self;
        Some(match name {
            "link" => link("self", &format!("{BASE}/templates/{}", template.id)),
            "id" => json!(&*template.id),
            "type" => json!(template.kind.name()),
            "script" => json!(crate::task_json::script(&template.script, raw)),
            "vars" => {
                compiled.as_ref().map_or_else(|_| json!({}), |compiled| var_json::declared(&compiled.vars))
            }
            "dot" => json!(compiled.as_ref().map_or_else(|_| String::new(), |c| c.graph.dot(&template.id))),
            "error" => json!(compiled.as_ref().err().map_or("", String::as_str)),
            "created" => time(Some(template.created)),
            "modified" => time(Some(template.modified)),
            _ => return None,
        })
    }
}
