//! The routing tree, and where an alert with given labels would go.

use crate::text::{short, shown, span};
use crate::url::page;
use maud::{Html, html};
use model::units::SECOND;

pub struct Routes {
    pub root: Route,
    /// The topics whose alerts enter the tree.
    pub topics: Vec<String>,
    pub inhibitions: Vec<Inhibition>,
    pub intervals: Vec<Interval>,
    /// The labels to test, as they were typed.
    pub labels: String,
    /// `None` without labels. The error explains why they are invalid.
    pub outcome: Option<Result<Vec<Destination>, String>>,
}

pub struct Route {
    pub matchers: Vec<String>,
    pub receiver: String,
    pub settings: Settings,
    /// Later siblings are tried too.
    pub continues: bool,
    /// The tested labels end here.
    pub is_destination: bool,
    /// They end here or below.
    pub is_taken: bool,
    pub children: Vec<Route>,
}

/// Durations are in nanoseconds.
pub struct Settings {
    /// `None` groups by all labels.
    pub group_by: Option<Vec<String>>,
    pub wait: i64,
    pub interval: i64,
    pub repeat: i64,
    pub muted_in: Vec<String>,
    pub active_in: Vec<String>,
    /// Its time intervals hold notifications back at the moment.
    pub is_muted: bool,
}

/// A route in which the tested labels end.
pub struct Destination {
    pub receiver: String,
    /// Such as `slack`.
    pub integrations: Vec<String>,
    pub settings: Settings,
}

pub struct Inhibition {
    pub source: Vec<String>,
    pub target: Vec<String>,
    pub equal: Vec<String>,
    /// The tested labels match the target.
    pub applies: bool,
}

pub struct Interval {
    pub name: String,
    /// Such as `weekdays monday:friday; times 09:00–17:00`.
    pub ranges: Vec<String>,
    pub is_current: bool,
}

/// The page of a server without a routing tree.
pub fn empty() -> Html {
    html! {
        h1 { "Routes" }
        p.empty {
            "There is no routing tree, so each alert goes to the " a href="/console/receivers" { "handlers of its topic" } "."
        }
        p { "A routing tree picks receivers by label, groups alerts and repeats notifications. It has Alertmanager's format:" }
        pre { "route:\n  receiver: ops\n  routes:\n    - matchers: [team=\"db\"]\n      receiver: db\n"
              "receivers:\n  - name: ops\n    webhook_configs: [{url: 'https://example.com/ops'}]\n"
              "  - name: db\n    webhook_configs: [{url: 'https://example.com/db'}]" }
        p { "Save it as " code { "alertmanager.yml" } " and run:" }
        pre { "kapacitor routes apply alertmanager.yml" }
    }
}

pub fn routes(routes: &Routes) -> Html {
    html! {
        h1 { "Routes" }
        p.meta {
            "Alerts enter from " (codes(&routes.topics)) " and take the first route that matches on each level. "
            "Change the tree with " code { "kapacitor routes apply" } "."
        }
        form.filter.route-test method="get" action="/console/routes" {
            label { "Labels "
                input name="labels" size="40" placeholder="team=db severity=critical" value=(routes.labels)
                    spellcheck="false" autocapitalize="off";
            }
            button.primary { "Show route" }
        }
        @match &routes.outcome {
            None => {},
            Some(Err(why)) => { p.error role="alert" { (shown(why)) } },
            Some(Ok(destinations)) => { (outcome(destinations, &routes.inhibitions)) },
        }
        h2 { "Tree" }
        ul.tree { (route(&routes.root, None)) }
        @if !routes.inhibitions.is_empty() { (inhibitions(&routes.inhibitions)) }
        @if !routes.intervals.is_empty() { (intervals(&routes.intervals)) }
    }
}

fn codes(items: &[String]) -> Html {
    html! { @for (at, text) in items.iter().enumerate() { @if at > 0 { ", " } code { (short(text, 200)) } } }
}

fn receiver(name: &str) -> Html {
    html! { a href=(page(&["receivers"], &[("receiver", name)])) { (short(name, 200)) } }
}

fn outcome(destinations: &[Destination], inhibitions: &[Inhibition]) -> Html {
    html! {
        div #outcome .notice role="status" {
            @for destination in destinations {
                p {
                    "Goes to " strong { (receiver(&destination.receiver)) }
                    @if destination.integrations.is_empty() { ", which has no integrations: nobody is notified." }
                    @else { " (" (shown(&destination.integrations.join(", "))) ")." }
                }
                (settings(&destination.settings, None))
            }
            @for rule in inhibitions.iter().filter(|rule| rule.applies) {
                p {
                    "Inhibited while an alert with " (matchers(&rule.source)) " is firing"
                    @if !rule.equal.is_empty() { " and has the same " (codes(&rule.equal)) } "."
                }
            }
        }
    }
}

fn matchers(items: &[String]) -> Html {
    html! { @if items.is_empty() { "any labels" } @else { (codes(items)) } }
}

fn route(own: &Route, parent: Option<&Settings>) -> Html {
    html! {
        li.taken[own.is_taken] {
            div.route.destination[own.is_destination] {
                p {
                    @if !own.matchers.is_empty() { (codes(&own.matchers)) }
                    @else if parent.is_none() { "Default" } @else { "Any alert" }
                    " → " (receiver(&own.receiver))
                    @if own.continues { " " span.badge { "continues" } }
                    @if own.is_destination { " " strong.badge { "ends here" } }
                }
                (settings(&own.settings, parent))
            }
            @if !own.children.is_empty() {
                ul { @for child in &own.children { (route(child, Some(&own.settings))) } }
            }
        }
    }
}

/// The settings that differ from the inherited ones. Time intervals are never inherited.
fn settings(own: &Settings, parent: Option<&Settings>) -> Html {
    let mut parts = Vec::new();
    if parent.is_none_or(|parent| parent.group_by != own.group_by) {
        parts.push(match &own.group_by {
            None => "group by all labels".to_owned(),
            Some(labels) if labels.is_empty() => "one group".to_owned(),
            Some(labels) => format!("group by {}", labels.join(", ")),
        });
    }

    let durations = |settings: &Settings| {
        [("wait", settings.wait), ("group interval", settings.interval), ("repeat", settings.repeat)]
    };
    for (at, (name, nanos)) in durations(own).into_iter().enumerate() {
        if parent.is_none_or(|parent| durations(parent)[at].1 != nanos) {
            parts.push(format!("{name} {}", duration(nanos)));
        }
    }

    for (name, intervals) in [("muted during", &own.muted_in), ("active only during", &own.active_in)] {
        if !intervals.is_empty() {
            parts.push(format!("{name} {}", intervals.join(", ")));
        }
    }

    html! {
        @if !parts.is_empty() {
            p.meta { (shown(&parts.join(" · "))) @if own.is_muted { " " span.badge { "muted now" } } }
        }
    }
}

/// Unlike [`span`], it keeps the seconds of `1m30s`.
fn duration(nanos: i64) -> String {
    match nanos % (60 * SECOND) {
        rest if rest >= SECOND && rest < nanos => format!("{} {}", span(nanos - rest), span(rest)),
        _ => span(nanos),
    }
}

fn inhibitions(rules: &[Inhibition]) -> Html {
    html! {
        h2 { "Inhibition rules" }
        table.stack {
            thead { tr { th { "While firing" } th { "Mutes" } th { "With equal labels" } } }
            tbody { @for rule in rules {
                tr {
                    td.wide data-label="While firing" { (matchers(&rule.source)) }
                    td.wide data-label="Mutes" { (matchers(&rule.target)) }
                    td data-label="With equal" { (codes(&rule.equal)) }
                }
            } }
        }
    }
}

fn intervals(intervals: &[Interval]) -> Html {
    html! {
        h2 { "Time intervals" }
        table.stack {
            thead { tr { th { "Name" } th { "When" } th { "Now" } } }
            tbody { @for interval in intervals {
                tr {
                    th scope="row" { (short(&interval.name, 200)) }
                    td.wide { @for range in &interval.ranges { div { (shown(range)) } } }
                    td data-label="Now" { @if interval.is_current { "inside" } @else { "outside" } }
                }
            } }
        }
    }
}
