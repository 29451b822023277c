//! The targets of the scrapers, with their latest results.

use crate::frame::pages;
use crate::text::{moment, short, shown};
use crate::url::Query;
use maud::{Html, html};
use model::Time;

pub const LENGTH: usize = 100;

pub struct Targets {
    /// `q` filters by text.
    pub query: Query,
    pub total: usize,
    pub down: usize,
    pub page: usize,
    pub shown: Vec<Target>,
    /// The members that did not respond.
    pub missing: Vec<String>,
}

pub struct Target {
    pub scraper: String,
    pub address: String,
    pub tags: Vec<(String, String)>,
    /// Empty on a single server.
    pub member: String,
    pub time: Time,
    pub nanos: i64,
    /// Empty if it is up.
    pub error: String,
}

pub fn targets(targets: &Targets) -> Html {
    let query = &targets.query;
    let up = targets.total - targets.down;
    html! {
        div.heading {
            h1 { "Scrape targets" }
            p.summary role="status" {
                @if targets.down > 0 { span.level.critical { (targets.down) " down" } " " }
                @if up > 0 { span.level.ok { (up) " up" } }
            }
        }
        form.filter.search method="get" role="search" data-mine {
            input type="search" name="q" value=(query.get("q")) aria-label="Search" placeholder="Scraper, address or tag value";
            button { "Search" }
        }
        div { @if !targets.missing.is_empty() { p.caution { "The targets of " (shown(&targets.missing.join(", "))) " are missing." } } }
        @if targets.shown.is_empty() {
            p.empty {
                @if query.get("q").is_empty() {
                    "No target has been scraped. To scrape Prometheus exporters, add " code { "[[scraper]]" } " to the configuration."
                } @else { "No target matches this search." }
            }
        } @else {
            table.stack {
                thead { tr { th { "Target" } th { "State" } th { "Scraper" } th { "Last scrape" } th.number { "Duration" } } }
                tbody { @for target in &targets.shown { (row(target)) } }
            }
        }
        (pages(query, &["targets"], targets.page, targets.total, LENGTH))
    }
}

fn row(target: &Target) -> Html {
    let tags = target.tags.iter().filter(|(_, value)| *value != target.address).take(8);
    html! {
        tr {
            th scope="row" {
                (short(&target.address, 100))
                @for (name, value) in tags { " " span.chip { (short(name, 30)) "=" (short(value, 60)) } }
            }
            td.wide {
                @if target.error.is_empty() { span.level.ok { "UP" } }
                @else { span.level.critical { "DOWN" } " " span.error { (short(&target.error, 300)) } }
            }
            td { (short(&target.scraper, 60)) @if !target.member.is_empty() { span.meta { " on " (shown(&target.member)) } } }
            td { (moment(target.time)) }
            td.number { (target.nanos / 1_000_000) " ms" }
        }
    }
}
