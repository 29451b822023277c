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

/// A mistake, with the bytes of the script that it is about.
struct Mistake {
    span: Option<(usize, usize)>,
    message: String,
    is_warning: bool,
}

pub struct Checked {
    mistakes: Vec<Mistake>,
    /// `None` if the script cannot be parsed.
    formatted: Option<String>,
}

/// Finds mistakes. The server's own compiler decides whether there is one, since it knows the variables and functions of the
/// task. It stops at the first; the crate `ide` finds the others, and warns of scripts that do something else than they seem.
/// The variables of a template need no values: there `vars` is `None`. To be called within [`Engine::check_script`].
pub fn check(engine: &Engine, script: &str, vars: Option<&BTreeMap<String, Var>>) -> Checked {
    let functions = engine.functions();
    let compile = || match vars {
        Some(vars) => compile_script(script, vars, &functions),
        None => compile_template(script, &functions),
    };
    let (compiled, found) = tick::re2::sharing(|| (compile(), ide::diagnostics(script)));
    let severity = if compiled.is_ok() { Severity::Warning } else { Severity::Error };

    let found = found.into_iter().filter(|found| found.severity == severity).map(|found| Mistake {
        span: (found.span != Span::default()).then_some((found.span.start as usize, found.span.end as usize)),
        message: with_help(found.message, found.help),
        is_warning: severity == Severity::Warning,
    });
    let mut mistakes: Vec<Mistake> = found.collect();

    if let (true, Err(error)) = (mistakes.is_empty(), compiled) {
        let (span, message) = match error {
            DefinitionError::Script { diagnostic, .. } => {
                let span = (diagnostic.span.start as usize, diagnostic.span.end as usize);
                (Some(span), diagnostic.to_string())
            }
            error => (None, error.to_string()),
        };
        mistakes.push(Mistake { span, message, is_warning: false });
    }

    Checked { mistakes, formatted: ide::format(script).ok() }
}

/// Warnings are whole sentences, and the compiler's errors are not.
fn with_help(message: String, help: Option<String>) -> String {
    let separator = if message.ends_with(['.', '?']) { " " } else { "; " };
    help.map_or_else(|| message.clone(), |help| format!("{message}{separator}{help}"))
}

impl Checked {
    pub fn problems(&self, script: &str) -> Vec<Problem> {
        let place = |(start, _)| {
            let place = tick::position(script, start);
            (place.line, place.char)
        };

        self.mistakes
            .iter()
            .map(|one| Problem {
                place: one.span.map(place),
                message: one.message.clone(),
                is_warning: one.is_warning,
            })
            .collect()
    }

    /// For the editor in the browser, which counts in UTF-16.
    pub fn json(&self, script: &str) -> Value {
        let problems = self.mistakes.iter().map(|one| {
            let (start, end) = one.span.unwrap_or_default();
            let place = tick::position(script, start);
            json!({
                "line": if one.span.is_some() { place.line } else { 0 },
                "character": place.char,
                "start": units(script, start),
                "end": units(script, end.max(start)),
                "message": one.message,
                "warning": one.is_warning,
            })
        });

        let highlighted = console_pages::editor::highlighted(script).into_string();
        json!({"problems": problems.collect::<Vec<_>>(), "formatted": self.formatted, "highlighted": highlighted})
    }
}

/// A place in a text as browsers count it.
pub fn units(text: &str, end: usize) -> usize {
    text[..text.floor_char_boundary(end)].encode_utf16().count()
}

/// A script that was sent and not saved; `notice` says why. Without one, the reader wanted it formatted.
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
