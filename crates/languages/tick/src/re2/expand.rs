//! Expands `$1`, `$name`, `${name}` and `$$` in replacement strings, as Go's `ReplaceAllString` does.

use regex::{Captures, Match, Regex};

use crate::go::{is_digit, is_letter};

/// Replaces every match in `text` by the expanded `template`.
pub fn replace_all(regex: &Regex, text: &str, template: &str) -> String {
    let replaced = regex.replace_all(text, |captures: &Captures<'_>| {
        let mut out = String::new();
        expand(template, captures, &mut out);
        out
    });
    replaced.into_owned()
}

/// A part of an expanded replacement.
pub enum Piece<'a> {
    Literal(&'a str),
    Group(Match<'a>),
}

/// Appends `template` with its variables replaced by the captured groups.
pub fn expand(template: &str, captures: &Captures<'_>, out: &mut String) {
    for_each_piece(template, captures, |piece| match piece {
        Piece::Literal(text) => out.push_str(text),
        Piece::Group(group) => out.push_str(group.as_str()),
    });
}

/// Visits the parts of the expanded `template`. A name is the longest sequence of letters, digits and underscores, so `$1x` is
/// the group named `1x`. Unknown groups are empty. A `$` that starts no variable is literal.
pub fn for_each_piece<'a>(template: &'a str, captures: &Captures<'a>, mut visit: impl FnMut(Piece<'a>)) {
    let mut rest = template;
    while let Some((before, after)) = rest.split_once('$') {
        visit(Piece::Literal(before));
        match variable(after) {
            Some((name, after)) => {
                if let Some(group) = group(name, captures) {
                    visit(Piece::Group(group));
                }
                rest = after;
            }
            None => {
                visit(Piece::Literal("$"));
                rest = after.trim_prefix('$');
            }
        }
    }
    visit(Piece::Literal(rest));
}

/// Returns the name after a `$` and the text that follows it.
fn variable(text: &str) -> Option<(&str, &str)> {
    let (inner, braced) = match text.strip_prefix('{') {
        Some(inner) => (inner, true),
        None => (text, false),
    };
    let is_part = |char| is_letter(char) || is_digit(char) || char == '_';
    let end = inner.find(|char| !is_part(char)).unwrap_or(inner.len());
    let (name, mut rest) = inner.split_at(end);

    if name.is_empty() {
        return None;
    }
    if braced {
        rest = rest.strip_prefix('}')?;
    }
    Some((name, rest))
}

fn group<'t>(name: &str, captures: &Captures<'t>) -> Option<Match<'t>> {
    let numeric = name.bytes().all(|byte| byte.is_ascii_digit());
    let leading_zero = name.len() > 1 && name.starts_with('0');
    if numeric && !leading_zero {
        name.parse().ok().and_then(|index| captures.get(index))
    } else {
        captures.name(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::re2::compile;

    #[test]
    fn replacing() {
        for (pattern, text, template, expected) in [
            (r"(\w+)-(\d+)", "web-12 db-7", "$2:$1", "12:web 7:db"),
            (r"(\w+)-(\d+)", "web-12", "${1}x", "webx"),
            (r"(\w+)-(\d+)", "web-12", "$1x", ""),
            (r"(?P<host>\w+)", "web", "<$host>", "<web>"),
            ("a", "banana", "$$", "b$n$n$"),
            ("a", "ba", "$ ${ ${x $-", "b$ ${ ${x $-"),
            ("a", "ba", "$9$01", "b"),
            ("a*", "baaac", "-", "-b-c-"),
            ("é", "né", "$0$0", "néé"),
        ] {
            let regex = compile(pattern).expect(pattern);
            assert_eq!(replace_all(&regex, text, template), expected, "{pattern} {template}");
        }
    }
}
