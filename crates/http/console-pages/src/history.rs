//! The changes of alert levels, the latest first.

use crate::alerts::{address, class};
use crate::frame::{choices, pages};
use crate::text::{moment, plural, short, shown, span};
use crate::url::{Query, page};
use maud::{Html, html};
use model::{Level, Time};
use std::ops::Range;

pub const LENGTH: usize = 100;

/// Alerts that get a strip.
pub const STRIPS_MAX: usize = 20;

/// The values of the parameter `last`, with their names.
const RANGES: [(&str, &str); 5] =
    [("1h", "Hour"), ("6h", "6 hours"), ("1d", "Day"), ("7d", "Week"), ("", "All")];

const STRIP_WIDTH: f64 = 1000.0;

/// So that a brief firing stays visible.
const BAR_WIDTH_MIN: f64 = 3.0;

pub struct History {
    pub query: Query,
    pub search: String,
    pub problems: Vec<String>,
    pub total: usize,
    pub page: usize,
    pub shown: Vec<Change>,
    /// What the strips cover.
    pub period: Range<Time>,
    pub strips: Vec<Strip>,
}

/// When one alert was firing.
pub struct Strip {
    pub id: String,
    pub topic: String,
    pub firing: Vec<(Level, Range<Time>)>,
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

pub fn history(history: &History) -> Html {
    html! {
        div.heading { h1 { "Alert history" } (choices(&history.query, &["history"], "last", &RANGES)) }
        form.filter.search method="get" role="search" data-mine {
            input type="search" name="q" aria-label="Search" placeholder="Text, host=db1, task=cpu" value=(history.search);
            input type="hidden" name="last" value=(shown(history.query.get("last")));
            button { "Search" }
        }
        div { @for problem in &history.problems { p.error role="alert" { (shown(problem)) } } }
        div { @if !history.strips.is_empty() { (strips(history)) } }
        (table(&history.shown))
        (pages(&history.query, &["history"], history.page, history.total, LENGTH))
    }
}

fn strips(history: &History) -> Html {
    let Range { start, end } = history.period;
    let x = |time: Time| {
        (time.clamp(start, end) as f64 - start as f64) / (end as f64 - start as f64) * STRIP_WIDTH
    };

    html! {
        ul.strips {
            @for strip in &history.strips { li {
                a href=(address(&strip.topic, &strip.id)) { (short(&strip.id, 100)) }
                svg viewBox={ "0 0 " (STRIP_WIDTH) " 1" } preserveAspectRatio="none" role="img"
                    aria-label=(plural(strip.firing.len(), "firing period")) {
                    @for (level, period) in &strip.firing {
                        @let left = x(period.start).min(STRIP_WIDTH - BAR_WIDTH_MIN);
                        rect class=(level.name()) x=(left.round()) width=((x(period.end) - left).max(BAR_WIDTH_MIN).round()) height="1" {}
                    }
                }
            } }
            li.meta { span {} span.axis { (moment(start)) (moment(end)) } }
        }
    }
}

pub(crate) fn table(changes: &[Change]) -> Html {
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

fn row(change: &Change) -> Html {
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
