//! Reads numbers with a decimal point or comma, and with separators of thousands.

use super::layout::Table;
use crate::notation::value_from;
use model::Value;

/// What exports write for a missing value, in lower case.
const MISSING: [&str; 12] =
    ["-", "–", "—", "na", "n/a", "#n/a", "#div/0!", "#value!", "#ref!", "nan", "null", "undefined"];

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum DecimalMark {
    Point,
    Comma,
}

use DecimalMark::{Comma, Point};

/// `None` if the cell is not a number with this decimal mark.
pub(super) fn value(cell: &str, mark: DecimalMark) -> Option<Value> {
    let (decimal, thousands) = if mark == Point { ('.', ',') } else { (',', '.') };
    let number = cell.trim_suffix('%').trim_end().replace('−', "-");
    let (whole, fraction) = number.split_at(number.find(decimal).unwrap_or(number.len()));
    let groups: Vec<&str> = whole.split([thousands, ' ', '\u{a0}', '\u{202f}', '\'', '’']).collect();
    if let [first, rest @ ..] = &groups[..]
        && !rest.is_empty()
    {
        let first = first.trim_start_matches(['-', '+']);
        let is_grouped = (1..=3).contains(&first.len()) && rest.iter().all(|group| group.len() == 3);
        if !is_grouped || first.starts_with('0') {
            return None;
        }
    }

    let plain = groups.concat() + &fraction.replacen(decimal, ".", 1);
    value_from(&plain).filter(|value| matches!(value, Value::Float(_) | Value::Int(_)))
}

pub(super) fn is_missing(cell: &str) -> bool {
    is_spreadsheet_error(cell) || MISSING.iter().any(|word| word.eq_ignore_ascii_case(cell))
}

/// The result of a formula that has failed, in any language: `#REF!`, `#NAME?`, `#BEZUG!`, or LibreOffice's `Err:502`.
pub(super) fn is_spreadsheet_error(cell: &str) -> bool {
    if let Some(code) = cell.strip_prefix("Err:") {
        return code.parse::<u16>().is_ok();
    }

    let Some(name) = cell.strip_prefix('#') else { return false };
    let is_capitalized_word = !name.contains(|char: char| char.is_whitespace() || char.is_lowercase());
    ["N/A", "N/D", "NV"].contains(&name) || (is_capitalized_word && name.ends_with(['!', '?']))
}

/// True if a column has numbers, and otherwise only missing values.
pub(super) fn is_numeric(table: &Table, column: usize) -> bool {
    let mut cells = table.cells(column).map(|(_, cell)| cell).filter(|cell| !is_missing(cell)).peekable();
    cells.peek().is_some() && cells.all(|cell| value(cell, Point).is_some() || value(cell, Comma).is_some())
}

/// The first cells of a column that can be read only with a point, only with a comma, and in both ways with different results.
#[derive(Default)]
struct Evidence<'t> {
    point: Option<(u64, &'t str)>,
    comma: Option<(u64, &'t str)>,
    ambiguous: Vec<(u64, &'t str)>,
}

impl<'t> Evidence<'t> {
    fn of(table: &'t Table, column: usize) -> Evidence<'t> {
        let mut evidence = Evidence::default();
        for (line, cell) in table.cells(column) {
            match (value(cell, Point), value(cell, Comma)) {
                (Some(_), None) => evidence.point = evidence.point.or(Some((line, cell))),
                (None, Some(_)) => evidence.comma = evidence.comma.or(Some((line, cell))),
                (with_point, with_comma) if with_point != with_comma => evidence.ambiguous.push((line, cell)),
                _ => {}
            }
        }
        evidence
    }
}

/// The decimal mark of each numeric column. A column that does not reveal its mark has that of the others.
pub(super) fn decimal_marks(table: &Table, columns: &[usize]) -> Result<Vec<DecimalMark>, String> {
    let all: Vec<Evidence<'_>> = columns.iter().map(|column| Evidence::of(table, *column)).collect();
    let others =
        (all.iter().any(|column| column.point.is_some()), all.iter().any(|column| column.comma.is_some()));
    let mark = |evidence: &Evidence<'_>| match (evidence.point, evidence.comma, others) {
        (Some((line, point)), Some((other_line, comma)), _) => Err(format!(
            "line {other_line} has {comma:?} with a decimal comma, but line {line} has {point:?} with a decimal point: use \
             one of the two"
        )),
        (Some(_), None, _) | (None, None, (true, false)) => Ok(Point),
        (None, Some(_), _) | (None, None, (false, true)) => Ok(Comma),
        (None, None, _) => {
            // Semicolons separate columns where the comma is the decimal mark, so only then is 1.234 in doubt.
            let in_doubt =
                evidence.ambiguous.iter().find(|(_, cell)| cell.contains(',') || table.delimiter == b';');
            in_doubt.map_or(Ok(Point), |(line, cell)| {
                let large = cell.replace([',', '.'], "");
                let small = cell.replace(',', ".");
                Err(format!("line {line}: {cell:?} is ambiguous: write {large} or {small}0"))
            })
        }
    };
    all.iter().map(mark).collect()
}
