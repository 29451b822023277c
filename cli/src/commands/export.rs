//! `kapacitor export`: writes the definitions of a server as files.

use std::fs;
use std::path::Path;

use reqwest::StatusCode;
use serde_json::{Map, Value};

use super::Command;
use crate::client::ClientError;
use crate::definition::{server, write_yaml};
use crate::printable::{Lines, escape};
use crate::session::{Failure, Session};
use gofmt::flags;

pub(super) const EXPORT: Command = Command {
    name: "export",
    summary: "Write tasks, templates and handlers to files for apply.",
    usage: "Usage: kapacitor export [directory]

	Write all tasks, templates, handlers, tables, recurring silences, rule files and the routing tree to files in a new
	directory, or print them as one document. apply reads both:

		$ kapacitor export kapacitor
		$ kapacitor -url http://old:9092 export | kapacitor -url http://new:9092 apply -f -
",
    flags: &[],
    run,
};

const DIRECTORIES: [&str; 3] = ["templates", "tasks", "handlers"];

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let given = flags::parse(&[], args)?.rest;
    let directory = match given.as_slice() {
        [] => None,
        [directory] => Some(Path::new(directory)),
        [_, extra, ..] => return Err(Failure::Arguments(format!("unexpected argument {extra}"))),
    };

    if let Some(directory) = directory
        .filter(|directory| DIRECTORIES.iter().chain(&["routes"]).any(|name| directory.join(name).exists()))
    {
        let text = format!(
            "{} already contains tasks, templates or handlers: specify a new directory",
            directory.display()
        );
        return Err(Failure::Failed(text));
    }

    let (files, left_out) = files(session)?;
    match directory {
        None => session.out.write_all(write_yaml(&Value::Object(files)).as_bytes())?,
        Some(directory) => write(directory, &files)
            .map_err(|error| Failure::Failed(format!("cannot write to {}: {error}", directory.display())))?,
    }

    if left_out > 0 {
        Err(Failure::Failed(format!("definitions that were skipped: {left_out}")))
    } else {
        Ok(())
    }
}

/// The contents of all files by path, and the number of definitions that were skipped.
fn files(session: &mut Session<'_>) -> Result<(Map<String, Value>, usize), Failure> {
    let mut files = Map::new();
    let mut left_out = 0;
    for pattern in [
        "templates/*",
        "tasks/*",
        "handlers/*/*",
        "tasks/*.flux",
        "routes/*",
        "tables/*",
        "silences/*",
        "rules/*",
    ] {
        for (kind, id) in server::list(&session.client, pattern)? {
            let found = match server::find(&session.client, kind, &id) {
                // Several have this name.
                Err(ClientError::Refused { status: StatusCode::CONFLICT, message, .. }) => {
                    left_out += 1;
                    writeln!(session.err, "{message}")?;
                    continue;
                }
                found => found?,
            };

            // It may have been deleted just now.
            let Some(found) = found else { continue };
            let is_taken = files.contains_key(&found.path);
            let taken = is_taken.then_some("another definition has the same file name: rename one of them");
            if let Some(why) = found.left_out().or(taken) {
                left_out += 1;
                writeln!(session.err, "{} was skipped: {why}", escape(&found.path, Lines::One))?;
                continue;
            }

            if found.request.get("status").is_some_and(|status| status == "disabled" || status == "inactive")
            {
                writeln!(
                    session.err,
                    "{} is disabled, which a file cannot express: apply enables it on a server where it does not exist yet",
                    escape(&id, Lines::One)
                )?;
            }

            files.insert(found.path, Value::String(found.text));
        }
    }
    Ok((files, left_out))
}

fn write(directory: &Path, files: &Map<String, Value>) -> std::io::Result<()> {
    if let Some(path) = files.keys().find(|path| directory.join(path).exists()) {
        return Err(std::io::Error::other(format!("{path} exists already: specify a new directory")));
    }

    for name in DIRECTORIES {
        fs::create_dir_all(directory.join(name))?;
    }

    for (path, text) in files {
        let path = directory.join(path);
        if let Some(parent) = path.parent() {
            fs::create_dir_all(parent)?;
        }
        fs::write(path, text.as_str().unwrap_or_default())?;
    }
    Ok(())
}
