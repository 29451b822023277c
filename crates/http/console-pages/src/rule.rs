//! The groups of a task's alerts, each with its value, thresholds and state.

use crate::alerts::{address, class};
use crate::text::{moment, plural, short, shown, span};
use crate::url::{Query, page};
use maud::{Html, html};
use model::{Level, Time};

pub const LENGTH: usize = 50;

#[derive(Default)]
pub struct Groups {
    /// `q` has matchers.
    pub query: Query,
    /// Why groups may be missing.
    pub problems: Vec<String>,
    /// Of all groups that match, the worst first.
    pub counts: Vec<(State, usize)>,
    pub shown: Vec<Group>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    Firing(Level),
    Pending,
    NoData,
    Ok,
}

pub struct Group {
    pub tags: Vec<(String, String)>,
    /// Matchers that select it.
    pub search: String,
    /// What its alert compares.
    pub title: String,
    pub unit: chart::Unit,
    /// Infinite for a forecast that never reaches its threshold.
    pub value: Option<f64>,
    pub thresholds: Vec<(Level, f64)>,
    pub state: State,
    /// Nanoseconds for which it has been pending, and the pending period.
    pub pending: Option<(i64, i64)>,
    /// Its last point, if the next one is overdue.
    pub silent_since: Option<Time>,
    /// The topic and the ID of its firing alert.
    pub alert: Option<(String, String)>,
    /// Why receivers are not notified of that.
    pub hold: Option<String>,
}

pub(crate) fn state(state: State, count: Option<usize>) -> Html {
    let (class, name) = match state {
        State::Firing(level) => (class(level), level.name()),
        State::Pending => ("level pending".to_owned(), "PENDING"),
        State::NoData => ("level silent".to_owned(), "NO DATA"),
        State::Ok => (class(Level::Ok), "OK"),
    };
    html! { span class=(class) { @if let Some(count) = count { (count) " " (name.to_lowercase()) } @else { (name) } } }
}

pub fn groups(task: &str, groups: &Groups) -> Html {
    let total = groups.counts.iter().map(|(_, count)| count).sum::<usize>();
    let search = groups.query.get("q");
    let has_titles = groups.shown.array_windows().any(|[before, after]| before.title != after.title);
    html! {
        div.heading {
            h2 { "Groups" }
            p.summary role="status" { @for (group_state, count) in &groups.counts { (state(*group_state, Some(*count))) " " } }
        }
        form.filter.search method="get" role="search" data-mine {
            input type="search" name="q" value=(search) aria-label="Tags" placeholder="host=db1, dc=~eu.*";
            button { "Filter" }
            a href=(page(&["why"], &[("task", task), ("q", search)])) { "Why did it not fire?" }
        }
        div { @for problem in &groups.problems { p.caution { (shown(problem)) } } }
        @if groups.shown.is_empty() {
            p.empty { @if search.is_empty() { "No points have reached the alert yet." } @else { "No group matches these tags." } }
        } @else {
            div.scroll.groups role="region" aria-label="Groups" tabindex="0" {
                table.stack {
                    thead { tr {
                        th { "Group" } th { "State" } th.number { "Value" } th { "Threshold" } th { span.hidden { "Explanation" } }
                    } }
                    tbody { @for group in &groups.shown { (row(task, group, has_titles)) } }
                }
            }
        }
        @if total > groups.shown.len() { p.meta { "These are the worst of " (plural(total, "group")) ". Filter to see others." } }
    }
}

fn row(task: &str, group: &Group, has_title: bool) -> Html {
    let number = |value: f64| chart::number(value, group.unit);
    let tags: Vec<String> = group.tags.iter().map(|(name, value)| format!("{name}={value}")).collect();
    let name =
        if tags.is_empty() { "All series".to_owned() } else { short(&tags.join(" "), 200).into_owned() };

    html! {
        tr {
            th scope="row" {
                @match &group.alert { Some((topic, id)) => a href=(address(topic, id)) { (name) }, None => (name), }
                @if has_title { " " span.meta { (short(crate::chart::title(&group.title), 60)) } }
            }
            td {
                (state(group.state, None))
                @if let Some(hold) = &group.hold { " " span.badge { "Held" } " " span.meta { (short(hold, 100)) } }
                @if let Some((held, needed)) = group.pending { " " span.meta { (span(held)) " of " (span(needed)) } }
                @if let Some(since) = group.silent_since { " " span.meta { "no value since " (moment(since)) } }
            }
            td.number data-label="Value" { @if let Some(value) = group.value { b { @if value == f64::INFINITY { "never" } @else { (number(value)) } } } }
            td {
                @for (at, (level, value)) in group.thresholds.iter().enumerate() {
                    @if at > 0 { " " } span.meta { (level.name().to_lowercase()) " " } (number(*value))
                }
                @if !group.thresholds.is_empty() {
                    " " a href=(crate::threshold::address(task, &group.search)) { "Change" span.hidden { " the threshold of " (name) } }
                }
            }
            td { a href=(page(&["why"], &[("task", task), ("q", &group.search)])) { "Why" span.hidden { " " (name) } "?" } }
        }
    }
}
