//! Defines, lists, shows, changes and deletes templates.

use super::tasks::show_reloaded;
use crate::call::{Call, named, one_of};
use crate::json::{link, rfc3339};
use crate::listing;
use crate::operations::detached;
use crate::reply::Reply;
use crate::state::Server;
use crate::{task_json, var_json};
use api_types::{BASE, Entries};
use catalog::Template;
use engine::TaskError;
use engine::definition::compile_template;
use std::sync::Arc;

const PREFIX: &str = "/kapacitor/v1/templates/";

/// The default fields of lists.
const FIELDS: &str = "created dot error id link modified script type";

/// GET /templates
pub async fn list(call: Call) -> Result<Reply, Reply> {
    let templates: Vec<Arc<Template>> = call.server.engine.catalog().templates().cloned().collect();
    let permit = call.server.cpu.acquire().await;
    permit.run(|| {
        let raw = is_raw(&call)?;
        let templates = listing::page(&call, templates, |template| &template.id)?;
        let fields = listing::fields(&call, FIELDS, "vars")?;
        // Formatting is skipped for a script that is not shown.
        let raw = raw || !fields.contains(&"script");
        Ok(listing::reply("templates", &fields, templates.map(|template| view(&call.server, &template, raw))))
    })
}

fn is_raw(call: &Call) -> Result<bool, Reply> {
    Ok(one_of(call, "script-format", &["formatted", "raw"])? == "raw")
}

/// GET /templates/ID
pub async fn show(call: Call) -> Result<Reply, Reply> {
    let template = call.server.engine.catalog().template(id(&call)?).cloned();
    let template = template.ok_or(TaskError::NoTemplate)?;
    let raw = is_raw(&call)?;
    Ok(call.server.cpu.acquire().await.run(|| Reply::object(view(&call.server, &template, raw))))
}

/// POST /templates
pub async fn create(mut call: Call) -> Result<Reply, Reply> {
    let new = call.read().await?;
    let actor = call.into_actor();
    let template = actor.create_template(new).await?;
    let server = &actor.server;
    Ok(server.cpu.acquire().await.run(|| Reply::object(view(server, &template, false))))
}

/// PATCH /templates/ID
pub async fn update(mut call: Call) -> Result<Reply, Reply> {
    let id = id(&call)?.to_owned();
    let change = call.read().await?;
    let actor = call.into_actor();
    let (template, tasks) = actor.update_template(&id, change).await?;
    let server = &actor.server;
    let reloaded = Entries(tasks.iter().map(|(id, nodes)| (id.to_string(), show_reloaded(nodes))).collect());
    let permit = server.cpu.acquire().await;
    Ok(permit.run(|| Reply::object(api_types::Template { reloaded, ..view(server, &template, false) })))
}

/// DELETE /templates/ID
pub async fn delete(call: Call) -> Result<Reply, Reply> {
    let id = id(&call)?.to_owned();
    let engine = call.server.engine.clone();
    detached(&call.server.engine, async move { engine.delete_template(&id).await }).await?;
    Ok(Reply::no_content())
}

fn id(call: &Call) -> Result<&str, Reply> {
    named(call.rest(PREFIX), "template id")
}

/// A template as this version reads it. One that an earlier version accepted may not compile.
fn view(server: &Server, template: &Template, raw: bool) -> api_types::Template {
    let mut view = api_types::Template {
        link: link("self", &format!("{BASE}/templates/{}", template.id)),
        id: template.id.to_string(),
        r#type: template.kind.name().into(),
        script: task_json::script(&template.script, raw),
        created: rfc3339(template.created),
        modified: rfc3339(template.modified),
        ..Default::default()
    };

    match compile_template(&template.script, &server.engine.functions()) {
        Ok((_, compiled)) => {
            view.vars = var_json::declared(&compiled.vars);
            view.dot = compiled.graph.dot(&template.id);
        }
        Err(error) => view.error = error.to_string(),
    }
    view
}
