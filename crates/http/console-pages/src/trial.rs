//! Trying a script in its editor: the choice of the data, and how the alerts of the changed script differ from those of the
//! saved one. A new script is compared with none.

pub mod plots;

use crate::alerts::class;
use crate::text::{plural, short, shown, span};
use jiff::tz::TimeZone;
use maud::{Html, html};
use std::collections::BTreeMap;
use std::time::Duration;
use timeline::{AlertComparison, Difference, Episode, Plot, date_and_time, drawing};

/// The id of the form with the script. The choice of groups in a trial's result belongs to it.
pub const FORM: &str = "editing";

/// Data that can be chosen.
const CHOICES_MAX: usize = 50;

/// Rows of the table.
const ROWS_MAX: usize = 200;

const PENDING_NAMED_MAX: usize = 10;

/// Data that a script can be tried over.
pub struct Choice {
    pub value: String,
    pub name: String,
}

pub struct TrialResult {
    /// Name of the data.
    pub data: String,
    /// Or why there is no comparison.
    pub outcome: Result<Comparison, String>,
}

pub struct Comparison {
    /// There is no saved script.
    pub is_new: bool,
    pub is_without_data: bool,
    /// The time that a script needs to fire, if the data is shorter.
    pub needs: Option<Duration>,
    /// The number of alerts with each difference.
    pub counts: BTreeMap<Difference, usize>,
    /// There may be more.
    pub alerts: Vec<AlertComparison>,
    /// A remark on the data.
    pub remark: String,
    /// The times of the timeline and the table are in this zone.
    pub zone: TimeZone,
    /// The values that the changed script's alerts compared.
    pub plots: Vec<Plot>,
    /// The groups that the reader wants charted.
    pub groups: Vec<String>,
}

/// The controls, for the form with the script. `action` is the address of the form, `last` the last trial.
pub fn controls(choices: &[Choice], last: Option<&TrialResult>, action: &str) -> Html {
    let is_chosen = |choice: &Choice| last.is_some_and(|last| last.data == choice.name);
    html! {
        @if !choices.is_empty() {
            p.actions {
                label { "Over " select name="data" form=(FORM) {
                    @for choice in choices.iter().take(CHOICES_MAX) {
                        option value=(choice.value) selected[is_chosen(choice)] { (shown(&choice.name)) }
                    }
                } }
                // `assets/console.js` fills in the browser's time zone.
                input type="hidden" form=(FORM) name="zone" value="UTC";
                button form=(FORM) name="do" value="try" formnovalidate formaction={ (action) "#tried" } { "Try" }
                span.meta { "Preview which alerts would fire and resolve. Nothing is saved, and no notifications are sent." }
            }
        }
    }
}

pub fn tried(tried: &TrialResult) -> Html {
    let heading = match &tried.outcome {
        Ok(Comparison { is_without_data: true, .. }) => "There was no data".to_owned(),
        Ok(comparison) if comparison.counts.is_empty() && pending_count(comparison) > 0 => {
            format!("No alert yet, but {} pending", plural(pending_count(comparison), "group"))
        }
        Ok(Comparison { is_new: true, counts, .. }) => match counts.values().sum::<usize>() {
            0 => "The script does not alert".to_owned(),
            count => plural(count, "alert"),
        },
        Ok(comparison) => sentence(&comparison.counts),
        Err(_) => "Not tried".to_owned(),
    };

    html! {
        h2 tabindex="-1" { (heading) }
        @match &tried.outcome {
            Err(why) => p.error role="alert" { (shown(why)) },
            Ok(comparison) => (compared(&tried.data, comparison)),
        }
    }
}

fn compared(data: &str, comparison: &Comparison) -> Html {
    let Comparison { alerts, remark, zone, is_new, .. } = comparison;
    let names = if *is_new { ["", "the script"] } else { ["the saved script", "the changed script"] };
    let differ = || alerts.iter().filter(|alert| alert.difference != Difference::Same);
    let count = comparison.counts.iter().filter(|(difference, _)| **difference != Difference::Same);
    let left_out = count.map(|(_, count)| count).sum::<usize>() - differ().take(ROWS_MAX).count();

    html! {
        p.meta {
            "Over " (shown(data))
            @if !remark.is_empty() { " (" (shown(remark)) ")" }
            "."
            @if !alerts.is_empty() { " Time zone of the alerts: " (zone.iana_name().unwrap_or("UTC")) "." }
        }
        @if let Some(needed) = comparison.needs {
            p.caution { "The rule needs " (span(needed.as_nanos() as i64)) " of data to fire. Try it over a longer recording." }
        }
        @for plot in &comparison.plots { (pending(plot)) }
        (plots::charts(&comparison.plots, &comparison.groups))
        (group_choice(comparison))
        @if !alerts.is_empty() {
            div.scroll.timeline role="region" aria-label="Timeline" tabindex="0" {
                (Html::from_already_escaped(drawing(alerts, names, zone, "")))
            }
        }
        @if differ().next().is_some() {
            div.scroll role="region" aria-label="Alerts" tabindex="0" {
                table {
                    thead { tr {
                        th { "Alert" }
                        @if !is_new { th { "Change" } th { "Saved script" } }
                        th { @if *is_new { "Level" } @else { "Changed script" } }
                    } }
                    tbody { @for alert in differ().take(ROWS_MAX) { tr {
                        th scope="row" { (shown(&alert.id)) }
                        @if !is_new {
                            td { (verb(alert.difference, 1)) }
                            td { (episode(alert.old.as_ref(), zone)) }
                        }
                        td { (episode(alert.new.as_ref(), zone)) }
                    } } }
                }
            }
        }
        @if left_out > 0 { p { "And " (left_out) " more." } }
    }
}

fn pending_count(comparison: &Comparison) -> usize {
    comparison.plots.iter().map(|plot| plot.pending().count()).sum()
}

fn pending(plot: &Plot) -> Html {
    let groups: Vec<&str> = plot.pending().collect();
    let (named, others) = groups.split_at(groups.len().min(PENDING_NAMED_MAX));
    html! {
        @if !groups.is_empty() {
            p {
                span.level.pending { "PENDING" } " " (short(&named.join("; "), 600))
                @if !others.is_empty() { " and " (others.len()) " more" }
                " – the condition holds at the end, but for less than " (span(plot.pending_period)) "."
            }
        }
    }
}

fn group_choice(comparison: &Comparison) -> Html {
    let groups = plots::groups(&comparison.plots);
    html! {
        @if !groups.is_empty() {
            details.groups {
                summary { "Choose among " (groups.len()) " groups" }
                div { @for group in groups { label.check {
                    input type="checkbox" form=(FORM) name=(plots::GROUP) value=(group)
                        checked[comparison.groups.iter().any(|name| name == group)];
                    " " (short(group, 200))
                } } }
                button form=(FORM) name="do" value="try" formnovalidate { "Chart these groups" }
            }
        }
    }
}

/// Its times are written as in the timeline above it, not in the browser's format.
fn episode(episode: Option<&Episode>, zone: &TimeZone) -> Html {
    html! {
        @if let Some(episode) = episode {
            span class=(class(episode.level())) { (episode.level_text()) }
            " since " (date_and_time(episode.from, zone))
            @match episode.to {
                Some(to) => { " until " (date_and_time(to, zone)) },
                None => " to the end",
            }
        } @else { "no alert" }
    }
}

fn verb(difference: Difference, count: usize) -> &'static str {
    let [singular, plural] = match difference {
        Difference::Appears => ["appears", "appear"],
        Difference::Disappears => ["disappears", "disappear"],
        Difference::Level => ["changes level", "change level"],
        Difference::Moves => ["moves", "move"],
        Difference::Same => ["stays the same", "stay the same"],
    };
    if count == 1 { singular } else { plural }
}

/// `2 alerts appear, 1 disappears`.
fn sentence(counts: &BTreeMap<Difference, usize>) -> String {
    let parts = counts.iter().enumerate().map(|(at, (difference, count))| {
        let noun = match (at, count) {
            (0, 1) => " alert",
            (0, _) => " alerts",
            _ => "",
        };
        format!("{count}{noun} {}", verb(*difference, *count))
    });
    let parts = parts.collect::<Vec<_>>().join(", ");

    match counts.keys().next() {
        None => "Nothing changes: neither script alerts".to_owned(),
        Some(Difference::Same) => format!("Nothing changes: {parts}"),
        Some(_) => parts,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Difference::{Appears, Disappears, Level, Moves, Same};

    #[test]
    fn comparisons_are_sentences() {
        for (counts, expected) in [
            (vec![], "Nothing changes: neither script alerts"),
            (vec![(Same, 1)], "Nothing changes: 1 alert stays the same"),
            (vec![(Appears, 2), (Disappears, 1)], "2 alerts appear, 1 disappears"),
            (vec![(Level, 1), (Moves, 2), (Same, 3)], "1 alert changes level, 2 move, 3 stay the same"),
        ] {
            assert_eq!(sentence(&counts.into_iter().collect()), expected);
        }
    }
}
