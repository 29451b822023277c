//! Joins the changes of an alert and their notes into one timeline for each occurrence.

pub(crate) mod facts;

use crate::{duration, timestamp, word};
use alert_types::history::CHANGES_OF_ALERT_MAX;
use alert_types::notes::{Fact, Note};
use alert_types::{Change, History};
use alerting::Alerting;
use api_types::{EntryKind, Occurrence, Timeline, TimelineEntry};
use catalog::Catalog;
use engine::Engine;
use model::{Level, Name, Time};
use pipeline::nodes::alert::Alert as AlertNode;

/// The changes from when an alert leaves OK until it has recovered in all its topics.
struct Changes<'a> {
    /// With their numbers, the earliest first.
    all: Vec<(u64, &'a Change)>,
    /// The topics in which the alert is firing after them.
    firing: Vec<&'a Name>,
}

/// An entry, and when it happened by the cluster's clock.
type TimedEntry = (Time, TimelineEntry);

/// The latest `limit` occurrences of the alerts with an ID. An empty task stands for any.
pub fn timeline(engine: &Engine, catalog: &Catalog, id: &str, task: &str, limit: usize) -> Timeline {
    let alerting = catalog.alerting();
    let now = engine.options().clock.wall();

    let mut found = occurrences(&alerting.history, id);
    found.retain(|changes| task.is_empty() || *changes.first().task == *task);
    let shown = found.iter().rev().take(limit).map(|changes| {
        let pending = pending_entry(engine, catalog, changes.first());
        changes.show(alerting, pending, now)
    });

    Timeline {
        id: id.to_owned(),
        since: timestamp(recorded_since(&alerting.history, id).unwrap_or(now)),
        total: found.len(),
        occurrences: shown.collect(),
    }
}

/// The time from which the history has all changes with an ID.
fn recorded_since(history: &History, id: &str) -> Option<Time> {
    if history.of_alert(id).count() >= CHANGES_OF_ALERT_MAX {
        return history.of_alert(id).next().map(|(_, change)| change.time);
    }

    let own = history.of_alert(id).map(|(_, change)| change.time);
    own.chain(history.iter().next_back().map(|(_, oldest)| oldest.time)).min()
}

/// The earliest first.
fn occurrences<'a>(history: &'a History, id: &str) -> Vec<Changes<'a>> {
    let mut found: Vec<Changes<'a>> = Vec::new();
    for (number, change) in history.of_alert(id) {
        let is_copy =
            history.notes(number).is_some_and(|notes| notes.facts().any(|fact| *fact == Fact::Escalated));
        match found.iter_mut().rfind(|changes| changes.is_continued_by(change, is_copy)) {
            Some(changes) => changes.add(number, change),
            None => {
                let mut changes = Changes { all: Vec::new(), firing: Vec::new() };
                changes.add(number, change);
                found.push(changes);
            }
        }
    }
    found
}

/// The pending period that preceded a firing. Events do not record it, so it is known only while the script is unchanged.
fn pending_entry(engine: &Engine, catalog: &Catalog, first: &Change) -> Option<TimelineEntry> {
    let is_unchanged = catalog.task(&first.task)?.modified <= first.time;
    if !is_unchanged || first.previous_level != Level::Ok {
        return None;
    }

    let task = engine.running_task(&first.task)?;
    let nodes = task.nodes_feeding(first.topics.first()?);
    let period = nodes
        .filter_map(|node| task.graph.nodes[node].downcast::<AlertNode>())
        .map(AlertNode::pending_period)
        .min()?;

    let text = format!("The condition held from then on, for the pending period of {}.", duration(period));
    (period > 0).then(|| entry(EntryKind::Pending, first.time.saturating_sub(period), text))
}

fn entry(kind: EntryKind, time: Time, text: String) -> TimelineEntry {
    TimelineEntry {
        time: timestamp(time),
        kind: word(kind).unwrap_or_default(),
        text,
        count: 1,
        ..TimelineEntry::default()
    }
}

impl<'a> Changes<'a> {
    fn first(&self) -> &'a Change {
        self.all[0].1
    }

    fn is_continued_by(&self, change: &Change, is_copy: bool) -> bool {
        if self.firing.is_empty() || self.first().task != change.task {
            return false;
        }

        // An alert can end without a change, for example when its topic is deleted.
        let is_later_level = change.previous_level != Level::Ok;
        is_copy || (is_later_level && change.topics.iter().any(|topic| self.firing.contains(&topic)))
    }

    fn add(&mut self, number: u64, change: &'a Change) {
        self.all.push((number, change));
        self.firing.retain(|topic| !change.topics.contains(topic));
        if change.level != Level::Ok {
            self.firing.extend(&change.topics);
        }
    }

    fn show(&self, alerting: &Alerting, pending: Option<TimelineEntry>, now: Time) -> Occurrence {
        let first = self.first();
        let last = self.all[self.all.len() - 1].1;

        let mut timed = Vec::new();
        for (number, change) in &self.all {
            timed.extend(entries_of_change(alerting, *number, change, now));
        }
        timed.sort_by_key(|(at, _)| *at);

        // One hold has a note for each receiver.
        let mut entries: Vec<TimelineEntry> = Vec::from_iter(pending);
        for (_, entry) in timed {
            let mut simultaneous = entries.iter().rev().take_while(|other| other.time == entry.time);
            let is_hold = matches!(&*entry.kind, "held" | "released");
            if !is_hold || simultaneous.all(|other| other.text != entry.text) {
                entries.push(entry);
            }
        }

        let start =
            if first.duration == i64::MAX { first.time } else { first.time.saturating_sub(first.duration) };
        Occurrence {
            task: first.task.to_string(),
            start: timestamp(start),
            end: self.firing.is_empty().then(|| timestamp(last.time)),
            entries,
        }
    }
}

fn entries_of_change(alerting: &Alerting, number: u64, change: &Change, now: Time) -> Vec<TimedEntry> {
    let notes = alerting.history.notes(number);
    let committed = notes.map_or(change.time, |notes| notes.since);

    let (kind, text) = facts::describe_change(change, notes);
    let own = TimelineEntry { level: Some(change.level.name().to_owned()), ..entry(kind, change.time, text) };
    let mut entries = vec![(committed, own)];

    for finding in facts::findings(alerting, number, change, now) {
        let at = finding.at.unwrap_or(committed);
        let shown = TimelineEntry {
            receiver: finding.receiver,
            count: finding.note.map_or(1, Note::count),
            last: finding.note.filter(|note| note.count() > 1).map(|note| timestamp(note.last())),
            ..entry(finding.kind, at, finding.text)
        };
        entries.push((at.max(committed), shown));
    }
    entries
}
