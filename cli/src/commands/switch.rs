//! `kapacitor enable`, `disable` and `reload`: the status of tasks.

use api_types::Task;
use serde_json::json;

use super::Command;
use crate::printable::{Lines, escape};
use crate::session::{Failure, Session};
use gofmt::flags::{self, Flag, Kind};

pub(super) const ENABLE: Command = Command {
    name: "enable",
    summary: "Enable and start running a task with live data.",
    usage: "Usage: kapacitor enable [task ID...]

	Start tasks on live data; they resume automatically after a server restart.

	Each argument is the ID of a task or a glob over IDs:

		$ kapacitor enable cpu_alert
		$ kapacitor enable '*_alert'
",
    flags: &[],
    run: |session, args| change(session, args, ENABLED, "enabling"),
};

pub(super) const DISABLE: Command = Command {
    name: "disable",
    summary: "Stop running a task.",
    usage: "Usage: kapacitor disable [task ID...]

	Stop tasks; they stay defined.

	Each argument is the ID of a task or a glob over IDs:

		$ kapacitor disable cpu_alert
		$ kapacitor disable '*_alert'
",
    flags: &[],
    run: |session, args| change(session, args, DISABLED, "disabling"),
};

pub(super) const RELOAD: Command = Command {
    name: "reload",
    summary: "Reload a running task with an updated task definition.",
    usage: "Usage: kapacitor reload [task ID...]

	Run tasks with their current definitions. Windows, counts and alerts keep their state; nodes that were
	changed, and the nodes downstream of them, are reset and listed.

	Each argument is the ID of a task or a glob over IDs:

		$ kapacitor reload cpu_alert
		$ kapacitor reload '*_alert'
",
    flags: &[RESET],
    run: |session, args| {
        let parsed = flags::parse(&[RESET], args)?;
        for_each(session, &parsed.rest, |session, task| {
            reload(session, &task.id, &task.link.href, parsed.on(RESET.name))
        })
    },
};

pub(super) const RESET: Flag = Flag {
    name: "reset",
    kind: Kind::Switch,
    doc: "Reload with empty state: all windows and counts are reset",
};

/// Reloads a task with its current definition, and names the nodes whose state was reset.
pub(super) fn reload(session: &mut Session<'_>, id: &str, path: &str, reset: bool) -> Result<(), Failure> {
    let reset_nodes = session.client.reload_task(path, reset);
    let reset_nodes =
        reset_nodes.map_err(|error| Failure::Failed(format!("reloading task {id}: {error}")))?;
    if reset { Ok(()) } else { print_reset_nodes(session, id, &reset_nodes) }
}

/// Names the nodes of a task whose state was reset.
pub(super) fn print_reset_nodes(
    session: &mut Session<'_>,
    id: &str,
    nodes: &[String],
) -> Result<(), Failure> {
    if !nodes.is_empty() {
        writeln!(session.out, "{id}: state reset: {}", nodes.join(", "))?;
    }
    Ok(())
}

/// Prints warnings about a definition or its file. They may quote control characters.
pub(super) fn print_warnings(
    session: &mut Session<'_>,
    subject: &str,
    warnings: &[String],
) -> Result<(), Failure> {
    for warning in warnings {
        writeln!(session.err, "{}", escape(&format!("{subject}: warning: {warning}"), Lines::One))?;
    }
    Ok(())
}

pub(super) const ENABLED: &str = "enabled";
pub(super) const DISABLED: &str = "disabled";

fn change(session: &mut Session<'_>, args: &[String], status: &str, doing: &str) -> Result<(), Failure> {
    for_each(session, args, |session, task| {
        let changed = session.client.update_task(&task.link.href, &json!({ "status": status }));
        let warnings =
            changed.map_err(|error| Failure::Failed(format!("{doing} task {}: {error}", task.id)))?;
        if status == ENABLED { print_warnings(session, &task.id, &warnings) } else { Ok(()) }
    })
}

/// Does something to all tasks that the patterns match.
fn for_each(
    session: &mut Session<'_>,
    patterns: &[String],
    act: impl Fn(&mut Session<'_>, &Task) -> Result<(), Failure>,
) -> Result<(), Failure> {
    if patterns.is_empty() {
        return Err(Failure::Arguments("Must pass at least one task ID".to_owned()));
    }
    for pattern in patterns {
        for task in matching(session, pattern)? {
            act(session, &task)?;
        }
    }
    Ok(())
}

/// The tasks that a pattern matches. All are looked up before any is changed, so that a change
/// cannot move one past the page that would have held it.
pub(super) fn matching(session: &mut Session<'_>, pattern: &str) -> Result<Vec<Task>, Failure> {
    let tasks = match session.client.tasks(pattern, &["link"]) {
        // Another member may have defined it a moment ago.
        Ok(tasks) if tasks.is_empty() => session.client.linearizable_tasks(pattern, &["link"]),
        tasks => tasks,
    };
    let tasks = tasks.map_err(|error| Failure::Failed(format!("listing tasks: {error}")))?;

    if tasks.is_empty() {
        // Unlike Kapacitor, warn: a misspelt ID would otherwise go unnoticed.
        writeln!(session.err, "no task matches {pattern}")?;
    }
    Ok(tasks)
}
