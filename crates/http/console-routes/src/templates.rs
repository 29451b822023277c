//! Shows, changes and tries templates.

use super::form::{Submission, changed_meanwhile, lines};
use super::trial::{choices, unsaved};
use super::{Page, PageRequest, script};
use api::reply::Reply;
use api::{Server, var_json};
use api_types::NewTemplate;
use catalog::{Dbrp, Task, Template};
use console_pages::Place;
use console_pages::task::Script;
use console_pages::trial::TrialResult;
use console_pages::url::page;
use engine::definition::compile_template;
use engine::{Engine, TaskError};
use std::collections::BTreeSet;
use std::sync::Arc;
use tick::ast::Span;

/// Bytes of the values for trials that are kept in the address of the page when the script is saved.
const GIVEN_BYTES_MAX: usize = 2000;

/// `task` in the address names a task whose variables and databases the template is tried with.
pub async fn template(server: &Server, request: &PageRequest, id: &str) -> Result<Page, Reply> {
    let template = stored(server, id)?;
    let task = server.engine.catalog().task(request.query.get("task")).cloned();
    let kept = request.query.get("given");
    let given = match task {
        _ if !kept.is_empty() => kept.to_owned(),
        Some(task) => server.engine.check_script(|| declarations(&task)).await?,
        None => String::new(),
    };

    let notice = if request.query.get("saved").is_empty() { "" } else { "Saved." };
    let script = Script { notice: notice.to_owned(), ..script::unchanged(&template.script) };
    Ok(shown(server, request, &template, script, given, None))
}

fn stored(server: &Server, id: &str) -> Result<Arc<Template>, Reply> {
    server.engine.catalog().template(id).cloned().ok_or_else(|| TaskError::NoTemplate.into())
}

fn shown(
    server: &Server,
    request: &PageRequest,
    template: &Template,
    script: Script,
    given: String,
    tried: Option<TrialResult>,
) -> Page {
    let Template { id, kind, modified, .. } = template;
    let tasks = server.engine.catalog().tasks_of_template(id).map(|task| task.id.to_string()).collect();
    let shown = console_pages::template::Template {
        id: id.to_string(),
        kind: kind.name(),
        modified: *modified,
        tasks,
        script,
        given,
        trials: choices(server, Some(*kind)),
        tried,
        may_change: request.may_change,
    };
    Page::new(Place::Tasks, id, console_pages::template::template(&shown))
}

/// The databases and the variables of a task, as a script declares them.
fn declarations(task: &Task) -> String {
    let quoted = |name: &str| name.replace('"', "\\\"");
    let dbrp = |place: &Dbrp| format!("dbrp \"{}\".\"{}\"\n", quoted(&place.db), quoted(&place.rp));
    let values = catalog::vars::values(&task.vars).unwrap_or_default();
    let literals = values.iter().filter_map(|(name, value)| Some((name, value.to_literal(Span::default())?)));
    let vars = literals.map(|(name, literal)| format!("var {name} = {}\n", tick::format_expr(&literal)));
    task.dbrps.iter().map(dbrp).chain(vars).collect()
}

/// A task with the databases and variables that `text` declares. The variables must be those of `scripts`.
async fn declared(engine: &Engine, id: &str, text: &str, scripts: [&str; 2]) -> Result<Task, String> {
    let script = format!("{text}\nstream|from()");
    let read = || {
        let functions = engine.functions();
        let (_, compiled) = compile_template(&script, &functions).map_err(|error| error.to_string())?;
        let known = scripts.map(|script| compile_template(script, &functions).map(|(_, known)| known.vars));

        // If a script does not compile, the trial reports that instead.
        if let [Ok(saved), Ok(changed)] = &known {
            let known: BTreeSet<&str> = saved.keys().chain(changed.keys()).map(String::as_str).collect();
            if let Some(name) = compiled.vars.keys().find(|name| !known.contains(name.as_str())) {
                let known: Vec<&str> = known.into_iter().collect();
                let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
                return Err(format!("the template has no variable {name}; it has {known}"));
            }
        }

        let dbrps = compiled.dbrps.into_iter().map(|(db, rp)| Dbrp { db: db.into(), rp: rp.into() });
        Ok(unsaved(id, dbrps.collect(), var_json::defaults(&compiled.vars)))
    };
    engine.check_script(read).await.map_err(|error| error.to_string())?
}

impl Submission {
    pub async fn change_template(&self, id: &str) -> Result<Reply, Reply> {
        let engine = &self.server.engine;
        let template = stored(&self.server, id)?;
        let text = lines(self.form.get("script"));
        let given = lines(self.form.get("given"));
        let mut tried = None;

        let script = match self.form.get("do") {
            "try" => {
                tried = Some(self.try_template(&template, &text, &given).await);
                script::tried(engine, text, None).await?
            }
            "format" => script::edited(engine, text, None, String::new()).await,
            _ => match self.save_template(&template, &text).await {
                Ok(()) => {
                    let kept = if given.len() <= GIVEN_BYTES_MAX { &*given } else { "" };
                    let query = [("saved", "yes"), ("given", kept)];
                    return Ok(Reply::see_other(&page(&["templates", id], &query)));
                }
                Err(notice) => script::edited(engine, text, None, notice).await,
            },
        };
        Ok(shown(&self.server, &self.request, &template, script, given, tried).reply(&self.request))
    }

    /// The error says why the script is not saved.
    async fn save_template(&self, template: &Template, script: &str) -> Result<(), String> {
        if self.form.get("modified") != template.modified.to_string() {
            return Err(changed_meanwhile("template"));
        }
        let change = NewTemplate { script: script.to_owned(), ..NewTemplate::default() };
        let saved = self.actor.update_template(&template.id, change).await;
        saved.map(drop).map_err(|error| format!("Not saved: {error}"))
    }

    async fn try_template(&self, template: &Template, script: &str, given: &str) -> TrialResult {
        let scripts = [&*template.script, script];
        match declared(&self.server.engine, &template.id, given, scripts).await {
            Ok(task) => {
                let saved = Task { script: template.script.clone(), ..task.clone() };
                self.try_script(&task, Some(&saved), script).await
            }
            Err(why) => {
                TrialResult { data: String::new(), outcome: Err(format!("Values for the trial: {why}")) }
            }
        }
    }
}
