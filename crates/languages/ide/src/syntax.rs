//! Parses scripts that have syntax errors, as they do while being typed.

use std::collections::BTreeSet;
use tick::Diagnostic;
use tick::ast::Program;

/// More errors than anybody reads.
pub const ERRORS_MAX: usize = 20;

/// The valid statements, and the first error in each of the others.
#[derive(Default)]
pub struct ParsedScript {
    pub program: Program,
    pub errors: Vec<Diagnostic>,
    /// Variables of the statements that were left out.
    pub lost: BTreeSet<String>,
}

pub fn parse(text: &str) -> ParsedScript {
    let mut source = text.to_owned();
    let mut parsed = ParsedScript::default();
    while parsed.errors.len() < ERRORS_MAX {
        match tick::parse(&source) {
            Ok(program) => return ParsedScript { program, ..parsed },
            Err(error) => {
                let at = error.span.start as usize;
                let is_too_long = error.code == tick::codes::TOO_LONG;
                parsed.errors.push(error);
                if is_too_long {
                    return parsed;
                }

                // An error at the start of a statement is often the missing end of the one before.
                let start = statement_start(&source, at);
                let before = start.checked_sub(1).map(|before| statement_start(&source, before));
                let is_blank = |from: usize, to: usize| source[from..to].trim().is_empty();
                let (from, to) = match before {
                    Some(before) if start == at && !is_blank(before, start) => (before, start),
                    _ => (start, statement_end(&source, at)),
                };

                if is_blank(from, to) {
                    return parsed;
                }

                parsed.lost.extend(declared(&source[from..to]));
                let blank = source[from..to].bytes().map(|byte| if byte == b'\n' { '\n' } else { ' ' });
                let blank: String = blank.collect();
                source.replace_range(from..to, &blank);
            }
        }
    }
    parsed
}

/// The start of the statement that `offset` is in. Statements are taken to begin at the start of a line with a letter.
pub fn statement_start(text: &str, offset: usize) -> usize {
    let before = text.floor_char_boundary(offset);
    let mut start = text[..before].rfind('\n').map_or(0, |newline| newline + 1);
    while start > 0 && !begins(&text[start..]) {
        start = text[..start - 1].rfind('\n').map_or(0, |newline| newline + 1);
    }
    start
}

/// The end of the statement that `offset` is in.
pub fn statement_end(text: &str, offset: usize) -> usize {
    let from = text.floor_char_boundary(offset);
    let mut newlines = text[from..].match_indices('\n').map(|(at, _)| from + at + 1);
    newlines.find(|&line| begins(&text[line..])).unwrap_or(text.len())
}

fn begins(line: &str) -> bool {
    line.starts_with(char::is_alphabetic)
}

/// The variable that a statement declares.
fn declared(statement: &str) -> Option<String> {
    let name = statement.trim_start().strip_prefix("var ")?.trim_start();
    let end = name.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(name.len());
    Some(name[..end].to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn syntax_errors_leave_other_statements_intact() {
        for (text, errors, statements) in [
            ("var a = 1\nvar b = )\nvar c = 3\n", 1, 2),
            ("var a =\nvar b = 2\n", 1, 1),
            ("var a = 'x\nvar b = 2\n", 1, 1),
            ("stream\n    |from(\nvar é = (\nvar c = 1", 2, 1),
            ("_\n_\n", 1, 0),
            ("", 0, 0),
        ] {
            let parsed = parse(text);
            assert_eq!(
                (parsed.errors.len(), parsed.program.statements.len()),
                (errors, statements),
                "{text}"
            );
        }

        assert!(parse("var a = )\nvar b = a").lost.contains("a"));
    }
}
