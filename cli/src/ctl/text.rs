//! Formatting that several commands share: columns, sizes, time spans.

pub use status::problems::format::{count, span};

/// Space between columns.
const GAP: usize = 2;

/// Rows in columns as wide as their widest cell; the first row is the header. No line ends in spaces.
pub fn columns(rows: &[Vec<String>]) -> String {
    let mut widths: Vec<usize> = Vec::new();
    for row in rows {
        widths.resize(widths.len().max(row.len()), 0);
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = (*width).max(cell.chars().count());
        }
    }

    let mut text = String::new();
    for row in rows {
        let mut line = String::new();
        for (width, cell) in widths.iter().zip(row) {
            line.push_str(&format!("{cell:<pad$}", pad = width + GAP));
        }
        text.push_str(line.trim_end());
        text.push('\n');
    }
    text
}

pub fn row<const N: usize>(cells: [&str; N]) -> Vec<String> {
    cells.map(str::to_owned).to_vec()
}

/// A number of bytes with a unit: `0 B`, `1.5 KiB`.
pub fn bytes(number: u64) -> String {
    const UNITS: [&str; 5] = ["B", "KiB", "MiB", "GiB", "TiB"];
    let mut value = number as f64;
    let mut unit = 0;
    while value >= 1024.0 && unit + 1 < UNITS.len() {
        value /= 1024.0;
        unit += 1;
    }
    if unit == 0 { format!("{number} B") } else { format!("{value:.1} {}", UNITS[unit]) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words() {
        for (number, text) in [(0, "0 B"), (1023, "1023 B"), (1536, "1.5 KiB"), (u64::MAX, "16777216.0 TiB")]
        {
            assert_eq!(bytes(number), text);
        }
        for (seconds, text) in [(-1, "0s"), (59, "59s"), (3661, "1h1m"), (90_000, "1d1h")] {
            assert_eq!(span(seconds), text);
        }
        let rows = [row(["a", "bb", "c"]), row(["ää", "", ""]), row(["1", "2", "3"])];
        assert_eq!(columns(&rows), "a   bb  c\nää\n1   2   3\n");
    }
}
