//! The list of firing alerts: one line each, in groups, the most urgent first.

use crate::frame::pages;
use crate::text::{plural, short, shown, span};
use crate::url::{Query, page};
use maud::{Markup, html};
use model::Level;

/// Alerts on a page with one group, and groups on a page with several.
pub const LENGTH: usize = 100;

#[derive(Default)]
pub struct Alerts {
    /// The filters, as the address has them.
    pub query: Query,
    /// The filters as the search box shows them.
    pub search: String,
    /// What is wrong with the search.
    pub problems: Vec<String>,
    /// Alerts that pass the filters, by level from INFO.
    pub counts: [usize; 3],
    /// Those of them that are silenced, acknowledged or inhibited.
    pub handled: usize,
    /// Tags to group by.
    pub tags: Vec<String>,
    /// The number of this page from 1, and the length of the paged list.
    pub page: (usize, usize),
    pub groups: Vec<Group>,
    pub may_act: bool,
}

pub struct Group {
    pub name: String,
    /// The search term for its alerts.
    pub term: String,
    pub total: usize,
    pub shown: Vec<Alert>,
}

#[derive(Default)]
pub struct Alert {
    pub topic: String,
    pub id: String,
    /// Set if another task uses the same ID in the topic.
    pub task: Option<String>,
    /// Identifies it and its level in a form.
    pub key: String,
    pub level: Level,
    pub message: String,
    /// Nanoseconds since it left OK.
    pub lasts: i64,
    pub tags: Vec<(String, String)>,
    /// The fields that its condition reads, as they were when the level changed.
    pub values: Vec<(String, String)>,
    /// Such as `Silenced`.
    pub states: Vec<&'static str>,
    /// One of those states holds in each of its topics.
    pub is_handled: bool,
    pub has_failed_delivery: bool,
}

impl Alert {
    pub fn address(&self) -> String {
        match &self.task {
            Some(task) => page(&["alert"], &[("topic", &self.topic), ("id", &self.id), ("task", task)]),
            None => address(&self.topic, &self.id),
        }
    }
}

/// The address of an alert's page.
pub fn address(topic: &str, id: &str) -> String {
    page(&["alert"], &[("topic", topic), ("id", id)])
}

pub fn class(level: Level) -> String {
    format!("level {}", level.name().to_lowercase())
}

pub fn alerts(alerts: &Alerts) -> Markup {
    let [info, warning, critical] = alerts.counts;
    let (total, query) = (info + warning + critical, &alerts.query);
    let hides = query.get("handled") == "hide";
    html! {
        div.heading {
            h1 { "Alerts" }
            p.summary role="status" {
                @for (count, level) in [(critical, Level::Critical), (warning, Level::Warning), (info, Level::Info)] {
                    @if count > 0 { span class=(class(level)) { (count) " " (level.name().to_lowercase()) } " " }
                }
                @if alerts.handled > 0 {
                    a href=(query.with("handled", if hides { "" } else { "hide" }).on(&[])) {
                        @if hides { "Show " } @else { "Hide " } (alerts.handled) " handled"
                    }
                }
            }
        }
        (search(alerts))
        div { @for problem in &alerts.problems { p.error role="alert" { (shown(problem)) } } }
        form method="post" action="/console/alerts" {
            input type="hidden" name="back" value=(query.on(&[]));
            // Enter in a field presses the first button, which must not be that of some alert.
            button disabled hidden {}
            div.list data-keyed { @for one in &alerts.groups { (group(one, alerts)) } }
            @if alerts.may_act && !alerts.groups.is_empty() {
                div.selection {
                    span { "Selected alerts:" }
                    input name="comment" maxlength="400" aria-label="Comment" placeholder="Comment";
                    button.primary name="do" value="acknowledge" { "Acknowledge" }
                    button name="do" value="silence" { "Silence…" }
                }
            }
        }
        @if alerts.groups.is_empty() && alerts.problems.is_empty() {
            p.empty {
                @if total > 0 { "All firing alerts are handled." }
                @else if alerts.search.is_empty() { "No alerts are firing." }
                @else { "No firing alert matches this search." }
            }
        }
        (pages(query, &[], alerts.page.0, alerts.page.1, LENGTH))
    }
}

fn search(alerts: &Alerts) -> Markup {
    let by = alerts.query.get("by");
    html! {
        form.filter.search method="get" action="/console" role="search" data-mine {
            input type="search" name="q" value=(alerts.search) aria-label="Search"
                placeholder="Text, host=db1, dc=~eu.*, level=CRITICAL, task=cpu";
            label { "Group by "
                select name="by" {
                    option value="" { "rule" }
                    @for tag in &alerts.tags { option value=(shown(tag)) selected[tag == by] { (short(tag, 30)) } }
                }
            }
            input type="hidden" name="handled" value=(shown(alerts.query.get("handled")));
            button { "Search" }
        }
    }
}

fn group(group: &Group, alerts: &Alerts) -> Markup {
    let all = page(
        &[],
        &[("q", format!("{} {}", alerts.search, group.term).trim()), ("by", alerts.query.get("by"))],
    );
    html! {
        section data-key=(shown(&group.name)) {
            h2 {
                @if alerts.may_act { input.all type="checkbox" aria-label={ "Select the listed alerts of " (short(&group.name, 100)) }; }
                (short(&group.name, 100)) " " a.meta href=(all) { (plural(group.total, "alert")) }
                @if group.shown.len() < group.total { span.meta { ", " (group.shown.len()) " listed" } }
            }
            ul.alerts data-keyed { @for alert in &group.shown { (row(alert, alerts.may_act)) } }
        }
    }
}

fn row(alert: &Alert, may_act: bool) -> Markup {
    let title = short(if alert.message.is_empty() { &alert.id } else { &alert.message }, 300);
    let address = alert.address();
    html! {
        li.alert.quiet[alert.is_handled] data-key=(address) {
            @if may_act { input type="checkbox" name="alert" value=(alert.key) aria-label={ "Select " (title) }; } @else { span {} }
            span class=(class(alert.level)) { (alert.level.name()) }
            span.what {
                a href=(address) { (title) }
                span.meta { @for (key, value) in alert.tags.iter().take(6) { " " (short(key, 30)) "=" (short(value, 40)) } }
            }
            span.states {
                @for state in &alert.states { span.badge { (state) } }
                @if alert.has_failed_delivery { span.badge.error { "Delivery failed" } }
            }
            span.value { @if let Some((name, value)) = alert.values.first() { span title={ (shown(name)) " when the level changed" } { span.meta { "was " } (short(value, 20)) } } }
            span.age { (span(alert.lasts)) }
            span.act {
                @if may_act && !alert.is_handled {
                    button name="acknowledge" value=(alert.key) title="Acknowledge" aria-label={ "Ack: " (title) } { "Ack" }
                }
            }
        }
    }
}
