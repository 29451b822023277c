//! One template: its script, and what it is tried with.

use crate::editor::editor;
use crate::task::Script;
use crate::text::{moment, shown};
use crate::trial::{Choice, FORM, TrialResult, controls, tried};
use crate::url::page;
use maud::{Html, html};
use model::Time;

/// Tasks that are listed.
const TASKS_MAX: usize = 50;

pub struct Template {
    pub id: String,
    /// `stream` or `batch`.
    pub kind: &'static str,
    pub modified: Time,
    /// Those that have its script.
    pub tasks: Vec<String>,
    pub script: Script,
    /// Declarations of databases and variables, for a trial. Other variables have their defaults.
    pub given: String,
    pub trials: Vec<Choice>,
    pub tried: Option<TrialResult>,
    pub may_change: bool,
}

pub fn template(template: &Template) -> Html {
    let Template { id, script, tasks, may_change, .. } = template;
    let here = page(&["templates", id], &[]);
    html! {
        p.path { a href="/console/tasks" { "Tasks" } }
        h1 { "Template " (shown(id)) }
        p {
            (template.kind) " · changed " (moment(template.modified)) " · "
            @if tasks.is_empty() { "not used by any task" } @else { "used by:" }
            @for task in tasks.iter().take(TASKS_MAX) { " " a href=(page(&["tasks", task], &[])) { (shown(task)) } }
            @if tasks.len() > TASKS_MAX { " and " (tasks.len() - TASKS_MAX) " more" }
        }
        @if !script.notice.is_empty() { p.notice role="status" { (shown(&script.notice)) } }
        form id=(FORM) method="post" data-unsaved[script.is_unsaved] {
            input type="hidden" name="modified" value=(template.modified);
            (editor(&script.text, &script.problems, &page(&["check"], &[("template", id)]), !may_change))
            @if *may_change {
                p.actions {
                    button.primary name="do" value="save" { "Save" }
                    button name="do" value="format" { "Format" }
                    span.meta { "Its tasks continue with the new script." }
                }
                div.box {
                    label { "Values for a trial; other variables have their defaults"
                        textarea name="given" rows=(template.given.lines().count().max(2))
                            placeholder="dbrp \"telegraf\".\"autogen\"\nvar crit = 90.0" { "\n" (template.given) }
                    }
                    (controls(&template.trials, template.tried.as_ref(), &here))
                }
            }
        }
        section #tried { @if let Some(result) = &template.tried { (tried(result)) } }
    }
}
