//! Glob patterns, as those of Go's `path.Match`: `*`, `?`, `[a-z]`, `[^a]` and `\x`.
//!
//! The parts between the stars are matched from left to right, each at its first place, and never again. The time is linear in
//! the lengths of the name and the pattern, except that a part with `?` or a class is tried at each place.

use std::iter::Peekable;
use std::str::Chars;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BadPattern;

/// What a star does at a slash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Slash {
    Stops,
    Matches,
}

#[derive(Clone, Debug)]
pub struct Glob {
    /// The part before the first star.
    first: Part,
    /// The part after each run of stars. Only the last can be empty.
    after_stars: Vec<Part>,
    slash: Slash,
}

#[derive(Clone, Debug)]
enum Part {
    Literal(String),
    /// A set for each character.
    Sets(Vec<Set>),
}

#[derive(Clone, Debug)]
enum Set {
    Char(char),
    /// `?`
    NotSlash,
    /// The ranges are sorted by their starts, and their ends never decrease.
    Class {
        is_negated: bool,
        ranges: Vec<(char, char)>,
    },
}

impl Glob {
    /// Parses Go's syntax, in which a star stops at a slash.
    pub fn parse(pattern: &str) -> Result<Glob, BadPattern> {
        let mut chars = pattern.chars().peekable();
        let mut parts = Vec::new();
        let mut sets = Vec::new();
        while let Some(char) = chars.next() {
            match char {
                '*' => parts.push(Part::of(std::mem::take(&mut sets))),
                '?' => sets.push(Set::NotSlash),
                '[' => sets.push(class(&mut chars)?),
                '\\' => sets.push(Set::Char(chars.next().ok_or(BadPattern)?)),
                char => sets.push(Set::Char(char)),
            }
        }

        parts.push(Part::of(sets));
        Ok(Glob::of(parts, Slash::Stops))
    }

    /// A pattern in which only `*` is special.
    pub fn with_stars_only(pattern: &str, slash: Slash) -> Glob {
        Glob::of(pattern.split('*').map(|part| Part::Literal(part.to_owned())).collect(), slash)
    }

    /// There is a star between any two parts, and at least one part.
    fn of(mut parts: Vec<Part>, slash: Slash) -> Glob {
        let first = parts.remove(0);
        let last = parts.pop();
        parts.retain(|part| !matches!(part, Part::Literal(text) if text.is_empty()));
        parts.extend(last);
        Glob { first, after_stars: parts, slash }
    }

    /// Whether the whole name matches.
    pub fn matches(&self, name: &str) -> bool {
        let star_matches = |text: &str| self.slash == Slash::Matches || !text.contains('/');
        let Some(mut rest) = self.first.strip_from_start(name) else { return false };
        let Some((last, inner)) = self.after_stars.split_last() else { return rest.is_empty() };

        for part in inner {
            match part.split_at_first(rest) {
                Some((before, after)) if star_matches(before) => rest = after,
                _ => return false,
            }
        }
        last.strip_from_end(rest).is_some_and(star_matches)
    }
}

impl Part {
    fn of(sets: Vec<Set>) -> Part {
        let literal = sets.iter().map(|set| if let Set::Char(char) = set { Some(*char) } else { None });
        let literal: Option<String> = literal.collect();
        literal.map_or(Part::Sets(sets), Part::Literal)
    }

    fn strip_from_start<'n>(&self, name: &'n str) -> Option<&'n str> {
        match self {
            Part::Literal(text) => name.strip_prefix(text.as_str()),
            Part::Sets(sets) => {
                sets.iter().try_fold(name, |rest, set| rest.strip_prefix(|char| set.has(char)))
            }
        }
    }

    fn strip_from_end<'n>(&self, name: &'n str) -> Option<&'n str> {
        match self {
            Part::Literal(text) => name.strip_suffix(text.as_str()),
            Part::Sets(sets) => {
                sets.iter().try_rfold(name, |rest, set| rest.strip_suffix(|char| set.has(char)))
            }
        }
    }

    /// Returns the text before and after its first match.
    fn split_at_first<'n>(&self, name: &'n str) -> Option<(&'n str, &'n str)> {
        match self {
            Part::Literal(text) => name.split_once(text.as_str()),
            Part::Sets(_) => name
                .char_indices()
                .find_map(|(at, _)| Some((&name[..at], self.strip_from_start(&name[at..])?))),
        }
    }
}

impl Set {
    fn has(&self, char: char) -> bool {
        match self {
            Set::Char(own) => *own == char,
            Set::NotSlash => char != '/',
            Set::Class { is_negated, ranges } => {
                let started = &ranges[..ranges.partition_point(|(start, _)| *start <= char)];
                started.last().is_some_and(|(_, end)| char <= *end) != *is_negated
            }
        }
    }
}

/// Reads a class after its `[`.
fn class(chars: &mut Peekable<Chars<'_>>) -> Result<Set, BadPattern> {
    let is_negated = chars.next_if_eq(&'^').is_some();
    let mut ranges = Vec::new();
    while ranges.is_empty() || chars.next_if_eq(&']').is_none() {
        let start = bound(chars)?;
        let end = if chars.next_if_eq(&'-').is_some() { bound(chars)? } else { start };
        ranges.push((start, end));
    }

    ranges.sort_unstable();
    let mut highest = '\0';
    for (_, end) in &mut ranges {
        highest = highest.max(*end);
        *end = highest;
    }
    Ok(Set::Class { is_negated, ranges })
}

fn bound(chars: &mut Peekable<Chars<'_>>) -> Result<char, BadPattern> {
    match chars.next() {
        Some('\\') => chars.next().ok_or(BadPattern),
        None | Some('-' | ']') => Err(BadPattern),
        Some(char) => Ok(char),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn as_go() {
        for (pattern, name, expected) in [
            ("abc", "abc", Ok(true)),
            ("*", "abc", Ok(true)),
            ("*c", "abc", Ok(true)),
            ("a*", "a", Ok(true)),
            ("a*", "ab/c", Ok(false)),
            ("a*/b", "abc/b", Ok(true)),
            ("a*/b", "a/c/b", Ok(false)),
            ("a*b*c*d*e*/f", "axbxcxdxe/f", Ok(true)),
            ("a*b?c*x", "abxbbxdbxebxczzx", Ok(true)),
            ("a*b?c*x", "abxbbxdbxebxczzy", Ok(false)),
            ("ab[c]", "abc", Ok(true)),
            ("ab[b-d]", "abc", Ok(true)),
            ("ab[e-g]", "abc", Ok(false)),
            ("ab[^c]", "abc", Ok(false)),
            ("ab[^e-g]", "abc", Ok(true)),
            ("a\\*b", "a*b", Ok(true)),
            ("a\\*b", "ab", Ok(false)),
            ("a?b", "a☺b", Ok(true)),
            ("a[^a]b", "a☺b", Ok(true)),
            ("a?b", "a/b", Ok(false)),
            ("[x-za-mc-d]", "k", Ok(true)),
            ("[z-a]", "k", Ok(false)),
            ("[a-ζ]*", "α", Ok(true)),
            ("*[a-ζ]", "A", Ok(false)),
            ("[\\]a]", "]", Ok(true)),
            ("[\\-x]", "-", Ok(true)),
            ("[]a]", "]", Err(BadPattern)),
            ("[-]", "-", Err(BadPattern)),
            ("[x-]", "x", Err(BadPattern)),
            ("[-x]", "x", Err(BadPattern)),
            ("\\", "a", Err(BadPattern)),
            ("[a-b-c]", "a", Err(BadPattern)),
            ("[", "a", Err(BadPattern)),
            ("[^", "a", Err(BadPattern)),
            ("[^bc", "a", Err(BadPattern)),
            ("a[", "ab", Err(BadPattern)),
            ("*x", "xxx", Ok(true)),
            ("", "", Ok(true)),
            ("", "a", Ok(false)),
            ("main:*", "main:t:alert2", Ok(true)),
        ] {
            assert_eq!(Glob::parse(pattern).map(|glob| glob.matches(name)), expected, "{pattern} {name}");
        }
    }

    /// The definition of a match, which tries every length for every star.
    fn backtrack(pattern: &[u8], name: &[u8], slash: Slash) -> bool {
        match (pattern, name) {
            ([b'*', rest @ ..], _) if backtrack(rest, name, slash) => true,
            ([b'*', ..], [first, tail @ ..]) => {
                (slash == Slash::Matches || *first != b'/') && backtrack(pattern, tail, slash)
            }
            ([wanted, rest @ ..], [first, tail @ ..]) => {
                (wanted == first || (*wanted == b'?' && *first != b'/')) && backtrack(rest, tail, slash)
            }
            _ => pattern.is_empty() && name.is_empty(),
        }
    }

    fn words(letters: &str, length_max: usize) -> Vec<String> {
        let mut words = vec![String::new()];
        if length_max > 0 {
            for rest in self::words(letters, length_max - 1) {
                words.extend(letters.chars().map(|first| format!("{first}{rest}")));
            }
        }
        words
    }

    #[test]
    fn all_short_patterns_match_as_with_backtracking() {
        let names = words("ab/", 4);
        for pattern in words("a/?*", 5) {
            let mut globs = vec![(Glob::parse(&pattern).unwrap(), Slash::Stops)];
            if !pattern.contains('?') {
                globs.extend(
                    [Slash::Stops, Slash::Matches]
                        .map(|slash| (Glob::with_stars_only(&pattern, slash), slash)),
                );
            }
            for (glob, slash) in globs {
                for name in &names {
                    let expected = backtrack(pattern.as_bytes(), name.as_bytes(), slash);
                    assert_eq!(glob.matches(name), expected, "{pattern} {name} {slash:?}");
                }
            }
        }
    }

    #[test]
    fn many_stars_end_on_a_name_that_nearly_matches() {
        let glob = Glob::parse(&format!("{}b", "*a".repeat(1000))).unwrap();
        let name = "a".repeat(60_000);
        assert!(!glob.matches(&format!("{name}/b")) && glob.matches(&format!("{name}b")));
    }
}
