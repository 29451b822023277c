//! Editor support for TICKscript: diagnostics, completion, hover, definitions, signatures and formatting. The
//! language server, the console and `kapacitor vet` use it.
//!
//! All functions are pure functions of a text and a byte offset in it. They accept any text. Types of editors' protocols
//! have no place here.

mod allow;
mod complete;
mod cursor;
mod diagnostics;
mod flow;
mod hover;
mod manual;
mod names;
mod recorder;
mod script;
mod syntax;
mod types;
pub mod vet;

pub use complete::{Completion, CompletionKind, Completions, Measurement, complete, is_name};
pub use diagnostics::{Diagnostic, Severity, diagnostics};
pub use hover::{Hover, Signature, definition, hover, signature};

/// Formats a script as `tickfmt` does.
///
/// # Errors
/// The first syntax error.
pub fn format(text: &str) -> Result<String, tick::Diagnostic> {
    tick::parse(text).map(|program| tick::format(&program))
}
