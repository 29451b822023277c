//! A group of Prometheus rules, and one of its rules with a chart.

use crate::chart::figure;
use crate::task::switches;
use crate::tasks::{State, state};
use crate::text::{count, moment, plural, short, shown, span};
use crate::url::page;
use chart::Chart;
use maud::{Html, html};
use model::{Level, Time};

/// The alerts that the page of a rule lists.
const ALERTS_MAX: usize = 200;

pub struct RuleGroup {
    /// That of its task.
    pub id: String,
    pub name: String,
    pub file: String,
    pub state: State,
    /// What keeps it from running or notifying. Empty if nothing does.
    pub problem: String,
    pub is_shadow: bool,
    /// In nanoseconds.
    pub interval: i64,
    pub evaluated_at: Option<Time>,
    pub rules: Vec<Rule>,
    pub may_change: bool,
}

pub struct Rule {
    pub name: String,
    pub is_alerting: bool,
    pub expr: String,
    /// `for` and `keep_firing_for`, in nanoseconds.
    pub pending_period: i64,
    pub keep_firing_for: i64,
    pub labels: Vec<(String, String)>,
    pub annotations: Vec<(String, String)>,
    pub health: Health,
    /// Firing ones first.
    pub alerts: Vec<RuleAlert>,
}

pub enum Health {
    Unknown,
    Ok,
    /// Doubt holds some of its alerts. The text says why.
    Holding(String),
    Failing(String),
}

pub struct RuleAlert {
    /// The labels that the rule does not set.
    pub labels: String,
    /// `None` while it is pending.
    pub level: Option<Level>,
    pub active_at: Time,
    pub value: f64,
    /// The URL of its page.
    pub address: String,
}

pub fn group(group: &RuleGroup) -> Html {
    html! {
        p.path { a href="/console/tasks" { "Tasks" } }
        h1 { (shown(&group.name)) " " (state(group.state)) }
        div { @if !group.problem.is_empty() { p.error role="alert" { (short(&group.problem, 600)) } } }
        p.meta {
            "Prometheus rule group of the file " (shown(&group.file)) " · every " (span(group.interval))
            @if let Some(time) = group.evaluated_at { " · evaluated " (moment(time)) }
            @if group.is_shadow { " · in shadow mode, so it neither notifies nor writes" }
        }
        div.actions { @if group.may_change { (switches(&group.id, group.state)) } }
        ul.rule-group { @for (number, rule) in (1usize..).zip(&group.rules) { li {
            h2 { a href=(page(&["tasks", &group.id, &number.to_string()], &[])) { (shown(&rule.name)) } " " (badges(rule)) }
            (definition(rule))
        } } }
    }
}

/// `chart` has the reason if there is none.
pub fn rule(group: &RuleGroup, rule: &Rule, chart: &Result<Chart, String>) -> Html {
    let why = page(&["why"], &[("task", &group.id), ("q", &format!("alertname={}", rule.name))]);
    html! {
        p.path { a href="/console/tasks" { "Tasks" } " / " a href=(page(&["tasks", &group.id], &[])) { (shown(&group.name)) } }
        h1 { (shown(&rule.name)) " " (badges(rule)) }
        (definition(rule))
        @if rule.is_alerting { p.actions { a href=(why) { "Why did it not fire?" } } }
        section {
            @match chart {
                Ok(chart) => (figure(chart)),
                Err(why) => p.meta { (short(why, 600)) },
            }
        }
        @if !rule.alerts.is_empty() { section { h2 { "Alerts" } (alerts(&rule.alerts)) } }
        @if !rule.annotations.is_empty() {
            section {
                h2 { "Annotations" }
                @for (name, text) in &rule.annotations { p { b { (shown(name)) } br; code { (short(text, 2000)) } } }
            }
        }
    }
}

fn badges(rule: &Rule) -> Html {
    let firing = rule.alerts.iter().filter(|alert| alert.level.is_some()).count();
    let pending = rule.alerts.len() - firing;
    html! {
        @if let Some(level) = rule.alerts.iter().filter_map(|alert| alert.level).max() {
            span class=(crate::alerts::class(level)) { (count(firing as u64)) " firing" } " "
        }
        @if pending > 0 { span.badge { (count(pending as u64)) " pending" } " " }
        @match rule.health {
            Health::Failing(_) => span.badge.failed { "Failing" },
            Health::Unknown => span.badge { "Not evaluated" },
            Health::Holding(_) => span.badge { "In doubt" },
            Health::Ok if rule.alerts.is_empty() => span.badge { "OK" },
            Health::Ok => {},
        }
    }
}

fn definition(rule: &Rule) -> Html {
    html! {
        div { @if let Health::Failing(why) = &rule.health { p.error { (short(why, 600)) } } }
        div { @if let Health::Holding(notice) = &rule.health { p { (short(notice, 600)) "." } } }
        pre { @for line in rule.expr.trim().lines() { (short(line, 2000)) "\n" } }
        p.meta {
            @if rule.is_alerting { "Alerting rule" } @else { "Recording rule" }
            @if rule.pending_period > 0 { " · for " (span(rule.pending_period)) }
            @if rule.keep_firing_for > 0 { " · keeps firing for " (span(rule.keep_firing_for)) }
            @for (name, value) in &rule.labels { " " span.chip { (shown(name)) "=" (short(value, 200)) } }
        }
    }
}

fn alerts(alerts: &[RuleAlert]) -> Html {
    html! {
        table.stack {
            thead { tr { th { "Labels" } th { "State" } th.number { "Value" } th { "Active since" } } }
            tbody { @for alert in alerts.iter().take(ALERTS_MAX) { tr {
                @match alert.level {
                    Some(level) => {
                        th scope="row" { a href=(alert.address) { (short(&alert.labels, 300)) } }
                        td { span class=(crate::alerts::class(level)) { (level.name()) } }
                    }
                    None => {
                        th scope="row" { (short(&alert.labels, 300)) }
                        td { span.badge { "Pending" } }
                    }
                }
                td.number { (crate::text::value(&model::Value::Float(alert.value))) }
                td { (moment(alert.active_at)) }
            } } }
        }
        @if alerts.len() > ALERTS_MAX { p.meta { "And " (plural(alerts.len() - ALERTS_MAX, "more alert")) "." } }
    }
}
