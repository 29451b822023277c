//! `kapacitor show`: everything about one task.

use api_types::NodeError;

use super::{Command, JSON};
use crate::client::task_path;
use crate::printable::{Lines, escape};
use crate::session::{Failure, Session};
use crate::{dbrp, go, vars};
use gofmt::flags::{self, Flag, Kind};
use prometheus_rules::{GroupTask, RuleFile};

const FLAGS: &[Flag] =
    &[Flag { name: "replay", kind: Kind::Text, doc: "Show the task as this replay runs it" }, JSON];

pub(super) const SHOW: Command = Command {
    name: "show",
    summary: "Display detailed information about a task.",
    usage: "Usage: kapacitor show [-replay ID] [task ID]\n\n\tShow the definition, state and statistics of one task, and warn if it cannot notify anyone.\n",
    flags: FLAGS,
    run,
};

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let parsed = flags::parse(FLAGS, args)?;
    let [id] = parsed.rest.as_slice() else {
        return Err(Failure::Arguments("Must specify one task ID".to_owned()));
    };

    let query = match parsed.text("replay") {
        "" => [("diagnose", "true")],
        replay => [("replay-id", replay)],
    };

    if session.json {
        let task = session.client.json(&task_path(id), &query)?;
        return session.print(&task);
    }

    let task = session.client.task(id, &query)?;
    let out = &mut session.out;
    writeln!(out, "ID: {}", task.id)?;
    writeln!(out, "Error: {}", task.error)?;
    writeln!(out, "Template: {}", task.template_id.unwrap_or_default())?;
    writeln!(out, "Type: {}", task.r#type)?;
    writeln!(out, "Status: {}", task.status)?;
    writeln!(out, "Executing: {}", task.executing)?;
    writeln!(out, "Created: {}", go::rfc822(&task.created))?;
    writeln!(out, "Modified: {}", go::rfc822(&task.modified))?;
    writeln!(out, "LastEnabled: {}", go::rfc822(&task.last_enabled))?;

    let pairs = dbrp::show_all(task.dbrps.as_deref().unwrap_or_default());
    writeln!(out, "Databases Retention Policies: {pairs}")?;
    let group = GroupTask::of_script(&task.script).and_then(|group| RuleFile::of_tasks(vec![group]));
    let is_rule_group = group.is_some();
    match group {
        Some(file) => {
            writeln!(out, "Rules:\n{}", escape(&crate::definition::rules::text(file), Lines::Many))?
        }
        None => writeln!(out, "TICKscript:\n{}", task.script)?,
    }

    let variables = task.vars.unwrap_or_default();
    if !variables.is_empty() {
        writeln!(out, "Vars:")?;
        writeln!(out, "{:<30}{:<10}{:<40}", "Name", "Type", "Value")?;
        for (name, var) in &variables {
            writeln!(out, "{name:<30}{:<10}{:<40}", var.r#type, vars::show(var))?;
        }
    }

    if !is_rule_group {
        writeln!(out, "DOT:\n{}", task.dot)?;
    }

    if !task.node_errors.is_empty() {
        let queries = if task.r#type == "batch" { "Queries that failed, and points" } else { "Points" };
        writeln!(out, "{queries} that could not be used:")?;
        writeln!(out, "{:<20}{:<10}{:<26}Reason", "Node", "Points", "Last")?;
    }

    for (node, errors) in &task.node_errors.0 {
        for error in errors {
            let points = error.points;
            let at = go::rfc822(&error.at);
            writeln!(out, "{node:<20}{points:<10}{at:<26}{}", reason(error))?;
        }
    }

    if !task.lost_alerts.is_empty() {
        writeln!(out, "Failed deliveries, most recent first:")?;
        writeln!(out, "{:<26}{:<20}Alert and reason", "Date", "Handler")?;
    }

    for lost in &task.lost_alerts {
        let date = go::rfc822(&lost.time);
        let why = &lost.error;
        writeln!(out, "{date:<26}{:<20}{}: {}: {why}", lost.handler, lost.id, lost.reason)?;
    }

    for warning in &task.warnings {
        writeln!(out, "Warning: {warning}")?;
    }
    Ok(())
}

fn reason(error: &NodeError) -> String {
    if error.last.is_empty() { error.reason.clone() } else { format!("{}: {}", error.reason, error.last) }
}
