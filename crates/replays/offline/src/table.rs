//! Converts CSV to points, as InfluxDB, Grafana and spreadsheets export it. What is ambiguous is an error.

mod layout;
mod named;
mod numbers;
mod times;

pub(crate) use self::named::named_rows;

use self::layout::{Row, Table};
use self::numbers::DecimalMark;
use self::times::Times;
use crate::notation::{Clock, Line, value_from};
use jiff::tz::TimeZone;
use line::Precision;
use model::{Name, TagSet, Value};
use std::collections::BTreeMap;

/// Columns that name the measurement, in the exports of InfluxDB 1 and 2.
const MEASUREMENT_COLUMNS: [&str; 2] = ["name", "_measurement"];

/// Columns of a Flux result that are not data.
const FLUX_COLUMNS: [&str; 4] = ["result", "table", "_start", "_stop"];

/// How the columns of a table become points.
#[derive(Clone, Debug, Default)]
pub struct Columns {
    /// If empty, a column names the measurement.
    pub measurement: String,
    pub tags: Vec<String>,
}

/// The defaults where neither the table nor [`Columns`] specifies a value.
pub(crate) struct Defaults<'d> {
    pub clock: Clock,
    /// Of times without an offset.
    pub zone: &'d TimeZone,
    /// Of times that are numbers. `None` infers it from their length.
    pub precision: Option<Precision>,
    pub measurement: &'d str,
    /// If no tags are named, columns of strings become tags instead of fields.
    pub strings_are_tags: bool,
}

#[derive(Clone, Copy, PartialEq)]
enum Role {
    Ignored,
    Measurement,
    /// `host=a,dc=x`, as `influx` prints the tags that a query groups by.
    TagList,
    Tag,
    /// The name of the field in the column `_value`.
    FieldName,
    Numbers(DecimalMark),
    /// Values of any type, as in line protocol but without quotes.
    Values,
}

/// True for the file extensions of tables.
pub(crate) fn is_table(extension: &str) -> bool {
    matches!(extension, "csv" | "tsv")
}

/// Returns a point for each row that has a field.
pub(crate) fn points(text: &str, columns: &Columns, defaults: &Defaults<'_>) -> Result<Vec<Line>, String> {
    let table = Table::read(text)?;
    if let Some(missing) = columns.tags.iter().find(|tag| !table.header.contains(tag)) {
        return Err(format!("the table has no column {missing:?}; it has {}", table.header.join(", ")));
    }

    let times = Times::of(&table, defaults)?;
    let roles = roles(&table, &times, columns, defaults)?;
    let measurement =
        if columns.measurement.is_empty() { defaults.measurement } else { &columns.measurement };
    let lines = table.rows.iter().map(|row| {
        let line = times.of_row(row).and_then(|time| point(&table.header, &roles, row, measurement, time));
        line.map_err(|why| format!("line {}: {why}", row.line))
    });
    lines.filter_map(Result::transpose).collect()
}

fn roles(
    table: &Table,
    times: &Times<'_>,
    columns: &Columns,
    defaults: &Defaults<'_>,
) -> Result<Vec<Role>, String> {
    let has = |name: &str| table.header.iter().any(|column| column == name);
    let is_flux = has("_field") && has("_value");
    let by_name = |(column, name): (usize, &String)| match name.as_str() {
        _ if name.is_empty() || times.uses(column) => Role::Ignored,
        _ if columns.tags.contains(name) => Role::Tag,
        name if MEASUREMENT_COLUMNS.contains(&name) && columns.measurement.is_empty() => Role::Measurement,
        "tags" if columns.tags.is_empty() => Role::TagList,
        "_field" if is_flux => Role::FieldName,
        "_value" if is_flux => Role::Values,
        name if is_flux && (FLUX_COLUMNS.contains(&name) || name == "_measurement") => Role::Ignored,
        _ if is_flux => Role::Tag,
        _ => Role::Values,
    };
    let mut roles: Vec<Role> = table.header.iter().enumerate().map(by_name).collect();
    let fields = (0..roles.len()).filter(|column| roles[*column] == Role::Values);
    let (numeric, others): (Vec<usize>, Vec<usize>) =
        fields.partition(|column| numbers::is_numeric(table, *column));

    for (column, mark) in numeric.iter().zip(numbers::decimal_marks(table, &numeric)?) {
        roles[*column] = Role::Numbers(mark);
    }

    // Hosts may be called `f` or `t`.
    let is_string =
        |cell: &str| value_from(cell).is_none() || (cell.chars().all(char::is_alphabetic) && cell.len() == 1);
    let (strings, mixed): (Vec<usize>, Vec<usize>) =
        others.into_iter().partition(|column| table.cells(*column).all(|(_, cell)| is_string(cell)));

    // A point needs a field.
    if defaults.strings_are_tags && columns.tags.is_empty() && !(numeric.is_empty() && mixed.is_empty()) {
        for column in strings {
            roles[column] = Role::Tag;
        }
    }
    Ok(roles)
}

fn point(
    header: &[String],
    roles: &[Role],
    row: &Row,
    measurement: &str,
    time: i64,
) -> Result<Option<Line>, String> {
    let mut measurement = measurement;
    let mut tags = BTreeMap::new();
    let mut fields = BTreeMap::new();
    let field_name = roles.iter().position(|role| *role == Role::FieldName).map(|column| &row.cells[column]);
    for ((name, role), cell) in header.iter().zip(roles).zip(&row.cells).filter(|(_, cell)| !cell.is_empty())
    {
        let field = Name::from(field_name.unwrap_or(name));
        match role {
            Role::Ignored | Role::FieldName => {}
            Role::Measurement => measurement = cell,
            Role::TagList => tags.extend(cell.split(',').filter_map(|tag| tag.split_once('='))),
            Role::Tag => drop(tags.insert(name.as_str(), cell)),
            Role::Numbers(mark) => fields.extend(numbers::value(cell, *mark).map(|value| (field, value))),
            Role::Values => drop(fields.insert(field, value_from(cell).unwrap_or_else(|| Value::str(cell)))),
        }
    }

    if measurement.is_empty() {
        return Err(
            "it has no measurement: specify one with measurement: cpu in a test, or -measurement cpu"
                .to_owned(),
        );
    }

    if fields.is_empty() {
        return Ok(None);
    }

    let mut line = Vec::new();
    let fields = fields.iter().map(|(name, value)| (name, value.clone()));
    pipeline::lines::put(&mut line, measurement, &TagSet::new(tags), fields, time)?;
    Ok(Some((time, String::from_utf8_lossy(&line).trim_end().to_owned())))
}

#[cfg(test)]
mod tests;
