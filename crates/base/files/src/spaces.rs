//! Non-breaking spaces, which text that was copied from a web page has in place of ordinary ones.

use std::borrow::Cow;

const SPACES: [char; 3] = ['\u{a0}', '\u{2007}', '\u{202f}'];

/// Names a non-breaking space as the cause of a syntax error in a line, which is counted from 1. A parser may report the line
/// before or after it. One in quotes or in a comment does no harm.
pub fn non_breaking_space(text: &str, line: usize) -> Option<&'static str> {
    let has_one = |row: &str| row.split(['"', '\'', '#']).next().is_some_and(|code| code.contains(SPACES));
    let is_cause = line > 0 && text.lines().skip(line.saturating_sub(2)).take(line.min(2) + 1).any(has_one);
    is_cause.then_some(
        "this line or one next to it has a non-breaking space, as from a web page: use ordinary spaces",
    )
}

/// Replaces those in the indentation and punctuation of YAML, which would silently become part of a key or a value. Returns a
/// warning if there are any.
pub(crate) fn repair_yaml(text: &str) -> (Cow<'_, str>, Option<String>) {
    if !text.contains(SPACES) {
        return (text.into(), None);
    }

    let mut repaired = String::new();
    let mut first_repair = None;
    // The indentation of the line that has begun a block of text.
    let mut block = None;
    for (number, line) in (1..).zip(text.split_inclusive('\n')) {
        let indentation = line.chars().take_while(|char| char.is_whitespace()).count();
        if line.trim().is_empty() || block.is_some_and(|outer| indentation > outer) {
            repaired.push_str(line);
            continue;
        }

        let own = repair_line(line);
        let last_word = own.split_whitespace().next_back().unwrap_or_default();
        block = matches!(last_word.trim_end_matches(['-', '+']), "|" | ">").then_some(indentation);
        first_repair = first_repair.or((own != line).then_some(number));
        repaired.push_str(&own);
    }

    let warning = |line| {
        format!("line {line} has a non-breaking space, as from a web page: it is read as an ordinary space")
    };
    (repaired.into(), first_repair.map(warning))
}

fn repair_line(line: &str) -> String {
    let mut repaired = String::new();
    // No character of the next key or value has been read.
    let mut is_between = true;
    let mut has_key = false;
    let mut is_flow = false;
    let mut quote = None;

    for char in line.chars() {
        repaired.push(if is_between && SPACES.contains(&char) { ' ' } else { char });
        is_between = match char {
            _ if quote.is_some() => {
                quote = quote.filter(|quote| *quote != char);
                false
            }
            '"' | '\'' if is_between => {
                quote = Some(char);
                false
            }
            '[' | '{' if is_between => {
                is_flow = true;
                true
            }
            ':' => !std::mem::replace(&mut has_key, true) || is_flow,
            ',' => is_flow,
            _ => is_between && (char.is_whitespace() || char == '-'),
        };
    }
    repaired
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_those_outside_of_values_are_replaced() {
        // `_` is one that is replaced, and `~` one that stays.
        for text in [
            "a:_1\nb:\n__-_c: _x\n",
            "by: [a,_b, 'c,~d']\nvar: {type:_string}\n",
            "a:_90~%,~or:~more\nb: 'x:~y'\n",
            "text:_|\n  ~~key:~value\n\n  ~more\nnext:_1\n",
        ] {
            let given = text.replace(['_', '~'], "\u{a0}");
            let (repaired, warning) = repair_yaml(&given);
            assert_eq!(repaired, text.replace('_', " ").replace('~', "\u{a0}"));
            assert!(warning.is_some_and(|warning| warning.starts_with("line 1 has")), "{text}");
        }

        assert_eq!(repair_yaml("a: 90\u{a0}%").1, None);
    }
}
