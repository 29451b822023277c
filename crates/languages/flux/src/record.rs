//! Lists of `name: value` in brackets: records, and the arguments of calls.

use crate::lex::Token;
use std::ops::Range;

/// One `name: value` pair. It borrows the tokens of its value.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Member<'t, 's> {
    /// The name, without quotes.
    pub name: &'s str,
    /// Offset of the name in bytes.
    pub start: usize,
    pub value: &'t [Token<'s>],
}

impl Member<'_, '_> {
    /// The bytes of the value in the script.
    pub fn value_range(&self) -> Range<usize> {
        self.value[0].start..self.end()
    }

    pub fn end(&self) -> usize {
        self.value[self.value.len() - 1].end()
    }
}

/// The pairs in the list that the bracket at `open` begins, and the index of its closing bracket. Anything else in
/// the list is skipped.
pub(crate) fn members<'t, 's>(tokens: &'t [Token<'s>], open: usize) -> (Vec<Member<'t, 's>>, usize) {
    let depth = tokens[open].depth;
    let inside = &tokens[open + 1..];
    let len = inside.iter().position(|token| token.depth == depth).unwrap_or(inside.len());
    let parts = inside[..len].split(|token| token.depth == depth + 1 && token.is_sign(b','));

    let members = parts.filter_map(|part| match part {
        [name, colon, value @ ..] if colon.is_sign(b':') && !value.is_empty() => {
            Some(Member { name: name.text.trim_matches('"'), start: name.start, value })
        }
        _ => None,
    });
    (members.collect(), open + 1 + len)
}
