//! Parses the values of literal tokens.

use gofmt::quote;

use crate::ast::{ExprKind, Span};
use crate::codes;
use crate::diagnostic::Diagnostic;
use crate::duration;
use crate::re2;

/// `12`, `0755`, `1.5`.
pub(crate) fn number(text: &str, span: Span) -> Result<ExprKind, Diagnostic> {
    let kind = if text.contains('.') {
        text.parse().ok().filter(|value: &f64| value.is_finite()).map(ExprKind::Float)
    } else {
        let octal = text.len() > 1 && text.starts_with('0');
        let value = i64::from_str_radix(text, if octal { 8 } else { 10 });
        value.ok().map(|value| ExprKind::Int { value, octal })
    };

    kind.ok_or_else(|| {
        let message = format!("illegal number syntax: {}", quote(text));
        Diagnostic::parse(codes::NUMBER, span, message)
    })
}

/// `10s`.
pub(crate) fn duration(text: &str, span: Span) -> Result<ExprKind, Diagnostic> {
    let ns = duration::parse_influx(text)
        .map_err(|error| Diagnostic::parse(codes::DURATION, span, error.to_string()))?;
    Ok(ExprKind::Duration { ns, literal: text.to_owned() })
}

/// `'text'` and `'''text'''`.
pub(crate) fn string(text: &str) -> ExprKind {
    let triple = text.len() >= 6 && text.starts_with("'''");
    let value = if triple { inner(text, 3).to_owned() } else { inner(text, 1).replace("\\'", "'") };
    ExprKind::String { value, triple }
}

/// `/re/`. The pattern must be valid RE2. `budget` is the cost that the script's remaining patterns
/// may have.
pub(crate) fn regex(text: &str, span: Span, budget: &mut usize) -> Result<ExprKind, Diagnostic> {
    let pattern = inner(text, 1).replace("\\/", "/");
    let refuse = |why: String| Diagnostic::parse(codes::REGEX, span, why);
    let cost = re2::check(&pattern).map_err(|error| refuse(error.to_string()))?;
    let left = budget.checked_sub(cost);
    *budget = left.ok_or_else(|| refuse("too many or too large regular expressions in one script".into()))?;
    Ok(ExprKind::Regex(pattern))
}

/// `"name"`.
pub(crate) fn reference(text: &str) -> String {
    inner(text, 1).replace("\\\"", "\"")
}

/// Removes `width` quotes from both ends. The lexer has checked that they are there.
fn inner(text: &str, width: usize) -> &str {
    text.get(width..text.len().saturating_sub(width)).unwrap_or_default()
}
