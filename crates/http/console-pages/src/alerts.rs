//! The list of firing alerts: one line each, in groups, the most urgent first.

use crate::chart::POINT_COUNT;
use crate::frame::pages;
use crate::text::{plural, short, shown, span};
use crate::url::{Query, page};
use maud::{Html, html};
use model::Level;

/// Alerts on a page with one group, and groups on a page with several.
pub const LENGTH: usize = 100;

/// Labels in a row, and in the heading of a group.
const LABELS_MAX: usize = 5;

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
    /// Its alerts by level, from INFO.
    pub counts: [usize; 3],
    /// The tags that all of them have, if there are several.
    pub shared: Vec<(String, String)>,
    pub shown: Vec<Alert>,
}

#[derive(Default)]
pub struct Alert {
    pub topic: String,
    pub id: String,
    /// Empty if no task raised it.
    pub source: String,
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
    /// Its message, without the level if that follows its ID as in the default message.
    pub(crate) fn title(&self) -> String {
        let rest = self.message.strip_prefix(&format!("{} is {}", self.id, self.level.name()));
        match rest {
            Some(rest) => format!("{}{rest}", self.id),
            None if self.message.is_empty() => self.id.clone(),
            None => self.message.clone(),
        }
    }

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

/// The address of the list of a task's alerts.
pub fn of_task(task: &str) -> String {
    page(&[], &[("q", &format!("task={task:?}"))])
}

pub fn class(level: Level) -> String {
    format!("level {}", level.name().to_lowercase())
}

pub fn alerts(alerts: &Alerts) -> Html {
    let total = alerts.counts.iter().sum::<usize>();
    let query = &alerts.query;
    let hides = query.get("handled") == "hide";
    html! {
        div.heading {
            h1 { "Alerts" }
            p.summary role="status" {
                (counts(alerts.counts))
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
            div.list data-keyed { @for entry in &alerts.groups { (group(entry, alerts)) } }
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
        p.actions.more { a href="/console/why" { "Why did an alert not fire?" } }
    }
}

fn search(alerts: &Alerts) -> Html {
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

pub(crate) fn counts([info, warning, critical]: [usize; 3]) -> Html {
    html! {
        @for (count, level) in [(critical, Level::Critical), (warning, Level::Warning), (info, Level::Info)] {
            @if count > 0 { span class=(class(level)) { (count) " " (level.name().to_lowercase()) } " " }
        }
    }
}

/// The list with one more search term. `query` has the other filters.
fn narrowed(query: &Query, search: &str, term: &str) -> String {
    let search = if search.contains(term) { search.to_owned() } else { format!("{search} {term}") };
    page(&[], &[("q", search.trim()), ("by", query.get("by")), ("handled", query.get("handled"))])
}

/// A tag that filters the list on a click.
pub(crate) fn label((key, value): &(String, String), query: &Query, search: &str) -> Html {
    let term =
        format!("tag:{key}=\"{}\"", value.replace('\\', r"\\").replace('"', "\\\"").replace('\n', r"\n"));
    html! { a.chip href=(narrowed(query, search, &term)) { (short(key, 30)) "=" (short(value, 60)) } }
}

fn group(group: &Group, alerts: &Alerts) -> Html {
    let total = group.counts.iter().sum::<usize>();
    let name = short(&group.name, 100);
    let shared = group.shared.iter().filter(|(key, _)| key != alerts.query.get("by"));
    html! {
        section data-key=(shown(&group.name)) {
            details open data-collapsible {
                summary { h2 { (name) } " " @if total > 1 { (counts(group.counts)) } }
                @if alerts.may_act {
                    label.pick { input.all type="checkbox" aria-label={ "Select the listed alerts of " (name) }; }
                }
                p.shared { @for tag in shared.take(LABELS_MAX) { (label(tag, &alerts.query, &alerts.search)) " " } }
                ul.alerts data-keyed { @for alert in &group.shown { (row(alert, group, alerts)) } }
                @if group.shown.len() < total {
                    p.more { a href=(narrowed(&alerts.query, &alerts.search, &group.term)) { (plural(total, "alert")) }
                        span.meta { ", " (group.shown.len()) " listed" } }
                }
            }
        }
    }
}

/// Whether `text` contains `name`, other than as part of a longer name.
fn mentions(text: &str, name: &str) -> bool {
    let is_part =
        |char: Option<char>| char.is_some_and(|char| char.is_alphanumeric() || "-_/".contains(char));
    text.match_indices(name).any(|(at, _)| {
        !is_part(text[..at].chars().next_back()) && !is_part(text[at + name.len()..].chars().next())
    })
}

/// Whether `text` contains the first number of `value`, perhaps rounded.
fn has_number(text: &str, value: &str) -> bool {
    let numbers = |text: &str| -> Vec<f64> {
        let words = text.split(|char: char| !char.is_alphanumeric() && !".-".contains(char));
        words.filter_map(|word| word.trim_end_matches('.').parse().ok()).collect()
    };
    let Some(value) = numbers(value).first().copied() else { return false };
    numbers(text).iter().any(|number| (number - value).abs() <= (value.abs() / 100.0).max(0.5))
}

fn row(alert: &Alert, group: &Group, alerts: &Alerts) -> Html {
    let title = alert.title();
    let address = alert.address();
    let is_new = |tag: &&(String, String)| {
        !group.shared.contains(tag) && tag.0 != alerts.query.get("by") && !mentions(&title, &tag.1)
    };
    let value =
        alert.values.first().filter(|(name, value)| name != POINT_COUNT && !has_number(&title, value));
    let text = short(&title, 300);

    html! {
        li.alert.quiet[alert.is_handled] data-level=(alert.level.name()) data-key=(address) {
            @if alerts.may_act {
                label.pick { input type="checkbox" name="alert" value=(alert.key) aria-label={ "Select " (text) }; }
            } @else { span {} }
            span class=(class(alert.level)) { (alert.level.name()) }
            span.what {
                a.title href=(address) { (text) }
                @for tag in alert.tags.iter().filter(is_new).take(LABELS_MAX) { " " (label(tag, &alerts.query, &alerts.search)) }
            }
            span.states {
                @for state in &alert.states { span.badge { (state) } }
                @if alert.has_failed_delivery { span.badge.failed { "Delivery failed" } }
            }
            span.value { @if let Some((name, value)) = value { span title={ (shown(name)) " when the level changed" } { span.meta { "was " } (short(value, 20)) } } }
            span.age { (span(alert.lasts)) }
            span.act {
                @if alerts.may_act && !alert.is_handled {
                    button name="acknowledge" value=(alert.key) title="Acknowledge" aria-label={ "Ack: " (text) } { "Ack" }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_does_not_repeat_its_message() {
        let message = "/var on db1 is 97 % full (critical at 95 %)";
        assert_eq!(
            ["db1", "/var", "db", "/"].map(|name| mentions(message, name)),
            [true, true, false, false]
        );
        assert_eq!(["97.3%", "1", "80"].map(|value| has_number(message, value)), [true, false, false]);

        let alert = Alert {
            id: "cpu".into(),
            message: "cpu is CRITICAL: 4".into(),
            level: Level::Critical,
            ..Alert::default()
        };
        assert_eq!(alert.title(), "cpu: 4");
    }
}
