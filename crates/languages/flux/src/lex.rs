//! Splits a script into tokens, and checks that its brackets match.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A name or a keyword.
    Word,
    /// A string in double quotes.
    Text,
    /// A number, a duration or a part of a time.
    Number,
    Regex,
    /// One character of an operator or of punctuation.
    Sign(u8),
}

/// Words after which a slash begins a regular expression.
pub(crate) const OPERATORS: [&str; 8] = ["and", "or", "not", "return", "if", "then", "else", "exists"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Token<'s> {
    pub kind: Kind,
    /// As written in the script.
    pub text: &'s str,
    /// Offset in bytes.
    pub start: usize,
    /// The number of enclosing brackets. A bracket does not enclose itself.
    pub depth: usize,
}

impl Token<'_> {
    pub fn end(&self) -> usize {
        self.start + self.text.len()
    }

    pub fn is_word(&self, word: &str) -> bool {
        self.kind == Kind::Word && self.text == word
    }

    pub fn is_sign(&self, sign: u8) -> bool {
        self.kind == Kind::Sign(sign)
    }

    /// The value of a string literal. `None` if it has interpolations, or is not a string.
    pub fn value(&self) -> Option<String> {
        let quoted = self.text.strip_prefix('"')?.strip_suffix('"')?;
        let mut value = String::new();
        let mut chars = quoted.chars();
        while let Some(char) = chars.next() {
            match char {
                '\\' => match chars.next()? {
                    'n' => value.push('\n'),
                    'r' => value.push('\r'),
                    't' => value.push('\t'),
                    'x' => {
                        let digits = [chars.next()?, chars.next()?];
                        let byte = u8::from_str_radix(&String::from_iter(digits), 16).ok()?;
                        value.push(char::from(byte));
                    }
                    other => value.push(other),
                },
                '$' if chars.as_str().starts_with('{') => return None,
                char => value.push(char),
            }
        }
        Some(value)
    }
}

/// Formats a Flux string literal.
pub fn quote(text: &str) -> String {
    let mut quoted = String::from('"');
    for char in text.chars() {
        match char {
            '\n' => quoted.push_str("\\n"),
            '\r' => quoted.push_str("\\r"),
            '\t' => quoted.push_str("\\t"),
            '"' | '\\' => quoted.extend(['\\', char]),
            // Before a brace it would begin an expression.
            '$' => quoted.push_str("\\x24"),
            char => quoted.push(char),
        }
    }

    quoted.push('"');
    quoted
}

pub(crate) fn tokens(script: &str) -> Result<Vec<Token<'_>>, String> {
    let bytes = script.as_bytes();
    let mut tokens: Vec<Token<'_>> = Vec::new();
    let mut open: Vec<usize> = Vec::new();
    let mut at: usize = 0;

    let wrong = |at: usize, what: &str| {
        let before = &bytes[..at];
        let line = 1 + before.iter().filter(|byte| **byte == b'\n').count();
        let column = 1 + before.iter().rev().take_while(|byte| **byte != b'\n').count();
        format!("error @{line}:{column}: {what}")
    };

    while let Some(&byte) = bytes.get(at) {
        let end = match byte {
            b' ' | b'\t' | b'\r' | b'\n' => {
                at += 1;
                continue;
            }
            b'/' if bytes.get(at + 1) == Some(&b'/') => {
                at = find(bytes, at, |byte| byte == b'\n');
                continue;
            }
            b'"' => text_end(bytes, at).ok_or_else(|| wrong(at, "unterminated string: add a closing \""))?,
            b'/' if begins_value(tokens.last()) => regex_end(bytes, at)
                .ok_or_else(|| wrong(at, "unterminated regular expression: add a closing /"))?,
            byte if is_word(byte) => find(bytes, at, |byte| !is_word(byte)),
            _ => at + 1,
        };

        let kind = match byte {
            b'"' => Kind::Text,
            b'/' if end > at + 1 => Kind::Regex,
            b'0'..=b'9' => Kind::Number,
            byte if is_word(byte) => Kind::Word,
            byte => Kind::Sign(byte),
        };

        if matches!(kind, Kind::Sign(b')' | b']' | b'}')) {
            let begin = open.pop().map(|begin| bytes[begin]);
            let expected = begin.map(|begin| if begin == b'(' { b')' } else { begin + 2 });
            if expected != Some(byte) {
                return Err(wrong(at, &format!("nothing is open that {} closes", char::from(byte))));
            }
        }

        tokens.push(Token { kind, text: &script[at..end], start: at, depth: open.len() });
        if matches!(kind, Kind::Sign(b'(' | b'[' | b'{')) {
            open.push(at);
        }
        at = end;
    }

    match open.last() {
        Some(&begin) => Err(wrong(begin, &format!("{} is never closed", char::from(bytes[begin])))),
        None => Ok(tokens),
    }
}

/// The offset of the next matching byte, or the end.
fn find(bytes: &[u8], from: usize, is_match: impl Fn(u8) -> bool) -> usize {
    bytes[from..].iter().position(|byte| is_match(*byte)).map_or(bytes.len(), |found| from + found)
}

/// Letters of other alphabets belong to words, too.
fn is_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_' || byte >= 0x80
}

/// After a value, a slash divides it.
fn begins_value(before: Option<&Token<'_>>) -> bool {
    before.is_none_or(|token| match token.kind {
        Kind::Word => OPERATORS.contains(&token.text),
        Kind::Sign(sign) => !matches!(sign, b')' | b']' | b'}'),
        _ => false,
    })
}

/// The offset after a string literal. It may contain expressions in `${}`, which may contain strings.
fn text_end(bytes: &[u8], start: usize) -> Option<usize> {
    // For each open expression, the number of open braces in it.
    let mut expressions: Vec<usize> = Vec::new();
    let mut in_text: bool = true;
    let mut at: usize = start + 1;
    loop {
        match (*bytes.get(at)?, in_text) {
            (b'"', true) if expressions.is_empty() => return Some(at + 1),
            (b'"', _) => in_text = !in_text,
            (b'\\', true) => at += 1,
            (b'$', true) if bytes.get(at + 1) == Some(&b'{') => {
                expressions.push(0);
                in_text = false;
                at += 1;
            }
            (b'{', false) => *expressions.last_mut()? += 1,
            (b'}', false) => match expressions.last_mut()? {
                0 => {
                    expressions.pop();
                    in_text = true;
                }
                braces => *braces -= 1,
            },
            _ => {}
        }
        at += 1;
    }
}

fn regex_end(bytes: &[u8], start: usize) -> Option<usize> {
    let mut at = start + 1;
    loop {
        match bytes.get(at)? {
            b'/' => return Some(at + 1),
            b'\\' => at += 2,
            b'\n' => return None,
            _ => at += 1,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(script: &str) -> Result<String, String> {
        Ok(tokens(script)?.iter().map(|token| token.text).collect::<Vec<_>>().join(" "))
    }

    #[test]
    fn scripts_are_tokenized() {
        for (script, expected) in [
            (
                "from(bucket:\"a b\")\n// x \" (\n|>range(start:-1h30m)",
                "from ( bucket : \"a b\" ) | > range ( start : - 1h30m )",
            ),
            (r#"a = "x ${r["b"] + "}"} \" y" b"#, r#"a = "x ${r["b"] + "}"} \" y" b"#),
            (r"r.a =~ /x\/(/ and b / 2 / c", r"r . a = ~ /x\/(/ and b / 2 / c"),
            ("µ2 2µs", "µ2 2µs"),
        ] {
            assert_eq!(words(script).as_deref(), Ok(expected), "{script}");
        }
    }

    #[test]
    fn unterminated_input_is_reported() {
        for (script, expected) in [
            ("a\n b(\"x", "error @2:4: unterminated string: add a closing \""),
            ("a(b]", "error @1:4: nothing is open that ] closes"),
            ("}", "error @1:1: nothing is open that } closes"),
            ("a = {\nb: [1, 2]", "error @1:5: { is never closed"),
            ("a =~ /x\n", "error @1:6: unterminated regular expression: add a closing /"),
        ] {
            assert_eq!(words(script), Err(expected.to_owned()), "{script}");
        }
    }

    #[test]
    fn quoted_strings_round_trip() {
        let text = "a\"\\\n\t\r${b} $ é";
        let quoted = quote(text);
        let read = tokens(&quoted).expect("one string");
        assert_eq!((read.len(), read[0].value().as_deref()), (1, Some(text)));
        assert_eq!(tokens(r#""a${b}""#).expect("one string")[0].value(), None);
    }

    proptest::proptest! {
        #[test]
        fn any_script_is_tokenized_or_refused(text in ".*", script in "[\"${}()\\\\/a1µ\n :,]{0,30}") {
            for script in [text, script] {
                for token in tokens(&script).unwrap_or_default() {
                    let _ = token.value();
                    proptest::prop_assert_eq!(&script[token.start..token.end()], token.text);
                }
            }
        }
    }
}
