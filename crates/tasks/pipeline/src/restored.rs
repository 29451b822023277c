//! The alert states that alert nodes restore from their topics. [`RestoredLevels`] is a stored format, so start times and
//! resets are additional tables in its map, under names that no node has.

use model::{EventState, Level, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The states from which alert nodes continue when they first see a group: the level and the time of each event
/// that is not OK, by node name and event id.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RestoredLevels(pub BTreeMap<String, BTreeMap<String, (Level, Time)>>);

type Table = BTreeMap<String, (Level, Time)>;

const BEGUN: &str = " begun";
const INHERITED: &str = " inherited";
const IMPORTED: &str = " imported";
const RESETS: &str = " resets";

/// These end with [`RESETS`], so that they are replaced together with the resets.
const PUBLISHED: &str = " published resets";
const PUBLISHED_BEGUN: &str = " published begun resets";

/// The last events that the topics have of a node's groups, after a shard has lost entries. They are listed by group ID, because
/// groups may share an alert ID.
#[derive(Clone, Copy)]
pub(crate) struct PublishedEvents<'a> {
    events: &'a Table,
    begun: &'a Table,
    /// If false, they change no group that is OK, which saves building its ID.
    pub has_firing: bool,
}

pub(crate) struct PublishedEvent {
    pub level: Level,
    pub time: Time,
    /// When the alert left OK.
    pub begun: Time,
}

impl PublishedEvents<'_> {
    pub fn get(self, group: &str) -> Option<PublishedEvent> {
        let &(level, time) = self.events.get(group)?;
        let &(_, begun) = self.begun.get(group)?;
        Some(PublishedEvent { level, time, begun })
    }
}

/// The levels that a node is to take, and when the alerts left OK. A reset applies to an alert only while the node's last
/// event for it has a certain time: a later event has brought the topic and the node into agreement again. With
/// `Time::MIN`, it applies while the node has no event since the alert left OK.
#[derive(Clone, Copy)]
pub(crate) struct Resets<'a> {
    table: &'a Table,
    /// Some have the time `Time::MIN`.
    has_untimed: bool,
}

impl Resets<'_> {
    /// False if no alert whose last event has this time is reset, which saves rendering its id.
    pub fn any_after(self, last: Time) -> bool {
        self.has_untimed || (last != Time::MIN && has_time(self.table, last))
    }

    pub fn get(self, last: Time, id: &str) -> Option<(Level, Time)> {
        let untimed = || self.table.get(&reset_key(Time::MIN, id)).filter(|(_, begun)| last < *begun);
        self.table.get(&reset_key(last, id)).or_else(untimed).copied()
    }

    pub fn is_imported(self, id: &str) -> bool {
        self.table.contains_key(&imported_key(id))
    }
}

fn has_time(resets: &Table, after: Time) -> bool {
    let prefix = reset_key(after, "");
    resets.range(prefix.clone()..).next().is_some_and(|(key, _)| key.starts_with(&prefix))
}

fn reset_key(after: Time, id: &str) -> String {
    format!("{after} {id}")
}

/// It begins with no time, so it is no [`reset_key`].
fn imported_key(id: &str) -> String {
    format!("{IMPORTED} {id}")
}

impl RestoredLevels {
    /// Notes when a restored alert left OK, if that was before its last event.
    pub fn set_begun(&mut self, node: &str, id: &str, level: Level, begun: Time) {
        self.0.entry(format!("{node}{BEGUN}")).or_default().insert(id.to_owned(), (level, begun));
    }

    pub(crate) fn begun(&self, node: &str, id: &str) -> Option<Time> {
        self.0.get(&format!("{node}{BEGUN}"))?.get(id).map(|(_, begun)| *begun)
    }

    /// Notes that another task has left a restored alert. The node reports it when it continues that alert.
    pub fn set_inherited(&mut self, node: &str, id: &str) {
        self.0.entry(format!("{node}{INHERITED}")).or_default().insert(id.to_owned(), (Level::Ok, 0));
    }

    pub(crate) fn is_inherited(&self, node: &str, id: &str) -> bool {
        self.0.get(&format!("{node}{INHERITED}")).is_some_and(|table| table.contains_key(id))
    }

    /// Notes that another server has raised a restored alert, from points that this task has not seen.
    pub fn set_imported(&mut self, node: &str, id: &str) {
        self.0.entry(format!("{node}{IMPORTED}")).or_default().insert(id.to_owned(), (Level::Ok, 0));
    }

    pub(crate) fn is_imported(&self, node: &str, id: &str) -> bool {
        self.0.get(&format!("{node}{IMPORTED}")).is_some_and(|table| table.contains_key(id))
    }

    /// [`Self::set_imported`] for the level of a reset.
    pub fn set_reset_imported(&mut self, node: &str, id: &str) {
        self.0.entry(format!("{node}{RESETS}")).or_default().insert(imported_key(id), (Level::Ok, 0));
    }

    /// Makes a node continue from `level`, if its last event for the alert has the time `after`.
    pub fn add_reset(&mut self, node: &str, (after, id): (Time, &str), level: Level, begun: Time) {
        self.0.entry(format!("{node}{RESETS}")).or_default().insert(reset_key(after, id), (level, begun));
    }

    pub(crate) fn resets(&self, node: &str) -> Option<Resets<'_>> {
        self.table(node, RESETS).map(|table| Resets { table, has_untimed: has_time(table, Time::MIN) })
    }

    /// Makes a node continue from an event of a group, if it has lost that event.
    pub fn add_published(&mut self, node: &str, group: &str, event: &EventState) {
        for (suffix, time) in [(PUBLISHED, event.time), (PUBLISHED_BEGUN, event.begun())] {
            self.0
                .entry(format!("{node}{suffix}"))
                .or_default()
                .insert(group.to_owned(), (event.level, time));
        }
    }

    pub(crate) fn published(&self, node: &str) -> Option<PublishedEvents<'_>> {
        let events = self.table(node, PUBLISHED)?;
        let has_firing = events.values().any(|(level, _)| *level != Level::Ok);
        Some(PublishedEvents { events, has_firing, begun: self.table(node, PUBLISHED_BEGUN)? })
    }

    fn table(&self, node: &str, suffix: &str) -> Option<&Table> {
        self.0.iter().find(|(name, _)| name.strip_suffix(suffix) == Some(node)).map(|(_, table)| table)
    }

    /// Replaces all resets by those of `new`. Returns true if they differ.
    pub(crate) fn replace_resets(&mut self, new: RestoredLevels) -> bool {
        let old: BTreeMap<String, Table> = self.0.extract_if(.., |name, _| name.ends_with(RESETS)).collect();
        let differs = old != new.0;
        self.0.extend(new.0);
        differs
    }

    /// Replaces the tables of the node `to` by those of the node `from` in the task's previous run.
    pub(crate) fn take_over(&mut self, to: &str, old: &mut RestoredLevels, from: &str) {
        for suffix in ["", BEGUN, INHERITED, IMPORTED, RESETS, PUBLISHED, PUBLISHED_BEGUN] {
            match old.0.remove(&format!("{from}{suffix}")) {
                Some(table) => self.0.insert(format!("{to}{suffix}"), table),
                None => self.0.remove(&format!("{to}{suffix}")),
            };
        }
    }
}
