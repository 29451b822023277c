//! The list of silences, and the page of one.

mod form;

pub use form::{Form, MatchedAlert, Matches, Preview};

use crate::frame::pages;
use crate::text::{moment, plural, short, shown};
use crate::url::{Query, page, with_query};
use maud::{Html, html};
use model::Time;

pub const LENGTH: usize = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    Active,
    Scheduled,
    Expired,
}

pub struct Silence {
    pub id: String,
    pub state: State,
    pub matchers: Vec<String>,
    /// Of a repeating silence, the current or next window.
    pub start: Time,
    pub end: Time,
    pub repeat: Option<Repeat>,
    pub author: String,
    pub comment: String,
}

pub struct Repeat {
    /// Such as `1w`.
    pub every: String,
    pub zone: String,
    pub until: Option<Time>,
}

pub struct Silences {
    pub query: Query,
    /// Active, scheduled and expired ones.
    pub counts: [usize; 3],
    pub page: usize,
    pub shown: Vec<Silence>,
    pub may_change: bool,
}

pub fn silences(silences: &Silences) -> Html {
    let [active, scheduled, expired] = silences.counts;
    html! {
        div.heading {
            h1 { "Silences" }
            @if silences.may_change {
                form method="get" action="/console/silences" { button.primary name="new" value="yes" { "New silence" } }
            }
        }
        @if !silences.query.get("ended").is_empty() {
            p.notice role="status" { "The silence has ended. Receivers are notified of the alerts that are still firing." }
        }
        @if active + scheduled + expired == 0 {
            p.empty { "There are no silences. A silence mutes notifications for matching alerts, now or in a maintenance window." }
        } @else {
            p.summary { (active) " active, " (scheduled) " scheduled, " (expired) " expired" }
            div.scroll role="region" aria-label="Silences" tabindex="0" {
                table.stack.silences {
                    thead { tr {
                        th { "Matchers" } th { "State" } th { "From" } th { "Until" } th { "By" } th { "Comment" }
                        th { span.hidden { "Actions" } }
                    } }
                    tbody { @for silence in &silences.shown { (row(silence, silences.may_change)) } }
                }
            }
            (pages(&Query::default(), &["silences"], silences.page, active + scheduled + expired, LENGTH))
        }
    }
}

fn row(silence: &Silence, may_change: bool) -> Html {
    html! {
        tr.quiet[silence.state == State::Expired] {
            th scope="row" {
                a href=(page(&["silences", &silence.id], &[])) {
                    @for matcher in &silence.matchers { code { (short(matcher, 120)) } " " }
                }
            }
            td { (state(silence.state)) @if let Some(repeat) = &silence.repeat { " " span.meta { (repetition(repeat)) } } }
            td data-label="From" { (moment(silence.start)) }
            td data-label="Until" { (moment(silence.end)) }
            td data-label="By" { (shown(&silence.author)) }
            td.wide { (short(&silence.comment, 200)) }
            td { @if may_change { (action(silence)) } }
        }
    }
}

fn state(state: State) -> Html {
    match state {
        State::Active => html! { span.state.running { "active" } },
        State::Scheduled => html! { span.state { "scheduled" } },
        State::Expired => html! { span.state.disabled { "expired" } },
    }
}

fn repetition(repeat: &Repeat) -> String {
    let every = match repeat.every.as_str() {
        "1d" => "daily".to_owned(),
        "1w" => "weekly".to_owned(),
        other => format!("every {other}"),
    };
    format!("{every}, {}", shown(&repeat.zone))
}

/// Ends a silence, or offers a new one like an expired one.
fn action(silence: &Silence) -> Html {
    let matchers = silence.matchers.iter().map(|matcher| ("match", matcher.as_str()));
    let again: Vec<(&str, &str)> = matchers.chain([("comment", silence.comment.as_str())]).collect();
    html! {
        @if silence.state == State::Expired {
            a href=(with_query(page(&["silences"], &[]), &again)) { "Silence again" }
        } @else {
            form method="post" action="/console/end-silence" {
                input type="hidden" name="id" value=(silence.id);
                button aria-label={ "End the silence " (short(&silence.matchers.join(" "), 120)) } { "End" }
            }
        }
    }
}

/// The page of a new silence.
pub fn new(form: &Form) -> Html {
    html! {
        p.meta { a href="/console/silences" { "Silences" } }
        h1 { "New silence" }
        @if form.may_change { (form::form(form)) } @else {
            p.error role="alert" { "Your user may not silence alerts." }
        }
    }
}

/// The page of one silence, with the form that edits it.
pub fn silence(silence: &Silence, form: &Form, is_saved: bool) -> Html {
    html! {
        p.meta { a href="/console/silences" { "Silences" } }
        div.heading {
            h1 { "Silence " (shown(&silence.id)) " " (state(silence.state)) }
            @if form.may_change { (action(silence)) }
        }
        @if is_saved {
            @if let Some(Ok(matches)) = &form.preview.matches {
                p.notice role="status" {
                    "Saved. The silence matches "
                    @if matches.count == 0 { "no alerts" } @else { (plural(matches.count, "alert")) }
                    " now."
                }
            }
        }
        dl.properties {
            dt { "Matchers" } dd { @for matcher in &silence.matchers { code { (shown(matcher)) } " " } }
            dt { @if silence.state == State::Scheduled && silence.repeat.is_some() { "Next window" } @else { "Period" } }
            dd { (moment(silence.start)) " to " (moment(silence.end)) }
            @if let Some(repeat) = &silence.repeat {
                dt { "Repeats" } dd { (repetition(repeat)) @if let Some(until) = repeat.until { ", until " (moment(until)) } }
            }
            @if !silence.author.is_empty() { dt { "By" } dd { (shown(&silence.author)) } }
            @if !silence.comment.is_empty() { dt { "Comment" } dd { (shown(&silence.comment)) } }
        }
        @if form.may_change && silence.state != State::Expired {
            h2 { "Edit" }
            (form::form(form))
        } @else {
            (form::status(&form.preview))
            (form::alerts(&form.preview))
        }
    }
}
