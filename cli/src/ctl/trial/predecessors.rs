//! What the end of a trial needs from the servers that the cluster replaces.

use crate::client::Client;
use crate::ctl::drift::{self, Difference, Stored};
use crate::ctl::session::{Failure, Session};
use crate::ctl::{predecessor, prometheus};
use api_types::{ForeignTopic, NewEvent, NewEventState};
use jiff::{SignedDuration, Timestamp};
use kapacitor_db::bolt::Bolt;
use kapacitor_db::objects::{self, Object};
use serde_json::{Value, json};
use std::error::Error;
use std::path::Path;

#[derive(Default)]
pub struct Predecessors {
    /// With their firing alerts.
    pub topics: Vec<ForeignTopic>,
    /// `None` if there is no database.
    stored: Option<Stored>,
    running_kapacitors: Vec<Client>,
    pub has_prometheus: bool,
    /// The IDs of the alerts that fire on a Prometheus, and that the cluster does not have.
    pub untaken: Vec<String>,
    /// The IDs of the alerts that fire on a Prometheus, and are still pending in the cluster.
    pub pending: Vec<String>,
    /// The names of the rules that fail in the cluster, if it replaces a Prometheus.
    pub failing_rules: Vec<String>,
}

pub fn is_url(source: &str) -> bool {
    source.contains("://")
}

impl Predecessors {
    /// Each source is a URL, or the path of a kapacitor.db.
    pub fn read(session: &Session<'_>, sources: &[String]) -> Result<Predecessors, Failure> {
        let mut found = Predecessors::default();
        for source in sources {
            if is_url(source) {
                found.add_server(predecessor::connect(session, source)?, &session.client)?;
            } else {
                found
                    .add_file(source)
                    .map_err(|why| Failure::Failed(format!("cannot read {source}: {why}")))?;
            }
        }
        Ok(found)
    }

    /// The definitions that differ between the Kapacitors and the cluster.
    pub fn differences(&mut self, client: &Client) -> Result<Vec<Difference>, String> {
        if self.stored.is_none() && self.running_kapacitors.is_empty() {
            return Ok(Vec::new());
        }
        drift::differences(client, self.stored.take().unwrap_or_default(), &self.running_kapacitors)
    }

    fn add_server(&mut self, old: Client, new: &Client) -> Result<(), Failure> {
        if prometheus::is_prometheus(&old) {
            return self.add_prometheus(&old, new);
        }

        for (topic, events) in predecessor::firing(&old, |_| true)? {
            self.topics.push(firing_topic(topic, &events));
        }
        self.running_kapacitors.push(old);
        Ok(())
    }

    fn add_prometheus(&mut self, old: &Client, new: &Client) -> Result<(), Failure> {
        let own = prometheus::active(new)?;
        let rules = prometheus::alerting_rules(old)?;

        let mut events = Vec::new();
        for (labels, theirs) in &prometheus::firing(old)? {
            match own.get(labels) {
                Some(alert) if prometheus::is_firing(alert) => {
                    let time = firing_since(theirs, &rules).to_string();
                    let state = json!({"level": alert["level"], "time": time});
                    events.extend(firing_event(&json!({"id": alert["id"], "state": state})));
                }
                Some(_) => self.pending.push(prometheus_rules::alert_id(labels)),
                None => self.untaken.push(prometheus_rules::alert_id(labels)),
            }
        }

        self.has_prometheus = true;
        self.failing_rules = prometheus::failing_rules(new)?;
        self.topics.push(ForeignTopic { topic: prometheus_rules::TOPIC.to_owned(), events });
        Ok(())
    }

    fn add_file(&mut self, file: &str) -> Result<(), Box<dyn Error>> {
        let stored = self.stored.get_or_insert_default();
        objects::each::<Box<dyn Error>>(&Bolt::open(Path::new(file))?, &mut |object| {
            stored.add(&object);
            match object {
                Object::Events { topic, events } => self.topics.push(firing_topic(topic, &events)),
                Object::NotImported { kind: kind @ ("topic" | "event"), id, why } => {
                    return Err(
                        format!("{kind} {id:?}: {why}; start Kapacitor, and give its URL instead").into()
                    );
                }
                _ => {}
            }
            Ok(())
        })
    }
}

/// The latest time at which an alert of Prometheus can have begun to fire: the first evaluation after its rule's `for`.
fn firing_since(alert: &Value, rules: &[(Value, f64)]) -> Timestamp {
    let pending_seconds = |(rule, interval): &(Value, f64)| {
        let seconds = rule["duration"].as_f64().filter(|seconds| *seconds > 0.0)?;
        (rule["name"] == alert["labels"]["alertname"]).then_some(seconds + interval)
    };
    let pending = rules.iter().filter_map(pending_seconds).fold(0.0, f64::max);

    let active: Option<Timestamp> = alert["activeAt"].as_str().and_then(|text| text.parse().ok());
    let since =
        active.and_then(|active| active.checked_add(SignedDuration::try_from_secs_f64(pending).ok()?).ok());
    since.unwrap_or(Timestamp::MAX).min(Timestamp::now())
}

fn firing_topic(topic: String, events: &[Value]) -> ForeignTopic {
    ForeignTopic { topic, events: events.iter().filter_map(firing_event).collect() }
}

/// The API shows a duration as text, and the database has nanoseconds.
fn firing_event(event: &Value) -> Option<NewEvent> {
    let state = Some(&event["state"]).filter(|state| state["level"] != "OK")?;
    let parsed =
        || i64::try_from(state["duration"].as_str()?.parse::<SignedDuration>().ok()?.as_nanos()).ok();
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();

    let state = NewEventState {
        message: text(&state["message"]),
        details: String::new(),
        time: text(&state["time"]),
        duration: state["duration"].as_i64().or_else(parsed).unwrap_or_default(),
        level: text(&state["level"]),
    };
    Some(NewEvent { id: text(&event["id"]), state })
}
