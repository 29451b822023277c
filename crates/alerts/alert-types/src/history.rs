//! The latest changes of alert levels, for people who look for what happened.

use crate::notes::{Fact, Notes};
use crate::{DropReason, Labels, Table, clip, json};
use model::{Event, Level, Name, TagSet, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::ops::Bound::{self, Excluded, Unbounded};
use std::sync::Arc;

pub const CHANGES_MAX: usize = 10_000;

/// Changes of one event id. An alert that flaps must not push out all others.
pub const CHANGES_OF_ALERT_MAX: usize = 100;

pub const BYTES_MAX: usize = 16 << 20;

/// Bytes of the message that is kept.
pub const MESSAGE_BYTES_MAX: usize = 500;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Change {
    /// The id of the event.
    pub id: Name,
    /// The topics in which the level changed.
    pub topics: Vec<Name>,
    pub task: Name,
    pub tags: TagSet,
    pub level: Level,
    pub previous_level: Level,
    pub time: Time,
    /// Nanoseconds since the alert left OK.
    pub duration: i64,
    pub message: String,
    /// The id of the silence that kept it from handlers; empty without one.
    pub silence: Name,
    /// Another alert kept it from the topics.
    pub inhibited: bool,
}

impl Change {
    /// In its last topic, which is the named one of an alert node. Without the label `severity`.
    pub fn labels(&self) -> Labels<'_> {
        let topic = self.topics.last().map_or("", |topic| &**topic);
        Labels { task: &self.task, ..Labels::new(topic, &self.id, self.level, &self.tags) }
    }

    /// Whether both are changes of one alert.
    pub fn is_of_alert(&self, other: &Change) -> bool {
        self.id == other.id
            && self.task == other.task
            && self.topics.iter().any(|topic| other.topics.contains(topic))
    }

    /// Bytes of its strings.
    pub fn bytes(&self) -> usize {
        self.id.len() + self.message.len() + self.tags.as_bytes().len()
    }
}

/// Handlers of which lost deliveries are noted with a change.
const LOST_MAX: usize = 10;

/// Bytes of an error that are kept with a lost delivery.
const ERROR_BYTES_MAX: usize = 300;

/// Deliveries to one handler that were dropped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostDelivery {
    pub topic: Name,
    pub handler: Name,
    pub count: u64,
    pub reason: DropReason,
    /// The failure of the last attempt; empty without one.
    pub error: String,
}

impl LostDelivery {
    /// False if an operator disabled or removed the handler.
    pub fn is_failure(&self) -> bool {
        !matches!(self.reason, DropReason::Disabled | DropReason::Removed)
    }

    pub fn why(&self) -> &str {
        if self.error.is_empty() { self.reason.name() } else { &self.error }
    }
}

/// Why a level changed, and who was notified.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cause {
    /// Fields of the point, as a JSON object.
    pub fields: String,
    /// Topic and id of each handler that got the event, or a later one with the same level.
    pub notified: Vec<(Name, Name)>,
    /// Someone acknowledged the alert at this level.
    #[serde(default)]
    pub is_acknowledged: bool,
}

/// Bytes of the fields that are kept with a change.
const FIELDS_BYTES_MAX: usize = 1500;

impl Cause {
    pub fn of(event: &Event, notified: Vec<(Name, Name)>) -> Cause {
        let mut json = vec![b'{'];
        for (name, value) in
            event.fields.iter().filter(|(name, _)| **name != *crate::notification::UTC_OFFSET)
        {
            let before = json.len();
            json::string(&mut json, name);
            json.push(b':');
            json::value(&mut json, value);
            json.push(b',');
            if json.len() > FIELDS_BYTES_MAX {
                json.truncate(before);
            }
        }

        if json.len() > 1 {
            json.pop();
        }

        json.push(b'}');
        Cause { fields: String::from_utf8_lossy_owned(json), notified, is_acknowledged: false }
    }

    fn bytes(&self) -> usize {
        self.fields.len() + size_of_val(&self.notified[..])
    }
}

#[derive(Clone, Debug, Default)]
pub struct History {
    /// Shared with responses that are being sent.
    changes: Table<u64, Arc<Change>>,
    /// By the number of the change whose event did not arrive.
    lost: Table<u64, Vec<LostDelivery>>,
    /// By the number of the change.
    causes: Table<u64, Cause>,
    /// By the number of the change. From cluster version 5 on.
    notes: Table<u64, Notes>,
    of_alert: foldhash::HashMap<Name, BTreeSet<u64>>,
    bytes: usize,
}

impl History {
    /// Each with its number, the latest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (u64, &Arc<Change>)> {
        self.changes.iter().rev().map(|(number, change)| (*number, change))
    }

    /// The changes of the alerts with an id, in any topic, the earliest first.
    pub fn of_alert(&self, id: &str) -> impl DoubleEndedIterator<Item = (u64, &Change)> {
        let numbers = self.of_alert.get(id).into_iter().flatten();
        numbers.filter_map(|number| Some((*number, self.get(*number)?)))
    }

    pub fn get(&self, number: u64) -> Option<&Change> {
        self.changes.get(&number).map(|change| &**change)
    }

    /// The deliveries of a change that were dropped.
    pub fn lost(&self, number: u64) -> &[LostDelivery] {
        self.lost.get(&number).map_or_default(Vec::as_slice)
    }

    /// The changes with deliveries that were dropped, the latest first.
    pub fn with_losses(&self) -> impl Iterator<Item = (u64, &Change, &[LostDelivery])> {
        let lost = self.lost.iter().rev();
        lost.filter_map(|(number, lost)| Some((*number, &**self.changes.get(number)?, lost.as_slice())))
    }

    /// The last change of an alert in a topic up to a time.
    pub fn last(&self, id: &str, topic: &str, until: Time) -> Option<u64> {
        self.find(id, topic, |change| change.time <= until)
    }

    /// The last change with an ID in a topic that `is_wanted` accepts.
    pub fn find(&self, id: &str, topic: &str, is_wanted: impl Fn(&Change) -> bool) -> Option<u64> {
        let is_in_topic = |change: &Change| change.topics.iter().any(|name| **name == *topic);
        let (number, _) = self.of_alert(id).rfind(|(_, change)| is_wanted(change) && is_in_topic(change))?;
        Some(number)
    }

    /// The earlier changes of a change's alert, the latest first.
    pub fn before(&self, number: u64) -> impl Iterator<Item = (u64, &Change)> {
        self.siblings(number, (Unbounded, Excluded(number))).rev()
    }

    /// The later changes of a change's alert, the earliest first.
    pub fn after(&self, number: u64) -> impl Iterator<Item = (u64, &Change)> {
        self.siblings(number, (Excluded(number), Unbounded))
    }

    fn siblings(
        &self,
        number: u64,
        range: (Bound<u64>, Bound<u64>),
    ) -> impl DoubleEndedIterator<Item = (u64, &Change)> {
        self.get(number).into_iter().flat_map(move |change| {
            let numbers = self.of_alert.get(&change.id).into_iter().flat_map(move |all| all.range(range));
            let changes = numbers.filter_map(|number| Some((*number, self.get(*number)?)));
            changes.filter(|(_, other)| other.is_of_alert(change))
        })
    }

    /// The nanoseconds for which the occurrence of a change fired, if it has ended.
    pub fn length(&self, number: u64) -> Option<i64> {
        let mut changes = self.get(number).into_iter().chain(self.after(number).map(|(_, change)| change));
        changes.find(|change| change.level == Level::Ok).map(|recovery| recovery.duration)
    }

    /// `None` for a change from before cluster version 5.
    pub fn notes(&self, number: u64) -> Option<&Notes> {
        self.notes.get(&number)
    }

    pub fn put_notes(&mut self, number: u64, notes: Notes) {
        self.bytes += notes.bytes();
        self.notes.insert(number, notes);
    }

    /// Adds to the notes of a change, if it has any.
    pub fn note(&mut self, number: u64, at: Time, fact: Fact) {
        let Some(notes) = self.notes.get_mut(&number) else { return };
        self.bytes -= notes.bytes();
        notes.add(at, fact);
        self.bytes += notes.bytes();
        self.evict();
    }

    /// The number of notifications that have reported a change. Without notes, only those of handlers are known.
    pub fn deliveries(&self, number: u64) -> u32 {
        let Some(notes) = self.notes(number) else { return self.sent_to(number).count() as u32 };
        let delivered = notes.iter().filter(|note| matches!(note.fact, Fact::Delivered(_)));
        delivered.fold(0, |sum, note| sum.saturating_add(note.count()))
    }

    /// The handlers that had a change in their queues, and have not dropped it.
    pub fn sent_to(&self, number: u64) -> impl Iterator<Item = &(Name, Name)> {
        let lost = self.lost(number);
        let queued = self.cause(number).into_iter().flat_map(|cause| &cause.notified);
        queued.filter(|(topic, handler)| {
            lost.iter().all(|lost| (&lost.topic, &lost.handler) != (topic, handler))
        })
    }

    /// Notes a delivery that was dropped with the change whose event it was, or that the event repeated. Returns the number
    /// of the change.
    pub fn lose(&mut self, id: &str, topic: &str, time: Time, lost: LostDelivery) -> Option<u64> {
        let number = self.last(id, topic, time)?;
        let all = self.lost.get_or_default(number);
        let error = clip(&lost.error, ERROR_BYTES_MAX).to_owned();
        match all.iter().position(|known| (&known.topic, &known.handler) == (&lost.topic, &lost.handler)) {
            Some(at) => all[at] = LostDelivery { count: all[at].count + lost.count, error, ..lost },
            None if all.len() < LOST_MAX => all.push(LostDelivery { error, ..lost }),
            None => return None,
        }
        Some(number)
    }

    /// Puts lost deliveries that were saved.
    pub fn put_lost(&mut self, number: u64, lost: Vec<LostDelivery>) {
        self.lost.insert(number, lost);
    }

    pub fn cause(&self, number: u64) -> Option<&Cause> {
        self.causes.get(&number)
    }

    pub fn put_cause(&mut self, number: u64, cause: Cause) {
        self.bytes += cause.bytes();
        self.causes.insert(number, cause);
    }

    /// Notes handlers that got the last change of an alert later, such as after a silence. Returns the number of the change
    /// if they are new.
    pub fn add_notified(&mut self, id: &str, topic: &Name, handlers: &[Name]) -> Option<u64> {
        let number = self.last(id, topic, Time::MAX)?;
        let known = &self.causes.get(&number)?.notified;
        if handlers.iter().all(|handler| known.contains(&(topic.clone(), handler.clone()))) {
            return None;
        }

        let notified = &mut self.causes.get_mut(&number)?.notified;
        let before = notified.len();
        for handler in handlers {
            let receiver = (topic.clone(), handler.clone());
            if !notified.contains(&receiver) {
                notified.push(receiver);
            }
        }

        let added = &notified[before..];
        self.bytes += size_of_val(added);
        Some(number)
    }

    /// Notes that the current level of a task's alert was acknowledged.
    pub fn acknowledge(&mut self, id: &str, topic: &Name, task: &Name, level: Level) {
        let latest = self.of_alert.get(id).into_iter().flat_map(|numbers| numbers.iter().rev());
        let last = latest
            .filter_map(|number| Some((number, self.changes.get(number)?)))
            .find(|(_, change)| change.task == *task && change.topics.contains(topic))
            .filter(|(_, change)| change.level == level);
        if let Some(cause) = last.and_then(|(number, _)| self.causes.get_mut(number)) {
            cause.is_acknowledged = true;
        }
    }

    /// Replaces the name of a topic in all changes.
    pub fn rename_topic(&mut self, name: &Name, new: &Name) {
        let affected = self.iter().filter(|(_, change)| change.topics.contains(name));
        for number in &affected.map(|(number, _)| number).collect::<Vec<_>>() {
            let Some(change) = self.changes.get_mut(number) else { continue };
            let lost = self.lost.get_mut(number).into_iter().flatten().map(|lost| &mut lost.topic);
            let notified = self.causes.get_mut(number).into_iter().flat_map(|cause| &mut cause.notified);
            let names = Arc::make_mut(change).topics.iter_mut().chain(lost);
            let noted = self.notes.get_mut(number).into_iter().flat_map(Notes::topics_mut);
            let names = names.chain(notified.map(|(topic, _)| topic)).chain(noted);
            for topic in names.filter(|topic| *topic == name) {
                *topic = new.clone();
            }
        }
    }

    /// Gives a task's changes its new name, so that its timelines continue.
    pub fn rename_task(&mut self, name: &Name, new: &Name) {
        let affected = self.iter().filter(|(_, change)| change.task == *name);
        for number in affected.map(|(number, _)| number).collect::<Vec<_>>() {
            if let Some(change) = self.changes.get_mut(&number) {
                Arc::make_mut(change).task = new.clone();
            }
        }
    }

    /// The numbers of the changes, losses and causes that must be stored again.
    pub fn take_changed(&mut self) -> [Vec<u64>; 3] {
        [
            self.changes.take_changed().collect(),
            self.lost.take_changed().collect(),
            self.causes.take_changed().collect(),
        ]
    }

    /// The numbers of the notes that must be stored again.
    pub fn take_changed_notes(&mut self) -> Vec<u64> {
        self.notes.take_changed().collect()
    }

    /// Adds a change. Returns its number, and those of the changes that were evicted for it.
    pub fn push(&mut self, change: Change) -> Vec<u64> {
        let number = self.changes.last_key_value().map_or(0, |(last, _)| last + 1);
        let of_alert = self.of_alert.get(&change.id).filter(|numbers| numbers.len() >= CHANGES_OF_ALERT_MAX);
        let mut touched: Vec<u64> =
            of_alert.and_then(|numbers| numbers.first().copied()).into_iter().collect();

        for old in touched.iter() {
            self.remove(*old);
        }

        self.put(number, change);
        touched.push(number);
        touched.extend(self.evict());
        touched
    }

    /// Removes the oldest changes beyond the limits, and returns their numbers.
    fn evict(&mut self) -> Vec<u64> {
        let mut evicted = Vec::new();
        while self.changes.len() > 1 && (self.changes.len() > CHANGES_MAX || self.bytes > BYTES_MAX) {
            let Some(oldest) = self.changes.keys().next().copied() else { break };
            self.remove(oldest);
            evicted.push(oldest);
        }
        evicted
    }

    /// Puts a change that was saved.
    pub fn put(&mut self, number: u64, change: Change) {
        self.bytes += change.bytes();
        self.of_alert.entry(change.id.clone()).or_default().insert(number);
        self.changes.insert(number, Arc::new(change));
    }

    fn remove(&mut self, number: u64) {
        let Some(change) = self.changes.remove(&number) else { return };
        self.lost.remove(&number);
        self.bytes -= self.notes.remove(&number).map_or(0, |notes| notes.bytes());
        self.bytes -= change.bytes() + self.causes.remove(&number).map_or(0, |cause| cause.bytes());
        if let Some(numbers) = self.of_alert.get_mut(&change.id) {
            numbers.remove(&number);
            if numbers.is_empty() {
                self.of_alert.remove(&change.id);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn change(id: &str, message: usize) -> Change {
        Change {
            id: id.into(),
            topics: vec!["t".into()],
            task: "a".into(),
            tags: TagSet::empty(),
            level: Level::Critical,
            previous_level: Level::Ok,
            time: 0,
            duration: 0,
            message: "x".repeat(message),
            silence: "".into(),
            inhibited: false,
        }
    }

    #[test]
    fn lost_deliveries_stay_with_their_change() {
        let mut history = History::default();
        for time in [10, 20] {
            history.push(Change { time, ..change("a", 1) });
        }

        let lost = |topic: &str, handler: &str| LostDelivery {
            topic: topic.into(),
            handler: handler.into(),
            count: 1,
            reason: DropReason::Refused,
            error: "x".repeat(1000),
        };

        for (id, time, topic, expected) in [
            ("a", 19, "t", Some(0)),
            ("a", 25, "t", Some(1)),
            ("a", 30, "t", Some(1)),
            ("a", 9, "t", None),
            ("a", 30, "u", None),
            ("b", 30, "t", None),
        ] {
            assert_eq!(history.lose(id, topic, time, lost(topic, "h")), expected, "{id} {time} {topic}");
        }

        assert_eq!((history.lost(0).len(), history.lost(1)[0].count), (1, 2));
        assert_eq!(history.lost(1)[0].error.len(), ERROR_BYTES_MAX);

        let noted =
            (0..100).filter(|n| history.lose("a", "t", 30, lost("t", &n.to_string())).is_some()).count();
        assert_eq!(noted, LOST_MAX - 1);

        for _ in 0..CHANGES_OF_ALERT_MAX {
            drop(history.push(change("a", 1)));
        }
        assert_eq!(history.with_losses().count(), 0, "they go with their changes");
    }

    #[test]
    fn one_alert_does_not_push_out_others() {
        let mut history = History::default();
        assert_eq!(history.push(change("a", 0)), [0]);
        for number in 1..=CHANGES_OF_ALERT_MAX as u64 {
            assert_eq!(history.push(change("b", 0)), [number]);
        }
        assert_eq!(history.push(change("b", 0)), [1, 101]);
        assert_eq!((history.iter().count(), history.get(0).map(|change| &*change.id)), (101, Some("a")));
    }

    #[test]
    fn it_is_bounded() {
        let mut history = History::default();
        for number in 0..CHANGES_MAX + 5 {
            history.push(change(&number.to_string(), 0));
        }

        assert_eq!((history.iter().count(), history.of_alert.len()), (CHANGES_MAX, CHANGES_MAX));
        assert_eq!(history.iter().next().map(|(number, _)| number), Some(CHANGES_MAX as u64 + 4));

        history.push(change("large", BYTES_MAX));
        assert_eq!(history.iter().count(), 1);
        assert_eq!(history.push(change("next", 1)), [CHANGES_MAX as u64 + 6, CHANGES_MAX as u64 + 5]);
        assert_eq!(history.bytes, 5);
    }
}
