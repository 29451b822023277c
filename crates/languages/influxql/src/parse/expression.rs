//! Expressions: fields, conditions and the arguments of calls.

use super::Parser;
use crate::Error;
use crate::ast::{CASTS, Expr, OPERATORS};
use crate::lex::Token;
use std::mem;

/// The row of [`OPERATORS`] with the weakest operators of a condition.
pub(super) const CONDITION: usize = 0;

/// The row with the weakest operators of a value: those after the comparisons.
const VALUE: usize = 3;

pub(super) const TOO_LARGE: &str = "the number is too large";

const OPERAND: &str = "a column, a call or a value";

impl Parser<'_> {
    /// Parses a regular expression, or an expression without comparisons.
    pub(super) fn value(&mut self) -> Result<Expr, Error> {
        if self.is("/") { self.regex().map(Expr::Regex) } else { self.expression(VALUE) }
    }

    pub(super) fn regex(&mut self) -> Result<String, Error> {
        if !self.is("/") {
            return Err(self.unexpected("a regular expression"));
        }
        let start = self.start;
        let pattern = self.lexer.regex(start)?;
        tick::re2::check_syntax(&pattern.replace(r"\/", "/"))
            .map_err(|error| self.error(start, error.to_string()))?;
        self.advance()?;
        Ok(pattern.to_owned())
    }

    /// Parses operands between operators of the row `weakest` and the rows after it.
    pub(super) fn expression(&mut self, weakest: usize) -> Result<Expr, Error> {
        self.operation(weakest, weakest)
    }

    fn operation(&mut self, precedence: usize, weakest: usize) -> Result<Expr, Error> {
        let Some(operators) = OPERATORS.get(precedence) else {
            return self.nested(|parser| parser.operand(weakest));
        };
        let first = self.operation(precedence + 1, weakest)?;

        let mut rest = Vec::new();
        while let Some(operator) = operators.iter().find(|operator| self.is(operator)) {
            self.advance()?;
            let operand = if operator.ends_with('~') {
                Expr::Regex(self.regex()?)
            } else {
                self.operation(precedence + 1, weakest)?
            };
            rest.push((*operator, operand));
        }

        if rest.is_empty() {
            return Ok(first);
        }
        Ok(Expr::Operation { precedence, first: Box::new(first), rest })
    }

    fn operand(&mut self, weakest: usize) -> Result<Expr, Error> {
        if self.accept("(")? {
            let expr = self.expression(weakest)?;
            self.expect(")")?;
            return Ok(expr);
        }

        if self.accept("-")? {
            return Ok(match self.nested(|parser| parser.operand(weakest))? {
                Expr::Integer(value) => Expr::Integer(-value),
                Expr::Float(value) => Expr::Float(-value),
                Expr::Duration(nanoseconds) => Expr::Duration(-nanoseconds),
                operand => Expr::Negative(Box::new(operand)),
            });
        }

        if self.accept("+")? {
            return self.nested(|parser| parser.operand(weakest));
        }
        if self.accept("*")? {
            return Ok(Expr::Wildcard { cast: self.cast(&CASTS[5..])? });
        }
        if self.accept("DISTINCT")? {
            return self.distinct();
        }

        match self.token {
            Token::Quoted(_) | Token::Word(_) => self.column_or_call(),
            _ => self.literal(),
        }
    }

    /// Parses what follows `DISTINCT`, which may be called without parentheses.
    fn distinct(&mut self) -> Result<Expr, Error> {
        let name = "distinct".to_owned();
        if self.accept("(")? {
            return self.call(name);
        }
        let column = Expr::Column { name: self.identifier("a column")?, cast: None };
        Ok(Expr::Call { name, args: vec![column] })
    }

    fn literal(&mut self) -> Result<Expr, Error> {
        let literal = match &mut self.token {
            Token::Text(text) => Ok(Expr::Text(mem::take(text))),
            Token::Integer(digits) => match digits.parse::<u64>() {
                Ok(value) => Ok(Expr::Integer(value.into())),
                Err(_) => Err(TOO_LARGE.to_owned()),
            },
            Token::Float(digits) => match digits.parse() {
                Ok(value) if f64::is_finite(value) => Ok(Expr::Float(value)),
                _ => Err(TOO_LARGE.to_owned()),
            },
            Token::Duration(text) => {
                tick::duration::parse_influx(text).map(Expr::Duration).map_err(|error| error.to_string())
            }
            _ => return Err(self.unexpected(OPERAND)),
        };
        let literal = literal.map_err(|message| self.error(self.start, message))?;
        self.advance()?;
        Ok(literal)
    }

    fn column_or_call(&mut self) -> Result<Expr, Error> {
        for (word, value) in [("TRUE", true), ("FALSE", false)] {
            if self.accept(word)? {
                return Ok(Expr::Boolean(value));
            }
        }

        let is_word = matches!(self.token, Token::Word(_));
        let mut name = self.identifier(OPERAND)?;
        if is_word && self.accept("(")? {
            return self.call(name.to_ascii_lowercase());
        }

        while self.accept(".")? {
            name.push('.');
            name.push_str(&self.identifier("a column")?);
        }
        Ok(Expr::Column { name, cast: self.cast(&CASTS)? })
    }

    /// Parses the arguments of a call after the opening parenthesis.
    fn call(&mut self, name: String) -> Result<Expr, Error> {
        let args = if self.is(")") { Vec::new() } else { self.list(Self::value)? };
        self.expect(")")?;
        Ok(Expr::Call { name, args })
    }

    fn cast(&mut self, allowed: &[&'static str]) -> Result<Option<&'static str>, Error> {
        if !self.accept("::")? {
            return Ok(None);
        }
        for cast in allowed {
            if self.accept(cast)? {
                return Ok(Some(cast));
            }
        }
        Err(self.unexpected(&allowed.join(", ")))
    }
}
