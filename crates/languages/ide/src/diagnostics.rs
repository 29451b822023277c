//! Everything that is wrong with a script.

use crate::allow::Suppressions;
use crate::script::Script;
use crate::vet;
use tick::ast::Span;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// The server refuses the script, or the task does not start.
    Error,
    /// The script is valid, but does not do what it appears to.
    Warning,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnostic {
    pub severity: Severity,
    /// Listed in the crates `tick`, `lambda` and `pipeline` for errors, and in [`vet::RULES`] for warnings.
    pub code: &'static str,
    /// Empty for an error in the script as a whole.
    pub span: Span,
    pub message: String,
    /// How to fix it.
    pub help: Option<String>,
}

/// More than anybody reads.
const DIAGNOSTICS_MAX: usize = 200;

/// Returns the diagnostics of a script in source order. There are warnings only if there is no error.
pub fn diagnostics(text: &str) -> Vec<Diagnostic> {
    let script = Script::read(text);
    let errors = script.errors.iter().map(|error| Diagnostic {
        severity: Severity::Error,
        code: error.code,
        span: error.span,
        message: error.message.clone(),
        help: error.help.clone(),
    });
    let mut found: Vec<Diagnostic> = errors.collect();

    if found.is_empty() {
        let allowed = Suppressions::of(text);
        let warnings =
            vet::check(&script).into_iter().filter(|warning| !allowed.has(warning.code, warning.span));
        found.extend(warnings.map(|warning| Diagnostic {
            severity: Severity::Warning,
            code: warning.code,
            span: warning.span,
            message: warning.message,
            help: Some(warning.help),
        }));
    }

    found.sort_by_key(|found| (found.span.start, found.span.end, found.code));
    found.dedup();
    found.truncate(DIAGNOSTICS_MAX);
    found
}
