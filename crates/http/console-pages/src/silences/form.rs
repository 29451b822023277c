//! The form of a silence. While the user types, `assets/silence.js` replaces the elements that have `data-preview`.

use crate::alerts::class;
use crate::text::{plural, short, shown};
use crate::url::{Query, page};
use maud::{Html, html};
use model::Level;

/// Offered as buttons.
const DURATIONS: [&str; 6] = ["30m", "2h", "8h", "1d", "3d", "1w"];

const REPETITIONS: [(&str, &str); 4] =
    [("", "Never"), ("1d", "Daily"), ("1w", "Weekly"), ("2w", "Every 2 weeks")];

pub struct Form {
    /// `None` for a new silence.
    pub id: Option<String>,
    /// `match` with one matcher per line, `start`, `duration`, `end`, `every`, `until`, `zone`, `author`, `comment` and
    /// `version`. Without a zone, the times are in UTC until the browser converts them to its own zone.
    pub fields: Query,
    pub preview: Preview,
    /// Why the submitted form was not saved.
    pub refused: Option<String>,
    /// The server has no users, so it does not know the author.
    pub asks_author: bool,
    pub may_change: bool,
}

pub struct Preview {
    /// `None` without matchers. The error explains what is wrong with them.
    pub matches: Option<Result<Matches, String>>,
    /// Sent back with the form, so that the server knows which preview the user had.
    pub seen: String,
}

pub struct Matches {
    pub count: usize,
    pub first: Vec<MatchedAlert>,
    /// Matchers that are valid, but probably not what was meant.
    pub warnings: Vec<String>,
}

pub struct MatchedAlert {
    pub topic: String,
    pub id: String,
    pub level: Level,
}

pub(super) fn form(form: &Form) -> Html {
    let field = |name: &str| form.fields.get(name);
    let action = form.id.as_ref().map_or_else(|| page(&["silences"], &[]), |id| page(&["silences", id], &[]));
    let is_scheduled = ["start", "end", "every"].iter().any(|name| !field(name).is_empty());
    let count = form.preview.matches.as_ref().and_then(|matches| Some(matches.as_ref().ok()?.count));

    html! {
        div.silence-editor {
            form #silence .box.fields method="post" action=(action) data-mine {
                @if let Some(why) = &form.refused { p.error role="alert" { (shown(why)) } }
                label { "Matchers"
                    textarea name="match" rows=(field("match").lines().count().clamp(2, 20)) required
                        spellcheck="false" autocapitalize="off" aria-describedby="matcher-help" { "\n" (field("match")) }
                }
                p #matcher-help .meta {
                    "One per line; all must match. For example " code { "host=db1" } ", " code { "host=~db.*" } ", "
                    code { "topic=disk" } " or " code { "level!=CRITICAL" } "."
                }
                (status(&form.preview))
                div.inline {
                    label { "Duration" input name="duration" size="7" value=(field("duration")) autocapitalize="off"; }
                    div.durations role="group" aria-label="Common durations" hidden {
                        @for duration in DURATIONS { button type="button" value=(duration) { (duration) } }
                    }
                }
                details open[is_scheduled || form.refused.is_some()] {
                    summary { "Schedule and repeat" }
                    (schedule(&form.fields))
                }
                label { "Comment" input name="comment" maxlength="2000" value=(field("comment")); }
                @if form.asks_author { label { "Your name" input name="author" maxlength="200" value=(field("author")); } }
                input type="hidden" name="version" value=(field("version"));
                button.primary {
                    @if form.id.is_some() { "Save and silence" } @else { "Silence" }
                    span #preview-count data-preview { @if let Some(count) = count { " " (plural(count, "alert")) } }
                }
            }
            (alerts(&form.preview))
        }
    }
}

fn schedule(fields: &Query) -> Html {
    let time = |label: &str, name: &str| {
        html! { label { (label) input type="datetime-local" name=(name) value=(fields.get(name)); } }
    };
    let every = fields.get("every");

    html! {
        div.inline { (time("Start (empty for now)", "start")) (time("End (instead of a duration)", "end")) }
        div.inline {
            label { "Repeat"
                select name="every" {
                    @for (value, name) in REPETITIONS { option value=(value) selected[value == every] { (name) } }
                    @if REPETITIONS.iter().all(|(value, _)| *value != every) {
                        option value=(every) selected { "Every " (shown(every)) }
                    }
                }
            }
            (time("Stop repeating (optional)", "until"))
        }
        label { "Time zone"
            input name="zone" size="24" list="zones" placeholder="UTC" value=(fields.get("zone")) autocapitalize="off";
        }
        datalist #zones {}
        p.meta { "The duration counts from the start. Repetitions keep their local time when daylight saving time changes." }
    }
}

/// What the matchers match, or what is wrong with them.
pub(super) fn status(preview: &Preview) -> Html {
    html! {
        div #preview-status data-preview role="status" {
            input type="hidden" name="seen" value=(preview.seen);
            @match &preview.matches {
                None => { p.meta { "Enter a matcher to see the alerts that it matches." } },
                Some(Err(why)) => { p.error { (shown(why)) } },
                Some(Ok(matches)) => {
                    p { strong {
                        "Currently matches "
                        @if matches.count == 0 { "no alerts" } @else { (plural(matches.count, "alert")) }
                        "."
                    } }
                    @for warning in &matches.warnings { p.caution { (shown(warning)) } }
                },
            }
        }
    }
}

pub(super) fn alerts(preview: &Preview) -> Html {
    html! {
        div #preview-alerts data-preview {
            @if let Some(Ok(matches)) = &preview.matches {
                @if matches.count > 0 {
                    h2 { "Matching alerts" }
                    ul.plain { @for alert in &matches.first {
                        li {
                            span class=(class(alert.level)) { (alert.level.name()) } " "
                            a href=(page(&["alert"], &[("topic", &alert.topic), ("id", &alert.id)])) { (short(&alert.id, 200)) }
                        }
                    } }
                    @if matches.count > matches.first.len() { p.meta { "and " (matches.count - matches.first.len()) " more" } }
                }
            }
        }
    }
}
