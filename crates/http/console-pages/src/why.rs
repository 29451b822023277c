//! Why an alert did not fire: the question, and the path of one group through its task.

use crate::text::{short, shown, timestamp};
use crate::url::{Query, page};
use api_types::{Step, Why, WhyAll};
use maud::{Html, html};

pub struct Question {
    /// `task`, the matchers `q`, and `at`.
    pub query: Query,
    pub tasks: Vec<String>,
    /// `None` until a task or tags are given.
    pub explanation: Option<Result<WhyAll, String>>,
}

pub fn why(question: &Question) -> Html {
    let query = &question.query;
    html! {
        h1 { "Why did it not fire?" }
        form.fields method="get" action="/console/why" { div.inline {
            label { "Task" input name="task" placeholder="All tasks" list="tasks" value=(query.get("task")) autocapitalize="off"; }
            datalist #tasks { @for task in &question.tasks { option value=(task) {} } }
            label { "Tags" input name="q" size="28" value=(query.get("q")) placeholder="host=db1" autocapitalize="off"; }
            label { "Time" input name="at" size="18" value=(query.get("at")) placeholder="now, or 03:12, or 8h"; }
            input type="hidden" name="zone" value="UTC";
            button.primary { "Explain" }
        } }
        @match &question.explanation {
            None => p.meta { "Farad follows one host through a task or all of them, and names the first place where it stopped." },
            Some(Err(why)) => p.error role="alert" { (shown(why)) },
            Some(Ok(all)) => {
                @for why in &all.rules { (explanation(why)) }
                @for note in &all.notes { p { (short(note, 600)) } }
            },
        }
    }
}

fn explanation(why: &Why) -> Html {
    html! {
        h2 {
            a href=(page(&["tasks", &why.task], &[])) { (shown(&why.task)) }
            @for (name, value) in &why.group { " " (short(name, 60)) "=" (short(value, 100)) }
            " at " (timestamp(&why.at))
        }
        ol.way { @for entry in &why.steps { (step(entry)) } }
        @if !why.alert.is_empty() {
            p { a.button href=(page(&["alert"], &[("id", &why.alert), ("task", &why.task)])) { "Show the alert" } }
        }
        @for note in &why.notes { p { (short(note, 600)) } }
        p.meta { "The answer covers that hour and the one before it. The records reach back to " (timestamp(&why.since)) "." }
    }
}

fn step(step: &Step) -> Html {
    html! {
        li.stop[step.stop.is_some()] {
            b { (shown(&step.stage)) @if step.stop.is_some() { ": stopped" } }
            p { (text(step)) }
        }
    }
}

/// With its time in the reader's zone.
pub(crate) fn text(step: &Step) -> Html {
    html! {
        @match step.split() {
            Some((before, time, after)) => { (short(before, 1000)) (timestamp(time)) (short(after, 1000)) },
            None => (short(&step.text, 2000)),
        }
    }
}
