//! Writes the ` key=value` pairs of a log line as Kapacitor does, with quotes if a value is not one
//! word. Keys come from field and tag names, which anybody who writes points can choose.

use std::borrow::Cow;
use std::fmt::Write;

/// Appends ` key=value`. A key cannot be quoted, so `_` stands for each character that would end it.
pub fn pair(text: &mut String, key: &str, value: &str) {
    let ends_a_key = |c: char| c.is_whitespace() || c.is_control() || matches!(c, '=' | '"');
    text.push(' ');
    text.extend(key.chars().map(|c| if ends_a_key(c) { '_' } else { c }));
    text.push('=');
    // Kapacitor quotes only for spaces and quotes. But a control character must not forge another line.
    let quote = |c: char| c == ' ' || c == '"' || c.is_control();
    // Writing to a String cannot fail.
    let _ = if value.chars().any(quote) { write!(text, "{value:?}") } else { write!(text, "{value}") };
}

/// Reads pairs that [`pair`] has appended.
pub fn pairs(mut text: &str) -> impl Iterator<Item = (&str, Cow<'_, str>)> {
    std::iter::from_fn(move || {
        let (key, rest) = text.trim_start_matches(' ').split_once('=')?;
        let (value, rest) = match rest.strip_prefix('"') {
            Some(quoted) => unquote(quoted)?,
            None => {
                let (value, rest) = rest.split_at(rest.find(' ').unwrap_or(rest.len()));
                (Cow::Borrowed(value), rest)
            }
        };
        text = rest;
        Some((key, value))
    })
}

/// Parses a Rust string literal after its opening quote. Returns its value and the rest of the input.
fn unquote(text: &str) -> Option<(Cow<'_, str>, &str)> {
    let mut value = String::new();
    let mut chars = text.chars();
    loop {
        value.push(match chars.next()? {
            '"' => return Some((value.into(), chars.as_str())),
            '\\' => match chars.next()? {
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                '0' => '\0',
                'u' => {
                    let (code, rest) = chars.as_str().strip_prefix('{')?.split_once('}')?;
                    chars = rest.chars();
                    char::from_u32(u32::from_str_radix(code, 16).ok()?)?
                }
                other => other,
            },
            other => other,
        });
    }
}

#[cfg(test)]
mod tests {
    use super::{pair, pairs};

    #[test]
    fn quotes_what_is_not_a_word() {
        let cases = [
            ("a", "1", " a=1"),
            ("prefix", "", " prefix="),
            ("group", "h=b", " group=h=b"),
            ("err", "no such field", " err=\"no such field\""),
            ("err", "say \"x\"", " err=\"say \\\"x\\\"\""),
            ("path", "a\\b", " path=a\\b"),
            ("field_s", "a\nlvl=error", " field_s=\"a\\nlvl=error\""),
            ("field_x=1 lvl", "error", " field_x_1_lvl=error"),
            ("tag_a\n\"b\"", "1", " tag_a__b_=1"),
            ("field_größe", "1", " field_größe=1"),
        ];

        for (key, value, expected) in cases {
            let mut text = String::new();
            pair(&mut text, key, value);
            assert_eq!(text, expected);
        }
    }

    proptest::proptest! {
        #[test]
        fn pairs_are_read_as_they_were_written(values: Vec<String>, any: String) {
            let mut text = String::new();
            for value in &values {
                pair(&mut text, "key", value);
            }
            let read: Vec<String> = pairs(&text).map(|(_, value)| value.into_owned()).collect();
            proptest::prop_assert_eq!(read, values);
            pairs(&any).count();
        }
    }
}
