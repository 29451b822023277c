//! `kapacitor rules`: applies, lists, shows and deletes Prometheus rule files.

use super::apply::{self, DRY_RUN, Mode, YES};
use super::{Command, JSON};
use crate::ctl::text::{columns, row};
use crate::definition::{rules, server};
use crate::printable::{Lines, escape};
use crate::session::{Failure, Session};
use config::load_dir::{self, File, Format};
use gofmt::flags::{self, Flag, Kind, ParsedFlags};
use prometheus_rules::{GroupTask, RuleFile};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;

pub(super) const RULES: Command = Command {
    name: "rules",
    summary: "Apply, list or show Prometheus rule files.",
    usage: "Usage: kapacitor rules apply [options] FILE...
       kapacitor rules list
       kapacitor rules show NAME
       kapacitor rules delete NAME...

	apply runs Prometheus rule files or PrometheusRule manifests, unchanged. A file replaces the groups of the
	earlier one with its NAME, which is its file name without the extension. If any file has an error, nothing is changed.

		$ kapacitor rules apply rules/*.yml

	list prints each rule of the enabled groups with its health and its alerts. show prints a file as the server has it.
",
    flags: FLAGS,
    run,
};

const FLAGS: &[Flag] = &[
    Flag {
        name: "name",
        kind: Kind::Text,
        doc: "With apply and one file, use this NAME instead of the file's.",
    },
    Flag {
        name: "store",
        kind: Kind::Text,
        doc: "With apply, the [[prometheus]] section to use. Defaults to the first one.",
    },
    Flag {
        name: "shadow",
        kind: Kind::Switch,
        doc: "With apply, evaluate the rules without notifying or writing.",
    },
    DRY_RUN,
    YES,
    Flag { doc: "With list, print JSON instead of text.", ..JSON },
];

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let given = flags::parse_anywhere(FLAGS, args)?;
    let words: Vec<&str> = given.rest.iter().map(String::as_str).collect();
    match words[..] {
        ["apply", ref paths @ ..] if !paths.is_empty() => {
            let files = read(paths, &given)?;
            apply::apply(session, &files, &given, Mode::Install)
        }
        _ if given.on("dry-run") => Err(Failure::Arguments("-dry-run is only for apply".to_owned())),
        ["list"] => list(session),
        ["show", name] => {
            let text = stored(session, name)?.text;
            Ok(session.out.write_all(escape(&text, Lines::Many).as_bytes())?)
        }
        ["delete", ref names @ ..] if !names.is_empty() => {
            let files = names.iter().map(|name| stored(session, name)).collect::<Result<Vec<_>, _>>()?;
            files.iter().try_for_each(|file| Ok(server::delete(&session.client, file)?))
        }
        _ => {
            Err(Failure::Arguments("Must specify apply, list, show or delete with its arguments".to_owned()))
        }
    }
}

fn stored(session: &Session<'_>, name: &str) -> Result<crate::definition::Definition, Failure> {
    let found = server::find(&session.client, load_dir::Kind::Rules, name)?;
    found.ok_or_else(|| {
        Failure::Failed(format!("the server has no rule file {name}: kapacitor rules list has the names"))
    })
}

fn read(paths: &[&str], given: &ParsedFlags) -> Result<Vec<File>, Failure> {
    let name = Some(given.text("name")).filter(|name| !name.is_empty());
    if name.is_some() && paths.len() > 1 {
        return Err(Failure::Arguments("-name needs exactly one file".to_owned()));
    }

    // They follow the text, so that they override its own comments and keep its line numbers.
    let settings =
        RuleFile { store: given.text("store").to_owned(), shadow: given.on("shadow"), groups: Vec::new() };
    let comments = config::rule_file::header(&settings);

    let mut files: Vec<File> = Vec::new();
    for path in paths {
        let text = files::read_given(path)
            .map_err(|error| Failure::Failed(format!("cannot read {path}: {error}")))?;
        let stem = name
            .map_or_else(|| Path::new(path).file_stem().unwrap_or_default().to_string_lossy(), Into::into);
        if let Some(other) = files.iter().find(|other| other.stem == stem) {
            return Err(Failure::Failed(format!(
                "{} and {path} have the same name: apply each with its own -name",
                other.path
            )));
        }

        let text = if comments.is_empty() { text } else { format!("{}\n{comments}", text.trim_suffix('\n')) };
        let file = File {
            path: (*path).to_owned(),
            kind: load_dir::Kind::Rules,
            format: Format::Yaml,
            stem: stem.into_owned(),
            text,
        };
        if file.is_rule_test() && paths.len() > 1 {
            continue;
        }
        files.push(file);
    }
    Ok(files)
}

fn list(session: &mut Session<'_>) -> Result<(), Failure> {
    let response = session.client.json("/api/v1/rules", &[])?;
    let groups = &response["data"]["groups"];
    if session.json {
        return session.print(groups);
    }

    let text = |value: &Value| escape(value.as_str().unwrap_or_default(), Lines::One).to_string();
    let mut rows = vec![row(["File", "Task", "Rule", "Health", "Firing", "Pending", "Error"])];
    let mut running = BTreeSet::new();
    for group in groups.as_array().into_iter().flatten() {
        let [file, name] = ["file", "name"].map(|key| group[key].as_str().unwrap_or_default());
        let task = GroupTask::id_of(file, name);

        for rule in group["rules"].as_array().into_iter().flatten() {
            let count = |state: &str| match rule["alerts"].as_array() {
                Some(alerts) => alerts.iter().filter(|alert| alert["state"] == state).count().to_string(),
                None => "-".to_owned(),
            };
            let error = rule.get("held").unwrap_or(&rule["lastError"]);
            let [file, name, health, error] =
                [&group["file"], &rule["name"], &rule["health"], error].map(text);
            rows.push(vec![file, task.clone(), name, health, count("firing"), count("pending"), error]);
        }
        running.insert(task);
    }

    session.out.write_all(columns(&rows).as_bytes())?;
    warn_of_idle_rules(session, &running)
}

/// Names the files and groups that notify nobody.
fn warn_of_idle_rules(session: &mut Session<'_>, running: &BTreeSet<String>) -> Result<(), Failure> {
    for file in rules::on_server(&session.client)?.files {
        if file.shadow {
            let name = escape(&file.name, Lines::One);
            writeln!(session.err, "warning: {name} is in shadow mode, so it neither notifies nor writes")?;
        }
        for task in file.tasks.iter().filter(|task| !running.contains(*task)) {
            writeln!(session.err, "warning: {task} is not running: see kapacitor show {task}")?;
        }
    }
    Ok(())
}
