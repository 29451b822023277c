//! `kapacitor apply` and `diff`: makes a server what files say, and shows the difference.

mod change;

use std::collections::BTreeSet;

use config::load_dir::{File, Format, Kind as What};
use reqwest::StatusCode;
use serde_json::json;

use self::change::Change;
use super::define::excerpt;
use super::switch::{tell_new, tell_warnings};
use super::{Command, JSON};
use crate::client::ClientError;
use crate::definition::{Definition, files, server, silence};
use crate::printable::{Lines, escape};
use crate::session::{Failure, Session};
use gofmt::flags::{self, Flag, Kind, Parsed};

const FILES: Flag = Flag {
    name: "f",
    kind: Kind::Many,
    doc: "A directory with tasks, templates and handlers, one of its files, or - for standard input. The flag can be specified multiple times.",
};
const PRUNE: Flag = Flag {
    name: "prune",
    kind: Kind::Many,
    doc: "Delete what matches this pattern and is in no file, such as 'tasks/team-a.*', 'handlers/cpu/*' or 'tables/*'. The flag can be specified multiple times.",
};
pub(super) const DRY_RUN: Flag =
    Flag { name: "dry-run", kind: Kind::Switch, doc: "Only show the differences, as kapacitor diff does." };
pub(super) const YES: Flag = Flag { name: "yes", kind: Kind::Switch, doc: "Do not ask for confirmation." };

pub(super) const APPLY: Command = Command {
    name: "apply",
    summary: "Define tasks, templates and handlers from files.",
    usage: "Usage: kapacitor apply -f <path> [options]

	Make the server match the files: show the differences, ask for confirmation if interactive, and apply them.
	Definitions that are unchanged, or that no file mentions, are left alone.

		$ ls kapacitor/*
		kapacitor/handlers:  chat.yaml
		kapacitor/tasks:     cpu.tick  disk_db1.yaml  hourly.flux
		kapacitor/templates: disk.tick
		$ kapacitor apply -f kapacitor

	The layout is that of the server's load directory. New tasks are enabled. A running task is reloaded
	if it has changed, and its unchanged nodes keep their state. A disabled task stays disabled.
",
    flags: &[FILES, PRUNE, DRY_RUN, YES],
    run: |session, args| run(session, &flags::parse_anywhere(APPLY.flags, args)?, Mode::Apply),
};

pub(super) const DIFF: Command = Command {
    name: "diff",
    summary: "Show what apply would change.",
    usage: "Usage: kapacitor diff -f <path> [options]

	Show how the server differs from the files, without changing anything. See 'kapacitor help apply'.

	Exit codes: 0 no differences, 1 differences found, above 1 the comparison failed.
",
    flags: &[FILES, PRUNE, JSON],
    run: |session, args| run(session, &flags::parse_anywhere(DIFF.flags, args)?, Mode::Diff),
};

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Mode {
    Apply,
    Diff,
    /// Like `Apply`, but names new definitions instead of printing them.
    Install,
}

fn run(session: &mut Session<'_>, given: &Parsed, mode: Mode) -> Result<(), Failure> {
    if let Some(extra) = given.rest.first() {
        return Err(Failure::Arguments(format!("unexpected argument {extra}; specify files with -f")));
    }
    let files = find(session, given)?;
    apply(session, &files, given, mode)
}

/// Makes the server match the files. `given` may have the flags `prune`, `dry-run` and `yes`.
pub(super) fn apply(
    session: &mut Session<'_>,
    files: &[File],
    given: &Parsed,
    mode: Mode,
) -> Result<(), Failure> {
    let definitions = read(session, files)?;
    let changes = compare(session, definitions, given)?;
    if mode == Mode::Diff && session.json {
        session.print(&changes.iter().map(Change::json).collect())?;
        check(session, &changes)?;
        return if changes.is_empty() { Ok(()) } else { Err(Failure::Differs) };
    }

    if changes.is_empty() {
        if mode != Mode::Diff {
            writeln!(session.out, "nothing to change")?;
        }
        return Ok(());
    }

    let is_dry_run = mode == Mode::Diff || given.on("dry-run");
    let asks = !given.on("yes") && session.surroundings.is_interactive();
    for change in &changes {
        if let Change::Create(new) = change
            && mode == Mode::Install
            && !is_dry_run
        {
            // Without a question, the lines that follow each change say the same.
            if asks {
                writeln!(session.out, "new {} {}", change::name(new.kind), new.id)?;
            }
            continue;
        }

        let difference = change.difference(session.surroundings.colored_output);
        session.out.write_all(difference.as_bytes())?;
    }

    session.out.flush()?;
    check(session, &changes)?;
    if is_dry_run {
        return Err(Failure::Differs);
    }

    if asks {
        write!(session.err, "Make these changes? [y/N] ")?;
        session.err.flush()?;
        if !matches!(session.surroundings.read_line()?.trim(), "y" | "Y" | "yes") {
            return Err(Failure::Failed("nothing was changed".to_owned()));
        }
    }

    let tables = changes.iter().map(Change::definition).filter(|table| table.kind == What::Table);
    let tables: Vec<String> = tables.map(|table| table.id.clone()).collect();
    make(session, changes)?;
    tables.iter().try_for_each(|name| super::table::warn_of_unread(session, name, |_| true))
}

/// The files that `-f` names.
fn find(session: &mut Session<'_>, given: &Parsed) -> Result<Vec<File>, Failure> {
    let mut files = Vec::new();
    let mut ignored = Vec::new();
    for path in given.all("f") {
        let found = files::read(path, session.surroundings, &mut ignored);
        files.extend(found.map_err(|why| Failure::Failed(format!("cannot use {path}: {why}")))?);
    }

    if given.all("f").next().is_none() {
        return Err(Failure::Arguments("Must specify files with -f".to_owned()));
    }

    for (path, why) in ignored {
        tell_warnings(session, &path, &[why])?;
    }
    Ok(files)
}

/// Reads all files. One mistake is enough to change nothing.
fn read(session: &mut Session<'_>, files: &[File]) -> Result<Vec<Definition>, Failure> {
    let mut definitions: Vec<Definition> = Vec::new();
    let mut wrong: usize = 0;
    for file in files {
        let mut warnings = Vec::new();
        let read = Definition::read(file, &mut warnings).and_then(|new| {
            match definitions.iter().find(|other| (other.kind, &other.id) == (new.kind, &new.id)) {
                Some(other) => Err(format!("{} defines the same ID: remove one of the two", other.path)),
                None => Ok(new),
            }
        });

        tell_warnings(session, &file.path, &warnings)?;
        match read {
            Ok(definition) => definitions.push(definition),
            Err(why) => {
                wrong += 1;
                let script = (file.format == Format::Tick).then_some(file.text.as_str());
                refuse(session, &file.path, script, &why)?;
            }
        }
    }

    // A new task may alert at once, so its handlers, thresholds and silences come first.
    definitions.sort_by_key(|new| (matches!(new.kind, What::Template | What::Task | What::Flux), new.kind));
    match wrong {
        0 => Ok(definitions),
        wrong => Err(Failure::Failed(format!("files that cannot be used: {wrong}; nothing was changed"))),
    }
}

/// Says what is wrong with a file, and shows the place in a script.
fn refuse(session: &mut Session<'_>, path: &str, script: Option<&str>, why: &str) -> Result<(), Failure> {
    writeln!(session.err, "{path}: {}", escape(why, Lines::Many))?;
    let template = why.strip_prefix("unknown template ").and_then(|rest| rest.split(':').next());
    if let Some(name) = template.filter(|name| offline::library::template(name).is_some()) {
        writeln!(session.err, "add it to templates/, or run kapacitor library install {name}")?;
    }

    if let Some(script) = script {
        let excerpt = excerpt(session, path, script, why)?;
        session.err.write_all(&excerpt)?;
    }
    Ok(())
}

fn compare(
    session: &mut Session<'_>,
    definitions: Vec<Definition>,
    given: &Parsed,
) -> Result<Vec<Change>, Failure> {
    let mut known: BTreeSet<(What, String)> =
        definitions.iter().map(|new| (new.kind, new.id.clone())).collect();
    let mut changes = Vec::new();
    for mut new in definitions {
        let old = server::find(&session.client, new.kind, &new.id)?;
        if new.kind == What::Silence && silence::is_over(&new.id, &new.request) {
            changes.extend(old.map(Change::Delete));
            continue;
        }

        // Only the server can tell whether a secret differs.
        if new.kind == What::Routes {
            let checked = session.client.set_routes(&new.request.clone().into(), true)?;
            tell_warnings(session, &new.path, checked.notice.as_slice())?;
            if !checked.changed {
                continue;
            }
        } else if let Some(old) = &old {
            let has_secrets = new.hide_secrets(old);
            if old.text == new.text && !(has_secrets && has_other_secrets(session, &new)?) {
                if !old.failure.is_empty() {
                    writeln!(
                        session.err,
                        "{} is not running: {}",
                        new.path,
                        escape(&old.failure, Lines::Many)
                    )?;
                }
                continue;
            }
        }

        changes.push(match old {
            // Kapacitor would take the word for the secret.
            Some(old) if old.lacks_secrets() || !new.lacks_secrets() => Change::Update(old, new),
            _ if new.lacks_secrets() => {
                let text = format!("{} has (hidden) in place of secrets: fill in the real values", new.path);
                return Err(Failure::Failed(text));
            }
            _ => Change::Create(new),
        });
    }

    let mut deleted = Vec::new();
    let in_files: BTreeSet<What> = known.iter().map(|(kind, _)| *kind).collect();
    for pattern in given.all("prune") {
        if let Some(directory) = unmanaged(pattern, &in_files, given) {
            writeln!(
                session.err,
                "warning: {pattern} is not pruned, because the files have no directory {directory}"
            )?;
            continue;
        }

        for (kind, id) in server::list(&session.client, pattern)? {
            if known.insert((kind, id.clone())) {
                deleted.extend(server::find(&session.client, kind, &id)?);
            }
        }
    }

    // Tasks go before their templates and handlers.
    deleted.sort_by_key(|old| old.kind != What::Task);
    changes.extend(deleted.into_iter().map(Change::Delete));
    Ok(changes)
}

/// Earlier releases cannot tell, and say no.
fn has_other_secrets(session: &mut Session<'_>, handler: &Definition) -> Result<bool, Failure> {
    match session.client.check(&json!({ "handlers": [handler.request] })) {
        Err(ClientError::Refused { status: StatusCode::FORBIDDEN, .. }) => {
            let warning = "its secrets are not compared, which needs the permission api".to_owned();
            tell_warnings(session, &handler.path, &[warning]).map(|()| false)
        }
        checked => Ok(!checked?.changed_handlers.is_empty()),
    }
}

/// The directory of the tables or silences that a pattern names, if the files do not manage them. They are then maintained
/// in the console or by commands.
fn unmanaged(pattern: &str, in_files: &BTreeSet<What>, given: &Parsed) -> Option<&'static str> {
    let named = pattern.split('/').next()?;
    let (directory, kind) = [("tables", What::Table), ("silences", What::Silence)]
        .into_iter()
        .find(|(name, _)| *name == named)?;
    let exists = given.all("f").any(|root| std::path::Path::new(root).join(directory).is_dir());
    (!exists && !in_files.contains(&kind)).then_some(directory)
}

/// Has the server check all that is new before anything is changed.
fn check(session: &mut Session<'_>, changes: &[Change]) -> Result<(), Failure> {
    let mut new = Vec::new();
    let mut definitions = json!({});
    for (definition, request) in changes.iter().filter_map(Change::request) {
        let list = &mut definitions[format!("{}s", change::name(definition.kind))];
        match list.as_array_mut() {
            Some(list) => list.push(request),
            None => *list = json!([request]),
        }
        new.push(definition);
    }

    if new.is_empty() {
        return Ok(());
    }

    let checked = session.client.check(&definitions)?;
    let find = |kind: &str, id: &str| new.iter().find(|new| change::name(new.kind) == kind && new.id == id);
    for found in &checked.refused {
        if let Some(definition) = find(&found.kind, &found.id) {
            refuse(session, &definition.path, definition.script(), &found.error)?;
        }
    }

    // The server warns that a route handler lacks the tree which is about to be created.
    let creates_tree =
        changes.iter().any(|change| matches!(change, Change::Create(new) if new.kind == What::Routes));
    for found in &checked.warnings {
        if creates_tree && found.warning == alert_types::NO_TREE_WARNING {
            continue;
        }
        if let Some(definition) = find(&found.kind, &found.id) {
            tell_warnings(session, &definition.path, std::slice::from_ref(&found.warning))?;
        }
    }

    match checked.refused.len() {
        0 => Ok(()),
        wrong => Err(Failure::Failed(format!("files that the server rejects: {wrong}; nothing was changed"))),
    }
}

/// Makes all changes that the server accepts. One may need another: a template has a new variable, and its tasks set it.
fn make(session: &mut Session<'_>, mut changes: Vec<Change>) -> Result<(), Failure> {
    loop {
        let before = changes.len();
        let mut refused = Vec::new();
        for change in changes {
            match change.make(&session.client) {
                Ok(reloaded) => {
                    writeln!(session.out, "{}", change.done())?;
                    reloaded.iter().try_for_each(|(task, nodes)| tell_new(session, task, nodes))?;
                }
                Err(ClientError::Refused { message, .. }) => refused.push((change, message)),
                Err(error) => return Err(error.into()),
            }
        }

        if refused.is_empty() {
            return Ok(());
        }

        if refused.len() == before {
            for (change, why) in &refused {
                let definition = change.definition();
                refuse(session, &definition.path, definition.script(), why)?;
            }
            return Err(Failure::Failed(format!("changes that the server rejected: {before}")));
        }

        changes = refused.into_iter().map(|(change, _)| change).collect();
    }
}
