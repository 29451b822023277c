//! Describes a name in a script: its meaning, its declaration, and the arguments that it takes.

use crate::complete::{describe_member, signatures};
use crate::cursor::Cursor;
use crate::syntax::{self, statement_end};
use tick::TokenKind;
use tick::ast::{Link, Span};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hover {
    pub span: Span,
    /// Markdown.
    pub text: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Signature {
    /// An example of the call, or the types of the arguments.
    pub call: String,
    /// Markdown.
    pub about: String,
    /// Index of the argument that the cursor is in.
    pub argument: usize,
}

/// A name, and all tokens of its statement up to it.
struct NameAtCursor<'a> {
    cursor: Cursor<'a>,
    name: &'a str,
    span: Span,
    /// An opening parenthesis follows.
    is_call: bool,
}

fn named(text: &str, offset: usize) -> Option<NameAtCursor<'_>> {
    let offset = text.floor_char_boundary(offset);
    let mut cursor = Cursor::at(text, statement_end(text, offset));
    let is_here = |span: Span| (span.start as usize..=span.end as usize).contains(&offset);
    let found = |token: &tick::Token| token.kind == TokenKind::Ident && is_here(token.span);
    let index = cursor.tokens.iter().position(found)?;
    let is_call = cursor.kind(index + 1) == Some(TokenKind::LParen);
    cursor.tokens.truncate(index + 1);
    let span = cursor.tokens[index].span;
    Some(NameAtCursor { name: cursor.word(cursor.tokens[index]), span, is_call, cursor })
}

/// An example of the call whose name is the token `index`, and its description.
fn describe(cursor: &Cursor<'_>, index: usize) -> Option<(String, String)> {
    let name = cursor.word(*cursor.tokens.get(index)?);
    let link = index.checked_sub(1).filter(|&link| cursor.is_link(link));
    match link {
        Some(at) => {
            let link = match cursor.kind(at)? {
                TokenKind::Pipe => Link::Chain,
                TokenKind::Dot => Link::Property,
                _ => return None,
            };
            describe_member(&cursor.receiver(at)?, link, name)
        }
        None => {
            let function = lambda::functions().find(|function| function.name == name)?;
            Some((signatures(function), function.doc.to_owned()))
        }
    }
}

/// Describes the name at `offset`.
pub fn hover(text: &str, offset: usize) -> Option<Hover> {
    let named = named(text, offset)?;
    let index = named.cursor.tokens.len() - 1;
    let is_member = index.checked_sub(1).is_some_and(|link| named.cursor.is_link(link));
    let (code, about) = if is_member || named.is_call {
        describe(&named.cursor, index)?
    } else {
        let program = syntax::parse(text).program;
        let vars = tick::declared_vars(&program);
        let var = vars.iter().find(|var| var.name.name == named.name)?;
        let value = if var.value_type.is_some() { var.default.map(tick::format_expr) } else { None };
        let ty = var.value_type.map_or("", |ty| ty.declared_name());
        let code = match value {
            Some(value) => format!("var {} = {value}", named.name),
            None => format!("var {} {ty}", named.name).trim_end().to_owned(),
        };
        (code, var.description.clone())
    };
    Some(Hover { span: named.span, text: format!("```tick\n{code}\n```\n{about}").trim_end().to_owned() })
}

/// Finds the declaration of the variable at `offset`.
pub fn definition(text: &str, offset: usize) -> Option<Span> {
    let named = named(text, offset)?;
    let is_member = named.cursor.tokens.len().checked_sub(2).is_some_and(|link| named.cursor.is_link(link));
    let program = syntax::parse(text).program;
    let vars = tick::declared_vars(&program);
    vars.iter().find(|var| !is_member && var.name.name == named.name).map(|var| var.name.span)
}

/// Describes the innermost call around `offset`.
pub fn signature(text: &str, offset: usize) -> Option<Signature> {
    let cursor = Cursor::at(text, offset);
    if cursor.is_in_comment {
        return None;
    }
    let open = cursor.open_call()?;
    let (call, about) = describe(&cursor, open.name)?;
    let about = about.split("\n\n").next().unwrap_or_default().to_owned();
    Some(Signature { call, about, argument: open.argument })
}
