//! Compiles Go's regular expressions (RE2 syntax) with the `regex` crate. Patterns that Go accepts
//! are translated so that they match the same text. Patterns that Go refuses are refused.

mod class;
mod expand;
mod translate;

use regex::RegexBuilder;
use std::cell::RefCell;
use std::collections::HashMap;
use thiserror::Error;

pub use expand::{Piece, expand, for_each_piece, replace_all};
pub use regex::Regex;

#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum Error {
    /// Go's parser refuses the pattern. The messages are Go's.
    #[error("error parsing regexp: {reason}: `{fragment}`")]
    Syntax {
        reason: &'static str,
        /// The part of the pattern that is wrong.
        fragment: String,
    },
    /// The pattern needs more memory than allowed, or a feature that this server lacks.
    #[error("error parsing regexp: {0}; use a simpler pattern")]
    Unsupported(String),
}

/// Enough for a list of thousands of names.
const PATTERN_BYTES_MAX: usize = 128 << 10;

const SIZE_BYTES_MAX: usize = 10 << 20;

/// The costs of patterns that are no larger than this once compiled.
const COSTS: [(usize, usize); 3] = [(32 << 10, 1), (256 << 10, 10), (2 << 20, 100)];

/// The cost of a larger pattern.
pub const COST_MAX: usize = 600;

thread_local! {
    /// The patterns that were compiled within [`sharing`].
    static SHARED: RefCell<Option<HashMap<String, Regex>>> = const { RefCell::new(None) };
}

/// Within `work`, equal patterns are compiled only once and share their memory. A script may use the same pattern in
/// thousands of places.
pub fn sharing<T>(work: impl FnOnce() -> T) -> T {
    /// Forgets the patterns, also when `work` panics.
    struct SharingGuard(bool);
    impl Drop for SharingGuard {
        fn drop(&mut self) {
            if self.0 {
                SHARED.set(None);
            }
        }
    }

    let is_outermost = SHARED.with_borrow_mut(|shared| {
        let is_outermost = shared.is_none();
        shared.get_or_insert_default();
        is_outermost
    });
    let _shared = SharingGuard(is_outermost);
    work()
}

fn share(pattern: &str, regex: Regex) -> Regex {
    SHARED.with_borrow_mut(|shared| {
        if let Some(shared) = shared {
            shared.insert(pattern.to_owned(), regex.clone());
        }
    });
    regex
}

/// Compiles a pattern as Go's `regexp.Compile` does. `\d \w \s \b` are ASCII. A `{` that begins no
/// repetition is literal, and so are `[` and `&&` inside a class.
///
/// # Errors
/// The pattern is not RE2, or it is too large once compiled.
pub fn compile(pattern: &str) -> Result<Regex, Error> {
    if let Some(known) = SHARED.with_borrow(|shared| shared.as_ref()?.get(pattern).cloned()) {
        return Ok(known);
    }
    build(pattern, &translated(pattern)?, SIZE_BYTES_MAX).map(|regex| share(pattern, regex))
}

/// Checks a pattern that is compiled elsewhere. This takes little time even where compiling would not.
///
/// # Errors
/// The pattern is not RE2, or it is too long.
pub fn check_syntax(pattern: &str) -> Result<(), Error> {
    translated(pattern).map(|_| ())
}

/// Checks a pattern like [`compile`] and returns the cost of compiling it: see [`crate::MAX_PATTERN_COST`].
///
/// # Errors
/// As [`compile`].
pub fn check(pattern: &str) -> Result<usize, Error> {
    let (regex, cost) = compile_with_cost(pattern)?;
    share(pattern, regex);
    Ok(cost)
}

/// Compiles a pattern, and also returns its cost, which is about its size in units of 32 KiB.
///
/// # Errors
/// As [`compile`].
pub fn compile_with_cost(pattern: &str) -> Result<(Regex, usize), Error> {
    let translated = translated(pattern)?;
    let built = |(size, cost)| Ok((build(pattern, &translated, size)?, cost));
    let smaller = COSTS.into_iter().find_map(|limit| built(limit).ok());
    smaller.map_or_else(|| built((SIZE_BYTES_MAX, COST_MAX)), Ok)
}

/// Checks a pattern like [`check_syntax`] and writes it as the `regex` crate and its relatives read it.
///
/// # Errors
/// The pattern is not RE2, or it is too long.
pub fn translated(pattern: &str) -> Result<String, Error> {
    if pattern.len() > PATTERN_BYTES_MAX {
        let text = format!("pattern of {} bytes is longer than {PATTERN_BYTES_MAX}", pattern.len());
        return Err(Error::Unsupported(text));
    }
    translate::translate(pattern)
}

fn build(pattern: &str, translated: &str, size: usize) -> Result<Regex, Error> {
    let built = RegexBuilder::new(translated).size_limit(size).build();
    built.map_err(|error| match error {
        regex::Error::CompiledTooBig(_) => {
            Error::Syntax { reason: "expression too large", fragment: pattern.to_owned() }
        }
        other => Error::Unsupported(last_line(&other.to_string())),
    })
}

/// The `regex` crate prints the pattern above its message, which is in the last line.
fn last_line(text: &str) -> String {
    let line = text.lines().rev().find(|line| !line.trim().is_empty()).unwrap_or(text);
    line.trim().trim_start_matches("error: ").to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found<'t>(pattern: &str, text: &'t str) -> Option<&'t str> {
        let regex = compile(pattern).unwrap_or_else(|error| panic!("{pattern}: {error}"));
        regex.find(text).map(|matched| matched.as_str())
    }

    #[test]
    fn matching_as_in_go() {
        for (pattern, text, expected) in [
            (r"\d+", "٣ 12", Some("12")),
            (r"\w+", "é_a1", Some("_a1")),
            (r"\s", "\u{a0}\u{b} ", Some(" ")),
            (r"\D\W\S", "1éé ééb", Some("é é")),
            (r"\bx\b", "éx", Some("x")),
            (r"[\d\w-]+", "é a-1", Some("a-1")),
            (r"[^\d]+", "12é", Some("é")),
            ("[]a]+", "b]a", Some("]a")),
            ("[^]a]+", "]ab", Some("b")),
            ("[a&&b]+", "&&ba", Some("&&ba")),
            ("[[a]+", "[a[", Some("[a[")),
            ("[[:alpha:]_]+", "é1a_", Some("a_")),
            ("[[:]+", "a[:b", Some("[:")),
            ("[a-c-e]+", "d-e", Some("-e")),
            ("a{,3}", "aa{,3}", Some("a{,3}")),
            ("a{x", "a{x", Some("a{x")),
            ("a{2,3}?", "aaa", Some("aa")),
            (r"\Qa.b*\E+", "a.b**", Some("a.b**")),
            (r"\x41\x{e9}\101\.", "AéA.", Some("AéA.")),
            (r"\<\>\_\/", "<>_/", Some("<>_/")),
            ("(?i)É", "é", Some("é")),
            ("(?s)a.b", "a\nb", Some("a\nb")),
            ("a.b", "a\nb", None),
            ("^b$", "a\nb", None),
            ("(?m)^b$", "a\nb", Some("b")),
            (r"\pL\p{Greek}\P{^Lu}", "aΩA", Some("aΩA")),
            ("(?P<first>a)(?P<2nd>b)", "ab", Some("ab")),
            ("a # b", "a # b", Some("a # b")),
            ("", "x", Some("")),
        ] {
            assert_eq!(found(pattern, text), expected, "{pattern}");
        }
    }

    #[test]
    fn equal_patterns_are_shared_for_a_while() {
        let known = || SHARED.with_borrow(|shared| shared.as_ref().map(HashMap::len));
        sharing(|| {
            assert_eq!(check("a+"), Ok(1));
            sharing(|| assert!(compile("a+").is_ok() && compile("b+").is_ok() && compile("(").is_err()));
            assert_eq!(known(), Some(2));
        });
        assert!(std::panic::catch_unwind(|| sharing(|| panic!("a bug"))).is_err());
        assert_eq!(known(), None);
    }

    #[test]
    fn refusing_as_in_go() {
        for (pattern, expected) in [
            ("a**", "invalid nested repetition operator: `**`"),
            ("a*??", "invalid nested repetition operator: `*??`"),
            ("*a", "missing argument to repetition operator: `*`"),
            ("(|+)", "missing argument to repetition operator: `+`"),
            ("a{1001}", "invalid repeat count: `{1001}`"),
            ("a{3,1}", "invalid repeat count: `{3,1}`"),
            ("(a", "missing closing ): `(a`"),
            ("a)", "unexpected ): `a)`"),
            ("[a", "missing closing ]: `[a`"),
            ("[z-a]", "invalid character class range: `z-a`"),
            ("[[:foo:]]", "invalid character class range: `[:foo:]`"),
            (r"\p{Nothing}", r"invalid character class range: `\p{Nothing}`"),
            (r"\1", r"invalid escape sequence: `\1`"),
            (r"\Z", r"invalid escape sequence: `\Z`"),
            (r"\x{110000}", r"invalid escape sequence: `\x{110000`"),
            (r"\x{}", r"invalid escape sequence: `\x{}`"),
            (r"\x{4", r"invalid escape sequence: `\x{4`"),
            (r"\xg1", r"invalid escape sequence: `\xg1`"),
            (r"[\b]", r"invalid escape sequence: `\b`"),
            ("a\\", "trailing backslash at end of expression: ``"),
            ("(?=a)", "invalid or unsupported Perl syntax: `(?=`"),
            ("(?<!a)", "invalid or unsupported Perl syntax: `(?<`"),
            ("(?x)a", "invalid or unsupported Perl syntax: `(?x`"),
            ("(?P<a b>c)", "invalid named capture: `(?P<a b>`"),
            ("(?P<a>b)(?P<a>c)", "duplicate capture group name: `a`"),
        ] {
            let error = compile(pattern).expect_err(pattern).to_string();
            assert_eq!(error, format!("error parsing regexp: {expected}"), "{pattern}");
        }
    }
}
