//! The expected rows and events: those of a single server that gets the same points without faults.

mod tests;

use super::coverage::Excuse;
use super::points::{self, BODIES, ENDPOINTS, WRITERS};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use test_engine::receivers::{OK, Receivers, TOPIC};
use test_engine::{Member, row_text, sink::Sink};

/// Most differences that are shown.
const SHOWN_MAX: usize = 4;

/// Id, time and level of an event.
pub type EventKey = (String, String, String);

#[derive(Clone, Debug)]
pub struct Reference {
    rows: Rows,
    /// As JSON.
    events: BTreeMap<EventKey, String>,
    levels: Levels,
}

/// The differences from the reference: those that fail the run, and those that are accepted.
#[derive(Default)]
pub struct Verdict {
    pub wrong: Vec<String>,
    pub excuses: Vec<Excuse>,
}

impl Verdict {
    pub fn shortened(mut self) -> Verdict {
        let more = self.wrong.len().saturating_sub(SHOWN_MAX);
        self.wrong.truncate(SHOWN_MAX);
        if more > 0 {
            self.wrong.push(format!("and {more} more"));
        }
        self
    }

    /// Accepts whatever the event has in these fields.
    fn accept(&mut self, excuse: Excuse, fields: &[&str], event: &Value, expected: &mut Value) {
        if fields.iter().any(|field| expected[field] != event[field]) {
            self.excuses.push(excuse);
            for field in fields.iter() {
                expected[field] = event[field].clone();
            }
        }
    }
}

/// The levels of the firing alerts of [`TOPIC`], by id.
pub type Levels = BTreeMap<String, String>;

pub fn levels(catalog: &catalog::Catalog) -> Levels {
    let firing = catalog.topic(TOPIC).into_iter().flat_map(|topic| topic.events(model::Level::Info));
    firing.map(|state| (state.id.clone(), state.level.to_string())).collect()
}

/// The count in each row, by host.
pub fn counts(rows: &[String]) -> BTreeMap<String, usize> {
    let count = |row: &String| {
        let row: Value = serde_json::from_str(row).ok()?;
        Some((row["tags"]["host"].as_str()?.to_owned(), row["values"][0][1].as_u64()? as usize))
    };
    rows.iter().map(|row| count(row).expect("a host and a count")).collect()
}

/// Where a receiver may have another level, the cluster repeats the current state with a longer idempotency key.
fn is_correction(idempotency_key: &str) -> bool {
    idempotency_key.rsplit('/').next().is_some_and(|event| event.matches('-').count() > 2)
}

/// The rows of each endpoint, in order.
pub type Rows = BTreeMap<String, Vec<String>>;

/// Sorts the rows of an endpoint as strings.
pub fn sorted<'a>(rows: impl IntoIterator<Item = &'a model::Row>) -> Vec<String> {
    let mut rows: Vec<String> = rows.into_iter().map(row_text).collect();
    rows.sort();
    rows
}

fn read((idempotency_key, body): &(String, String)) -> (EventKey, &str, Value) {
    let event: Value = serde_json::from_str(body).expect("alerts are JSON");
    let text = |name: &str| event[name].as_str().unwrap_or_default().to_owned();
    ((text("id"), text("time"), text("level")), idempotency_key, event)
}

/// Whether a delivery retracts a window's alert that only isolated members have sent, and the cluster's first window ends later.
fn is_retracted_before_first_window(deliveries: &[(String, String)], position: usize) -> bool {
    let ((id, time, level), idempotency_key, _) = read(&deliveries[position]);
    let [before, after] = [&deliveries[..position], &deliveries[position + 1..]]
        .map(|part| Vec::from_iter(part.iter().map(read).filter(|((alert_id, ..), ..)| *alert_id == id)));
    let first_of_cluster = after.iter().find(|(.., event)| event["provisional"] != true);

    id.starts_with("windows/")
        && level == OK
        && is_correction(idempotency_key)
        && before.iter().any(|((_, sent, _), ..)| *sent == time)
        && before.iter().all(|(.., event)| event["provisional"] == true)
        && first_of_cluster.is_some_and(|((_, later, _), ..)| *later > time)
}

impl Reference {
    pub async fn new() -> Reference {
        let dir = tempfile::tempdir().expect("a directory");
        let sink = Sink::start(200);
        let member = Member::open(dir.path()).await;

        let receivers = Receivers::start();
        for (id, script) in points::scripts(&format!("http://{}/", sink.address), &receivers.url("script")) {
            member.engine.create_task(points::task(id, &script)).await.expect("the tasks are good");
        }

        for writer in 0..WRITERS {
            let all: String = (0..BODIES).map(|number| points::body(writer, number)).collect();
            member.write(&all).await;
        }

        member.write(&points::probe()).await;
        member.delivered().await;
        let mut rows = Rows::new();
        for (task, endpoint) in ENDPOINTS {
            let (shown, _) = member.engine.endpoint(task, endpoint).await.expect("the endpoint is there");
            rows.insert(endpoint.to_owned(), sorted(shown.iter().flatten().map(|row| &**row)));
        }

        let events =
            sink.accepted().iter().map(read).map(|(key, _, event)| (key, event.to_string())).collect();
        let levels = levels(&member.engine.catalog());
        member.stop().await;
        Reference { rows, events, levels }
    }

    pub fn encode(&self) -> String {
        serde_json::to_string(&(&self.rows, Vec::from_iter(&self.events), &self.levels)).expect("JSON")
    }

    pub fn decode(json: &str) -> Reference {
        let (rows, events, levels): (Rows, Vec<_>, Levels) = serde_json::from_str(json).expect("a reference");
        Reference { rows, events: events.into_iter().collect(), levels }
    }

    /// The hosts whose alerts have a wrong level, because their last change has never been an event in the catalog.
    pub fn hidden_changes(&self, catalog: &catalog::Catalog) -> Vec<String> {
        let found = levels(catalog);
        let changed_at: BTreeMap<&String, &String> =
            self.events.keys().map(|(id, time, _)| (id, time)).collect();
        let is_hidden = |(id, time): &(&String, &String)| {
            let time = time.parse::<jiff::Timestamp>().expect("a time").as_nanosecond() as i64;
            let has_event =
                catalog.history().iter().any(|(_, change)| *change.id == ***id && change.time >= time);
            found.get(*id) != self.levels.get(*id) && !has_event
        };

        changed_at
            .into_iter()
            .filter(is_hidden)
            .filter_map(|(id, _)| Some(id.strip_prefix("levels/")?.into()))
            .collect()
    }

    /// Expects one more point of a host.
    pub fn count_point(&mut self, host: &str) {
        for row in self.rows.get_mut("count").expect("an endpoint") {
            let mut parsed: Value = row.parse().expect("JSON");
            if parsed["tags"]["host"] == host {
                parsed["values"][0][1] = (BODIES + 1).into();
                *row = parsed.to_string();
            }
        }
    }

    /// Returns the differences. There are none if all points were counted once and all events have arrived. An isolated
    /// member that lacked some points may have sent other levels of an alert; then receivers must have its last level.
    /// `merged` has the deliveries that rejoining members reported.
    pub fn compare(
        &self,
        rows: &Rows,
        deliveries: &[(String, String)],
        merged: &BTreeSet<EventKey>,
    ) -> Verdict {
        let mut verdict = Verdict::default();

        for (endpoint, expected) in &self.rows {
            let found = rows.get(endpoint).map_or(&[][..], Vec::as_slice);
            if found != expected {
                let found: BTreeSet<_> = found.iter().collect();
                let expected: BTreeSet<_> = expected.iter().collect();
                let more = found.difference(&expected);
                let less = expected.difference(&found);
                verdict.wrong.push(format!(
                    "{endpoint} shows {:?} instead of {:?}",
                    more.take(SHOWN_MAX).collect::<Vec<_>>(),
                    less.take(SHOWN_MAX).collect::<Vec<_>>()
                ));
            }
        }
        self.compare_events(deliveries, merged, &mut verdict);
        verdict
    }

    /// Compares what does not depend on the order of the points: their number, the levels that were notified, and the last levels.
    pub fn compare_unordered(
        &self,
        rows: &Rows,
        deliveries: &[(String, String)],
        levels: &Levels,
        overtaken: &BTreeSet<EventKey>,
    ) -> Verdict {
        let mut verdict = Verdict { wrong: Vec::new(), excuses: vec![Excuse::UnorderedRun] };
        for endpoint in ["count", "visits"] {
            let [found, expected] = [rows, &self.rows].map(|rows| counts(&rows[endpoint]));
            verdict.wrong.extend(differences("the count", &found, &expected));
        }
        verdict.wrong.extend(differences("the last level", levels, &self.levels));
        self.compare_notified_levels(deliveries, overtaken, &mut verdict);
        verdict
    }

    /// Each event must have the level of the point at its time, and each level at which an alert has fired must be notified.
    fn compare_notified_levels(
        &self,
        deliveries: &[(String, String)],
        overtaken: &BTreeSet<EventKey>,
        verdict: &mut Verdict,
    ) {
        let arrived: Vec<EventKey> = deliveries.iter().map(|delivery| read(delivery).0).collect();
        for (position, (id, time, level)) in arrived.iter().enumerate() {
            let expected = self.level_at(id, time);
            if level == expected {
                continue;
            }
            if is_retracted_before_first_window(deliveries, position) {
                verdict.excuses.push(Excuse::RetractedBeforeFirstWindow);
            } else {
                verdict.wrong.push(format!("{id} was notified as {level} at {time}, when it was {expected}"));
            }
        }

        let fired = self.events.keys().filter(|(.., level)| level != OK);
        for (id, level) in fired.map(|(id, _, level)| (id, level)).collect::<BTreeSet<_>>() {
            let of_alert: Vec<_> = arrived.iter().filter(|(alert_id, ..)| alert_id == id).collect();
            if of_alert.iter().any(|(.., notified)| notified == level) {
                continue;
            }

            let mut queued =
                overtaken.iter().filter(|(alert_id, _, queued)| (alert_id, queued) == (id, level));
            if queued.any(|(_, time, _)| of_alert.iter().any(|(_, later, _)| later > time)) {
                verdict.excuses.push(Excuse::OvertakenBeforeBackfill);
            } else {
                verdict.wrong.push(format!("{id} was never notified as {level}: {of_alert:?}"));
            }
        }
    }

    fn level_at(&self, id: &str, time: &str) -> &str {
        let last = self.events.keys().rfind(|(alert_id, since, _)| alert_id == id && since.as_str() <= time);
        last.map_or(OK, |(.., level)| level)
    }

    fn compare_events(
        &self,
        deliveries: &[(String, String)],
        merged: &BTreeSet<EventKey>,
        verdict: &mut Verdict,
    ) {
        let mut found: BTreeMap<EventKey, &str> = BTreeMap::new();
        // The last notified levels of the alerts whose points an isolated member saw only in part.
        let mut misjudged: BTreeMap<String, String> = BTreeMap::new();
        let provisional = deliveries.iter().map(read).filter(|(.., event)| event["provisional"] == true);
        let provisional: Vec<EventKey> = provisional.map(|(key, ..)| key).collect();
        let mut repeated: Vec<EventKey> = Vec::new();

        // Each explains the previous level of one notification.
        let mut merged = merged.clone();
        for (key, idempotency_key, event) in deliveries.iter().map(read) {
            let mut expected = self.events.get(&key).map(|event| event.parse::<Value>().expect("JSON"));
            let is_provisional = event["provisional"] == true;
            if is_provisional && let Some(expected) = &mut expected {
                // After a power failure, an isolated member may not know the last notification.
                verdict.accept(Excuse::PreviousLevelOfProvisional, &["previousLevel"], &event, expected);
                expected["provisional"] = true.into();
            }

            if let Some(expected) =
                expected.as_mut().filter(|_| found.contains_key(&key) || is_correction(idempotency_key))
            {
                // After a late delivery of a former owner the current level is repeated. Its data may be gone by then.
                verdict.accept(Excuse::PreviousLevelOfRepeat, &["previousLevel"], &event, expected);
                if event["data"]["series"].is_null() {
                    verdict.accept(Excuse::RepeatWithoutData, &["data", "details"], &event, expected);
                }
            }

            // During a rejoin the previous level is one that the receiver may have from an isolated member. If that is
            // unknown, the notification is presented as a change from or to OK.
            let previous = &event["previousLevel"];
            let unknown = if key.2 == "OK" { "CRITICAL" } else { "OK" };
            let is_possible =
                |(id, _, level): &EventKey| *id == key.0 && (previous == level || previous == unknown);

            // What a member sent just before its isolation is not provisional. It shows in the merge, or in a repetition.
            let differs = expected.as_ref().is_some_and(|expected| expected["previousLevel"] != *previous);
            let explains =
                |earlier: &EventKey| differs && found.contains_key(earlier) && is_possible(earlier);
            let has_both_sides = provisional.iter().chain(&repeated).any(is_possible)
                || merged.extract_if(.., explains).next().is_some();

            if let Some(expected) = expected.as_mut().filter(|_| has_both_sides) {
                verdict.accept(Excuse::PreviousLevelAfterRejoin, &["previousLevel"], &event, expected);
            }

            let (id, time, level) = &key;
            if found.contains_key(&key) {
                verdict.excuses.push(Excuse::Duplicate);
            } else if !is_correction(idempotency_key)
                && found.keys().any(|(alert_id, later, _)| alert_id == id && later > time)
            {
                verdict.excuses.push(Excuse::OutOfOrder);
            }

            let is_wrong = expected.as_ref() != Some(&event);
            if (is_wrong
                && (is_provisional
                    || (is_correction(idempotency_key)
                        && provisional.iter().any(|(alert_id, ..)| alert_id == id))))
                || misjudged.contains_key(id)
            {
                verdict.excuses.extend(is_wrong.then_some(Excuse::OnlyLastLevel));
                if !found.contains_key(&key) || is_correction(idempotency_key) {
                    misjudged.insert(id.clone(), level.clone());
                }
            } else if is_wrong {
                verdict.wrong.push(format!("the event {event} came instead of {expected:?}"));
            }

            let before = found.insert(key.clone(), idempotency_key);
            repeated.extend(before.map(|_| key));
            if before.is_some_and(|before| {
                before != idempotency_key && !is_correction(before) && !is_correction(idempotency_key)
            }) || idempotency_key.is_empty()
            {
                verdict.wrong.push(format!("{event} came under the keys {before:?} and {idempotency_key}"));
            }
        }

        let arrived = |id: &str| -> Vec<_> {
            let arrived = deliveries.iter().map(read).filter(|((alert_id, ..), ..)| alert_id == id);
            arrived.map(|((_, time, level), _, event)| (time, level, event["provisional"] == true)).collect()
        };

        for key @ (id, time, _) in self.events.keys().filter(|key| !found.contains_key(*key)) {
            if provisional.iter().any(|(alert_id, later, _)| alert_id == id && later > time) {
                // A pending notification is dropped once an isolated member has sent a later one.
                verdict.excuses.push(Excuse::MissingBeforeProvisional);
            } else if misjudged.contains_key(id) {
                verdict.excuses.push(Excuse::OnlyLastLevel);
            } else {
                verdict.wrong.push(format!("the event {key:?} has not come: {:?}", arrived(id)));
            }
        }

        for (id, level) in misjudged {
            let last = self.events.keys().rfind(|(alert_id, ..)| *alert_id == id).map(|(.., level)| level);
            if last != Some(&level) {
                let arrived = arrived(&id);
                verdict.wrong.push(format!(
                    "receivers know {id} as {level} in the end instead of {last:?}: {arrived:?}"
                ));
            }
        }
    }
}

fn differences<T: PartialEq + std::fmt::Debug>(
    what: &str,
    found: &BTreeMap<String, T>,
    expected: &BTreeMap<String, T>,
) -> Vec<String> {
    let keys: BTreeSet<_> = found.keys().chain(expected.keys()).collect();
    let differing = keys.into_iter().filter(|key| found.get(*key) != expected.get(*key));
    differing
        .map(|key| format!("{what} of {key} is {:?} instead of {:?}", found.get(key), expected.get(key)))
        .collect()
}
