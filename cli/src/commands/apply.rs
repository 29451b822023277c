//! `kapacitor apply` and `diff`: make a server match a set of files, or show how it differs.

pub(crate) mod change;

use std::collections::BTreeSet;

use config::load_dir::{File, Format, Kind as DefinitionKind};
use reqwest::StatusCode;
use serde_json::json;

use self::change::Change;
use super::define::excerpt;
use super::switch::{print_reset_nodes, print_warnings};
use super::{Command, JSON};
use crate::client::{Cause, ClientError};
use crate::definition::{Definition, files, rules, server, silence};
use crate::printable::{Lines, escape};
use crate::session::{Failure, Session};
use gofmt::flags::{self, Flag, Kind, ParsedFlags};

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

fn run(session: &mut Session<'_>, given: &ParsedFlags, mode: Mode) -> Result<(), Failure> {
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
    given: &ParsedFlags,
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
    let needs_confirmation = !given.on("yes") && session.surroundings.is_interactive();
    for change in &changes {
        if let Change::Create(new) = change
            && mode == Mode::Install
            && !is_dry_run
        {
            // Without a prompt, this would only duplicate the line that is printed after each change.
            if needs_confirmation {
                writeln!(session.out, "new {} {}", change::name(new.kind), new.id)?;
            }
            continue;
        }

        let difference = change.difference(session.surroundings.colored_output);
        session.out.write_all(difference.as_bytes())?;
    }

    session.out.flush()?;
    let warnings = check(session, &changes)?;
    if is_dry_run {
        return Err(Failure::Differs);
    }

    if needs_confirmation && !session.surroundings.confirms(session.err, "Make these changes?")? {
        return Err(Failure::Failed("nothing was changed".to_owned()));
    }

    let tables = changes.iter().map(Change::definition).filter(|table| table.kind == DefinitionKind::Table);
    let tables: Vec<String> = tables.map(|table| table.id.clone()).collect();
    make(session, changes, &warnings)?;
    for name in &tables {
        super::table::warn_of_unread(session, name, |_| true)?;
    }
    Ok(())
}

/// The files that `-f` names.
fn find(session: &mut Session<'_>, given: &ParsedFlags) -> Result<Vec<File>, Failure> {
    let mut files = Vec::new();
    let mut ignored = Vec::new();
    for path in given.all("f") {
        let has_rules = std::path::Path::new(path).join(config::load_dir::RULES).is_dir();
        let has_store = has_rules && !rules::on_server(&session.client)?.stores.is_empty();
        let found = files::read(path, session.surroundings, has_store, &mut ignored);
        files.extend(found.map_err(|why| Failure::Failed(format!("cannot use {path}: {why}")))?);
    }

    if given.all("f").next().is_none() {
        return Err(Failure::Arguments("Must specify files with -f".to_owned()));
    }

    for (path, why) in ignored {
        print_warnings(session, &path, &[why])?;
    }
    Ok(files)
}

/// Reads all files. Fails if any has an error, so that nothing is changed.
fn read(session: &mut Session<'_>, files: &[File]) -> Result<Vec<Definition>, Failure> {
    let mut definitions: Vec<Definition> = Vec::new();
    let mut error_count: usize = 0;
    for file in files {
        let mut warnings = Vec::new();
        let read = Definition::read(file, &mut warnings).and_then(|new| {
            match definitions.iter().find(|other| (other.kind, &other.id) == (new.kind, &new.id)) {
                Some(other) => Err(format!("{} defines the same ID: remove one of the two", other.path)),
                None => Ok(new),
            }
        });

        print_warnings(session, &file.path, &warnings)?;
        match read {
            Ok(definition) => definitions.push(definition),
            Err(why) => {
                error_count += 1;
                let script = (file.format == Format::Tick).then_some(file.text.as_str());
                print_error(session, &file.path, script, &why, &Cause::Other)?;
            }
        }
    }

    // A new task may alert immediately, so its handlers, thresholds and silences come first.
    definitions.sort_by_key(|new| {
        (
            matches!(
                new.kind,
                DefinitionKind::Template
                    | DefinitionKind::Task
                    | DefinitionKind::Flux
                    | DefinitionKind::Rules
            ),
            new.kind,
        )
    });
    match error_count {
        0 => Ok(definitions),
        error_count => {
            Err(Failure::Failed(format!("files that cannot be used: {error_count}; nothing was changed")))
        }
    }
}

/// Prints the error in a file, with an excerpt if the file is a script.
fn print_error(
    session: &mut Session<'_>,
    path: &str,
    script: Option<&str>,
    why: &str,
    cause: &Cause,
) -> Result<(), Failure> {
    writeln!(session.err, "{path}: {}", escape(why, Lines::Many))?;
    if let Cause::UnknownTemplate(name) = cause
        && offline::library::template(name).is_some()
    {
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
    given: &ParsedFlags,
) -> Result<Vec<Change>, Failure> {
    let known: BTreeSet<(DefinitionKind, String)> =
        definitions.iter().map(|new| (new.kind, new.id.clone())).collect();
    let mut changes = Vec::new();
    for mut new in definitions {
        let old = server::find(&session.client, new.kind, &new.id)?;
        if new.kind == DefinitionKind::Silence && silence::is_expired(&new.id, &new.request) {
            changes.extend(old.map(Change::Delete));
            continue;
        }

        // A server keeps no file without groups.
        if new.kind == DefinitionKind::Rules && new.request["groups"] == json!([]) {
            changes.extend(old.map(Change::Delete));
            continue;
        }

        // The server hides its secrets, so only it can compare them.
        if new.kind == DefinitionKind::Routes {
            let checked = session.client.set_routes(&new.request.clone().into(), true)?;
            if !checked.changed {
                continue;
            }
        } else if let Some(old) = &old {
            let has_secrets = new.hide_secrets(old);
            let is_current = old.text == new.text && !old.is_outdated;
            if is_current && !(has_secrets && has_other_secrets(session, &new)?) {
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
            // Kapacitor would store the placeholder as the secret.
            Some(old) if old.lacks_secrets() || !new.lacks_secrets() => Change::Update(old, new),
            _ if new.lacks_secrets() => {
                let text = format!("{} has (hidden) in place of secrets: fill in the real values", new.path);
                return Err(Failure::Failed(text));
            }
            _ => Change::Create(new),
        });
    }

    changes.extend(prunable(session, known, given)?.into_iter().map(Change::Delete));
    Ok(changes)
}

/// The definitions on the server that match `-prune` and are not `known` from the files, in the order of deletion.
fn prunable(
    session: &mut Session<'_>,
    mut known: BTreeSet<(DefinitionKind, String)>,
    given: &ParsedFlags,
) -> Result<Vec<Definition>, Failure> {
    let mut deleted = Vec::new();
    let in_files: BTreeSet<DefinitionKind> = known.iter().map(|(kind, _)| *kind).collect();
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

    // Tasks are deleted before their templates and handlers.
    deleted.sort_by_key(|old| old.kind != DefinitionKind::Task);
    Ok(deleted)
}

/// Whether the handler's secrets differ from the server's. Always false for Kapacitor, which cannot compare them.
fn has_other_secrets(session: &mut Session<'_>, handler: &Definition) -> Result<bool, Failure> {
    match session.client.check(&json!({ "handlers": [handler.request] })) {
        Err(ClientError::Refused { status: StatusCode::FORBIDDEN, .. }) => {
            let warning = "its secrets are not compared, which needs the permission api".to_owned();
            print_warnings(session, &handler.path, &[warning]).map(|()| false)
        }
        checked => Ok(!checked?.changed_handlers.is_empty()),
    }
}

/// The directory of the tables, silences or rules that a pattern names, if the files do not manage them. They are then maintained
/// in the console or by commands.
fn unmanaged(
    pattern: &str,
    in_files: &BTreeSet<DefinitionKind>,
    given: &ParsedFlags,
) -> Option<&'static str> {
    let named = pattern.split('/').next()?;
    let (directory, kind) = [
        ("tables", DefinitionKind::Table),
        ("silences", DefinitionKind::Silence),
        ("rules", DefinitionKind::Rules),
    ]
    .into_iter()
    .find(|(name, _)| *name == named)?;
    let exists = given.all("f").any(|root| std::path::Path::new(root).join(directory).is_dir());
    (!exists && !in_files.contains(&kind)).then_some(directory)
}

/// Validates the new definitions on the server before anything is changed. Returns the warnings that it has printed.
fn check(session: &mut Session<'_>, changes: &[Change]) -> Result<Vec<String>, Failure> {
    check_rule_files(session, changes)?;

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
        return Ok(Vec::new());
    }

    let checked = session.client.check(&definitions)?;
    let find = |kind: &str, id: &str| new.iter().find(|new| change::name(new.kind) == kind && new.id == id);
    for found in &checked.refused {
        if let Some(definition) = find(&found.kind, &found.id) {
            let cause = Cause::classify(&found.error);
            print_error(session, &definition.path, definition.script(), &found.error, &cause)?;
        }
    }

    // The server warns that a route handler lacks the tree which is about to be created.
    let creates_tree = changes
        .iter()
        .any(|change| matches!(change, Change::Create(new) if new.kind == DefinitionKind::Routes));
    for found in &checked.warnings {
        if creates_tree && found.warning == alert_types::NO_TREE_WARNING {
            continue;
        }
        if let Some(definition) = find(&found.kind, &found.id) {
            print_warnings(session, &definition.path, std::slice::from_ref(&found.warning))?;
        }
    }

    match checked.refused.len() {
        0 => Ok(checked.warnings.into_iter().map(|found| found.warning).collect()),
        error_count => {
            Err(Failure::Failed(format!("files that the server rejects: {error_count}; nothing was changed")))
        }
    }
}

fn check_rule_files(session: &mut Session<'_>, changes: &[Change]) -> Result<(), Failure> {
    let written =
        changes.iter().filter(|change| !matches!(change, Change::Delete(_))).map(Change::definition);
    for file in written.filter(|new| new.kind == DefinitionKind::Rules) {
        match session.client.set_rule_file(&file.id, file.request.clone().into(), true) {
            Err(ClientError::Refused { message, cause, .. }) => {
                print_error(session, &file.path, None, &message, &cause)?;
                return Err(Failure::Failed(
                    "the server rejects a rule file; nothing was changed".to_owned(),
                ));
            }
            checked => checked?,
        }
    }
    Ok(())
}

/// Applies the changes, and retries rejected ones while any makes progress. Changes may depend on each other, as when a
/// template has a new variable that its tasks set.
fn make(session: &mut Session<'_>, mut changes: Vec<Change>, printed: &[String]) -> Result<(), Failure> {
    loop {
        let before = changes.len();
        let mut refused = Vec::new();
        for change in changes {
            match change.make(&session.client) {
                Ok(mut report) => {
                    writeln!(session.out, "{}", change.done())?;
                    report.warnings.retain(|warning| !printed.contains(warning));
                    print_warnings(session, &change.definition().id, &report.warnings)?;
                    for (task, nodes) in &report.reloaded {
                        print_reset_nodes(session, task, nodes)?;
                    }
                }
                Err(ClientError::Refused { message, cause, .. }) => refused.push((change, message, cause)),
                Err(error) => return Err(error.into()),
            }
        }

        if refused.is_empty() {
            return Ok(());
        }

        if refused.len() == before {
            for (change, why, cause) in &refused {
                let definition = change.definition();
                print_error(session, &definition.path, definition.script(), why, cause)?;
            }
            return Err(Failure::Failed(format!("changes that the server rejected: {before}")));
        }

        changes = refused.into_iter().map(|(change, ..)| change).collect();
    }
}
