//! The statement before the cursor.

use crate::recorder::{PROBE, Recorder};
use crate::script::evaluate;
use crate::syntax::{self, statement_start};
use tick::ast::Span;
use tick::{MAX_SCRIPT_BYTES, ObjectId, TaskType, Token, TokenKind};

/// The tokens of the current statement, up to the cursor.
pub struct Cursor<'a> {
    text: &'a str,
    /// Start of the statement.
    start: usize,
    /// Without comments. Their spans refer to the whole text.
    pub tokens: Vec<Token>,
    pub is_in_comment: bool,
}

/// A call whose closing parenthesis has not come yet.
#[derive(Clone, Copy, Debug)]
pub struct OpenCall {
    /// Index of the token with its name.
    pub name: usize,
    /// Index of the argument that the cursor is in.
    pub argument: usize,
}

/// An object of the script, and what follows it.
pub struct Receiver {
    pub recorder: Recorder,
    pub object: ObjectId,
}

impl<'a> Cursor<'a> {
    /// `offset` may be anywhere. For a text that is too long there are no tokens.
    pub fn at(text: &'a str, offset: usize) -> Cursor<'a> {
        let text = if text.len() > MAX_SCRIPT_BYTES { "" } else { text };
        let offset = text.floor_char_boundary(offset);
        let start = statement_start(text, offset);
        let mut tokens = tick::tokens(&text[start..offset]);
        let shift = |at: u32| at + start as u32;
        for token in &mut tokens {
            token.span = Span { start: shift(token.span.start), end: shift(token.span.end) };
        }

        tokens.retain(|token| token.kind != TokenKind::Eof);
        let is_in_comment = tokens
            .last()
            .is_some_and(|last| last.kind == TokenKind::Comment && last.span.end as usize == offset);
        tokens.retain(|token| token.kind != TokenKind::Comment);
        Cursor { text, start, tokens, is_in_comment }
    }

    pub fn word(&self, token: Token) -> &'a str {
        self.text.get(token.span.start as usize..token.span.end as usize).unwrap_or_default()
    }

    pub fn kind(&self, index: usize) -> Option<TokenKind> {
        self.tokens.get(index).map(|token| token.kind)
    }

    /// True for `.`, `|` and `@`.
    pub fn is_link(&self, index: usize) -> bool {
        matches!(self.kind(index), Some(TokenKind::Dot | TokenKind::Pipe | TokenKind::At))
    }

    /// The innermost call around the cursor, if any.
    pub fn open_call(&self) -> Option<OpenCall> {
        let mut depth = 0;
        let mut argument = 0;
        for index in (0..self.tokens.len()).rev() {
            match self.tokens[index].kind {
                TokenKind::RParen => depth += 1,
                TokenKind::LParen if depth > 0 => depth -= 1,
                TokenKind::LParen => {
                    let name = index.checked_sub(1)?;
                    if self.kind(name) == Some(TokenKind::Ident) {
                        return Some(OpenCall { name, argument });
                    }
                    // Parentheses around an expression belong to the call around them.
                    argument = 0;
                }
                TokenKind::Comma if depth == 0 => argument += 1,
                _ => {}
            }
        }
        None
    }

    /// True if the cursor is in a lambda expression.
    pub fn is_in_lambda(&self) -> bool {
        let mut depth = 0;
        let mut is_other_argument = false;
        for token in self.tokens.iter().rev() {
            match token.kind {
                TokenKind::RParen => depth += 1,
                TokenKind::LParen if depth > 0 => depth -= 1,
                TokenKind::LParen => is_other_argument = false,
                TokenKind::Comma if depth == 0 => is_other_argument = true,
                TokenKind::Lambda if depth == 0 => return !is_other_argument,
                TokenKind::Pipe | TokenKind::At | TokenKind::Var if depth == 0 => return false,
                _ => {}
            }
        }
        false
    }

    /// Evaluates the chain before a link, with all statements above.
    pub fn receiver(&self, link: usize) -> Option<Receiver> {
        let chain = self.chain_start(link)?;
        let from = self.tokens[chain].span.start;
        let to = self.tokens[link].span.start;
        let chain = self.text.get(from as usize..to as usize)?;
        let source = format!("{}\n{chain}\n.{PROBE}()", &self.text[..self.start]);

        let mut parsed = syntax::parse(&source);
        let task_type = tick::task_type(&parsed.program).unwrap_or(TaskType::Stream);
        let recorder = evaluate(&source, &mut parsed, task_type);
        let object = recorder.probed.get()?;
        Some(Receiver { recorder, object })
    }

    /// The first token of the chain that ends before a link.
    fn chain_start(&self, link: usize) -> Option<usize> {
        let mut at = link.checked_sub(1)?;
        loop {
            if self.kind(at) == Some(TokenKind::RParen) {
                let mut depth = 0;
                loop {
                    match self.kind(at)? {
                        TokenKind::RParen => depth += 1,
                        TokenKind::LParen => depth -= 1,
                        _ => {}
                    }
                    at = at.checked_sub(1)?;
                    if depth == 0 {
                        break;
                    }
                }
            }

            if self.kind(at) != Some(TokenKind::Ident) {
                return None;
            }

            match at.checked_sub(1) {
                Some(before) if self.is_link(before) => at = before.checked_sub(1)?,
                _ => return Some(at),
            }
        }
    }
}
