//! What is wrong now: since when, why, who was told, and what to do.

use crate::frame::pages;
use crate::text::{moment, short, shown, span};
use crate::url::{Query, page};
use maud::{Markup, html};
use model::{Level, Time};

/// Alerts on one page.
pub const LENGTH: usize = 50;

/// Tags that an alert shows.
const TAGS_MAX: usize = 8;

pub struct Alerts {
    /// The filters, as the address has them.
    pub query: Query,
    /// Alerts that pass the filters, by level from INFO.
    pub counts: [usize; 3],
    /// The number of this page, from 1.
    pub page: usize,
    pub shown: Vec<Alert>,
    pub may_change: bool,
}

pub struct Alert {
    pub id: String,
    pub level: Level,
    pub message: String,
    /// When it left OK.
    pub since: Time,
    /// Nanoseconds.
    pub lasts: i64,
    pub tags: Vec<(String, String)>,
    pub topics: Vec<String>,
    /// Empty if the alert does not come from a task.
    pub task: String,
    /// The condition in the script that set the level. Empty if it is not known.
    pub condition: String,
    /// The fields that the condition reads, as they were when the level changed.
    pub values: Vec<(String, String)>,
    /// The handlers that got the last change of its level. `None` if that is not known.
    pub told: Option<Vec<Told>>,
    /// The ids of the silences that cover it.
    pub silences: Vec<String>,
    /// By whom, and the comment.
    pub acknowledged: Option<(String, String)>,
    pub inhibited: bool,
    /// Matches its id, as the API's matchers do.
    pub matcher: String,
    /// Matches its topics: another task may name an alert alike.
    pub in_topics: String,
}

/// A handler, and what became of the alert there.
pub struct Told {
    pub handler: String,
    pub outcome: Outcome,
}

pub enum Outcome {
    Told,
    /// It failed, and is tried again.
    Trying(String),
    /// It was given up.
    Lost(String),
}

pub fn alerts(alerts: &Alerts) -> Markup {
    let [info, warning, critical] = alerts.counts;
    let total = info + warning + critical;
    let query = &alerts.query;
    html! {
        h1 { "Alerts" }
        p.summary role="status" {
            @if total == 0 { "No alerts" @if !is_plain(query) { " match this filter" } "." }
            @for (count, level) in [(critical, Level::Critical), (warning, Level::Warning), (info, Level::Info)] {
                @if count > 0 { span class=(class(level)) { b { (count) } " " (level.name().to_lowercase()) } " " }
            }
        }
        (filter(query))
        ul.alerts {
            @for alert in &alerts.shown { (one(alert, query, alerts.may_change)) }
        }
        (pages(query, &[], alerts.page, total, LENGTH))
        p.more {
            a href=(query.without("level", query.get("level")).on(&["history"])) { "History" } " · "
            a href="/console/silences" { "Silences" }
        }
    }
}

fn is_plain(query: &Query) -> bool {
    query.0.iter().all(|(name, value)| name == "page" || value.is_empty())
}

pub fn class(level: Level) -> String {
    format!("level {}", level.name().to_lowercase())
}

fn filter(query: &Query) -> Markup {
    let levels = [("", "All levels"), ("WARNING", "Warning and above"), ("CRITICAL", "Critical")];
    html! {
        form.filter method="get" action="/console" role="search" {
            label { "Level "
                select name="level" {
                    @for (value, name) in levels {
                        option value=(value) selected[value == query.get("level")] { (name) }
                    }
                }
            }
            label { "Task " input name="task" size="12" value=(query.get("task")); }
            label { "Topic " input name="topic" size="12" value=(query.get("topic")); }
            label { "Tag " input name="match" size="14" placeholder="host=db1"; }
            @for matcher in query.all("match").filter(|matcher| !matcher.is_empty()) {
                input type="hidden" name="match" value=(matcher);
            }
            button { "Filter" }
            @for matcher in query.all("match").filter(|matcher| !matcher.is_empty()) {
                a.chip href=(query.without("match", matcher).on(&[])) aria-label={ "Remove the filter " (shown(matcher)) } {
                    (shown(matcher)) " ×"
                }
            }
            @if !is_plain(query) { a href="/console" { "Show all" } }
        }
    }
}

fn one(alert: &Alert, query: &Query, may_change: bool) -> Markup {
    let Alert { id, level, message, since, lasts, tags, topics, task, matcher, .. } = alert;
    let quiet = !alert.silences.is_empty() || alert.acknowledged.is_some();
    html! {
        li.alert.quiet[quiet] {
            span class=(class(*level)) { (level.name()) }
            div.what {
                h2 { (short(if message.is_empty() { id } else { message }, 300)) }
                @if !alert.condition.is_empty() {
                    p.why {
                        code { (short(&alert.condition, 300)) }
                        @for (name, value) in &alert.values { " " span.value { (shown(name)) " was " b { (shown(value)) } } }
                        @if !alert.values.is_empty() { " when the alert became " (level.name()) }
                    }
                }
                p.meta {
                    "for " (span(*lasts)) ", since " (moment(*since))
                    @if !task.is_empty() {
                        " · task " a href=(page(&["tasks", task], &[])) { (shown(task)) }
                    } @else {
                        " · topic " (shown(topics.first().map_or("", |topic| topic)))
                    }
                    @if !message.contains(&**id) { " · " (short(id, 100)) }
                }
                p.meta {
                    @for (key, value) in tags.iter().take(TAGS_MAX) {
                        @let matcher = format!("{key}={value}");
                        a.chip href=(query.and("match", &matcher).on(&[])) { (short(&matcher, 60)) } " "
                    }
                }
                (told(alert))
            }
            div.actions {
                @if may_change { (actions(alert, query)) }
                a href=(page(&["history"], &[("match", matcher)])) { "History" }
            }
        }
    }
}

fn told(alert: &Alert) -> Markup {
    html! {
        p.meta {
            @if alert.told.as_ref().is_some_and(Vec::is_empty) { "No notification sent. " }
            @let told = || alert.told.iter().flatten();
            @for (at, told) in told().filter(|told| matches!(told.outcome, Outcome::Told)).enumerate() {
                @if at == 0 { "Notified: " } @else { ", " } (shown(&told.handler))
            }
            @for told in told() {
                @match &told.outcome {
                    Outcome::Told => {},
                    Outcome::Trying(error) => { " " span.error { (shown(&told.handler)) " failed, retrying: " (short(error, 200)) } },
                    Outcome::Lost(error) => { " " span.error { (shown(&told.handler)) " delivery failed: " (short(error, 200)) } },
                }
            }
            @for silence in &alert.silences {
                " " a.badge href="/console/silences" { "Silenced by " (shown(silence)) }
            }
            @if alert.inhibited { " " span.badge { "Inhibited" } }
            @if let Some((author, comment)) = &alert.acknowledged {
                " " span.badge {
                    "Acknowledged" @if !author.is_empty() { " by " (shown(author)) }
                    @if !comment.is_empty() { ": " (short(comment, 200)) }
                }
            }
        }
    }
}

fn actions(alert: &Alert, query: &Query) -> Markup {
    let undo = alert.acknowledged.is_some();
    html! {
        form method="post" action="/console/acknowledge" {
            input type="hidden" name="match" value=(alert.matcher);
            input type="hidden" name="match" value=(alert.in_topics);
            input type="hidden" name="undo" value=(undo);
            input type="hidden" name="back" value=(query.on(&[]));
            button { @if undo { "Unacknowledge" } @else { "Acknowledge" } }
        }
        form method="post" action="/console/resolve" {
            input type="hidden" name="match" value=(alert.matcher);
            input type="hidden" name="match" value=(alert.in_topics);
            input type="hidden" name="back" value=(query.on(&[]));
            button title="Resolves the alert and notifies the handlers that received it. A running task may fire it again." { "Resolve" }
        }
        a href=(page(&["silences"], &[("match", &alert.matcher)])) { "Silence" }
    }
}
