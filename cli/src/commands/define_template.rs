//! `kapacitor define-template`: creates or updates a template.

use reqwest::StatusCode;
use serde_json::{Map, Value, json};

use super::Command;
use super::define::{explain, kind, read_script, split};
use super::switch::print_reset_nodes;
use crate::client::{ClientError, template_path};
use crate::session::{Failure, Session};
use gofmt::flags::{Flag, Kind};

const FLAGS: &[Flag] = &[
    Flag { name: "tick", kind: Kind::Text, doc: "Path to the TICKscript" },
    Flag { name: "type", kind: Kind::Text, doc: "The template type (stream|batch)" },
];

pub(super) const DEFINE_TEMPLATE: Command = Command {
    name: "define-template",
    summary: "Create/update a template.",
    usage: "Usage: kapacitor define-template <template ID> [options]

	Create a template, or update an existing one. A template is a script that several tasks share, each with its
	own variables.

		$ kapacitor define-template my_template -tick path/to/TICKscript
		$ kapacitor define my_task -template my_template -vars path/to/vars.json -dbrp mydb.myrp

	A new script applies to all tasks of the template, and running tasks are reloaded: unchanged nodes keep
	their state, and the others are listed. If any task cannot run with it, for example because it lacks a variable,
	nothing changes.
",
    flags: FLAGS,
    run,
};

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let (id, parsed) = split(args, FLAGS, "Must provide a template ID.")?;
    let path = parsed.text("tick");
    let script = read_script(path)?;

    let mut settings = Map::new();
    if let Some(kind) = kind(parsed.text("type"))? {
        settings.insert("type".to_owned(), json!(kind));
    }
    if let Some(script) = &script {
        settings.insert("script".to_owned(), json!(script));
    }

    let result = match session.client.template(id) {
        Ok(_) => session.client.update_template(&template_path(id), &Value::Object(settings)),
        Err(ClientError::Refused { status: StatusCode::NOT_FOUND, .. }) => {
            settings.insert("id".to_owned(), json!(id));
            session.client.create_template(&Value::Object(settings)).map(|()| Vec::new())
        }
        Err(error) => return Err(error.into()),
    };

    match result {
        Ok(reloaded) => {
            reloaded.iter().try_for_each(|(task, nodes)| print_reset_nodes(session, task, &nodes.new))
        }
        Err(error) => {
            let excerpt = explain(session, path, script.as_deref(), &error)?;
            Err(Failure::FailedInScript(error.to_string(), excerpt))
        }
    }
}
