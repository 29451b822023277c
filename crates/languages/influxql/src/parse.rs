//! The recursive descent parser's entry point and shared helpers.

mod expression;
mod select;

use crate::Error;
use crate::ast::Select;
use crate::lex::{Lexer, Token};
use std::mem;

/// Enough for a condition with tens of thousands of hosts.
pub const MAX_QUERY_BYTES: usize = 1 << 20;

/// The maximum nesting of parentheses, calls, signs and subqueries. It bounds every recursion over a tree.
pub const MAX_NESTING: usize = 100;

/// The keywords that a `SELECT` statement may contain. A name that equals one must be quoted.
const RESERVED: [&str; 20] = [
    "SELECT", "FROM", "INTO", "WHERE", "GROUP", "BY", "ORDER", "LIMIT", "OFFSET", "SLIMIT", "SOFFSET", "AS",
    "ASC", "DESC", "AND", "OR", "IN", "TRUE", "FALSE", "DISTINCT",
];

/// Parses a single `SELECT` statement.
///
/// # Errors
/// The text is not such a statement, is longer than [`MAX_QUERY_BYTES`], or nests deeper than
/// [`MAX_NESTING`].
pub fn parse(source: &str) -> Result<Select, Error> {
    if source.len() > MAX_QUERY_BYTES {
        return Err(Error::new(source, 0, format!("the query is longer than {MAX_QUERY_BYTES} bytes")));
    }

    let lexer = Lexer { source, offset: 0 };
    let mut parser = Parser { lexer, token: Token::End, start: 0, expected: Vec::new(), depth: 0 };
    parser.advance()?;
    parser.expect("SELECT")?;

    let select = parser.select()?;
    while parser.accept(";")? {}
    match parser.token {
        Token::End => Ok(select),
        _ => Err(parser.unexpected("the end of the query")),
    }
}

struct Parser<'a> {
    lexer: Lexer<'a>,
    /// The next token, and where it starts.
    token: Token<'a>,
    start: usize,
    /// The clauses that could have come in place of the next token.
    expected: Vec<&'static str>,
    depth: usize,
}

impl<'a> Parser<'a> {
    /// Returns the next token and reads the one after it.
    fn advance(&mut self) -> Result<Token<'a>, Error> {
        let (start, token) = self.lexer.next()?;
        self.start = start;
        self.expected.clear();
        Ok(mem::replace(&mut self.token, token))
    }

    fn is(&self, wanted: &str) -> bool {
        match self.token {
            Token::Word(word) => word.eq_ignore_ascii_case(wanted),
            Token::Symbol(symbol) => symbol == wanted,
            _ => false,
        }
    }

    /// Skips the next token if it is this keyword or symbol.
    fn accept(&mut self, wanted: &str) -> Result<bool, Error> {
        let found = self.is(wanted);
        if found {
            self.advance()?;
        }
        Ok(found)
    }

    /// Skips the keyword of an optional clause. If it is missing, the next error names it.
    fn clause(&mut self, keyword: &'static str) -> Result<bool, Error> {
        self.expected.push(keyword);
        self.accept(keyword)
    }

    fn expect(&mut self, wanted: &'static str) -> Result<(), Error> {
        if self.accept(wanted)? { Ok(()) } else { Err(self.unexpected(wanted)) }
    }

    /// Names the next token and what was looked for in its place.
    fn unexpected(&mut self, wanted: &str) -> Error {
        let found: String = self.lexer.source[self.start..self.lexer.offset].chars().take(50).collect();
        let found = if found.is_empty() { "the end of the query" } else { &found };
        let clauses = self.expected.join(", ");
        let or = if clauses.is_empty() { "" } else { " or " };
        self.error(self.start, format!("found {found}, expected {clauses}{or}{wanted}"))
    }

    fn error(&self, offset: usize, message: impl Into<String>) -> Error {
        self.lexer.error(offset, message)
    }

    fn nested<T>(&mut self, parse: impl FnOnce(&mut Self) -> Result<T, Error>) -> Result<T, Error> {
        if self.depth == MAX_NESTING {
            let message = format!("the query nests deeper than {MAX_NESTING} levels");
            return Err(self.error(self.start, message));
        }
        self.depth += 1;
        let parsed = parse(self)?;
        self.depth -= 1;
        Ok(parsed)
    }

    fn list<T>(&mut self, item: fn(&mut Self) -> Result<T, Error>) -> Result<Vec<T>, Error> {
        let mut items = vec![item(self)?];
        while self.accept(",")? {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// Takes a name of the given kind, with or without double quotes.
    fn identifier(&mut self, kind: &str) -> Result<String, Error> {
        let name = match &mut self.token {
            Token::Quoted(name) => mem::take(name),
            Token::Word(word) if !RESERVED.iter().any(|reserved| reserved.eq_ignore_ascii_case(word)) => {
                (*word).to_owned()
            }
            Token::Word(_) => {
                return Err(
                    self.unexpected(&format!("{kind} (a name that is a keyword needs double quotes)"))
                );
            }
            _ => return Err(self.unexpected(kind)),
        };

        self.advance()?;
        Ok(name)
    }
}
