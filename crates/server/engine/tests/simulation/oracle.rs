//! The expected rows and events: those of a single server that gets the same points without faults.

mod events;
mod tests;

use super::coverage::Excuse;
use super::duplicates::Faults;
use super::points::{self, BODIES, ENDPOINTS, WRITERS};
use super::sink::Arrival;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use test_engine::receivers::{Receivers, TOPIC};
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
}

/// What was seen of a run's faults.
#[derive(Default)]
pub struct Evidence {
    pub faults: Faults,
    /// The deliveries that rejoining members reported.
    pub merged: BTreeSet<EventKey>,
    /// The events that rejoining members had not delivered, each with the time of its host's latest point by then.
    pub undelivered: BTreeMap<EventKey, String>,
    /// A member has backfilled its points as a share. Alerts on sums skip the windows that these close.
    pub has_share: bool,
    /// The time of the first point that may have reached the cluster after a later one, by host.
    pub late_since: BTreeMap<String, String>,
    /// The time of the first point that was written while a member was isolated, by host.
    pub isolated_since: BTreeMap<String, String>,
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

/// The rows of each endpoint, in order.
pub type Rows = BTreeMap<String, Vec<String>>;

/// Sorts the rows of an endpoint as strings.
pub fn sorted<'a>(rows: impl IntoIterator<Item = &'a model::Row>) -> Vec<String> {
    let mut rows: Vec<String> = rows.into_iter().map(row_text).collect();
    rows.sort();
    rows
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
            sink.accepted().into_iter().map(|(key, body)| (Arrival::new(&key, &body).key, body)).collect();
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

    /// Returns the differences. There are none if all points were counted once and all events have arrived.
    pub fn compare(
        &self,
        rows: &Rows,
        levels: &Levels,
        arrivals: &[Arrival],
        evidence: &Evidence,
    ) -> Verdict {
        let mut verdict = Verdict::default();
        for (endpoint, expected) in &self.rows {
            let [found, expected] =
                [&rows[endpoint], expected].map(|rows| comparable(endpoint, rows, evidence));
            verdict.wrong.extend(differences(endpoint, &found, &expected));
        }
        verdict.wrong.extend(differences("the last level", levels, &self.levels));

        let keys = self.events.keys().chain(arrivals.iter().map(|arrival| &arrival.key));
        for id in BTreeSet::from_iter(keys.map(|(id, ..)| id)) {
            events::compare(id, self, arrivals, evidence, &mut verdict);
        }
        verdict
    }
}

/// The rows by host. Late points change the sums of windows and the times of rows, but no count.
fn comparable(endpoint: &str, rows: &[String], evidence: &Evidence) -> BTreeMap<String, Vec<String>> {
    let mut by_host: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for row in rows {
        let row: Value = row.parse().expect("JSON");
        let host = row["tags"]["host"].as_str().expect("a host");
        if !evidence.late_since.contains_key(host) {
            by_host.entry(host.to_owned()).or_default().push(row.to_string());
        } else if endpoint != "sum" {
            by_host.entry(host.to_owned()).or_default().push(row["values"][0][1].to_string());
        }
    }
    by_host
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
