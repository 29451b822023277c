//! The expected rows and events: those of a member alone that gets the same points without faults.

use super::points::{self, BODIES, ENDPOINTS, WRITERS};
use crate::support::{Member, receivers::Receivers, row_text, sink::Sink};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Most differences that are shown.
const SHOWN_MAX: usize = 4;

/// Id, time and level of an event.
type EventKey = (String, String, String);

#[derive(Debug)]
pub struct Reference {
    rows: Rows,
    /// As JSON.
    events: BTreeMap<EventKey, String>,
}

/// The rows of each endpoint, in order.
pub type Rows = BTreeMap<String, Vec<String>>;

/// Puts the rows of an endpoint in the order of their texts.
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

impl Reference {
    pub async fn new() -> Reference {
        let (dir, sink) = (tempfile::tempdir().expect("a folder"), Sink::start(200));
        let member = Member::open(dir.path()).await;
        let receivers = Receivers::start();
        for (id, script) in points::scripts(&format!("http://{}/", sink.address), &receivers.url("script")) {
            member.engine.create_task(points::task(id, &script)).await.expect("the tasks are good");
        }
        for writer in 0..WRITERS {
            let all: String = (0..BODIES).map(|number| points::body(writer, number)).collect();
            member.write(&all).await;
        }
        member.delivered().await;
        let mut rows = Rows::new();
        for (task, endpoint) in ENDPOINTS {
            let (shown, _) = member.engine.endpoint(task, endpoint).await.expect("the endpoint is there");
            rows.insert(endpoint.to_owned(), sorted(shown.iter().flatten().map(|row| &**row)));
        }
        let events =
            sink.accepted().iter().map(read).map(|(key, _, event)| (key, event.to_string())).collect();
        member.stop().await;
        Reference { rows, events }
    }

    pub fn encode(&self) -> String {
        serde_json::to_string(&(&self.rows, Vec::from_iter(&self.events))).expect("JSON")
    }

    pub fn decode(json: &str) -> Reference {
        let (rows, events): (Rows, Vec<_>) = serde_json::from_str(json).expect("a reference");
        Reference { rows, events: events.into_iter().collect() }
    }

    /// Returns the differences. None means that all points were counted once and all events have come. A member that went on
    /// alone without some points (`is_late`) may have told otherwise of an alert; then receivers must know its last level.
    pub fn compare(&self, rows: &Rows, deliveries: &[(String, String)], is_late: bool) -> Vec<String> {
        let mut wrong = Vec::new();
        for (endpoint, expected) in &self.rows {
            let found = rows.get(endpoint).map_or(&[][..], Vec::as_slice);
            if found != expected {
                let (found, expected): (BTreeSet<_>, BTreeSet<_>) =
                    (found.iter().collect(), expected.iter().collect());
                let (more, less) = (found.difference(&expected), expected.difference(&found));
                wrong.push(format!(
                    "{endpoint} shows {:?} instead of {:?}",
                    more.take(SHOWN_MAX).collect::<Vec<_>>(),
                    less.take(SHOWN_MAX).collect::<Vec<_>>()
                ));
            }
        }
        self.compare_events(deliveries, is_late, &mut wrong);
        let more = wrong.len().saturating_sub(SHOWN_MAX);
        wrong.truncate(SHOWN_MAX);
        if more > 0 {
            wrong.push(format!("and {more} more"));
        }
        wrong
    }

    /// Returns the differences in the number of points of each host, whatever their order was.
    pub fn compare_counts(&self, rows: &Rows) -> Vec<String> {
        let counts = |rows: &Rows| -> BTreeSet<String> {
            let rows = ["count", "visits"].into_iter().filter_map(|endpoint| rows.get(endpoint)).flatten();
            let rows = rows.map(|row| serde_json::from_str::<Value>(row).expect("rows are JSON"));
            rows.map(|row| format!("{} points of {}", row["values"][0][1], row["tags"]["host"])).collect()
        };
        let (found, expected) = (counts(rows), counts(&self.rows));
        let more = found.difference(&expected).take(SHOWN_MAX).map(|count| format!("counted {count}"));
        let less = expected.difference(&found).take(SHOWN_MAX).map(|count| format!("expected {count}"));
        more.chain(less).collect()
    }

    fn compare_events(&self, deliveries: &[(String, String)], is_late: bool, wrong: &mut Vec<String>) {
        let mut found: BTreeMap<EventKey, &str> = BTreeMap::new();
        // The last levels that receivers heard of alerts that a member alone did not see whole.
        let mut misjudged: BTreeMap<String, String> = BTreeMap::new();
        let provisional = deliveries.iter().map(read).filter(|(.., event)| event["provisional"] == true);
        let provisional: Vec<EventKey> = provisional.map(|(key, ..)| key).collect();
        let mut repeated: Vec<EventKey> = Vec::new();
        for (key, idempotency_key, event) in deliveries.iter().map(read) {
            let mut expected = self.events.get(&key).map(|event| event.parse::<Value>().expect("JSON"));
            let is_provisional = event["provisional"] == true;
            if is_provisional && let Some(expected) = &mut expected {
                // After a power failure a member alone may not know what was told last.
                expected["previousLevel"] = event["previousLevel"].clone();
                expected["provisional"] = true.into();
            }
            // During a rejoin the previous level is one that the receiver may have from an isolated member. If that is
            // unknown, the notification is presented as a change from or to OK.
            let previous = &event["previousLevel"];
            let unknown = if key.2 == "OK" { "CRITICAL" } else { "OK" };
            let is_possible =
                |(id, _, level): &EventKey| *id == key.0 && (previous == level || previous == unknown);
            // What a member sent just before its isolation is not provisional, and shows only in that another repeats it.
            let has_both_sides = provisional.iter().any(is_possible)
                || !provisional.is_empty() && repeated.iter().any(is_possible);
            if let Some(expected) = expected.as_mut().filter(|_| has_both_sides) {
                expected["previousLevel"] = previous.clone();
            }
            if let Some(expected) = expected.as_mut().filter(|_| found.contains_key(&key)) {
                // After a late delivery of a former owner the current level is repeated. Its data may be gone by then.
                expected["previousLevel"] = event["previousLevel"].clone();
                if event["data"]["series"].is_null() {
                    (expected["data"], expected["details"]) =
                        (event["data"].clone(), event["details"].clone());
                }
            }
            let (id, time, level) = &key;
            // After a rejoin the cluster sends the current level, a nanosecond later, where a receiver may have another.
            let is_correction = time.contains(".00000000");
            let is_wrong = expected.as_ref() != Some(&event);
            if is_wrong && is_late && (is_provisional || is_correction) || misjudged.contains_key(id) {
                if !found.contains_key(&key) {
                    misjudged.insert(id.clone(), level.clone());
                }
            } else if is_wrong {
                wrong.push(format!("the event {event} came instead of {expected:?}"));
            }
            let before = found.insert(key.clone(), idempotency_key);
            repeated.extend(before.map(|_| key));
            if before.is_some_and(|before| before != idempotency_key) || idempotency_key.is_empty() {
                wrong.push(format!("{event} came under the keys {before:?} and {idempotency_key}"));
            }
        }
        let missing = self.events.keys().filter(|key| !found.contains_key(*key));
        let missing = missing.filter(|(id, ..)| !misjudged.contains_key(id));
        // A pending notification is dropped once an isolated member has sent a later one.
        let missing = missing
            .filter(|(id, time, _)| !provisional.iter().any(|(of, later, _)| of == id && later > time));
        let arrived = |id: &str| -> Vec<_> {
            let arrived = deliveries.iter().map(read).filter(|((of, ..), ..)| of == id);
            arrived.map(|((_, time, level), _, event)| (time, level, event["provisional"] == true)).collect()
        };
        wrong.extend(missing.map(|key| format!("the event {key:?} has not come: {:?}", arrived(&key.0))));
        for (id, level) in misjudged {
            let last = self.events.keys().rfind(|(of, ..)| *of == id).map(|(.., level)| level);
            if last != Some(&level) {
                let arrived = arrived(&id);
                wrong.push(format!(
                    "receivers know {id} as {level} in the end instead of {last:?}: {arrived:?}"
                ));
            }
        }
    }
}
