//! Reads the tables of annotated CSV. Rows `#datatype`, `#group`, `#default` and a header describe the tables that
//! follow them; the table number in each row distinguishes one from the next.

use crate::{Error, Series};
use jiff::{SignedDuration, Timestamp};
use model::{Column, TagSet, Value};
use std::collections::VecDeque;

/// Rows and bytes in one part of a series.
const PART_ROWS: usize = 10_000;
const PART_BYTES: usize = 1 << 20;

/// Memory that a value in a part takes beside its text.
const VALUE_BYTES: usize = 16;

/// Cells before the columns of a table: annotation, result, number of the table.
const LEADING: usize = 3;

pub(crate) struct Tables {
    /// The time of rows that have none.
    now: i64,
    types: Vec<String>,
    groups: Vec<String>,
    defaults: Vec<String>,
    /// Empty until the header has arrived.
    headers: Vec<Header>,
    /// Number of the table that is read.
    table: String,
    part: Option<Series>,
    part_bytes: usize,
    /// Rows are checked for errors, but not decoded.
    pub drops_rows: bool,
}

struct Header {
    name: String,
    role: Role,
    /// Stands for an empty cell.
    default: String,
}

#[derive(Clone, Copy, PartialEq)]
enum Role {
    Ignored,
    Error,
    Measurement,
    Time,
    Tag,
    Field(Type),
}

#[derive(Clone, Copy, PartialEq)]
enum Type {
    Float,
    Int,
    Unsigned,
    Bool,
    Text,
    Time,
    Duration,
}

impl Header {
    fn text<'a>(&'a self, cell: &'a str) -> &'a str {
        if cell.is_empty() { &self.default } else { cell }
    }
}

impl Tables {
    pub fn new(now: i64) -> Tables {
        Tables {
            now,
            types: Vec::new(),
            groups: Vec::new(),
            defaults: Vec::new(),
            headers: Vec::new(),
            table: String::new(),
            part: None,
            part_bytes: 0,
            drops_rows: false,
        }
    }

    /// Memory of the current part, and of the table's annotations and headers.
    pub fn bytes(&self) -> usize {
        let annotations = [&self.types, &self.groups, &self.defaults].into_iter().flatten();
        let headers = self.headers.iter().flat_map(|header| [&header.name, &header.default]);
        annotations.chain(headers).map(String::len).sum::<usize>() + self.part_bytes
    }

    /// Completes the current part. It is `partial` if the table continues.
    fn complete(&mut self, partial: bool, series: &mut VecDeque<Series>) {
        if let Some(part) = self.part.take() {
            self.part_bytes = 0;
            series.push_back(Series { partial, ..part });
        }
    }

    pub fn record(&mut self, cells: &[&str], series: &mut VecDeque<Series>) -> Result<(), Error> {
        if let Some(annotation) = cells.first().and_then(|cell| cell.strip_prefix('#')) {
            self.headers.clear();
            self.complete(false, series);
            let cells = || cells.iter().map(|&cell| cell.to_owned()).collect();
            match annotation {
                "datatype" => self.types = cells(),
                "group" => self.groups = cells(),
                "default" => self.defaults = cells(),
                _ => {}
            }
            return Ok(());
        }

        if self.headers.is_empty() {
            self.headers = self.read_headers(cells).map_err(Error::InvalidResponse)?;
            return Ok(());
        }

        if cells.len() != self.headers.len() {
            let cells = cells.len();
            let headers = self.headers.len();
            return Err(Error::InvalidResponse(format!("a row has {cells} cells below {headers} headers")));
        }

        if self.headers[1].role == Role::Error {
            return Err(Error::Query(cells[1].to_owned()));
        }
        if self.drops_rows {
            return Ok(());
        }

        self.read_row(cells, series).map_err(Error::InvalidResponse)
    }

    pub fn finish(&mut self, series: &mut VecDeque<Series>) {
        self.complete(false, series);
    }

    fn read_headers(&self, names: &[&str]) -> Result<Vec<Header>, String> {
        if names.len() < LEADING
            || [&self.types, &self.groups, &self.defaults].iter().any(|a| a.len() != names.len())
        {
            return Err(format!("there are no annotations for the header {:?}", names.join(",")));
        }

        let has_time = names.contains(&"_time");
        let header = |(at, &name): (usize, &&str)| {
            let role = match name {
                "error" if at == 1 => Role::Error,
                _ if at < LEADING => Role::Ignored,
                "_time" => Role::Time,
                // Aggregates have lost the times of their points, but not the end of the range.
                "_stop" if !has_time => Role::Time,
                "_start" | "_stop" => Role::Ignored,
                "_measurement" => Role::Measurement,
                _ if self.groups[at] == "true" => Role::Tag,
                _ => Role::Field(Type::of(&self.types[at])?),
            };
            Ok(Header { name: name.to_owned(), role, default: self.defaults[at].clone() })
        };
        names.iter().enumerate().map(header).collect()
    }

    fn read_row(&mut self, cells: &[&str], series: &mut VecDeque<Series>) -> Result<(), String> {
        let table = self.headers[LEADING - 1].text(cells[LEADING - 1]);
        let same = self.table == table;
        let full = |part: &Series| part.times.len() >= PART_ROWS || self.part_bytes >= PART_BYTES;
        if !same || self.part.as_ref().is_some_and(full) {
            let table = table.to_owned();
            self.complete(same, series);
            self.table = table;
        }

        let part = self.part.get_or_insert_with(|| empty_part(&self.headers, cells));
        let mut time = self.now;
        let mut fields = part.fields.iter_mut();
        for (header, cell) in self.headers.iter().zip(cells) {
            let text = header.text(cell);
            self.part_bytes += VALUE_BYTES + text.len();
            match header.role {
                Role::Time if !text.is_empty() => time = nanoseconds(text)?,
                Role::Field(kind) => {
                    let (_, column) = fields.next().expect("a part has a column for each field");
                    push(column, kind, text)
                        .map_err(|error| format!("{error} in column {:?}", header.name))?;
                }
                _ => {}
            }
        }

        part.times.push(time);
        Ok(())
    }
}

/// A part without rows, with the names and tags of the table that a row belongs to.
fn empty_part(headers: &[Header], cells: &[&str]) -> Series {
    let with = |role: Role| {
        let cells = headers.iter().zip(cells).filter(move |(header, _)| header.role == role);
        cells.map(|(header, cell)| (&*header.name, header.text(cell)))
    };
    let fields = headers.iter().filter(|header| matches!(header.role, Role::Field(_)));

    Series {
        name: with(Role::Measurement).next().map_or("", |(_, name)| name).to_owned(),
        tags: TagSet::new(with(Role::Tag)),
        fields: fields.map(|header| (header.name.clone(), Column::default())).collect(),
        ..Series::default()
    }
}

impl Type {
    fn of(name: &str) -> Result<Type, String> {
        Ok(match name.split(':').next().unwrap_or_default() {
            "double" => Type::Float,
            "long" => Type::Int,
            "unsignedLong" => Type::Unsigned,
            "boolean" => Type::Bool,
            "string" | "base64Binary" => Type::Text,
            "dateTime" => Type::Time,
            "duration" => Type::Duration,
            _ => return Err(format!("the type {name:?} is unknown")),
        })
    }
}

/// An empty string may also be a missing value: the CSV does not distinguish them.
fn push(column: &mut Column, kind: Type, text: &str) -> Result<(), String> {
    if text.is_empty() && kind != Type::Text {
        column.push_missing();
        return Ok(());
    }

    match kind {
        Type::Text => column.push_str(text),
        Type::Float => column.push_float(number(text)?),
        Type::Int => column.push_int(number(text)?),
        // Values above `i64::MAX` become floats.
        Type::Unsigned => match number::<u64>(text)? {
            value if value <= i64::MAX as u64 => column.push_int(value as i64),
            value => column.push_float(value as f64),
        },
        Type::Bool => column.push_bool(text == "true"),
        Type::Time => column.push(Value::Time(nanoseconds(text)?)),
        Type::Duration => {
            let duration: SignedDuration = text.parse().map_err(|_| format!("{text:?} is not a duration"))?;
            column.push(Value::Duration(in_64_bits(duration.as_nanos(), text)?));
        }
    }
    Ok(())
}

fn number<T: std::str::FromStr>(text: &str) -> Result<T, String> {
    text.parse().map_err(|_| format!("{text:?} is not a number"))
}

fn nanoseconds(text: &str) -> Result<i64, String> {
    let time: Timestamp = text.parse().map_err(|_| format!("{text:?} is not a time"))?;
    in_64_bits(time.as_nanosecond(), text)
}

fn in_64_bits(nanoseconds: i128, text: &str) -> Result<i64, String> {
    nanoseconds.try_into().map_err(|_| format!("{text:?} is out of range"))
}
