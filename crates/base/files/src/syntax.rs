//! The error of a YAML or JSON file.

use std::fmt;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct SyntaxError {
    /// Counted from 1, as is `column`. 0 if the error has no position.
    pub line: usize,
    pub column: usize,
    pub message: String,
}

impl SyntaxError {
    pub(crate) fn of_file(message: &str) -> SyntaxError {
        SyntaxError { line: 0, column: 0, message: message.to_owned() }
    }
}

impl fmt::Display for SyntaxError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            0 => f.write_str(&self.message),
            line => write!(f, "line {line}, column {}: {}", self.column, self.message),
        }
    }
}

/// Names a non-breaking space as the cause of a syntax error in a line, which is counted from 1. A parser may report the line
/// before or after it. One in quotes or in a comment does no harm.
pub fn non_breaking_space(text: &str, line: usize) -> Option<&'static str> {
    let is_space = |char: char| matches!(char, '\u{a0}' | '\u{2007}' | '\u{202f}');
    let has_one = |row: &str| row.split(['"', '\'', '#']).next().is_some_and(|code| code.contains(is_space));
    let is_cause = line > 0 && text.lines().skip(line.saturating_sub(2)).take(line.min(2) + 1).any(has_one);
    is_cause.then_some(
        "this line or one next to it has a non-breaking space, as from a web page: use ordinary spaces",
    )
}
