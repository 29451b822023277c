//! `kapacitor flux`: manages Flux tasks. Tables and messages are those of InfluxDB's client, which is a part of Kapacitor's.

mod runs;
mod table;

use super::{Command, JSON};
use crate::client::{BASE, FLUX_TASKS, escape};
use crate::session::{Failure, Session};
use api_types::{FluxTaskChange, NewFluxTask};
use gofmt::flags::{self, Flag, Kind, ParsedFlags};
use reqwest::Method;
use serde_json::{Value, json};
use table::{print_table, text};

pub(super) const FLUX: Command = Command {
    name: "flux",
    summary: "Manage Flux tasks.",
    usage: "Usage: kapacitor flux task (create|list|update|delete|retry-failed|log|run) [options]

	Manage Flux scripts that InfluxDB runs on a schedule. A script is a file, an argument, or standard input.

		$ kapacitor flux task create --file cpu.flux
		$ kapacitor flux task list
		$ kapacitor flux task update --id 0796a2e4b3fd8000 --status inactive
		$ kapacitor flux task delete --id 0796a2e4b3fd8000

	Runs and their logs:

		$ kapacitor flux task run list --task-id 0796a2e4b3fd8000
		$ kapacitor flux task run retry --task-id 0796a2e4b3fd8000 --run-id 0796a2f02b3d8000
		$ kapacitor flux task log list --task-id 0796a2e4b3fd8000
		$ kapacitor flux task retry-failed --after 2026-12-24T00:00:00Z --dry-run
",
    flags: FLAGS,
    run,
};

const FLAGS: &[Flag] = &[
    Flag { name: "file", kind: Kind::Text, doc: "File with the script; also -f." },
    Flag { name: "f", kind: Kind::Text, doc: "" },
    Flag { name: "id", kind: Kind::Text, doc: "ID of a task; also -i, or -task-id." },
    Flag { name: "i", kind: Kind::Text, doc: "" },
    Flag { name: "task-id", kind: Kind::Text, doc: "" },
    Flag { name: "run-id", kind: Kind::Text, doc: "ID of a run; also -r." },
    Flag { name: "r", kind: Kind::Text, doc: "" },
    Flag { name: "status", kind: Kind::Text, doc: "With update, (active|inactive)." },
    Flag {
        name: "user-id",
        kind: Kind::Text,
        doc: "With list, only tasks that this user has defined; also -n.",
    },
    Flag { name: "n", kind: Kind::Text, doc: "" },
    Flag { name: "limit", kind: Kind::Text, doc: "Maximum number to list (default 500 tasks, 100 runs)." },
    Flag { name: "after", kind: Kind::Text, doc: "Only runs after this time, such as 2026-12-24T18:00:00Z." },
    Flag { name: "before", kind: Kind::Text, doc: "Only runs before this time." },
    Flag { name: "dry-run", kind: Kind::Switch, doc: "With retry-failed, only show what would be retried." },
    Flag { name: "task-limit", kind: Kind::Text, doc: "With retry-failed, how many tasks (default 100)." },
    Flag {
        name: "run-limit",
        kind: Kind::Text,
        doc: "With retry-failed, how many runs of each task (default 100).",
    },
    JSON,
];

/// The words after `flux`, for completion.
pub(super) fn words(args: &[String]) -> &'static [&'static str] {
    let typed: Vec<&str> = args.iter().map(String::as_str).take_while(|arg| !arg.starts_with('-')).collect();
    match typed[..] {
        [] => &["task"],
        ["task"] => &["create", "list", "update", "delete", "retry-failed", "log", "run"],
        ["task", "log"] => &["list"],
        ["task", "run"] => &["list", "retry"],
        _ => &[],
    }
}

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let given = flags::parse_anywhere(FLAGS, args)?;
    let words: Vec<&str> = given.rest.iter().map(String::as_str).collect();
    let done = match words[..] {
        ["task", "create", ref script @ ..] => create(session, &given, script),
        ["task", "list" | "find" | "ls"] => list(session, &given),
        ["task", "update", ref script @ ..] => update(session, &given, script),
        ["task", "delete"] => delete(session, &given),
        ["task", "retry-failed" | "rtf"] => runs::retry_failed(session, &given),
        ["task", "log", "list" | "find" | "ls"] => runs::logs(session, &given),
        ["task", "run", "list" | "find" | "ls"] => runs::list(session, &given),
        ["task", "run", "retry"] => runs::retry(session, &given),
        _ => {
            Err(Failure::Arguments("Must specify a subcommand, such as: kapacitor flux task list".to_owned()))
        }
    };

    done.map_err(|failure| match failure {
        Failure::UnknownRoute(_) => Failure::Failed(
            "Flux tasks are disabled on this server: set enabled = true in the [fluxtask] section".to_owned(),
        ),
        other => other,
    })
}

/// The first of some flags that is given.
fn first<'g>(given: &'g ParsedFlags, names: &[&str]) -> &'g str {
    names.iter().map(|name| given.text(name)).find(|text| !text.is_empty()).unwrap_or_default()
}

/// The ID of the task that the command is about.
fn task_id(given: &ParsedFlags) -> Result<&str, Failure> {
    let id = first(given, &["id", "i", "task-id"]);
    if id.is_empty() { Err(Failure::Arguments("Must specify a task with -id".to_owned())) } else { Ok(id) }
}

fn path(task: &str) -> String {
    format!("{BASE}{FLUX_TASKS}/{}", escape(task))
}

/// The value of a flag that limits a list.
fn limit(given: &ParsedFlags, name: &str, usual: u32) -> Result<String, Failure> {
    match given.text(name) {
        "" => Ok(usual.to_string()),
        text => match text.parse::<u32>() {
            Ok(1..) => Ok(text.to_owned()),
            _ => Err(Failure::Arguments(format!("-{name} must be a number above 0, not {text}"))),
        },
    }
}

/// The script in a file, in the argument, or on standard input.
fn script(session: &Session<'_>, given: &ParsedFlags, words: &[&str]) -> Result<String, Failure> {
    let file = first(given, &["file", "f"]);
    let of_file = |path: &str| {
        files::read_given(path).map_err(|error| Failure::Failed(format!("cannot read {path}: {error}")))
    };

    match (file, words) {
        ("", [] | ["-"]) => {
            let read = session.surroundings.read_input();
            read.map_err(|error| Failure::Failed(format!("cannot read standard input: {error}")))
        }
        ("", [script]) => script.strip_prefix('@').map_or_else(|| Ok((*script).to_owned()), of_file),
        (file, []) => of_file(file),
        _ => Err(Failure::Arguments("Must provide one script, as a file or as an argument".to_owned())),
    }
}

fn create(session: &mut Session<'_>, given: &ParsedFlags, words: &[&str]) -> Result<(), Failure> {
    let request = NewFluxTask { flux: script(session, given, words)?, ..NewFluxTask::default() };
    let task = session.client.request(Method::POST, &format!("{BASE}{FLUX_TASKS}"), &request)?;
    print(session, task)
}

fn list(session: &mut Session<'_>, given: &ParsedFlags) -> Result<(), Failure> {
    let id = first(given, &["id", "i", "task-id"]);
    if !id.is_empty() {
        let task = session.client.json(&path(id), &[])?;
        return print(session, json!([task]));
    }

    let limit = limit(given, "limit", 500)?;
    let user = first(given, &["user-id", "n"]);
    let query = [("limit", &*limit), ("user", user)];
    let query: Vec<(&str, &str)> = query.into_iter().filter(|(_, value)| !value.is_empty()).collect();
    let tasks = session.client.array(&format!("{BASE}{FLUX_TASKS}"), "tasks", &query)?;
    print(session, Value::Array(tasks))
}

fn update(session: &mut Session<'_>, given: &ParsedFlags, words: &[&str]) -> Result<(), Failure> {
    let path = path(task_id(given)?);
    let mut change = FluxTaskChange { status: given.text("status").to_owned(), ..FluxTaskChange::default() };
    if !words.is_empty() || !first(given, &["file", "f"]).is_empty() {
        change.flux = Some(script(session, given, words)?);
    }
    let task = session.client.request(Method::PATCH, &path, &change)?;
    print(session, task)
}

fn delete(session: &mut Session<'_>, given: &ParsedFlags) -> Result<(), Failure> {
    let path = path(task_id(given)?);
    let task = session.client.json(&path, &[])?;
    session.client.delete(&path)?;
    print(session, task)
}

/// Prints a task, or a list of them.
fn print(session: &mut Session<'_>, tasks: Value) -> Result<(), Failure> {
    if session.json {
        return session.print(&tasks);
    }
    let headers = ["ID", "Name", "Organization ID", "Organization", "Status", "Every", "Cron", "ScriptID"];
    let members = ["id", "name", "orgID", "org", "status", "every", "cron", "scriptID"];
    let tasks = if let Value::Array(tasks) = tasks { tasks } else { vec![tasks] };
    print_table(session, headers, tasks.iter().map(|task| members.map(|member| text(task, member))))
}
