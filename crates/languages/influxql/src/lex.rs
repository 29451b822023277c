//! Splits the text of a query into tokens.

use crate::Error;

pub(crate) enum Token<'a> {
    /// A keyword, or an identifier without quotes.
    Word(&'a str),
    /// An identifier in double quotes.
    Quoted(String),
    /// Text in single quotes.
    Text(String),
    Integer(&'a str),
    Float(&'a str),
    Duration(&'a str),
    Symbol(&'static str),
    End,
}

/// Longer symbols come before those that they start with.
const SYMBOLS: [&str; 24] = [
    "::", "=~", "!~", "!=", "<>", "<=", ">=", "=", "<", ">", "(", ")", ",", ".", ";", ":", "+", "-", "*",
    "/", "%", "&", "|", "^",
];

pub(crate) struct Lexer<'a> {
    pub source: &'a str,
    /// The offset after the last token.
    pub offset: usize,
}

impl<'a> Lexer<'a> {
    /// Returns the offset of the next token and the token.
    pub fn next(&mut self) -> Result<(usize, Token<'a>), Error> {
        self.skip_space()?;
        let start = self.offset;
        let rest = self.rest();
        let token = match rest.chars().next() {
            None => Token::End,
            Some('$') => {
                return Err(self.error(start, "bound parameters have no value here: write the value itself"));
            }
            Some('"') => Token::Quoted(self.quoted('"')?),
            Some('\'') => Token::Text(self.quoted('\'')?),
            Some('a'..='z' | 'A'..='Z' | '_') => {
                Token::Word(self.take(|char| char.is_ascii_alphanumeric() || char == '_'))
            }
            Some(char) if char.is_ascii_digit() || is_fraction(rest) => self.number(),
            Some(char) => match SYMBOLS.iter().find(|symbol| rest.starts_with(**symbol)) {
                Some(symbol) => {
                    self.offset += symbol.len();
                    Token::Symbol(if *symbol == "<>" { "!=" } else { symbol })
                }
                None => return Err(self.error(start, format!("unexpected character {char:?}"))),
            },
        };
        Ok((start, token))
    }

    /// Reads the rest of a regular expression that starts with a slash at `start`.
    pub fn regex(&mut self, start: usize) -> Result<&'a str, Error> {
        let rest = &self.source[start + 1..];
        for (length, end) in rest.match_indices(['/', '\n', '\r']) {
            let pattern = &rest[..length];
            if end != "/" {
                break;
            }
            if !pattern.ends_with('\\') {
                self.offset = start + 1 + length + 1;
                return Ok(pattern);
            }
        }

        Err(self.error(start, "the regular expression has no closing / in its line"))
    }

    pub fn error(&self, offset: usize, message: impl Into<String>) -> Error {
        Error::new(self.source, offset, message)
    }

    fn rest(&self) -> &'a str {
        &self.source[self.offset..]
    }

    fn take(&mut self, belongs: impl Fn(char) -> bool) -> &'a str {
        let rest = self.rest();
        let taken = &rest[..rest.find(|char| !belongs(char)).unwrap_or(rest.len())];
        self.offset += taken.len();
        taken
    }

    fn skip_space(&mut self) -> Result<(), Error> {
        loop {
            self.take(|char| matches!(char, ' ' | '\t' | '\r' | '\n'));
            if self.rest().starts_with("--") {
                self.take(|char| char != '\n');
            } else if self.rest().starts_with("/*") {
                let Some(length) = self.rest()[2..].find("*/") else {
                    return Err(self.error(self.offset, "the comment has no closing */"));
                };
                self.offset += 2 + length + 2;
            } else {
                return Ok(());
            }
        }
    }

    fn number(&mut self) -> Token<'a> {
        let start = self.offset;
        self.take(|char| char.is_ascii_digit());
        if self.rest().starts_with('.') {
            self.offset += 1;
            self.take(|char| char.is_ascii_digit());
            return Token::Float(&self.source[start..self.offset]);
        }

        if self.take(char::is_alphanumeric).is_empty() {
            return Token::Integer(&self.source[start..self.offset]);
        }
        Token::Duration(&self.source[start..self.offset])
    }

    fn quoted(&mut self, quote: char) -> Result<String, Error> {
        let start = self.offset;
        let mut text = String::new();
        let mut chars = self.source[start + 1..].char_indices();
        while let Some((at, char)) = chars.next() {
            let char = match char {
                '\\' => match chars.next() {
                    Some((_, 'n')) => '\n',
                    Some((_, escaped @ ('\\' | '"' | '\''))) => escaped,
                    _ => return Err(self.error(start + 1 + at, r"a backslash must be written as \\")),
                },
                '\n' | '\r' => break,
                _ if char == quote => {
                    self.offset = start + 1 + at + 1;
                    return Ok(text);
                }
                _ => char,
            };
            text.push(char);
        }

        Err(self.error(start, format!("the string has no closing {quote} in its line")))
    }
}

/// Returns true for `.5`.
fn is_fraction(text: &str) -> bool {
    text.strip_prefix('.').is_some_and(|digits| digits.starts_with(|char: char| char.is_ascii_digit()))
}
