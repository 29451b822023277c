//! The settings of a service, as its section of the configuration declares them.

use config::{Config, Shape, Table};
use std::fmt::{Result, Write};

/// Writes the table of settings with their environment variables.
pub(super) fn write(page: &mut String, table: &str) -> Result {
    let config = Config::default();
    let mut settings = config.fields().iter().zip(config.settings());
    let Some((_, setting)) = settings.find(|(field, _)| field.key == table) else { return Ok(()) };

    let variable = format!("KAPACITOR_{}", part(table));
    match setting.shape() {
        Shape::Table(settings) => section(page, &format!("[{table}]"), &variable, settings),
        Shape::Tables(tables) => match tables.first() {
            Some(first) => section(page, &format!("[[{table}]]"), &format!("{variable}_0"), *first),
            None => Ok(()),
        },
        _ => Ok(()),
    }
}

fn section(page: &mut String, heading: &str, variable: &str, settings: &dyn Table) -> Result {
    writeln!(page, "\n| `{heading}` | Default | Environment variable | Description |\n|---|---|---|---|")?;
    rows(page, "", variable, settings)
}

fn rows(page: &mut String, path: &str, variable: &str, table: &dyn Table) -> Result {
    for (field, setting) in table.fields().iter().zip(table.settings()) {
        let key = format!("{path}{}", field.key);
        let variable = format!("{variable}_{}", part(field.key));
        let about = field.doc.iter().map(|line| line.trim()).collect::<Vec<_>>().join(" ");
        match setting.shape() {
            Shape::Plain(value) if value.is_array() => {
                writeln!(page, "| `{key}` | `{value}` | `{variable}_0`, … | {about} |")?;
            }
            Shape::Plain(value) => writeln!(page, "| `{key}` | `{value}` | `{variable}` | {about} |")?,
            Shape::Absent => writeln!(page, "| `{key}` | | `{variable}` | {about} |")?,
            Shape::Map(_) => writeln!(page, "| `{key}.NAME` | | `{variable}_NAME` | {about} |")?,
            Shape::Table(inner) => rows(page, &format!("{key}."), &variable, inner)?,
            Shape::Tables(_) | Shape::TableMap(_) => {}
        }
    }
    Ok(())
}

/// A key as it appears in environment variables.
fn part(key: &str) -> String {
    key.replace('-', "_").to_uppercase()
}
