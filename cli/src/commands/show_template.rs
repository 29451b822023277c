//! `kapacitor show-template`: everything about one template.

use serde_json::Value;

use super::{Command, JSON};
use crate::client::template_path;
use crate::session::{Failure, Session};
use crate::{go, vars};

pub(super) const SHOW_TEMPLATE: Command = Command {
    name: "show-template",
    summary: "Display detailed information about a template.",
    usage: "Usage: kapacitor show-template [template ID]\n\n\tShow one template: its script, and the variables that tasks can set.\n",
    flags: &[JSON],
    run,
};

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let [id] = args else {
        return Err(Failure::Arguments("Must specify one template ID".to_owned()));
    };
    if session.json {
        let template = session.client.json(&template_path(id), &[])?;
        return session.print(&template);
    }

    let template = session.client.template(id)?;
    let out = &mut session.out;
    writeln!(out, "ID: {}", template.id)?;
    writeln!(out, "Error: {}", template.error)?;
    writeln!(out, "Type: {}", template.r#type)?;
    writeln!(out, "Created: {}", go::rfc822(&template.created))?;
    writeln!(out, "Modified: {}", go::rfc822(&template.modified))?;
    writeln!(out, "TICKscript:\n{}", template.script)?;
    writeln!(out, "Vars:")?;
    writeln!(out, "{:<30}{:<10}{:<40}{:<40}", "Name", "Type", "Default Value", "Description")?;

    for (name, var) in &template.vars {
        let value = if var.value == Value::Null { "<required>".to_owned() } else { vars::show(var) };
        writeln!(out, "{name:<30}{:<10}{value:<40}{:<40}", var.r#type, var.description)?;
    }

    writeln!(out, "DOT:\n{}", template.dot)?;
    Ok(())
}
