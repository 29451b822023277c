//! The script editor: a text area with line numbers. `assets/editor.js` marks errors and completes words while the user
//! types.

use crate::text::{plural, shown};
use crate::url::page;
use maud::{Html, html};
use tick::TokenKind;

/// Longer scripts are not highlighted.
const HIGHLIGHTED_BYTES_MAX: usize = 64 << 10;

/// An error or a warning in a script.
pub struct Problem {
    /// Line and character, from 1. `None` if it has no position.
    pub place: Option<(usize, usize)>,
    pub message: String,
    /// The script is valid, and probably does not do what its author wants.
    pub is_warning: bool,
}

/// `check` is the address that checks the script.
pub fn editor(script: &str, problems: &[Problem], check: &str, is_read_only: bool) -> Html {
    let lines = script.split('\n').count();
    let numbers: Vec<String> = (1..=lines).map(|line| line.to_string()).collect();
    html! {
        div.editor data-check=(check) data-complete=[(!is_read_only).then(|| page(&["complete"], &[]))] {
            pre.lines aria-hidden="true" { (numbers.join("\n")) }
            pre.highlighted aria-hidden="true" hidden { (highlighted(script)) }
            // The browser drops the first newline.
            textarea #script name="script" rows=(lines.max(8)) wrap="off" spellcheck="false" autocapitalize="off"
                aria-label="Script" aria-describedby="problems" readonly[is_read_only] { "\n" (script) }
        }
        div #problems role="status" {
            @if !problems.is_empty() {
                p { (plural(problems.len(), "remark")) }
                ul { @for problem in problems { li.error[!problem.is_warning] {
                    @if let Some((line, char)) = problem.place { "Line " (line) ", character " (char) ": " }
                    (shown(&problem.message))
                } } }
            }
        }
    }
}

/// The text of a script with a class for each kind of token, to be laid over its text area. Empty for a long script.
pub fn highlighted(script: &str) -> Html {
    let script =
        if script.len() <= HIGHLIGHTED_BYTES_MAX { script.replace("\r\n", "\n") } else { String::new() };
    let mut parts = Vec::new();
    let mut end = 0;
    let mut before = TokenKind::Eof;
    for token in tick::tokens(&script) {
        let class = match (token.kind, std::mem::replace(&mut before, token.kind)) {
            (TokenKind::Comment, _) => "comment",
            (TokenKind::String | TokenKind::Regex, _) => "c2",
            (TokenKind::Reference, _) => "c5",
            (TokenKind::Number | TokenKind::Duration | TokenKind::True | TokenKind::False, _) => "c4",
            (TokenKind::Var | TokenKind::Dbrp | TokenKind::Lambda, _) => "c3",
            (TokenKind::Ident, TokenKind::Pipe | TokenKind::At) => "c0",
            _ => continue,
        };

        let start = token.span.start as usize;
        let stop = token.span.end as usize;
        if let (Some(plain), Some(text)) = (script.get(end..start), script.get(start..stop)) {
            parts.push((plain, class, text));
            end = stop;
        }
    }

    html! {
        @if !script.is_empty() {
            code { @for (plain, class, text) in parts { (shown(plain)) span class=(class) { (shown(text)) } } (shown(&script[end..])) }
        }
    }
}
