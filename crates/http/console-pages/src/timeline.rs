//! What happened in each occurrence of an alert.

use crate::alerts::class;
use crate::text::{short, shown, timestamp};
use api_types::{Occurrence, Timeline, TimelineEntry};
use maud::{Html, html};
use model::Level;

/// The kinds of entries that report an error.
const FAILURES: [&str; 2] = ["failed", "dropped"];

/// The latest occurrence is open, and the others can be opened.
pub(crate) fn timeline(timeline: &Timeline) -> Html {
    html! {
        @if timeline.occurrences.is_empty() { p.empty { "No level changes are recorded." } }
        div data-keyed {
            @for (at, occurrence) in timeline.occurrences.iter().enumerate() {
                details.occurrence data-key=(shown(&occurrence.start)) open[at == 0] {
                    summary { (heading(occurrence)) }
                    ol.entries { @for entry in &occurrence.entries { (row(entry)) } }
                }
            }
        }
        p.meta {
            @if timeline.total > timeline.occurrences.len() { "The latest " (timeline.occurrences.len()) " of " (timeline.total) " occurrences. " }
            "The records reach back to " (timestamp(&timeline.since)) "."
        }
    }
}

fn heading(occurrence: &Occurrence) -> Html {
    let has = |kinds: &[&str]| occurrence.entries.iter().any(|entry| kinds.contains(&&*entry.kind));
    html! {
        @match &occurrence.end {
            Some(end) => { (timestamp(&occurrence.start)) " to " (timestamp(end)) },
            None => { "Since " (timestamp(&occurrence.start)) },
        }
        @if has_lasting_failure(&occurrence.entries) { " " span.error { "Delivery failed" } }
        @else if !has(&["delivered", "summarized", "unknown"]) { " " span.meta { "Nobody was notified" } }
    }
}

/// Whether a receiver has got nothing after a failure.
fn has_lasting_failure(entries: &[TimelineEntry]) -> bool {
    entries.iter().enumerate().any(|(at, entry)| {
        let is_delivered =
            |later: &TimelineEntry| later.kind == "delivered" && later.receiver == entry.receiver;
        FAILURES.contains(&&*entry.kind) && !entries[at..].iter().any(is_delivered)
    })
}

fn row(entry: &TimelineEntry) -> Html {
    let level = entry.level.as_deref().and_then(Level::parse);
    html! {
        li {
            span.meta { (timestamp(&entry.time)) }
            span {
                @match level {
                    Some(level) => span class=(class(level)) { (level.name()) },
                    None => b.error[FAILURES.contains(&&*entry.kind)] { (shown(&entry.kind.replace('-', " "))) },
                }
            }
            span {
                (short(&entry.text, 600))
                @if let Some(last) = &entry.last { " " (entry.count) " times, until " (timestamp(last)) "." }
            }
        }
    }
}
