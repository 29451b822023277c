//! Compares the notifications of one alert with the reference, one by one. Nothing excuses a level that the alert did not have at
//! the notification's time.

use super::{EventKey, Evidence, Reference, Verdict};
use crate::simulation::coverage::Excuse;
use crate::simulation::sink::Arrival;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use test_engine::receivers::{CRITICAL, OK};

struct Comparison<'a> {
    expected: BTreeMap<&'a EventKey, Value>,
    evidence: &'a Evidence,
    late_since: Option<&'a str>,
    isolated_since: Option<&'a str>,
    /// The notifications that have been checked.
    earlier: Vec<&'a Arrival>,
    /// Each explains the previous level of one notification.
    unused_merges: BTreeSet<&'a EventKey>,
    verdict: &'a mut Verdict,
}

pub fn compare(
    id: &str,
    reference: &Reference,
    arrivals: &[Arrival],
    evidence: &Evidence,
    verdict: &mut Verdict,
) {
    let (_task, host) = id.split_once('/').expect("a task and a host");
    let expected = reference.events.iter().filter(|((alert_id, ..), _)| alert_id == id);
    let mut comparison = Comparison {
        expected: expected.map(|(key, event)| (key, event.parse().expect("JSON"))).collect(),
        evidence,
        late_since: evidence.late_since.get(host).map(String::as_str),
        isolated_since: evidence.isolated_since.get(host).map(String::as_str),
        earlier: Vec::new(),
        unused_merges: evidence.merged.iter().collect(),
        verdict,
    };

    for arrival in arrivals.iter().filter(|arrival| arrival.id() == id) {
        evidence.faults.check(arrival, &comparison.earlier, comparison.verdict);
        comparison.check_key(arrival);
        comparison.check_shifted_copies(arrival);
        comparison.check_order(arrival);
        comparison.check_content(arrival);
        comparison.check_previous_level(arrival);
        comparison.earlier.push(arrival);
    }
    comparison.check_missing();
    comparison.check_last_level();
}

impl Comparison<'_> {
    /// The reference's latest event at a time. A side that lacks its point sends it at a later one.
    fn event_at(&self, time: &str) -> Option<&EventKey> {
        self.expected.keys().copied().rfind(|(_, since, _)| since.as_str() <= time)
    }

    fn level_at(&self, time: &str) -> &str {
        self.event_at(time).map_or(OK, |(.., level)| level)
    }

    fn follows_late_point(&self, time: &str) -> bool {
        self.late_since.is_some_and(|since| since <= time)
    }

    fn copies(&self, key: &EventKey) -> usize {
        self.earlier.iter().filter(|other| other.key == *key).count()
    }

    fn refuse(&mut self, arrival: &Arrival, why: &str) {
        self.verdict.wrong.push(format!("{:?} {why}: {}", arrival.key, arrival.event));
    }

    fn check_key(&mut self, arrival: &Arrival) {
        let mut copies =
            self.earlier.iter().filter(|other| other.key == arrival.key && !other.is_correction());
        if !arrival.is_correction() && copies.any(|copy| copy.idempotency_key != arrival.idempotency_key) {
            self.refuse(arrival, "came under two keys");
        }
    }

    /// A side that lacks the point of an event sends it at a later point, under another key. The cluster and each isolation
    /// may do so once.
    fn check_shifted_copies(&mut self, arrival: &Arrival) {
        // An event can bring the receiver back from an isolated member's level before a correction does.
        let is_contradicted = |last: &&Arrival| last.is_provisional() && last.level() != arrival.level();
        if !arrival.is_provisional() && self.earlier.last().is_some_and(is_contradicted) {
            return;
        }

        let is_copy = |other: &&Arrival| {
            !other.is_correction()
                && other.is_provisional() == arrival.is_provisional()
                && self.event_at(other.time()) == self.event_at(arrival.time())
        };
        let copies = self.earlier.iter().copied().chain([arrival]).filter(is_copy);
        let times = BTreeSet::from_iter(copies.map(Arrival::time));

        let faults = &self.evidence.faults;
        let senders = if arrival.is_provisional() { faults.isolations.max(1) } else { 1 };
        if times.len() > senders {
            self.refuse(arrival, "repeats an event under another time");
        }
    }

    /// The cluster's events first arrive in order. Those of an isolated member can overlap with them.
    fn check_order(&mut self, arrival: &Arrival) {
        let later: Vec<_> = self.earlier.iter().filter(|other| other.time() > arrival.time()).collect();
        if later.is_empty() || arrival.is_correction() || self.copies(&arrival.key) > 0 {
            return;
        }

        if arrival.is_provisional() || later.iter().all(|other| other.is_provisional()) {
            self.verdict.excuses.push(Excuse::OutOfOrder);
        } else if self.follows_late_point(arrival.time()) {
            self.verdict.excuses.push(Excuse::ShiftedByLatePoints);
        } else {
            self.refuse(arrival, "came after a later event");
        }
    }

    fn check_content(&mut self, arrival: &Arrival) {
        let level = self.level_at(arrival.time());
        if arrival.level() != level {
            return self.refuse(arrival, &format!("was notified when it was {level}"));
        }

        let differs_only_in = |fields: &[&str]| {
            let expected = self.expected.get(&arrival.key);
            expected.is_some_and(|expected| without(expected, fields) == without(&arrival.event, fields))
        };
        if differs_only_in(&[]) {
            return;
        }

        let is_repeat = arrival.is_correction() || self.copies(&arrival.key) > 0;
        let corrects_provisional = arrival.is_correction()
            && self.earlier.iter().any(|other| other.is_provisional() && other.time() == arrival.time());

        let excuse = if is_repeat
            && arrival.event["data"]["series"].is_null()
            && differs_only_in(&["data", "details"])
        {
            Excuse::RepeatWithoutData
        } else if self.follows_late_point(arrival.time()) {
            Excuse::ShiftedByLatePoints
        } else if arrival.is_provisional() || corrects_provisional {
            Excuse::ShiftedByMissingPoints
        } else {
            return self.refuse(arrival, "differs from the reference");
        };
        self.verdict.excuses.push(excuse);
    }

    /// `previousLevel` is that of the reference, or the level that the receiver really has.
    fn check_previous_level(&mut self, arrival: &Arrival) {
        let previous = arrival.event["previousLevel"].as_str().expect("a level");
        let is_expected =
            self.event_at(arrival.time()).is_some_and(|key| self.expected[key]["previousLevel"] == previous);
        let is_copy = self
            .earlier
            .iter()
            .any(|other| other.key == arrival.key && other.event["previousLevel"] == previous);
        if is_expected || is_copy || previous == self.earlier.last().map_or(OK, |last| last.level()) {
            return;
        }

        // Neither side of a partition knows what the other has sent.
        let of_own_side =
            self.earlier.iter().rfind(|other| other.is_provisional() == arrival.is_provisional());
        if of_own_side.is_some_and(|last| last.level() == previous) {
            return;
        }

        // Nor does an isolated member know the notifications of another one, or those that its copy has not recorded.
        let was_sent = previous == OK || self.earlier.iter().any(|other| other.level() == previous);
        if arrival.is_provisional() && was_sent && arrival.known_levels.iter().any(|known| known == previous)
        {
            return;
        }

        // If the sender does not know what the receiver has, it presents the notification as a change from or to OK.
        let unknown = if arrival.level() == OK { CRITICAL } else { OK };
        let sources: Vec<&Arrival> = self
            .earlier
            .iter()
            .copied()
            .filter(|other| previous == other.level() || previous == unknown)
            .collect();
        if arrival.is_correction() && previous != arrival.level() && !sources.is_empty() {
            return;
        }

        // What a member sent just before its isolation is not provisional. It shows in the merge, or in a repetition.
        let follows_rejoin = !arrival.is_provisional()
            && (sources.iter().any(|other| other.is_provisional() || self.copies(&other.key) > 1)
                || sources.iter().any(|other| self.unused_merges.remove(&other.key)));
        if follows_rejoin {
            self.verdict.excuses.push(Excuse::PreviousLevelAfterRejoin);
        } else {
            self.refuse(arrival, "has a wrong previous level");
        }
    }

    fn check_missing(&mut self) {
        for key in self.expected.keys() {
            if self.copies(key) > 0 {
                continue;
            }
            match self.excuse_for_missing(key) {
                Some(excuse) => self.verdict.excuses.push(excuse),
                None => self.verdict.wrong.push(format!("{key:?} was never notified")),
            }
        }
    }

    fn excuse_for_missing(&self, key: &EventKey) -> Option<Excuse> {
        let (id, time, level) = key;

        // The view is that of the whole member, so this includes hosts that are pinned beside writers that are not.
        let is_backfilled = self.isolated_since.is_some_and(|since| since <= time.as_str());
        if self.evidence.has_share && is_backfilled && id.starts_with("windows/") {
            return Some(Excuse::SumOfShare);
        }

        let mut later = self.earlier.iter().filter(|other| other.time() > time.as_str());
        if !self.follows_late_point(time) {
            // A pending notification is dropped once an isolated member has sent a later one.
            return later.any(|other| other.is_provisional()).then_some(Excuse::MissingBeforeProvisional);
        }

        if level == OK || self.earlier.iter().any(|other| other.level() == level) {
            return Some(Excuse::ShiftedByLatePoints);
        }

        // A partial view sends no lower level of an open incident.
        let before = self.expected.keys().rfind(|(_, since, _)| since < time);
        let is_lower = before.is_some_and(|(.., before)| before == CRITICAL && level != CRITICAL);
        if is_lower && later.any(|other| other.is_provisional()) {
            return Some(Excuse::MissingBeforeProvisional);
        }

        self.has_ended_undelivered(key).then_some(Excuse::OvertakenInRejoin)
    }

    /// Whether a rejoining member still had this event in its queue when the points had left its level.
    fn has_ended_undelivered(&self, key: &EventKey) -> bool {
        self.evidence.undelivered.iter().any(|((id, time, level), latest_point)| {
            let is_copy = *id == key.0 && *level == key.2 && self.event_at(time) == Some(key);
            is_copy && latest_point > time && self.level_at(latest_point) != level
        })
    }

    /// A receiver that deduplicates by key must end with the alert's level.
    fn check_last_level(&mut self) {
        let mut keys = BTreeSet::new();
        let new: Vec<&Arrival> =
            self.earlier.iter().copied().filter(|other| keys.insert(&other.idempotency_key)).collect();
        let level = self.expected.keys().next_back().map_or(OK, |(.., level)| level);
        if let Some(last) = new.last().filter(|last| last.level() != level) {
            self.refuse(last, "is the last notification, but not the last level");
        }
    }
}

/// An event without these fields, and without those that depend on its sender.
fn without(event: &Value, fields: &[&str]) -> Value {
    let mut event = event.clone();
    for field in fields.iter().chain(&["previousLevel", "provisional"]) {
        event.as_object_mut().expect("an object").remove(*field);
    }
    event
}
