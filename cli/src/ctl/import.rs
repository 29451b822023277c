//! `kapacitorctl import`: imports the contents of a Kapacitor database.

use super::session::{Failure, Session};
use super::text::{columns, count, row};
use super::{Arguments, Command};
use crate::client::ClientError;
use crate::printable::{Lines, escape};
use gofmt::flags::{Flag, Kind};
use kapacitor_db::bolt::Bolt;
use kapacitor_db::objects::{self, Object};
use reqwest::StatusCode;
use serde_json::{Value, json};
use std::collections::HashSet;
use std::path::Path;

pub(super) const IMPORT: Command = Command {
    name: "import",
    arguments: "[-disabled] FILE",
    summary: "Import the tasks and alerts of a Kapacitor.",
    more: "
	FILE is the kapacitor.db of a stopped Kapacitor, usually in /var/lib/kapacitor, or a
	copy that `kapacitor backup FILE` has made of a running one. It is not modified.

	Templates, tasks, topic handlers, alert levels and configuration overrides are imported into the server, and
	enabled tasks start running. Existing definitions are left unchanged, so the command can be run again.

		$ kapacitorctl import /var/lib/kapacitor/kapacitor.db
",
    flags: &[Flag { name: "disabled", kind: Kind::Switch, doc: "Import all tasks as disabled." }],
    run,
};

enum Outcome {
    /// With warnings.
    Imported(Vec<String>),
    AlreadyExists,
    /// No request can define it.
    Skipped(String),
    Refused(String),
}

fn run(session: &mut Session<'_>, given: &Arguments) -> Result<(), Failure> {
    let file = given.only("the path of kapacitor.db")?;
    let failed = |error: kapacitor_db::Error| Failure::Failed(format!("cannot import {file}: {error}"));
    let bolt = Bolt::open(Path::new(file)).map_err(failed)?;
    let client = &session.client;
    let tasks: HashSet<String> = client.tasks("", &["id"])?.into_iter().map(|task| task.id).collect();
    let templates = client.templates("", &["id"])?.into_iter().map(|template| template.id).collect();
    let known = ExistingIds { tasks, templates };
    let mut done = Vec::new();

    let imported = objects::each::<ImportError>(&bolt, &mut |object| {
        let (kind, id, outcome) = import_object(session, &known, object, given.flags.on("disabled"))?;
        done.push((kind, id, outcome));
        Ok(())
    });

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

/// The objects that the server had before.
struct ExistingIds {
    tasks: HashSet<String>,
    templates: HashSet<String>,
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
    session: &Session<'_>,
    known: &ExistingIds,
    object: Object,
    disabled: bool,
) -> Result<(&'static str, String, Outcome), ImportError> {
    let client = &session.client;
    let (kind, id, imported) = match object {
        Object::NotImported { kind, id, why } => {
            // The server already has the recording if the user has copied its file.
            let is_known = kind == "recording"
                && client
                    .recordings(&id, &["id"])
                    .map_err(ImportError::Client)?
                    .iter()
                    .any(|job| job.id == id);
            return Ok((kind, id, if is_known { Outcome::AlreadyExists } else { Outcome::Skipped(why) }));
        }
        Object::Template { id, .. } if known.templates.contains(&id) => {
            return Ok(("template", id, Outcome::AlreadyExists));
        }
        Object::Task { id, .. } if known.tasks.contains(&id) => {
            return Ok(("task", id, Outcome::AlreadyExists));
        }
        Object::Template { id, request } => {
            ("template", id, client.create_template(&request).map(|()| Some(Vec::new())))
        }
        Object::Task { id, mut request } => {
            if disabled {
                request["status"] = "disabled".into();
            }
            ("task", id, client.create_task(&request).map(Some))
        }
        Object::Handler { topic, id, request } => {
            let imported = client.add_topic_handler(&topic, &id, &request);
            ("handler", format!("{topic}/{id}"), imported)
        }
        Object::FluxTask { name, mut request } => {
            if disabled {
                request["status"] = "inactive".into();
            }

            match client.add_flux_task(&name, &request) {
                Err(ClientError::Refused { status: StatusCode::NOT_FOUND, .. }) => {
                    let why = "set enabled = true in [fluxtask] of the server, and import again";
                    return Ok(("flux task", name, Outcome::Skipped(why.to_owned())));
                }
                imported => ("flux task", name, imported.map(without_warnings)),
            }
        }
        Object::Setting { id, path, request } => {
            ("setting", id, client.override_config(&path, &request).map(without_warnings))
        }
        Object::Events { topic, events } => {
            let name = format!("{topic} ({})", count(events.len(), "event"));
            let restored = client.restore_events(&topic, &events);
            ("topic", name, restored.map(|restored| without_warnings(restored > 0)))
        }
    };

    let outcome = match imported {
        Ok(Some(warnings)) => Outcome::Imported(warnings),
        Ok(None) => Outcome::AlreadyExists,
        Err(ClientError::Refused { message, .. }) => Outcome::Refused(message),
        Err(error) => return Err(ImportError::Client(error)),
    };
    Ok((kind, id, outcome))
}

/// Returns no warnings for a definition that was imported, and `None` for one that was there already.
fn without_warnings(imported: bool) -> Option<Vec<String>> {
    imported.then(Vec::new)
}

fn report(session: &mut Session<'_>, done: &[(&str, String, Outcome)]) -> Result<(), Failure> {
    let word = |outcome: &Outcome| match outcome {
        Outcome::Imported(warnings) => ("taken", warnings.join("; ")),
        Outcome::AlreadyExists => ("known", "it already exists and was left unchanged".to_owned()),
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
