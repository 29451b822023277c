//! `kapacitorctl import`: imports the contents of a Kapacitor database.

use super::drift::{self, Drift, Setting};
use super::session::{Failure, Session};
use super::text::{columns, count, row};
use super::{Arguments, Command};
use crate::client::{Client, ClientError, task_path};
use crate::commands::apply::change::Change;
use crate::definition::Definition;
use crate::printable::{Lines, escape};
use config::load_dir::Kind as DefinitionKind;
use gofmt::flags::{Flag, Kind};
use kapacitor_db::bolt::Bolt;
use kapacitor_db::objects::{self, Object};
use reqwest::StatusCode;
use serde_json::{Value, json};
use std::path::Path;

pub(super) const IMPORT: Command = Command {
    name: "import",
    arguments: "[-disabled] [-update] FILE",
    summary: "Import the tasks and alerts of a Kapacitor.",
    more: "
	FILE is the kapacitor.db of a stopped Kapacitor, usually in /var/lib/kapacitor, or a
	copy that `kapacitor backup FILE` has made of a running one. It is not modified.

	Templates, tasks, topic handlers, alert levels and configuration overrides are imported into the server, and
	enabled tasks start running. The command can be run again: it reports existing definitions that differ,
	and replaces them only with -update.

		$ kapacitorctl import /var/lib/kapacitor/kapacitor.db
",
    flags: &[
        Flag { name: "disabled", kind: Kind::Switch, doc: "Import all tasks as disabled." },
        Flag { name: "update", kind: Kind::Switch, doc: "Replace existing definitions that differ." },
    ],
    run,
};

enum Outcome {
    /// With warnings.
    Imported(Vec<String>),
    AlreadyExists,
    /// It exists with another definition, and was left unchanged.
    Differs,
    /// With warnings.
    Updated(Vec<String>),
    /// No request can define it.
    Skipped(String),
    Refused(String),
}

fn run(session: &mut Session<'_>, given: &Arguments) -> Result<(), Failure> {
    let file = given.only("the path of kapacitor.db")?;
    let failed = |error: kapacitor_db::Error| Failure::Failed(format!("cannot import {file}: {error}"));
    let bolt = Bolt::open(Path::new(file)).map_err(failed)?;
    let options = Options { disabled: given.flags.on("disabled"), update: given.flags.on("update") };
    let mut done = Vec::new();

    let imported = objects::each::<ImportError>(&bolt, &mut |object| {
        done.push(import_object(&session.client, object, options).map_err(ImportError::Client)?);
        Ok(())
    });

    warn_of_loaded_files(&session.client, &mut done);
    report(session, &done)?;
    imported.map_err(|error| match error {
        ImportError::Database(error) => failed(error),
        ImportError::Client(error) => error.into(),
    })?;

    match done.iter().filter(|(.., outcome)| matches!(outcome, Outcome::Refused(_))).count() {
        0 => Ok(()),
        refused => Err(Failure::Failed(format!(
            "the server rejected {}: fix the errors above and import again",
            count(refused, "object")
        ))),
    }
}

/// Adds a warning to each update that the server's load directory would undo.
fn warn_of_loaded_files(client: &Client, done: &mut [(&str, String, Outcome)]) {
    if !done.iter().any(|(.., outcome)| matches!(outcome, Outcome::Updated(_))) {
        return;
    }

    // The updates are made, so they must be reported even if this request fails.
    let files = client.loaded_files().unwrap_or_default();
    for (kind, id, outcome) in done {
        let Outcome::Updated(warnings) = outcome else { continue };
        if let Some(loaded) = files.iter().find(|loaded| loaded.kind == *kind && loaded.id == *id) {
            let file = &loaded.file;
            warnings.push(format!("change {file} in the load directory too, or the next load undoes this"));
        }
    }
}

#[derive(Clone, Copy)]
struct Options {
    disabled: bool,
    update: bool,
}

enum ImportError {
    Database(kapacitor_db::Error),
    Client(ClientError),
}

impl From<kapacitor_db::Error> for ImportError {
    fn from(error: kapacitor_db::Error) -> Self {
        ImportError::Database(error)
    }
}

/// Defines an object. Returns its kind and its name too.
fn import_object(
    client: &Client,
    object: Object,
    options: Options,
) -> Result<(&'static str, String, Outcome), ClientError> {
    let (kind, id) = match &object {
        Object::NotImported { kind, id, .. } => (*kind, id.clone()),
        Object::Template { id, .. } => ("template", id.clone()),
        Object::Task { id, .. } => ("task", id.clone()),
        Object::Handler { topic, id, .. } => ("handler", format!("{topic}/{id}")),
        Object::FluxTask { name, .. } => ("flux task", name.clone()),
        Object::Setting { id, .. } => ("setting", id.clone()),
        Object::Events { topic, events } => ("topic", format!("{topic} ({})", count(events.len(), "event"))),
    };

    let outcome = match existing(client, &object, options) {
        Ok(Some((ours, theirs))) => reconcile(client, ours, theirs, options),
        Ok(None) => create(client, object, options),
        Err(error) => Err(error),
    };
    match outcome {
        Err(ClientError::Refused { message, .. }) => Ok((kind, id, Outcome::Refused(message))),
        outcome => Ok((kind, id, outcome?)),
    }
}

/// The server's definition of an object, and Kapacitor's.
fn existing(
    client: &Client,
    object: &Object,
    options: Options,
) -> Result<Option<(Definition, Definition)>, ClientError> {
    // Several Flux tasks can have one name, so only an update takes it for their identity.
    let is_identified = |theirs: &Definition| theirs.kind != DefinitionKind::Flux || options.update;
    let Some(theirs) = drift::of_object(object).filter(is_identified) else { return Ok(None) };
    Ok(drift::find(client, theirs.kind, &theirs.id)?.map(|ours| (ours, theirs)))
}

fn reconcile(
    client: &Client,
    ours: Definition,
    mut theirs: Definition,
    options: Options,
) -> Result<Outcome, ClientError> {
    if options.disabled
        && let Some(status) = ours.request.get("status")
    {
        theirs.request.insert("status".to_owned(), status.clone());
    }

    let Some(drift) = drift::between(client, &mut theirs, &ours)? else { return Ok(Outcome::AlreadyExists) };
    if !options.update {
        return Ok(Outcome::Differs);
    }

    // A change keeps the status of a task.
    let is_task = theirs.kind == DefinitionKind::Task;
    let status = if is_task { theirs.request.remove("status") } else { None };
    let status = status.filter(|status| ours.request.get("status") != Some(status));
    let path = task_path(&theirs.id);

    let mut warnings = Vec::new();
    if drift == Drift::Content || !is_task {
        warnings = Change::Update(ours, theirs).make(client)?.warnings;
    }
    if let Some(status) = status {
        warnings = client.update_task(&path, &json!({ "status": status }))?;
    }
    Ok(Outcome::Updated(warnings))
}

/// Handles an element of the configuration that was added on Kapacitor, and exists on the server too.
fn reconcile_element(client: &Client, theirs: Setting, options: Options) -> Result<Outcome, ClientError> {
    if drift::changed_settings(client, std::slice::from_ref(&theirs))?.is_empty() {
        return Ok(Outcome::AlreadyExists);
    }
    if !options.update {
        return Ok(Outcome::Differs);
    }

    let (section, element) = theirs.id.split_once('/').unwrap_or((&theirs.id, ""));
    client.override_config(&format!("{section}/{element}"), &json!({ "set": theirs.options }))?;
    Ok(Outcome::Updated(Vec::new()))
}

fn create(client: &Client, object: Object, options: Options) -> Result<Outcome, ClientError> {
    let disabled = options.disabled;
    let imported = match object {
        Object::NotImported { kind, id, why } => {
            // The server already has the recording if the user has copied its file.
            let is_known =
                kind == "recording" && client.recordings(&id, &["id"])?.iter().any(|job| job.id == id);
            return Ok(if is_known { Outcome::AlreadyExists } else { Outcome::Skipped(why) });
        }
        Object::Template { request, .. } => client.create_template(&request).map(|()| Some(Vec::new()))?,
        Object::Task { mut request, .. } => {
            if disabled {
                request["status"] = "disabled".into();
            }
            Some(client.create_task(&request)?)
        }
        Object::Handler { topic, request, .. } => Some(client.add_topic_handler(&topic, &request)?),
        Object::FluxTask { name, mut request } => {
            if disabled {
                request["status"] = "inactive".into();
            }

            match client.add_flux_task(&name, &request) {
                Err(ClientError::Refused { status: StatusCode::NOT_FOUND, .. }) => {
                    let why = "set enabled = true in [fluxtask] of the server, and import again";
                    return Ok(Outcome::Skipped(why.to_owned()));
                }
                imported => without_warnings(imported?),
            }
        }
        Object::Setting { id, path, request } => {
            if !client.override_config(&path, &request)? {
                return reconcile_element(client, Setting::new(id, &request), options);
            }
            Some(Vec::new())
        }
        Object::Events { topic, events } => without_warnings(client.restore_events(&topic, &events)? > 0),
    };
    Ok(imported.map_or(Outcome::AlreadyExists, Outcome::Imported))
}

/// Returns no warnings for a definition that was imported, and `None` for one that was there already.
fn without_warnings(imported: bool) -> Option<Vec<String>> {
    imported.then(Vec::new)
}

fn report(session: &mut Session<'_>, done: &[(&str, String, Outcome)]) -> Result<(), Failure> {
    let word = |outcome: &Outcome| match outcome {
        Outcome::Imported(warnings) => ("taken", warnings.join("; ")),
        Outcome::AlreadyExists => ("known", "it already exists and was left unchanged".to_owned()),
        Outcome::Differs => ("known", "it differs and was left unchanged: -update replaces it".to_owned()),
        Outcome::Updated(warnings) => ("updated", warnings.join("; ")),
        Outcome::Skipped(why) => ("left out", why.clone()),
        Outcome::Refused(why) => ("refused", why.clone()),
    };

    if session.json {
        let shown = done.iter().map(|(kind, id, outcome)| {
            let (result, reason) = word(outcome);
            json!({"type": kind, "id": id, "result": result, "reason": reason})
        });
        return session.print(&Value::Array(shown.collect()));
    }

    let mut rows = vec![row(["Type", "ID", "Result", "Reason"])];
    for (kind, id, outcome) in done {
        let (result, reason) = word(outcome);
        rows.push(row([kind, &escape(id, Lines::One), result, &escape(&reason, Lines::One)]));
    }
    Ok(session.out.write_all(columns(&rows).as_bytes())?)
}
