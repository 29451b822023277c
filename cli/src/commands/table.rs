//! `kapacitor table`: edits the tables that `sideload` nodes read.

use super::{Command, JSON};
use crate::client::{BASE, table_path};
use crate::definition::write_yaml;
use crate::printable::{Lines, escape};
use crate::session::{Failure, Session};
use api_types::{Table, Tables};
use serde_json::{Map, Value, json};

pub(super) const TABLE: Command = Command {
    name: "table",
    summary: "Edit the tables that sideload reads, such as thresholds by host.",
    usage: "Usage: kapacitor table list
       kapacitor table show NAME
       kapacitor table set NAME ROW key=value...
       kapacitor table unset NAME ROW [key]...
       kapacitor table load NAME FILE
       kapacitor table delete NAME

	A script reads a table with |sideload().source('table://NAME'). Changes apply within a second and reset no state.

		$ kapacitor table set thresholds cpu/db1 warn=95 crit=99

	unset without keys deletes the row. load replaces the table with a YAML or JSON file such as show prints, or with
	a CSV file whose first column names the rows.
",
    flags: &[JSON],
    run,
};

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let (name, rows, replaces) = match &args.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["list"] => return list(session),
        ["show", name] => return show(session, name),
        ["delete", name] => {
            session.client.json(&table_path(name), &[])?;
            return Ok(session.client.delete(&table_path(name))?);
        }
        ["set", name, row, pairs @ ..] if !pairs.is_empty() => (
            *name,
            json!({ *row: pairs.iter().map(|text| pair(text)).collect::<Result<Map<_, _>, _>>()? }),
            false,
        ),
        ["unset", name, row] => (*name, json!({ *row: null }), false),
        ["unset", name, row, keys @ ..] => {
            (*name, json!({ *row: keys.iter().map(|key| (*key, Value::Null)).collect::<Value>() }), false)
        }
        ["load", name, path] => {
            let text = files::read_given(path).map_err(|error| error.to_string());
            let mut warnings = Vec::new();
            let rows =
                text.and_then(|text| offline::rows::read(std::path::Path::new(path), &text, &mut warnings));
            let rows = rows.map_err(|why| Failure::Failed(format!("cannot use {path}: {why}")))?;
            super::switch::print_warnings(session, path, &warnings)?;
            (*name, rows.into(), true)
        }
        _ => {
            return Err(Failure::Arguments(
                "Must specify list, show, set, unset, load or delete with its arguments".to_owned(),
            ));
        }
    };

    let values = rows.as_object().into_iter().flatten().filter_map(|(_, row)| row.as_object()).flatten();
    for (key, text) in values.filter_map(|(key, value)| Some((key, value.as_str()?))) {
        if text.starts_with(|c: char| c.is_ascii_digit()) && text.parse::<f64>().is_err() {
            writeln!(session.err, "warning: {key:?} is the string {text:?}, which cannot be a threshold")?;
        }
    }

    session.client.change_table(name, &rows, replaces)?;
    let is_changed = |warning: &str| {
        rows.as_object().into_iter().flatten().any(|(row, _)| warning.contains(&format!("row {row:?}")))
    };
    warn_of_unread(session, name, is_changed)
}

/// Prints the server's warnings about a table. It is no error if there is no such table, or the user may not read it.
pub(super) fn warn_of_unread(
    session: &mut Session<'_>,
    name: &str,
    is_wanted: impl Fn(&str) -> bool,
) -> Result<(), Failure> {
    let table: Table = session.client.get(&table_path(name), &[]).unwrap_or_default();
    for warning in table.warnings.iter().filter(|warning| is_wanted(warning)) {
        writeln!(session.err, "warning: {warning}")?;
    }
    Ok(())
}

/// A value that JSON would write differently stays a string, such as `007`. `sideload` converts it where it needs a number.
fn pair(text: &str) -> Result<(String, Value), Failure> {
    let (key, value) =
        text.split_once('=').ok_or_else(|| Failure::Arguments(format!("{text:?} is not key=value")))?;
    let typed = value.parse::<Value>().ok().filter(|typed| typed.is_number() || typed.is_boolean());
    Ok((key.to_owned(), typed.filter(|typed| format!("{typed}") == value).unwrap_or_else(|| value.into())))
}

fn list(session: &mut Session<'_>) -> Result<(), Failure> {
    let tables: Tables = session.client.get(&format!("{BASE}/tables"), &[])?;
    if session.json {
        return session.print(&json!(tables));
    }

    for name in &tables.tables {
        writeln!(session.out, "{name}")?;
    }
    Ok(())
}

fn show(session: &mut Session<'_>, name: &str) -> Result<(), Failure> {
    let table = session.client.json(&table_path(name), &[])?;
    if session.json {
        return session.print(&table);
    }
    Ok(session.out.write_all(escape(&write_yaml(&table["rows"]), Lines::Many).as_bytes())?)
}
