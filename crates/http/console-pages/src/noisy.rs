//! The rules and alerts that notify most, and what a longer pending period would save.

use crate::frame::choices;
use crate::text::{short, shown, timestamp};
use crate::url::{Query, page};
use api_types::{Noise, NoiseReport};
use maud::{Html, html};

/// Rules, and alerts, on the page.
pub const LENGTH: usize = 25;

/// `query` has the period `last` and the order `by`. `is_task` returns whether a rule has a page.
pub fn noisy(query: &Query, report: &NoiseReport, is_task: impl Fn(&str) -> bool) -> Html {
    let periods = [("6h", "6 hours"), ("1d", "Day"), ("", "Week"), ("30d", "30 days")];
    let orders = [("", "Notifications"), ("flapping", "Flapping"), ("brief", "Brief")];
    let rule = |noise: &Noise| {
        let name = short(&noise.rule, 100);
        html! { @if is_task(&noise.rule) { a href=(page(&["tasks", &noise.rule], &[])) { (name) } } @else { (name) } }
    };
    let alert = |noise: &Noise| html! { a href=(page(&["alert"], &[("id", &noise.id), ("task", &noise.rule)])) { (short(&noise.title(), 150)) } };

    html! {
        h1 { "Noisy rules" }
        p.actions { "Period" (choices(query, &["noisy"], "last", &periods)) "Rank by" (choices(query, &["noisy"], "by", &orders)) }
        @if report.rules.is_empty() { p.empty { "No alert has fired or notified in this period." } } @else {
            h2 { "Rules" }
            (table("Rule", &report.rules, rule))
            h2 { "Alerts" }
            (table("Alert", &report.alerts, alert))
        }
        @for note in &report.notes { p.caution { (shown(note)) } }
        p.meta { "Counted since " (timestamp(&report.start)) ", with reminders. An alert flaps if it fires within 30 minutes of its "
            "recovery. A firing is brief if it ends within 10 minutes, unacknowledged." }
    }
}

fn table(heading: &str, rows: &[Noise], name: impl Fn(&Noise) -> Html) -> Html {
    let savings = rows.first().map_or(&[][..], |row| &row.savings);
    html! {
        div.scroll role="region" aria-label={ (heading) "s" } tabindex="0" {
            table.stack.noise {
                thead {
                    tr { td colspan="5" {} th.number colspan=(savings.len()) { "Saved by a longer pending period" } }
                    tr {
                        th { (heading) } th.number { "Notifications" } th.number { "Fired" } th.number { "Flapping" } th.number { "Brief" }
                        @for saving in savings { th.number { "+" (shown(&saving.longer_by)) } }
                    }
                }
                tbody { @for row in rows { tr {
                    th scope="row" { (name(row)) }
                    td.number data-label="Notifications" { b { (row.notifications) } }
                    td.number data-label="Fired" { (row.firings) }
                    td.number data-label="Flapping" { (row.flapping) }
                    td.number data-label="Brief" { (row.brief_percent()) "%" }
                    @for saving in &row.savings {
                        td.number data-label={ "+" (shown(&saving.longer_by)) " saves" } { (saving.notifications) }
                    }
                } } }
            }
        }
    }
}
