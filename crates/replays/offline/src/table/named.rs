//! Reads CSV whose first column names the rows, and whose header names the keys.

use super::layout::Table;
use super::numbers::{self, DecimalMark};
use serde_json::{Map, Value};

pub(crate) fn named_rows(text: &str, warnings: &mut Vec<String>) -> Result<Map<String, Value>, String> {
    // Some programs leave the header of the first column empty.
    let text = text.strip_prefix(['\t', ',', ';']).map_or_else(|| text.to_owned(), |_| format!("row{text}"));
    let is_header = |names: &[&str]| {
        // Excel's `sep=;` has no key.
        let keys = names.get(1..).unwrap_or_default();
        keys.iter().any(|key| !key.is_empty())
            && keys.iter().all(|key| !key.starts_with(|first: char| first.is_ascii_digit()))
    };
    let table = Table::read_below(&text, is_header)?.ok_or("it needs a header such as row,warn,crit")?;

    // A leading zero marks a code, not a number.
    let is_code = |(_, cell): (u64, &str)| matches!(cell.as_bytes(), [b'0', b'0'..=b'9', ..]);
    let is_numeric =
        |column: &usize| numbers::is_numeric(&table, *column) && !table.cells(*column).any(is_code);
    let numeric: Vec<usize> = (1..table.header.len()).filter(is_numeric).collect();
    let marks = numbers::decimal_marks(&table, &numeric)?;
    let is_unset = |column: usize| table.cells(column).all(|(_, cell)| numbers::is_missing(cell));
    let columns: Vec<usize> = (1..table.header.len()).filter(|column| !is_unset(*column)).collect();

    let mut rows = Map::new();
    for row in &table.rows {
        let wrong = |why: &str| format!("line {}: {why}", row.line);
        let name = &row.cells[0];
        for (key, cell) in table.header.iter().zip(&row.cells) {
            if numbers::is_spreadsheet_error(cell) {
                warnings.push(wrong(&format!(
                    "the row {name:?} has the spreadsheet error {cell} as {key:?}: correct its formula, or empty the cell"
                )));
            }
        }

        let mut values = Map::new();
        let is_set = |(_, cell): &(usize, &str)| !cell.is_empty() && !numbers::is_spreadsheet_error(cell);
        for (column, cell) in columns.iter().map(|column| (*column, &row.cells[*column])).filter(is_set) {
            let key = Some(&table.header[column]).filter(|key| !key.is_empty());
            let key = key.ok_or_else(|| wrong("a value is in a column without a name"))?;
            let mark = numeric.iter().position(|other| *other == column).map(|at| marks[at]);
            values.insert(key_name(key), mark.map_or_else(|| text_value(cell), |mark| number(cell, mark)));
        }

        if name.is_empty() {
            return Err(wrong("the row has no name in its first column"));
        }
        if rows.insert(name.to_owned(), values.into()).is_some() {
            return Err(wrong(&format!("the row {name:?} occurs twice")));
        }
    }
    Ok(rows)
}

/// Headers are often capitalized, but the library's keys are not.
fn key_name(header: &str) -> String {
    let known = ["warn", "crit", "comment"].into_iter().find(|key| key.eq_ignore_ascii_case(header));
    known.unwrap_or(header).to_owned()
}

/// Null for a missing value.
fn number(cell: &str, mark: DecimalMark) -> Value {
    match numbers::value(cell, mark) {
        Some(model::Value::Int(number)) => number.into(),
        Some(model::Value::Float(number)) if number == (number as i64) as f64 => (number as i64).into(),
        Some(model::Value::Float(number)) => number.into(),
        _ => Value::Null,
    }
}

/// Spreadsheets write booleans in capitals.
fn text_value(cell: &str) -> Value {
    cell.to_ascii_lowercase().parse::<bool>().map_or_else(|_| cell.into(), Value::from)
}
