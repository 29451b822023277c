//! `kapacitor alerts -timeline`: what happened in each occurrence of an alert, and who was notified.

use crate::client::BASE;
use crate::commands::list::widest;
use crate::go;
use crate::session::{Failure, Session};
use api_types::{Timeline, TimelineEntry};
use gofmt::flags::ParsedFlags;
use jiff::tz::TimeZone;

pub(super) fn run(session: &mut Session<'_>, id: &str, given: &ParsedFlags) -> Result<(), Failure> {
    let path = format!("{BASE}/alerts/timeline");
    let mut query = vec![("id", id)];
    query.extend(given.all("limit").last().map(|limit| ("limit", limit)));
    if session.json {
        let timeline = session.client.json(&path, &query)?;
        return session.print(&timeline);
    }

    let timeline: Timeline = session.client.get(&path, &query)?;
    let entries = timeline.occurrences.iter().flat_map(|occurrence| &occurrence.entries);
    let width = 2 + widest(8, entries.map(label));
    let out = &mut session.out;
    let zone = &session.surroundings.zone;

    for occurrence in &timeline.occurrences {
        let task =
            if occurrence.task.is_empty() { String::new() } else { format!(" (task {})", occurrence.task) };
        writeln!(out, "{}{task}", timeline.id)?;
        for entry in &occurrence.entries {
            let date = go::rfc822_in(&entry.time, zone);
            writeln!(out, "  {date:<21}{:<width$}{}{}", label(entry), entry.text, repeats(entry, zone))?;
        }
    }

    if timeline.occurrences.is_empty() {
        writeln!(out, "The history has no alert with the ID {id:?}.")?;
    }
    if timeline.total > timeline.occurrences.len() {
        writeln!(out, "{} earlier occurrences: raise -limit", timeline.total - timeline.occurrences.len())?;
    }
    Ok(writeln!(out, "The records reach back to {}.", go::rfc822_in(&timeline.since, zone))?)
}

/// The new level, or else the kind.
fn label(entry: &TimelineEntry) -> &str {
    entry.level.as_deref().filter(|_| entry.kind != "escalated").unwrap_or(&entry.kind)
}

fn repeats(entry: &TimelineEntry, zone: &TimeZone) -> String {
    let Some(last) = &entry.last else { return String::new() };
    format!(" {} times, until {}.", entry.count, go::rfc822_in(last, zone))
}
