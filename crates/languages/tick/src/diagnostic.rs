//! Describes an error in a script: its position, Kapacitor's message, and a hint.

use std::fmt;

use gofmt::quote;

use crate::ast::Span;
use crate::codes;
use crate::source::{Position, context, position};
use crate::value::Value;

/// Selects the form of the one-line text, as Kapacitor has several.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Found by the parser. If there are `expected` tokens, the text quotes the position. Otherwise
    /// Kapacitor gives only the message.
    Parse {
        /// The tokens that the grammar allows here, in Kapacitor's order.
        expected: Vec<&'static str>,
    },
    /// Found by the evaluator. The text starts with `line N char M:`.
    Eval,
    /// Like `Eval`, for a call of a user-defined function when none is configured. A host that configures them
    /// differently from a server replaces the hint.
    NoFunctions,
    /// Found by the evaluator, but Kapacitor's text has no position. The span still does.
    Plain,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnostic {
    /// A stable code, listed in [`codes`]. Other crates have their own lists.
    pub code: &'static str,
    /// The text gives the start of the span as the position.
    pub span: Span,
    /// The message, in Kapacitor's words if it has any.
    pub message: String,
    /// A hint on how to fix the error.
    pub help: Option<String>,
    pub kind: Kind,
}

impl Diagnostic {
    /// An error found by the evaluator, whose text gives the position.
    pub fn eval(code: &'static str, span: Span, message: impl Into<String>) -> Diagnostic {
        Diagnostic { code, span, message: message.into(), help: None, kind: Kind::Eval }
    }

    /// An error found by the evaluator, whose text gives no position.
    pub fn plain(code: &'static str, span: Span, message: impl Into<String>) -> Diagnostic {
        Diagnostic { code, span, message: message.into(), help: None, kind: Kind::Plain }
    }

    /// An error found by the parser that is not about an unexpected token.
    pub(crate) fn parse(code: &'static str, span: Span, message: impl Into<String>) -> Diagnostic {
        let kind = Kind::Parse { expected: Vec::new() };
        Diagnostic { code, span, message: message.into(), help: None, kind }
    }

    pub fn with_help(mut self, help: impl Into<String>) -> Diagnostic {
        self.help = Some(help.into());
        self
    }

    /// Adds "did you mean" as a hint if there is a similar name.
    pub fn with_suggestion(self, name: Option<&str>) -> Diagnostic {
        match name {
            Some(name) => self.with_help(format!("did you mean {}?", quote(name))),
            None => self,
        }
    }

    /// The error for a double-quoted reference where a string is expected. `span` covers the name
    /// of the call, as in Kapacitor.
    pub fn reference_for_string(span: Span) -> Diagnostic {
        Diagnostic::eval(
            codes::WRONG_QUOTES,
            span,
            "cannot assign *ast.ReferenceNode to type string, did you use double quotes instead of single quotes?",
        )
    }

    /// The error of a failed call: `error calling func "name" on obj TYPE: cause`. `object` is the
    /// host's description of the receiver, or `<nil>` for a function.
    pub fn calling(span: Span, name: &str, object: &str, cause: impl fmt::Display) -> Diagnostic {
        let message = format!("error calling func {} on obj {object}: {cause}", quote(name));
        Diagnostic::eval(codes::BAD_CALL, span, message)
    }

    /// The error for an argument of the wrong type. `wanted` is a Go type, such as `string` or
    /// `time.Duration`. A reference in place of a string has its own message.
    pub fn argument(span: Span, name: &str, object: &str, got: &Value, wanted: &str) -> Diagnostic {
        if wanted == "string" && matches!(got, Value::Reference(_)) {
            return Diagnostic::reference_for_string(span);
        }
        let cause = format!("reflect: Call using {} as type {wanted}", got.go_type());
        Diagnostic::calling(span, name, object, cause)
    }

    /// The text that Kapacitor's API returns, followed by the hint.
    pub fn one_line(&self, source: &str) -> String {
        let offset = self.span.start as usize;
        let place = position(source, offset);
        let mut text = match &self.kind {
            Kind::Parse { expected } if expected.is_empty() => format!("parser: {}", self.message),
            Kind::Parse { expected } => format!(
                "parser: {} line {} char {} in \"{}\". expected: {}",
                self.message,
                place.line,
                place.char,
                context(source, offset),
                expected.iter().map(|token| quote(token)).collect::<Vec<_>>().join(","),
            ),
            Kind::Eval | Kind::NoFunctions => {
                format!("line {} char {}: {}", place.line, place.char, self.message)
            }
            Kind::Plain => self.message.clone(),
        };

        if let Some(help) = &self.help {
            text.push_str("; ");
            text.push_str(help);
        }
        text
    }
}

/// An error in a script as the HTTP API reports it. Kapacitor's API has only the string of [`Diagnostic::one_line`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RemoteDiagnostic<'a> {
    /// May lie outside of the script.
    pub position: Position,
    pub message: &'a str,
}

impl<'a> RemoteDiagnostic<'a> {
    /// Returns `None` if the error has no position.
    pub fn decode(text: &'a str) -> Option<Self> {
        let (_, rest) = text.split_once("line ")?;
        let (line, rest) = leading_number(rest)?;
        let (char, rest) = leading_number(rest.strip_prefix(" char ")?)?;

        // The parser puts the position in the middle of its message.
        let message = rest.strip_prefix(':').map_or(text, str::trim);
        Some(RemoteDiagnostic { position: Position { line, char }, message })
    }
}

fn leading_number(text: &str) -> Option<(usize, &str)> {
    let end = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
    Some((text[..end].parse().ok()?, &text[end..]))
}

/// The message and the hint without the position, for logs that do not have the source.
impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)?;
        match &self.help {
            Some(help) => write!(f, "; {help}"),
            None => Ok(()),
        }
    }
}

impl std::error::Error for Diagnostic {}
