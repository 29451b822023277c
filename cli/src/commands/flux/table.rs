//! Tables as Go's `tabwriter` sets them with tabs.

use crate::printable::{Lines, escape};
use crate::session::{Failure, Session};
use serde_json::Value;

const TAB: usize = 8;

/// A member of a task, a run or a line of a log.
pub fn text(object: &Value, member: &str) -> String {
    escape(object[member].as_str().unwrap_or_default(), Lines::One)
}

pub fn print_table<const N: usize>(
    session: &mut Session<'_>,
    headers: [&str; N],
    rows: impl Iterator<Item = [String; N]>,
) -> Result<(), Failure> {
    let rows: Vec<[String; N]> = [headers.map(str::to_owned)].into_iter().chain(rows).collect();
    Ok(session.out.write_all(with_tabs(&rows).as_bytes())?)
}

/// Each column but the last is as wide as its widest cell and a space, in whole tabs.
fn with_tabs<const N: usize>(rows: &[[String; N]]) -> String {
    let width = |text: &str| text.chars().count();
    let mut out = String::new();
    for row in rows {
        for (column, cell) in row.iter().enumerate() {
            out.push_str(cell);
            if column + 1 < N {
                let widest = rows.iter().map(|row| width(&row[column])).max().unwrap_or_default();
                let tabs = (widest + 1).div_ceil(TAB) - width(cell) / TAB;
                out.extend(std::iter::repeat_n('\t', tabs));
            }
        }
        out.push('\n');
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_whole_tabs() {
        let rows = [["ID", "Name", "x"], ["0796a2e4b3fd8000", "", "y"], ["1234567", "12345678", ""]];
        let expected = "ID\t\t\tName\t\tx\n0796a2e4b3fd8000\t\t\ty\n1234567\t\t\t12345678\t\n";
        assert_eq!(with_tabs(&rows.map(|row| row.map(str::to_owned))), expected);
    }
}
