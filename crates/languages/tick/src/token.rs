//! The tokens of TICKscript.

use crate::ast::{BinaryOp, Span};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TokenKind {
    /// The lexer could not continue. The message is stored with the tokens.
    Error,
    Eof,
    Var,
    Dbrp,
    Assign,
    Dot,
    Pipe,
    At,
    Ident,
    Reference,
    /// `lambda:`.
    Lambda,
    Number,
    String,
    Duration,
    LParen,
    RParen,
    LBracket,
    RBracket,
    Comma,
    /// `!`. The minus sign is always `Op(Sub)`, even as a prefix.
    Not,
    True,
    False,
    Regex,
    Comment,
    /// `*` where a multiplication is not possible.
    Star,
    Op(BinaryOp),
}

impl TokenKind {
    pub(crate) fn name(self) -> &'static str {
        match self {
            TokenKind::Error => "ERR",
            TokenKind::Eof => "EOF",
            TokenKind::Var => "var",
            TokenKind::Dbrp => "dbrp",
            TokenKind::Assign => "=",
            TokenKind::Dot => ".",
            TokenKind::Pipe => "|",
            TokenKind::At => "@",
            TokenKind::Ident => "identifier",
            TokenKind::Reference => "reference",
            TokenKind::Lambda => "lambda",
            TokenKind::Number => "number",
            TokenKind::String => "string",
            TokenKind::Duration => "duration",
            TokenKind::LParen => "(",
            TokenKind::RParen => ")",
            TokenKind::LBracket => "[",
            TokenKind::RBracket => "]",
            TokenKind::Comma => ",",
            TokenKind::Not => "!",
            TokenKind::True => "TRUE",
            TokenKind::False => "FALSE",
            TokenKind::Regex => "regex",
            TokenKind::Comment => "//",
            TokenKind::Star => "*",
            TokenKind::Op(op) => op.symbol(),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Token {
    pub kind: TokenKind,
    pub span: Span,
}
