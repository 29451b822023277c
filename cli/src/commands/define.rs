//! `kapacitor define`: creates or updates a task.

use api_types::Dbrp;
use reqwest::StatusCode;
use serde_json::{Map, Value, json};

use super::Command;
use super::switch::{DISABLED, ENABLED, RESET, print_warnings, reload};
use crate::client::{ClientError, task_path};
use crate::dbrp;
use crate::excerpt::Annotation;
use crate::session::{Failure, Session};
use crate::vars::{self, Format};
use gofmt::flags::{self, Flag, Kind, ParsedFlags};

const FLAGS: &[Flag] = &[
    Flag { name: "tick", kind: Kind::Text, doc: "Path to the TICKscript" },
    Flag { name: "type", kind: Kind::Text, doc: "The task type (stream|batch)" },
    Flag {
        name: "template",
        kind: Kind::Text,
        doc: "The ID of the template that provides the task's script",
    },
    Flag { name: "vars", kind: Kind::Text, doc: "Optional path to a JSON or YAML vars file" },
    Flag {
        name: "file",
        kind: Kind::Text,
        doc: "Optional path to a JSON or YAML template task file. If id is given in the task file, it must match the Task id given on the command line.",
    },
    Flag { name: "no-reload", kind: Kind::Switch, doc: "Do not reload the task even if it is enabled" },
    RESET,
    Flag {
        name: "dbrp",
        kind: Kind::Many,
        doc: "A database and retention policy pair of the form \"db\".\"rp\" the quotes are optional. The flag can be specified multiple times.",
    },
];

pub(super) const DEFINE: Command = Command {
    name: "define",
    summary: "Create/update a task.",
    usage: "Usage: kapacitor define <task ID> [options]

	Create a task, or update an existing one. Properties that are not specified stay unchanged.

	An enabled task is reloaded with its new definition, unless -no-reload is given. Nodes that
	are unchanged keep their state; -reset clears the state of all nodes.

	A new task needs a script, and databases with retention policies unless the script declares them:

		$ kapacitor define my_task -tick path/to/TICKscript -type stream -dbrp mydb.myrp

	Individual properties can be updated later:

		$ kapacitor define my_task -tick path/to/TICKscript
		$ kapacitor define my_task -dbrp mydb.myrp -dbrp otherdb.default

	NOTE: the -dbrp options replace all existing databases and retention policies of the task.

	A task can use a template (see define-template), with values for its variables:

		$ kapacitor define my_task -template my_template -vars path/to/vars.json -dbrp mydb.myrp

	All three can be in one file, as template-id, vars and dbrps:

		$ kapacitor define my_task -file path/to/task.yaml
",
    flags: FLAGS,
    run,
};

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let (id, parsed) = split(args, FLAGS, "Must provide a task ID.")?;
    let script = read_script(parsed.text("tick"))?;
    let mut settings = match parsed.text("file") {
        "" => settings(session, &parsed, script.as_deref())?,
        file => {
            for flag in FLAGS.iter().filter(|flag| !matches!(flag.name, "file" | "no-reload" | "reset")) {
                if parsed.all(flag.name).next().is_some() {
                    writeln!(session.err, "-{} has no effect together with -file", flag.name)?;
                }
            }
            file_settings(session, file, id)?
        }
    };

    let existing = match session.client.task(id, &[]) {
        Ok(task) => Some(task),
        Err(ClientError::Refused { status: StatusCode::NOT_FOUND, .. }) => None,
        Err(error) => return Err(error.into()),
    };

    let path = task_path(id);
    let result = if existing.is_some() {
        session.client.update_task(&path, &Value::Object(settings))
    } else {
        settings.insert("id".to_owned(), json!(id));
        if parsed.text("file").is_empty() {
            settings.insert("status".to_owned(), json!(DISABLED));
        }
        session.client.create_task(&Value::Object(settings))
    };

    match result {
        Ok(warnings) => print_warnings(session, id, &warnings)?,
        Err(error) => {
            let excerpt = explain(session, parsed.text("tick"), script.as_deref(), &error)?;
            return Err(Failure::FailedInScript(error.to_string(), excerpt));
        }
    }

    if existing.is_some_and(|task| task.status == ENABLED) && !parsed.on("no-reload") {
        reload(session, id, &path, parsed.on("reset"))?;
    }
    Ok(())
}

/// The ID before the options. `missing` is the error message if there is none.
pub(super) fn split<'a>(
    args: &'a [String],
    flags: &[Flag],
    missing: &str,
) -> Result<(&'a str, ParsedFlags), Failure> {
    let (id, options) = match args.split_first() {
        Some((id, options)) if !id.starts_with('-') => (id, options),
        _ => return Err(Failure::Arguments(missing.to_owned())),
    };
    let parsed = flags::parse(flags, options)?;
    match parsed.rest.first() {
        Some(extra) => {
            Err(Failure::Arguments(format!("unexpected argument {extra}; options come after the ID")))
        }
        None => Ok((id, parsed)),
    }
}

pub(super) fn read_script(path: &str) -> Result<Option<String>, Failure> {
    if path.is_empty() { Ok(None) } else { read(path).map(Some) }
}

pub(super) fn read(path: &str) -> Result<String, Failure> {
    files::read_given(path).map_err(|error| Failure::Failed(format!("failed to open file {path}: {error}")))
}

fn settings(
    session: &mut Session<'_>,
    parsed: &ParsedFlags,
    script: Option<&str>,
) -> Result<Map<String, Value>, Failure> {
    let mut settings = Map::new();
    if let Some(kind) = kind(parsed.text("type"))? {
        settings.insert("type".to_owned(), json!(kind));
    }
    if !parsed.text("template").is_empty() {
        settings.insert("template-id".to_owned(), json!(parsed.text("template")));
    }

    let pairs: Vec<Dbrp> = parsed
        .all("dbrp")
        .map(|text| {
            dbrp::parse(text).map_err(|why| {
                Failure::Arguments(format!("invalid value {} for flag -dbrp: {why}", tick::quote(text)))
            })
        })
        .collect::<Result<_, _>>()?;

    if !pairs.is_empty() {
        settings.insert("dbrps".to_owned(), json!(pairs));
    }
    if let Some(script) = script {
        settings.insert("script".to_owned(), json!(script));
    }

    let file = parsed.text("vars");
    if !file.is_empty() {
        let format = Format::of(file).unwrap_or(Format::Json);
        let (vars, warnings) = vars::read_vars(&read(file)?, format).map_err(|why| {
            Failure::Failed(format!("invalid {} in file {file}: {why}", format.name().to_ascii_uppercase()))
        })?;
        print_warnings(session, file, &warnings)?;
        if !vars.is_empty() {
            settings.insert("vars".to_owned(), Value::Object(vars));
        }
    }
    Ok(settings)
}

/// The value of `-type`, if it was given.
pub(super) fn kind(given: &str) -> Result<Option<&str>, Failure> {
    match given {
        "" => Ok(None),
        "stream" | "batch" => Ok(Some(given)),
        other => Err(Failure::Arguments(format!("invalid task type {other}; expected stream or batch"))),
    }
}

/// The format of a file that defines something.
pub(super) fn format(path: &str) -> Result<Format, Failure> {
    Format::of(path).ok_or_else(|| Failure::Failed("bad file extension. Must be YAML or JSON".to_owned()))
}

fn file_settings(session: &mut Session<'_>, path: &str, id: &str) -> Result<Map<String, Value>, Failure> {
    let format = format(path)?;
    let file = vars::read_task_file(&read(path)?, format).map_err(|why| {
        Failure::Failed(format!("failed to unmarshal {} task vars file {path:?}: {why}", format.name()))
    })?;
    if !file.id.is_empty() && file.id != id {
        return Err(Failure::Failed(format!("Task id given on command line does not match id in {path}")));
    }
    print_warnings(session, path, &file.warnings)?;
    Ok(file.settings)
}

/// An excerpt of the script around an error of the server.
pub(super) fn explain(
    session: &Session<'_>,
    path: &str,
    script: Option<&str>,
    error: &ClientError,
) -> Result<Vec<u8>, Failure> {
    match (script, error) {
        (Some(script), ClientError::Refused { message, .. }) => excerpt(session, path, script, message),
        _ => Ok(Vec::new()),
    }
}

/// An excerpt of the script around an error. The parser finds the place if the script does not parse, otherwise it comes
/// from the message. Empty when there is no place.
pub(super) fn excerpt(
    session: &Session<'_>,
    path: &str,
    script: &str,
    message: &str,
) -> Result<Vec<u8>, Failure> {
    let mut excerpt = Vec::new();
    let annotation = match tick::parse(script) {
        Err(diagnostic) => Some(Annotation::from_diagnostic(&diagnostic)),
        Ok(_) => Annotation::from_text(message, script),
    };
    if let Some(annotation) = annotation {
        annotation.write(path, script, session.surroundings.color, &mut excerpt)?;
    }
    Ok(excerpt)
}
