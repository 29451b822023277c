//! `kapacitor library`: lists, shows and installs the built-in templates and sets of tasks.

mod sets;

use super::apply::{self, DRY_RUN, Mode, YES};
use super::{Command, JSON};
use crate::session::{Failure, Session};
use config::load_dir::File;
use gofmt::flags::{self, Flag, Kind, ParsedFlags};
use offline::library::{self, SETS, TABLE};
use serde_json::json;
use std::collections::BTreeSet;

pub(super) const LIBRARY: Command = Command {
    name: "library",
    summary: "List, show or install the built-in templates for common rules.",
    usage: "Usage: kapacitor library list
       kapacitor library show TEMPLATE
       kapacitor library install [options] TEMPLATE...
       kapacitor library install [options] telegraf|node-exporter|containers

	install defines templates as apply does. With the name of a set, it also enables tasks for that agent's metrics.
	Their alerts go to the topic alerts:

		$ kapacitor library install -dbrp telegraf.autogen telegraf

	Installing again shows the differences, and keeps the variables that you have changed.
",
    flags: FLAGS,
    run,
};

const FLAGS: &[Flag] = &[
    Flag {
        name: "dbrp",
        kind: Kind::Text,
        doc: "With a set, its database and retention policy (default that of the installed tasks, or else telegraf.autogen; for node-exporter, prometheus.autogen).",
    },
    DRY_RUN,
    YES,
    Flag { doc: "With list, print JSON instead of text.", ..JSON },
];

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let given = flags::parse_anywhere(FLAGS, args)?;
    match &given.rest.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["list"] => list(session),
        ["show", name] => Ok(session.out.write_all(template(name)?.text.as_bytes())?),
        ["install", names @ ..] if !names.is_empty() => install(session, &given, names),
        _ => Err(Failure::Arguments("Must specify list, show or install with its arguments".to_owned())),
    }
}

fn list(session: &mut Session<'_>) -> Result<(), Failure> {
    let about = |script: &'static str| script.lines().next().unwrap_or_default().trim_start_matches("// ");
    let templates = library::templates().into_iter().map(|(name, script)| (name, about(script)));
    if session.json {
        return session
            .print(&templates.map(|(name, about)| json!({"name": name, "description": about})).collect());
    }

    for (name, about) in templates {
        writeln!(session.out, "{name:<15} {about}")?;
    }
    Ok(())
}

fn template(name: &str) -> Result<File, Failure> {
    let script = library::template(name);
    let file = script.and_then(|script| File::new(&format!("templates/{name}.tick"), script.to_owned()));
    file.ok_or_else(|| {
        Failure::Failed(format!("the library has no template {name:?}: see kapacitor library list"))
    })
}

fn install(session: &mut Session<'_>, given: &ParsedFlags, names: &[&str]) -> Result<(), Failure> {
    let mut files = Vec::new();
    let mut templates = BTreeSet::from_iter(names.iter().copied());
    for set in SETS {
        if templates.remove(set.name) {
            templates.extend(set.templates());
            files.extend(sets::tasks(session, set, given.text("dbrp"))?);
        }
    }

    let tasks = files.len();
    files.extend(templates.iter().map(|name| template(name)).collect::<Result<Vec<_>, _>>()?);
    if files.iter().any(|file| library::reads_table(&file.text)) && !given.on("dry-run") {
        session.client.change_table(TABLE, &json!({}), false)?;
    }

    apply::apply(session, &files, given, Mode::Install)?;
    if given.on("dry-run") {
        return Ok(());
    }

    let next = match tasks {
        0 => {
            "Next, define a task with kapacitor define ID -file FILE. kapacitor library show TEMPLATE lists its variables."
        }
        _ => {
            "Their alerts go to the topic alerts. If it has no handler yet, add one with kapacitor define-topic-handler. Check each\n\
              task with kapacitor show ID, which says if it cannot notify anyone."
        }
    };
    Ok(writeln!(session.err, "Installed templates: {}, tasks: {tasks}.\n{next}", templates.len())?)
}
