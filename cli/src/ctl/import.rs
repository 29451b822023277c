//! `kapacitorctl import`: takes over what a Kapacitor has defined.

use super::session::{Failure, Session};
use super::text::{columns, count, row};
use super::{Command, Given};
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
    Taken(Vec<String>),
    Known,
    /// No request can define it.
    Left(String),
    Refused(String),
}

fn run(session: &mut Session<'_>, given: &Given) -> Result<(), Failure> {
    let file = given.only("the path of kapacitor.db")?;
    let failed = |error: kapacitor_db::Error| Failure::Failed(format!("cannot import {file}: {error}"));
    let bolt = Bolt::open(Path::new(file)).map_err(failed)?;
    let client = &session.client;
    let tasks: HashSet<String> = client.tasks("", &["id"])?.into_iter().map(|task| task.id).collect();
    let templates = client.templates("", &["id"])?.into_iter().map(|template| template.id).collect();
    let known = Known { tasks, templates };
    let mut done = Vec::new();

    let taken = objects::each::<Stopped>(&bolt, &mut |object| {
        let (kind, id, outcome) = take(session, &known, object, given.flags.on("disabled"))?;
        done.push((kind, id, outcome));
        Ok(())
    });

    report(session, &done)?;
    taken.map_err(|stopped| match stopped {
        Stopped::Database(error) => failed(error),
        Stopped::Client(error) => error.into(),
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
struct Known {
    tasks: HashSet<String>,
    templates: HashSet<String>,
}

enum Stopped {
    Database(kapacitor_db::Error),
    Client(ClientError),
}

impl From<kapacitor_db::Error> for Stopped {
    fn from(error: kapacitor_db::Error) -> Self {
        Stopped::Database(error)
    }
}

/// Defines an object. Returns its kind and its name too.
fn take(
    session: &Session<'_>,
    known: &Known,
    object: Object,
    disabled: bool,
) -> Result<(&'static str, String, Outcome), Stopped> {
    let client = &session.client;
    let (kind, id, taken) = match object {
        Object::Left { kind, id, why } => {
            // Whoever has copied the file of a recording has it already.
            let is_known = kind == "recording"
                && client.recordings(&id, &["id"]).map_err(Stopped::Client)?.iter().any(|job| job.id == id);
            return Ok((kind, id, if is_known { Outcome::Known } else { Outcome::Left(why) }));
        }
        Object::Template { id, .. } if known.templates.contains(&id) => {
            return Ok(("template", id, Outcome::Known));
        }
        Object::Task { id, .. } if known.tasks.contains(&id) => return Ok(("task", id, Outcome::Known)),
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
            let taken = client.add_topic_handler(&topic, &id, &request);
            ("handler", format!("{topic}/{id}"), taken)
        }
        Object::FluxTask { name, mut request } => {
            if disabled {
                request["status"] = "inactive".into();
            }

            match client.add_flux_task(&name, &request) {
                Err(ClientError::Refused { status: StatusCode::NOT_FOUND, .. }) => {
                    let why = "set enabled = true in [fluxtask] of the server, and import again";
                    return Ok(("flux task", name, Outcome::Left(why.to_owned())));
                }
                taken => ("flux task", name, taken.map(without_warnings)),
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

    let outcome = match taken {
        Ok(Some(warnings)) => Outcome::Taken(warnings),
        Ok(None) => Outcome::Known,
        Err(ClientError::Refused { message, .. }) => Outcome::Refused(message),
        Err(error) => return Err(Stopped::Client(error)),
    };
    Ok((kind, id, outcome))
}

/// Returns no warnings for a definition that was taken, and `None` for one that was there already.
fn without_warnings(taken: bool) -> Option<Vec<String>> {
    taken.then(Vec::new)
}

fn report(session: &mut Session<'_>, done: &[(&str, String, Outcome)]) -> Result<(), Failure> {
    let word = |outcome: &Outcome| match outcome {
        Outcome::Taken(warnings) => ("taken", warnings.join("; ")),
        Outcome::Known => ("known", "it already exists and was left unchanged".to_owned()),
        Outcome::Left(why) => ("left out", why.clone()),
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
