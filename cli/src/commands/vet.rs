//! `kapacitor vet`: finds mistakes in scripts without a server.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use ariadne::Color;
use ide::{Diagnostic, Severity};
use serde_json::{Value, json};

use super::{Command, JSON};
use crate::excerpt::Mistake;
use crate::flags::{self, Flag, Kind};
use crate::session::{Failure, Session};

const FLAGS: &[Flag] =
    &[Flag { name: "strict", kind: Kind::Switch, doc: "Also exit with 1 if there are warnings." }, JSON];

pub(super) const VET: Command = Command {
    name: "vet",
    summary: "Check TICKscripts for errors and likely bugs.",
    usage: "Usage: kapacitor vet <file or directory>... [options]

	Report what the server would reject in the scripts, and warn about code that is valid but probably wrong.
	No server is needed. Directories are searched recursively for *.tick files; - is standard input.

		$ kapacitor vet cpu.tick
		$ kapacitor vet -strict tasks/

	A comment above a line suppresses a warning for it:

		// vet: allow V005

	Exit with 1 if there is an error.
",
    flags: FLAGS,
    run,
};

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let parsed = flags::parse_anywhere(FLAGS, args)?;
    if parsed.rest.is_empty() {
        return Err(Failure::Arguments("Must provide a script, or a directory with scripts.".to_owned()));
    }
    let (mut has_mistake, mut rows) = (false, Vec::new());
    for path in &parsed.rest {
        for (name, text) in read(session, path)? {
            for found in ide::diagnostics(&text) {
                has_mistake |= parsed.on("strict") || found.severity == Severity::Error;
                match session.json {
                    true => rows.push(row(&name, &text, &found)),
                    false => write(session, &name, &text, found)?,
                }
            }
        }
    }
    if session.json {
        session.print(&Value::Array(rows))?;
    }
    if has_mistake { Err(Failure::Differs) } else { Ok(()) }
}

/// The scripts of an argument, with their names.
fn read(session: &Session<'_>, path: &str) -> Result<Vec<(String, String)>, Failure> {
    let failed = |path: &str, error: io::Error| Failure::Failed(format!("cannot read {path}: {error}"));
    if path == "-" {
        let text = session.surroundings.read_input().map_err(|error| failed("standard input", error))?;
        return Ok(vec![("stdin".to_owned(), text)]);
    }
    let mut files = vec![PathBuf::from(path)];
    if Path::new(path).is_dir() {
        files.clear();
        collect(Path::new(path), &mut files).map_err(|error| failed(path, error))?;
        if files.is_empty() {
            return Err(Failure::Failed(format!("{path} has no files that end in .tick")));
        }
    }
    let text = |file: PathBuf| {
        let name = file.display().to_string();
        let text = files::read_given(&file).map_err(|error| failed(&name, error))?;
        Ok((name, text))
    };
    files.into_iter().map(text).collect()
}

/// Finds the scripts in a folder, by name. Links to folders are not followed, as they may lead in a circle.
fn collect(folder: &Path, files: &mut Vec<PathBuf>) -> io::Result<()> {
    let mut entries = fs::read_dir(folder)?.collect::<io::Result<Vec<_>>>()?;
    entries.sort_by_key(fs::DirEntry::file_name);
    for entry in entries {
        let path = entry.path();
        if entry.file_type()?.is_dir() {
            collect(&path, files)?;
        } else if path.extension().is_some_and(|ending| ending == "tick") && path.is_file() {
            files.push(path);
        }
    }
    Ok(())
}

fn title(severity: Severity) -> (&'static str, Color) {
    match severity {
        Severity::Error => ("error", Color::Red),
        Severity::Warning => ("warning", Color::Yellow),
    }
}

fn write(session: &mut Session<'_>, name: &str, text: &str, found: Diagnostic) -> Result<(), Failure> {
    let (title, color) = title(found.severity);
    let span = found.span.start as usize..found.span.end as usize;
    let mistake = Mistake { span, message: found.message, help: found.help };
    let title = format!("{title} {}", found.code);
    Ok(mistake.write_as((&title, color), name, text, session.surroundings.colored_output, session.out)?)
}

fn row(name: &str, text: &str, found: &Diagnostic) -> Value {
    let start = tick::position(text, found.span.start as usize);
    let end = tick::position(text, found.span.end as usize);
    json!({
        "file": name,
        "line": start.line,
        "char": start.char,
        "end-line": end.line,
        "end-char": end.char,
        "severity": title(found.severity).0,
        "code": found.code,
        "message": found.message,
        "help": found.help,
    })
}
