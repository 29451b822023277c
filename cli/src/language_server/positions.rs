//! Places in a text, as the protocol counts them: lines from 0, and units of UTF-16 within a line.

use lsp_types::{Position, Range};
use tick::ast::Span;

/// The byte at a position. A position beyond the end of its line is the end of the line.
pub fn offset(text: &str, position: Position) -> usize {
    let before: usize = text.split_inclusive('\n').take(position.line as usize).map(str::len).sum();
    let line = text[before..].split('\n').next().unwrap_or_default().trim_end_matches('\r');
    let mut units = 0;
    let mut bytes = 0;
    for char in line.chars() {
        if units >= position.character as usize {
            break;
        }
        units += char.len_utf16();
        bytes += char.len_utf8();
    }
    before + bytes
}

pub fn range(text: &str, span: Span) -> Range {
    Range { start: position(text, span.start as usize), end: position(text, span.end as usize) }
}

fn position(text: &str, offset: usize) -> Position {
    let before = &text[..text.floor_char_boundary(offset)];
    let line = before.rsplit('\n').next().unwrap_or_default();
    let newlines = before.bytes().filter(|&byte| byte == b'\n').count();
    Position { line: newlines as u32, character: line.encode_utf16().count() as u32 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_and_offsets() {
        let text = "aé😀b\nc\n";
        for (line, character, byte) in [(0, 0, 0), (0, 2, 3), (0, 4, 7), (0, 5, 8), (1, 1, 10), (2, 0, 11)] {
            let place = Position { line, character };
            assert_eq!((offset(text, place), position(text, byte)), (byte, place));
        }
        for (line, character, byte) in [(0, 3, 7), (0, 99, 8), (9, 9, 11)] {
            assert_eq!(offset(text, Position { line, character }), byte);
        }
        assert_eq!(offset("ab\r\nc", Position { line: 0, character: 9 }), 2);
    }
}
