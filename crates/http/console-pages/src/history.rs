//! The changes of alert levels, the latest first.

use crate::alerts::{address, class};
use crate::frame::pages;
use crate::text::{moment, short, shown, span};
use crate::url::{Query, page};
use maud::{Markup, html};
use model::{Level, Time};

pub const LENGTH: usize = 100;

pub struct History {
    pub query: Query,
    pub search: String,
    pub problems: Vec<String>,
    pub total: usize,
    pub page: usize,
    pub shown: Vec<Change>,
}

pub struct Change {
    pub id: String,
    pub topic: String,
    pub time: Time,
    pub from: Level,
    pub to: Level,
    pub message: String,
    pub task: String,
    /// Nanoseconds since the alert left OK.
    pub lasted: i64,
    /// Why handlers were not notified; empty if all were.
    pub remarks: Vec<String>,
}

pub fn history(history: &History) -> Markup {
    html! {
        div.heading { h1 { "Alert history" } p.actions { a href="/console/noisy" { "Noisy rules" } } }
        form.filter.search method="get" role="search" data-mine {
            input type="search" name="q" aria-label="Search" placeholder="Text, host=db1, task=cpu" value=(history.search);
            button { "Search" }
        }
        div { @for problem in &history.problems { p.error role="alert" { (shown(problem)) } } }
        (table(&history.shown))
        (pages(&history.query, &["history"], history.page, history.total, LENGTH))
    }
}

fn table(changes: &[Change]) -> Markup {
    html! {
        @if changes.is_empty() { p.empty { "No level changes are recorded." } } @else {
            div.scroll role="region" aria-label="Changes" tabindex="0" {
                table.stack {
                    thead { tr { th { "Time" } th { "Level" } th { "Message" } th { "After" } th { "Task" } } }
                    tbody data-keyed { @for change in changes { (row(change)) } }
                }
            }
        }
    }
}

fn row(change: &Change) -> Markup {
    let message = if change.message.is_empty() { &change.id } else { &change.message };
    html! {
        tr data-key={ (change.time) (address(&change.topic, &change.id)) } {
            td { (moment(change.time)) }
            td {
                span.from { (change.from.name()) " → " }
                span class=(class(change.to)) { (change.to.name()) }
            }
            td.wide {
                a href=(address(&change.topic, &change.id)) { (short(message, 200)) }
                @for remark in &change.remarks { " " span.error { (short(remark, 200)) } }
            }
            td data-label="After" { @if change.from != Level::Ok { (span(change.lasted)) } }
            td data-label="Task" { @if !change.task.is_empty() { a href=(page(&["tasks", &change.task], &[])) { (shown(&change.task)) } } }
        }
    }
}
