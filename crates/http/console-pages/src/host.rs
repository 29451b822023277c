//! Everything about one host: its alerts, the rules that watch it, its silences and its latest changes.

use crate::alerts::{Alert, class};
use crate::history::{Change, table};
use crate::rule::{self, State};
use crate::silences::Silence;
use crate::text::{moment, short, shown, span};
use crate::url::page;
use api_types::{Why, WhyAll};
use maud::{Html, html};

pub struct Host {
    pub name: String,
    /// The matcher that selects it.
    pub matcher: String,
    pub alerts: Vec<Alert>,
    pub rules: WhyAll,
    /// Those that name it, or cover one of its alerts.
    pub silences: Vec<Silence>,
    pub changes: Vec<Change>,
    pub may_silence: bool,
}

pub fn host(host: &Host) -> Html {
    html! {
        div.heading {
            h1 { (short(&host.name, 200)) }
            @if host.may_silence { p.actions { a.button href=(page(&["silences"], &[("match", &host.matcher)])) { "Silence…" } } }
        }
        section #alerts { h2 { "Alerts" } (alerts(&host.alerts)) }
        section #rules { h2 { "Rules" } (rules(host)) }
        section #silences { h2 { "Silences" } (silences(&host.silences)) }
        section {
            div.heading { h2 { "Latest changes" } p.actions { a href=(page(&["history"], &[("q", &host.matcher)])) { "History" } } }
            (table(&host.changes))
        }
    }
}

fn alerts(alerts: &[Alert]) -> Html {
    html! {
        @if alerts.is_empty() { p.meta { "No alerts are firing." } } @else {
            ul.plain { @for alert in alerts { li {
                span class=(class(alert.level)) { (alert.level.name()) } " "
                a href=(alert.address()) { (short(&alert.title(), 300)) } " "
                span.meta { "for " (span(alert.lasts)) } " "
                @for state in &alert.states { span.badge { (state) } " " }
                @if alert.has_failed_delivery { span.badge.failed { "Delivery failed" } }
            } } }
        }
    }
}

fn rules(host: &Host) -> Html {
    html! {
        @if !host.rules.rules.is_empty() {
            table.stack {
                thead { tr { th { "Task" } th { "State" } th { "Value and threshold" } th { span.hidden { "Explanation" } } } }
                tbody { @for why in &host.rules.rules { tr {
                    th scope="row" { a href=(page(&["tasks", &why.task], &[("q", &host.matcher)])) { (shown(&why.task)) } }
                    td { @if let Some(state) = state(why, &host.alerts) { (rule::state(state, None)) } }
                    td.wide.meta { (summary(why)) }
                    td { a href=(page(&["why"], &[("task", &why.task), ("q", &host.matcher)])) { "Why" span.hidden { " " (shown(&why.task)) } "?" } }
                } } }
            }
        }
        @for note in &host.rules.notes { p.meta { (short(note, 600)) } }
    }
}

/// `None` if it is unknown.
fn state(why: &Why, alerts: &[Alert]) -> Option<State> {
    let own = alerts.iter().filter(|alert| alert.source == why.task);
    if let Some(level) = own.map(|alert| alert.level).max() {
        return Some(State::Firing(level));
    }

    match why.stop.as_deref() {
        Some("pending") => Some(State::Pending),
        Some("no-points" | "filtered" | "missing-field" | "error" | "failed") => Some(State::NoData),
        Some("waiting" | "unknown") => None,
        _ => Some(State::Ok),
    }
}

/// The value and the thresholds, or else the place where the points stop.
fn summary(why: &Why) -> Html {
    let step = why.steps.iter().find(|step| step.stage == "condition" || step.stop.is_some());
    html! { @if let Some(step) = step { (crate::why::text(step)) } }
}

fn silences(silences: &[Silence]) -> Html {
    html! {
        @if silences.is_empty() { p.meta { "None are active or scheduled." } } @else {
            ul.plain { @for silence in silences { li {
                a href=(page(&["silences", &silence.id], &[])) { code { (short(&silence.matchers.join(" "), 200)) } } " "
                span.meta { (moment(silence.start)) " to " (moment(silence.end)) " " (shown(&silence.author)) } " "
                (short(&silence.comment, 200))
            } } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn a_rule_that_cannot_fire_is_not_ok() {
        let state = |stop: &str| state(&Why { stop: Some(stop.to_owned()), ..Why::default() }, &[]);

        assert_matches!(state("below-threshold"), Some(State::Ok));
        assert_matches!(state("pending"), Some(State::Pending));
        assert!(state("unknown").is_none());
        for stop in ["no-points", "missing-field", "error", "failed"] {
            assert_matches!(state(stop), Some(State::NoData), "{stop}");
        }
    }
}
