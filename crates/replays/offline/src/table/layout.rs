//! Finds the delimiter, the header and the rows of a table.

use super::times::time_column;
use crate::notation::{POINTS_MAX, TOO_MANY};
use csv::StringRecord;

const DELIMITERS: [u8; 4] = *b",;\t|";

/// Rows of titles and comments that may precede the header.
const TITLE_ROWS_MAX: usize = 30;

pub(super) struct Table {
    pub delimiter: u8,
    pub header: Vec<String>,
    pub rows: Vec<Row>,
}

/// It has a cell for each column of the header.
pub(super) struct Row {
    /// In the file, counted from 1.
    pub line: u64,
    pub cells: StringRecord,
}

impl Table {
    /// Reads a table of points.
    pub fn read(text: &str) -> Result<Table, String> {
        let is_header = |names: &[&str]| {
            names.iter().filter(|name| !name.is_empty()).count() > 1 && time_column(names).is_some()
        };
        let missing = "the table has no time column: it needs a header such as time,host,usage, separated by commas, semicolons or tabs";
        Ok(Table::read_below(text, is_header)?.ok_or(missing)?)
    }

    /// Reads the rows below the widest row that can be the header. `None` if there is none.
    pub fn read_below(text: &str, is_header: impl Fn(&[&str]) -> bool) -> Result<Option<Table>, String> {
        let candidates = DELIMITERS.into_iter().filter_map(|delimiter| {
            let is_header = |row: &Row| is_header(&Vec::from_iter(&row.cells));
            // A title such as `Date,2026-01-01` is narrower than the header.
            let headers = rows(text, delimiter).take(TITLE_ROWS_MAX).filter(is_header);
            Some((delimiter, headers.min_by_key(|row| std::cmp::Reverse(filled(row)))?))
        });

        let Some((delimiter, header)) = candidates.min_by_key(|(_, row)| std::cmp::Reverse(filled(row)))
        else {
            return Ok(None);
        };

        let names: Vec<String> = header.cells.iter().map(str::to_owned).collect();
        if let Some(at) =
            (0..names.len()).find(|at| !names[*at].is_empty() && names[..*at].contains(&names[*at]))
        {
            return Err(format!("line {}: two columns are named {:?}: rename one", header.line, names[at]));
        }

        let mut table = Table { delimiter, header: names, rows: Vec::new() };
        // InfluxDB repeats the header, and Flux its annotations, for each series.
        let is_data = |row: &Row| {
            let is_comment =
                row.cells[0].starts_with('#') && (filled(row) == 1 || header.cells[0].is_empty());
            row.line > header.line && filled(row) > 0 && row.cells != header.cells && !is_comment
        };

        for row in rows(text, delimiter).filter(is_data) {
            table.push(row)?;
        }
        Ok(Some(table))
    }

    fn push(&mut self, mut row: Row) -> Result<(), String> {
        let named = self.header.iter().rposition(|name| !name.is_empty()).map_or(0, |last| last + 1);
        let has_surplus = row.cells.iter().skip(self.header.len()).any(|cell| !cell.is_empty());
        if has_surplus || row.cells.len() < named {
            let advice = match (has_surplus, self.delimiter) {
                (true, b',') => {
                    ": put values with a comma in double quotes, or separate the columns with semicolons"
                }
                _ => "",
            };

            return Err(format!(
                "line {}: the header has {named} columns, but this row has {}{advice}",
                row.line,
                row.cells.len()
            ));
        }

        if self.rows.len() >= POINTS_MAX {
            return Err(TOO_MANY.to_owned());
        }

        while row.cells.len() < self.header.len() {
            row.cells.push_field("");
        }

        self.rows.push(row);
        Ok(())
    }

    /// The cells of a column that are not empty, each with its line.
    pub fn cells(&self, column: usize) -> impl Iterator<Item = (u64, &str)> {
        self.rows.iter().map(move |row| (row.line, &row.cells[column])).filter(|(_, cell)| !cell.is_empty())
    }
}

fn filled(row: &Row) -> usize {
    row.cells.iter().filter(|cell| !cell.is_empty()).count()
}

fn rows(text: &str, delimiter: u8) -> impl Iterator<Item = Row> {
    let mut builder = csv::ReaderBuilder::new();
    builder.delimiter(delimiter).has_headers(false).flexible(true).trim(csv::Trim::All);
    // Rows of any length from valid UTF-8 in memory have no errors.
    builder.from_reader(text.as_bytes()).into_records().flatten().map(|cells| {
        let (line, byte) = cells.position().map_or((1, 0), |start| (start.line(), start.byte() as usize));
        let blank_lines = text.as_bytes()[byte..].iter().take_while(|byte| **byte == b'\n').count();
        Row { line: line + blank_lines as u64, cells }
    })
}
