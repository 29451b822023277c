//! Quotes identifiers and strings for InfluxQL.

/// A name in double quotes.
pub fn name(text: &str) -> String {
    quoted(text, '"')
}

/// A string literal, in single quotes.
pub fn text(text: &str) -> String {
    quoted(text, '\'')
}

fn quoted(text: &str, quote: char) -> String {
    let mut out = String::from(quote);
    for c in text.chars() {
        match c {
            '\n' => out.push_str("\\n"),
            _ if c == quote || c == '\\' => out.extend(['\\', c]),
            _ => out.push(c),
        }
    }

    out.push(quote);
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_are_escaped() {
        assert_eq!(name("a\"b'c\\d\ne"), r#""a\"b'c\\d\ne""#);
        assert_eq!(text("a\"b'c\\d\ne"), r#"'a"b\'c\\d\ne'"#);
    }
}
