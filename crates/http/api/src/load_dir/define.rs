//! Defines and deletes what the files of a load directory hold, with the rules of the API.

use super::flux;
use crate::error::ApiError;
use crate::go_json;
use crate::handler_request;
use crate::silence_request;
use crate::task_request::new_task;
use alert_types::silence::SilenceState;
use alert_types::{HandlerSpec, SilenceSpec};
use catalog::tables::Table;
use catalog::{Definition, Status, Var};
use config::load_dir::{File, Format, Kind};
use engine::{Engine, NewTask, TaskChange, TaskError, TemplateEdit};
use files::Document;
use handler::Secrets;
use jobs::Jobs;
use model::Name;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;

/// The variables that files are about to give tasks, by template and task.
pub type TemplateVars = BTreeMap<String, BTreeMap<String, BTreeMap<String, Var>>>;

/// What a file defines.
pub enum Content {
    Template { id: Name, script: String },
    Task(NewTask),
    Handler { topic: Name, spec: HandlerSpec, refers_to_secrets: bool },
    Flux { name: Name, script: String },
    Routes(Value),
    Table { name: Name, rows: Table },
    Silence(SilenceSpec),
    Rules { name: Name, file: prometheus_rules::RuleFile },
}

/// Adds a warning for each setting that has no effect. `root` is the load directory.
pub fn parse(root: &Path, file: &File, warnings: &mut Vec<String>) -> Result<Content, String> {
    let mut document = |read: fn(Document) -> Document| {
        let mut document = read(Document::from_yaml(&file.text).map_err(|error| error.to_string())?);
        warnings.append(&mut document.warnings);
        Ok::<Document, String>(document)
    };

    let id = file.stem.as_str();
    Ok(match (file.kind, file.format) {
        (Kind::Template, _) => Content::Template { id: id.into(), script: file.text.clone() },
        (Kind::Task, Format::Tick) => Content::Task(NewTask {
            id: id.to_owned(),
            script: file.text.clone(),
            status: Status::Enabled,
            ..NewTask::default()
        }),
        (Kind::Task, Format::Yaml | Format::Csv) => {
            let values = document(config::task_file::read)?.values.into();
            let task = go_json::parse(&values).and_then(new_task).map_err(ApiError::without_prefix)?;
            let mut task = NewTask { status: Status::Enabled, ..task };
            if task.template_id.is_none() {
                return Err(
                    "template-id is missing: a task with a script of its own is a .tick file".to_owned()
                );
            }

            task.script.clear();
            if task.id.is_empty() {
                id.clone_into(&mut task.id);
            }
            Content::Task(task)
        }
        (Kind::Handler, _) => {
            let mut document = document(handler::definition::read)?;
            let path = root.join(&file.path);
            let refers_to_secrets =
                handler::definition::resolve_secrets(&mut document, Secrets::ReadFor(&path))?;

            let handler_request::HandlerRequest { spec, topic, .. } =
                handler_request::read(&document.values.into())?;
            if topic.is_empty() {
                return Err(
                    "topic is missing: specify the topic whose alerts the handler receives".to_owned()
                );
            }

            handler_request::check_names(&topic, &spec)?;
            Content::Handler { topic: topic.as_str().into(), spec, refers_to_secrets }
        }
        (Kind::Routes, _) => {
            Content::Routes(handler::alertmanager::read(&file.text, &root.join(&file.path), warnings)?)
        }
        (Kind::Table, _) => Content::Table {
            name: id.into(),
            rows: offline::rows::read(Path::new(&file.path), &file.text, warnings)?,
        },
        (Kind::Rules, _) => Content::Rules { name: id.into(), file: config::rule_file::read(&file.text)? },
        (Kind::Silence, _) => {
            let mut request = config::silence_file::read(&file.text, warnings)?;
            request.insert("id".to_owned(), id.into());
            let spec = go_json::parse(&request.into()).and_then(silence_request::spec);
            Content::Silence(spec.map_err(ApiError::without_prefix)?)
        }
        (Kind::Flux, _) | (_, Format::Flux) => {
            let options = jobs::flux_options(&file.text).map_err(|error| error.to_string())?;
            Content::Flux { name: options.name.as_str().into(), script: file.text.clone() }
        }
    })
}

impl Content {
    pub fn definition(&self) -> Definition {
        match self {
            Content::Template { id, .. } => Definition::Template(id.clone()),
            Content::Task(task) => Definition::Task(task.id.as_str().into()),
            Content::Handler { topic, spec, .. } => {
                Definition::Handler { topic: topic.clone(), id: spec.id.clone() }
            }
            Content::Flux { name, .. } => Definition::Flux(name.clone()),
            Content::Routes(_) => Definition::Routes,
            Content::Table { name, .. } => Definition::Table(name.clone()),
            Content::Rules { name, .. } => Definition::Rules(name.clone()),
            Content::Silence(spec) => Definition::Silence(spec.id.clone()),
        }
    }

    /// Applies the definition. With `reload`, a running task is reloaded even if its definition is unchanged, because its
    /// last reload may have failed.
    pub async fn define(self, jobs: &Jobs, reload: bool, vars: &TemplateVars) -> Result<(), TaskError> {
        let engine = &*jobs.engine;
        match self {
            Content::Table { name, rows } => engine.change_table(&name, &rows, true).await,
            Content::Rules { name, file } => engine.set_rule_file(&name, file).await,
            Content::Silence(spec) => define_silence(engine, spec).await,
            Content::Routes(document) => engine.set_routes(document, false).await.map(drop),
            Content::Template { id, script } => {
                let before = engine.catalog().template(&id).cloned();
                match before {
                    None => engine.create_template(id.to_string(), script).await.map(drop),
                    Some(before) if before.script == script => Ok(()),
                    Some(_) => {
                        let vars = vars.get(&*id).cloned().unwrap_or_default();
                        let edit = TemplateEdit { script: Some(script), vars, ..TemplateEdit::default() };
                        engine.update_template(&id, edit).await.map(drop)
                    }
                }
            }
            Content::Task(task) => define_task(engine, task, reload).await,
            Content::Handler { topic, spec, .. } => {
                let before = {
                    let catalog = engine.catalog();
                    let handler = catalog.topic(&topic).and_then(|topic| topic.handler(&spec.id));
                    handler.filter(|handler| handler.defined).map(|handler| handler.spec.clone())
                };

                match before {
                    None => engine.define_handler(&topic, spec).await,
                    Some(before) if *before == spec => Ok(()),
                    Some(_) => engine.replace_handler(&topic, &spec.id.clone(), spec).await,
                }
            }
            Content::Flux { name, script } => flux::define(jobs, &name, script).await,
        }
    }
}

/// A file may outlive its silence.
async fn define_silence(engine: &Engine, spec: SilenceSpec) -> Result<(), TaskError> {
    if spec.state(engine::clock::wall()) == SilenceState::Expired && spec.start < spec.until {
        // If the clock is ahead, the stored silence must hold again after the correction.
        let is_stored = engine.catalog().silences().get(&spec.id).is_some_and(|stored| stored.spec == spec);
        return if is_stored { Ok(()) } else { engine.end_silence(&spec.id, None).await };
    }
    engine.put_silence(spec, None).await
}

async fn define_task(engine: &Engine, new: NewTask, reload: bool) -> Result<(), TaskError> {
    let (before, runs) = {
        let catalog = engine.catalog();
        (catalog.task(&new.id).cloned(), catalog.run(&new.id).is_some())
    };
    let Some(before) = before else { return engine.create_task(new).await.map(drop) };
    if before.template_id.is_some() && new.template_id.is_none() {
        // An update cannot detach a task from its template, so recreate the task.
        engine.delete_task(&new.id).await?;
        return engine.create_task(new).await.map(drop);
    }

    let same = before.template_id.as_deref() == new.template_id.as_deref()
        && (new.template_id.is_some() || before.script == new.script)
        && (new.dbrps.is_empty() || before.dbrps == new.dbrps)
        && before.vars == new.vars;

    let NewTask { id, kind: _, dbrps, script, template_id, vars, status } = new;
    if !same || !runs {
        let change = TaskChange {
            dbrps: Some(dbrps),
            script: Some(script),
            template_id,
            vars: Some(vars),
            status: Some(status),
            ..TaskChange::default()
        };
        engine.update_task(&id, change).await?;
    }

    if runs && (reload || !same) {
        engine.reload_task(&id, false).await?;
    }
    Ok(())
}

/// Returns the reasons why alerts of a definition do not reach their receivers.
pub fn warnings(engine: &Engine, definition: &Definition) -> Vec<String> {
    match definition {
        Definition::Template(_)
        | Definition::Flux(_)
        | Definition::Routes
        | Definition::Rules(_)
        | Definition::Silence(_)
        | Definition::Table(_) => Vec::new(),
        Definition::Task(id) => engine.running_task(id).map_or_default(|task| engine.task_warnings(&task)),
        Definition::Handler { topic, id } => {
            let spec =
                handler_request::specs(&engine.catalog(), topic).find(|spec| *spec.id == **id).cloned();
            spec.map_or_default(|spec| engine.handler_warnings(&spec))
        }
    }
}

pub async fn delete(jobs: &Jobs, definition: &Definition) -> Result<(), TaskError> {
    let engine = &*jobs.engine;
    match definition {
        Definition::Template(id) => engine.delete_template(id).await,
        Definition::Task(id) => engine.delete_task(id).await,
        Definition::Handler { topic, id } => engine.delete_handler(topic, id).await,
        Definition::Flux(name) => flux::delete(jobs, name).await,
        Definition::Routes => engine.delete_routes().await,
        Definition::Rules(name) => engine.delete_rule_file(name).await,
        Definition::Table(name) => engine.delete_table(name).await,
        Definition::Silence(id) => engine.end_silence(id, None).await,
    }
}
