//! The changes of alert levels, the latest first.

use crate::alerts::class;
use crate::frame::pages;
use crate::text::{moment, short, shown, span};
use crate::url::{Query, page};
use maud::{Markup, html};
use model::{Level, Time};

pub const LENGTH: usize = 100;

pub struct History {
    pub query: Query,
    pub total: usize,
    pub page: usize,
    pub shown: Vec<Change>,
}

pub struct Change {
    pub id: String,
    pub time: Time,
    pub from: Level,
    pub to: Level,
    pub message: String,
    pub task: String,
    /// Nanoseconds since the alert left OK.
    pub lasted: i64,
    /// Why handlers were not told, or did not get it; empty if all did.
    pub remarks: Vec<String>,
    pub matcher: String,
}

pub fn history(history: &History) -> Markup {
    html! {
        h1 { "Alert history" }
        form.filter method="get" role="search" {
            label { "Matcher " input name="match" size="24" placeholder="host=db1" value=(history.query.get("match")); }
            button { "Filter" }
            a href="/console/history" { "Show all" }
        }
        @if history.shown.is_empty() { p { "No level changes." } } @else {
            div.scroll role="region" aria-label="Changes" tabindex="0" {
                table.stack {
                    thead { tr { th { "Time" } th { "Level" } th { "Message" } th { "After" } th { "Task" } } }
                    tbody { @for change in &history.shown { (row(change)) } }
                }
            }
        }
        (pages(&history.query, &["history"], history.page, history.total, LENGTH))
    }
}

fn row(change: &Change) -> Markup {
    let message = if change.message.is_empty() { &change.id } else { &change.message };
    html! {
        tr {
            td { (moment(change.time)) }
            td {
                span.from { (change.from.name()) " → " }
                span class=(class(change.to)) { (change.to.name()) }
            }
            td.wide {
                a href=(page(&["history"], &[("match", &change.matcher)])) { (short(message, 200)) }
                @for remark in &change.remarks { " " span.error { (short(remark, 200)) } }
            }
            td data-label="After" { @if change.from != Level::Ok { (span(change.lasted)) } }
            td data-label="Task" { @if !change.task.is_empty() { a href=(page(&["tasks", &change.task], &[])) { (shown(&change.task)) } } }
        }
    }
}
