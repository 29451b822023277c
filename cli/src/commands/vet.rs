//! `kapacitor vet`: finds errors in scripts without a server.

mod definitions;

use std::io;
use std::path::Path;

use ariadne::Color;
use config::load_dir;
use ide::{Diagnostic, Severity};
use serde_json::{Value, json};

use super::{Command, JSON};
use crate::definition::files::by_directory;
use crate::excerpt::Annotation;
use crate::printable::{Lines, escape};
use crate::session::{Failure, Session};
use crate::vars::Format;
use gofmt::flags::{self, Flag, Kind};

const FLAGS: &[Flag] = &[
    Flag { name: "strict", kind: Kind::Switch, doc: "Also exit with 1 for any warning." },
    Flag { name: "pedantic", kind: Kind::Switch, doc: "The same as -strict." },
    JSON,
];

pub(super) const VET: Command = Command {
    name: "vet",
    summary: "Check TICKscripts for errors and likely bugs.",
    usage: "Usage: kapacitor vet <file or directory>... [options]

	Report what the server would reject in the scripts, and warn about code that is valid but probably wrong.
	No server is needed. Directories are searched recursively for *.tick files; - is standard input.
	YAML and JSON files that define handlers, tasks, the routing tree, tables, silences or Prometheus rules are checked too.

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

    let is_strict = parsed.on("strict") || parsed.on("pedantic");
    let fails = |severity: Severity| severity == Severity::Error || is_strict;
    let mut has_failure = false;
    let mut rows = Vec::new();
    for path in &parsed.rest {
        for (name, text) in read(session, path)? {
            if is_definition(&name) {
                let is_named = name == *path;
                for definitions::Finding { severity, message } in
                    definitions::findings(&name, &text, is_named)
                {
                    has_failure |= fails(severity);
                    if session.json {
                        rows.push(file_row(&name, severity, &message))
                    } else {
                        writeln!(
                            session.out,
                            "{name}: {}: {}",
                            title(severity).0,
                            escape(&message, Lines::One)
                        )?
                    }
                }
                continue;
            }

            for found in ide::diagnostics(&text) {
                has_failure |= fails(found.severity);
                if session.json {
                    rows.push(row(&name, &text, &found))
                } else {
                    write(session, &name, &text, found)?
                }
            }
        }
    }

    if session.json {
        session.print(&Value::Array(rows))?;
    }
    if has_failure { Err(Failure::Differs) } else { Ok(()) }
}

/// True for YAML, JSON, and the CSV files in a directory `tables`.
fn is_definition(path: &str) -> bool {
    Format::of(path).is_some()
        || by_directory(path, "").is_some_and(|file| file.kind == load_dir::Kind::Table)
}

/// The scripts and possible definitions of an argument, with their names.
fn read(session: &Session<'_>, path: &str) -> Result<Vec<(String, String)>, Failure> {
    let failed = |path: &str, error: io::Error| Failure::Failed(format!("cannot read {path}: {error}"));
    if path == "-" {
        let text = session.surroundings.read_input().map_err(|error| failed("standard input", error))?;
        return Ok(vec![("stdin".to_owned(), text)]);
    }

    let text = |file: &Path| {
        let name = file.display().to_string();
        let text = files::read_given(file).map_err(|error| failed(&name, error))?;
        Ok((name, text))
    };

    if !Path::new(path).is_dir() {
        return Ok(vec![text(Path::new(path))?]);
    }

    let is_script = |file: &Path| files::extension(file) == "tick";
    let is_wanted =
        |file: &Path| (is_script(file) || is_definition(&file.to_string_lossy())) && file.is_file();
    let found = files::find(Path::new(path), is_wanted).map_err(|error| failed(path, error))?;

    // A YAML or JSON file that is not text belongs to another program.
    let read =
        found.iter().filter_map(|file| Some(text(file)).filter(|read| read.is_ok() || is_script(file)));
    let read = read.collect::<Result<Vec<_>, Failure>>()?;
    if read.is_empty() {
        return Err(Failure::Failed(format!("{path} has no files that end in .tick")));
    }
    Ok(read)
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
    let annotation = Annotation { span, message: found.message, help: found.help };
    let title = format!("{title} {}", found.code);
    Ok(annotation.write_as((&title, color), name, text, session.surroundings.colored_output, session.out)?)
}

/// A finding about a definition as a whole.
fn file_row(name: &str, severity: Severity, message: &str) -> Value {
    json!({
        "file": name, "line": 1, "char": 1, "end-line": 1, "end-char": 1,
        "severity": title(severity).0, "code": "definition", "message": message, "help": null,
    })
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
