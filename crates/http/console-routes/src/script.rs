//! Checks and formats scripts for the editor.

use api::reply::Reply;
use catalog::Var;
use console_pages::editor::Problem;
use console_pages::task::Script;
use engine::Engine;
use engine::definition::{DefinitionError, compile_script, compile_template};
use ide::Severity;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use tick::ast::Span;

/// An error or a warning, with its byte range in the script.
struct Finding {
    span: Option<(usize, usize)>,
    message: String,
    is_warning: bool,
}

pub struct CheckReport {
    findings: Vec<Finding>,
    /// `None` if the script cannot be parsed.
    formatted: Option<String>,
}

/// Finds errors and warnings. The server's compiler decides whether the script is valid, since it knows the task's
/// variables and functions. It stops at the first error; the crate `ide` finds the others, and warns of misleading
/// scripts. `vars` is `None` for a template, whose variables need no values. Call this within [`Engine::check_script`].
pub fn check(engine: &Engine, script: &str, vars: Option<&BTreeMap<String, Var>>) -> CheckReport {
    let functions = engine.functions();
    let compile = || match vars {
        Some(vars) => compile_script(script, vars, &functions),
        None => compile_template(script, &functions),
    };
    let (compiled, found) = tick::re2::sharing(|| (compile(), ide::diagnostics(script)));
    let severity = if compiled.is_ok() { Severity::Warning } else { Severity::Error };

    let found = found.into_iter().filter(|found| found.severity == severity).map(|found| Finding {
        span: (found.span != Span::default()).then_some((found.span.start as usize, found.span.end as usize)),
        message: with_help(found.message, found.help),
        is_warning: severity == Severity::Warning,
    });
    let mut findings: Vec<Finding> = found.collect();

    if findings.is_empty()
        && let Err(error) = compiled
    {
        let (span, message) = match error {
            DefinitionError::Script { diagnostic, .. } => {
                let span = (diagnostic.span.start as usize, diagnostic.span.end as usize);
                (Some(span), diagnostic.to_string())
            }
            error => (None, error.to_string()),
        };
        findings.push(Finding { span, message, is_warning: false });
    }

    CheckReport { findings, formatted: ide::format(script).ok() }
}

/// Warnings are whole sentences, and the compiler's errors are not.
fn with_help(message: String, help: Option<String>) -> String {
    let separator = if message.ends_with(['.', '?']) { " " } else { "; " };
    help.map_or_else(|| message.clone(), |help| format!("{message}{separator}{help}"))
}

impl CheckReport {
    pub fn problems(&self, script: &str) -> Vec<Problem> {
        let place = |(start, _)| {
            let place = tick::position(script, start);
            (place.line, place.char)
        };

        self.findings
            .iter()
            .map(|finding| Problem {
                place: finding.span.map(place),
                message: finding.message.clone(),
                is_warning: finding.is_warning,
            })
            .collect()
    }

    /// For the editor in the browser, which counts in UTF-16.
    pub fn json(&self, script: &str) -> Value {
        let problems = self.findings.iter().map(|finding| {
            let (start, end) = finding.span.unwrap_or_default();
            let place = tick::position(script, start);
            json!({
                "line": if finding.span.is_some() { place.line } else { 0 },
                "character": place.char,
                "start": units(script, start),
                "end": units(script, end.max(start)),
                "message": finding.message,
                "warning": finding.is_warning,
            })
        });

        let highlighted = console_pages::editor::highlighted(script).into_string();
        json!({"problems": problems.collect::<Vec<_>>(), "formatted": self.formatted, "highlighted": highlighted})
    }
}

/// Converts a byte offset to UTF-16 code units, in which browsers count.
pub fn units(text: &str, end: usize) -> usize {
    text[..text.floor_char_boundary(end)].encode_utf16().count()
}

/// A submitted script that was not saved, for the reason in `notice`. If that is empty, the script is formatted.
pub async fn edited(
    engine: &Engine,
    text: String,
    vars: Option<&BTreeMap<String, Var>>,
    mut notice: String,
) -> Script {
    let checked = engine.check_script(|| {
        let checked = check(engine, &text, vars);
        (checked.problems(&text), checked.formatted)
    });

    let (problems, formatted) = match checked.await {
        Ok(checked) => checked,
        Err(error) => {
            if notice.is_empty() {
                notice = error.to_string();
            }
            return Script { notice, is_unsaved: true, ..unchanged(&text) };
        }
    };
    let text = if notice.is_empty() { formatted.unwrap_or(text) } else { text };
    Script { text, problems, notice, is_unsaved: true }
}

/// A script that was tried.
pub async fn tried(
    engine: &Engine,
    text: String,
    vars: Option<&BTreeMap<String, Var>>,
) -> Result<Script, Reply> {
    let checked = engine.check_script(|| check(engine, &text, vars).problems(&text)).await;
    let problems = checked?;
    Ok(Script { text, problems, notice: String::new(), is_unsaved: true })
}

pub fn unchanged(text: &str) -> Script {
    Script { text: text.to_owned(), problems: Vec::new(), notice: String::new(), is_unsaved: false }
}
