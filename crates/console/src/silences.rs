//! Silences: for a time, handlers are not told of the alerts that match.

use crate::text::{moment, plural, short, shown};
use crate::url::Query;
use maud::{Markup, html};
use model::Time;

pub struct Silence {
    pub id: String,
    /// `active`, `pending` or `expired`.
    pub state: &'static str,
    pub matchers: Vec<String>,
    pub start: Time,
    pub end: Time,
    pub author: String,
    pub comment: String,
}

pub struct Silences {
    pub all: Vec<Silence>,
    /// The fields `match`, `duration` and `comment` of a silence that the reader is about to make.
    pub wanted: Query,
    /// Alerts that it matches now.
    pub matching: Option<usize>,
    /// Why it was not made.
    pub refused: Option<String>,
    /// Alerts that a silence matches which was just made.
    pub made: Option<usize>,
    pub may_change: bool,
}

const DURATIONS: [(&str, &str); 6] = [
    ("30m", "30 minutes"),
    ("2h", "2 hours"),
    ("8h", "8 hours"),
    ("1d", "1 day"),
    ("3d", "3 days"),
    ("1w", "1 week"),
];

pub fn silences(silences: &Silences) -> Markup {
    html! {
        h1 { "Silences" }
        @match silences.made {
            Some(0) => { p.notice role="status" { "Saved. The silence matches no alerts now." } },
            Some(count) => { p.notice role="status" { "Saved. The silence matches " (plural(count, "alert")) " now." } },
            None => {},
        }
        @if silences.may_change { (new(silences)) }
        @if silences.all.is_empty() { p { "There are no silences." } } @else {
            div.scroll role="region" aria-label="Silences" tabindex="0" {
                table.stack {
                    thead { tr { th { "Alerts" } th { "State" } th { "From" } th { "Until" } th { "By" } th { "Comment" } th {} } }
                    tbody { @for silence in &silences.all { (row(silence, silences.may_change)) } }
                }
            }
        }
    }
}

fn new(silences: &Silences) -> Markup {
    let wanted = &silences.wanted;
    let matchers = wanted.all("match").collect::<Vec<_>>().join("\n");
    let duration = Some(wanted.get("duration")).filter(|duration| !duration.is_empty()).unwrap_or("2h");
    html! {
        form.box method="post" action="/console/silence" data-mine {
            h2 { "Silence alerts" }
            p { "Handlers are not notified of alerts that match all lines. Enter " code { "host=db1" } ", " code { "topic=disk" }
                ", " code { "level=WARNING" } " or " code { "host=~db.*" } ", one per line." }
            label { "Alerts"
                textarea name="match" rows=(matchers.lines().count().max(2)) required { "\n" (matchers) }
            }
            @if let Some(why) = &silences.refused { p.error role="alert" { (shown(why)) } }
            @if let Some(count) = silences.matching {
                p.meta { "Currently matches " (plural(count, "alert")) "." }
            }
            label { "For "
                select name="duration" {
                    @for (value, name) in DURATIONS { option value=(value) selected[value == duration] { (name) } }
                }
            }
            label { "Comment " input name="comment" size="40" maxlength="500" value=(wanted.get("comment")); }
            button { "Silence" }
        }
    }
}

fn row(silence: &Silence, may_change: bool) -> Markup {
    html! {
        tr.quiet[silence.state == "expired"] {
            td.wide { @for matcher in &silence.matchers { code { (short(matcher, 200)) } " " } }
            td { (silence.state) }
            td data-label="From" { (moment(silence.start)) }
            td data-label="Until" { (moment(silence.end)) }
            td data-label="By" { (shown(&silence.author)) }
            td { (short(&silence.comment, 300)) }
            td {
                @if may_change && silence.state != "expired" {
                    form method="post" action="/console/end-silence" {
                        input type="hidden" name="id" value=(silence.id);
                        button aria-label={ "End the silence " (shown(&silence.id)) } { "End" }
                    }
                }
            }
        }
    }
}
