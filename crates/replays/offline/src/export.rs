//! Recognizes what `influx_inspect export` writes before its points.

use line::scan::is_blank_or_comment;

/// The position in a file of line protocol.
#[derive(Clone, Copy, Default, PartialEq)]
pub(crate) enum Preamble {
    #[default]
    Comments,
    /// Between `# DDL` and `# DML`, where statements such as `CREATE DATABASE` are.
    Statements,
    Passed,
}

impl Preamble {
    /// Advances by one line, and returns true if that is a statement.
    pub fn is_statement(&mut self, line: &[u8]) -> bool {
        match (*self, line.trim_ascii()) {
            (Preamble::Comments, b"# DDL") => *self = Preamble::Statements,
            (Preamble::Statements, b"# DML") => *self = Preamble::Passed,
            _ if is_blank_or_comment(line) => {}
            (Preamble::Statements, _) => return true,
            _ => *self = Preamble::Passed,
        }
        false
    }

    /// Turns the statements in a chunk of whole lines into comments, so that line numbers stay the same.
    pub fn comment_out(&mut self, chunk: &mut [u8]) {
        for line in chunk.split_inclusive_mut(|byte| *byte == b'\n') {
            if *self == Preamble::Passed {
                return;
            }
            if self.is_statement(line) {
                let end = line.len() - usize::from(line.ends_with(b"\n"));
                line[..end].fill(b'#');
            }
        }
    }
}
