//! Fake webhook receivers that record the notifications they accept, and handlers of every kind that lead to them.

use alert_types::HandlerSpec;
use catalog::Catalog;
use model::{Event, EventState, Level, TagSet, Time};
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, mpsc};
use std::time::Duration;
use test_support::http::{Request, Response, Server};

pub const OK: &str = "OK";
pub const WARNING: &str = "WARNING";
pub const CRITICAL: &str = "CRITICAL";

/// The topic whose alerts [`Receivers::routes`] passes on. Its alerts have the tag `dc`.
pub const TOPIC: &str = "cpu";

#[derive(Clone, Debug)]
pub struct Notification {
    pub receiver: String,
    pub key: String,
    pub id: String,
    pub level: String,
    pub time: Time,
    pub duration: i64,
    /// An isolated member sent it.
    pub provisional: bool,
    /// The level of each firing host, if a routed group sent it.
    pub hosts: BTreeMap<String, String>,
}

/// One server. The path of a request names the receiver.
pub struct Receivers {
    state: Arc<Mutex<State>>,
    server: Server,
}

#[derive(Default)]
struct State {
    is_down: bool,
    delay: Duration,
    /// The next request to this receiver waits until the sender is dropped.
    gate: Option<(&'static str, mpsc::Receiver<()>)>,
    accepted: Vec<Notification>,
}

impl Receivers {
    pub fn start() -> Receivers {
        let state = Arc::new(Mutex::new(State::default()));
        let served = state.clone();
        let server = Server::start(move |request| {
            let gate = served.lock().gate.take_if(|(receiver, _)| request.target()[1..] == **receiver);
            if let Some((_, gate)) = gate {
                let _ = gate.recv();
            }

            let event = request.json();
            let mut state = served.lock();
            if state.is_down {
                return Response::status(500);
            }

            let event = if event["groupKey"].is_null() { event } else { routed_event(&event, request) };
            let text = |name: &str| event[name].as_str().expect("a string").to_owned();
            let time: jiff::Timestamp = text("time").parse().expect("a timestamp");
            state.accepted.push(Notification {
                receiver: request.target()[1..].to_owned(),
                key: request.header("idempotency-key").unwrap_or_default().to_owned(),
                id: text("id"),
                level: text("level"),
                time: time.as_nanosecond() as Time,
                duration: event["duration"].as_i64().expect("nanoseconds"),
                provisional: event["provisional"] == true,
                hosts: serde_json::from_value(event["hosts"].clone()).unwrap_or_default(),
            });

            let delay = state.delay;
            drop(state);
            std::thread::sleep(delay);
            Response::status(200)
        });
        Receivers { state, server }
    }

    pub fn url(&self, receiver: &str) -> String {
        format!("{}/{receiver}", self.server.url())
    }

    pub fn set_down(&self, is_down: bool) {
        self.state.lock().is_down = is_down;
    }

    /// Sets the time between accepting a notification and responding.
    pub fn set_delay(&self, delay: Duration) {
        self.state.lock().delay = delay;
    }

    /// Keeps the next request to a receiver from arriving until the result is dropped.
    pub fn hold_next(&self, receiver: &'static str) -> mpsc::Sender<()> {
        let (sender, gate) = mpsc::channel();
        self.state.lock().gate = Some((receiver, gate));
        sender
    }

    /// True until the request that [`Self::hold_next`] waits for has been sent.
    pub fn awaits_held(&self) -> bool {
        self.state.lock().gate.is_some()
    }

    /// In the order of arrival.
    pub fn accepted(&self, receiver: &str) -> Vec<Notification> {
        self.state
            .lock()
            .accepted
            .iter()
            .filter(|notification| notification.receiver == receiver)
            .cloned()
            .collect()
    }

    /// [`Self::accepted`] without the notifications whose idempotency key has arrived before.
    pub fn deduplicated(&self, receiver: &str) -> Vec<Notification> {
        let mut keys = BTreeSet::new();
        let mut distinct = self.accepted(receiver);
        distinct.retain(|notification| keys.insert(notification.key.clone()));
        distinct
    }

    /// The levels of all notifications of one alert.
    pub fn levels(&self, receiver: &str, id: &str) -> Vec<String> {
        self.accepted(receiver)
            .into_iter()
            .filter(|notification| notification.id == id)
            .map(|notification| notification.level)
            .collect()
    }

    /// [`Self::levels`] as a receiver that deduplicates by key sees them.
    pub fn deduplicated_levels(&self, receiver: &str, id: &str) -> Vec<String> {
        let of_alert = self.deduplicated(receiver).into_iter().filter(|notification| notification.id == id);
        of_alert.map(|notification| notification.level).collect()
    }

    /// [`Self::levels`] without repetitions.
    pub fn changes(&self, receiver: &str, id: &str) -> Vec<String> {
        let mut levels = self.levels(receiver, id);
        levels.dedup();
        levels
    }

    /// Waits until the last notification of an alert has this level.
    pub async fn wait_for(&self, receiver: &str, id: &str, level: &str) {
        test_support::until(&format!("{receiver} to have {id} as {level}"), || {
            let levels = self.levels(receiver, id);
            if levels.last().is_some_and(|last| last == level) { Ok(()) } else { Err(levels) }
        })
        .await;
    }

    /// A handler that posts to a receiver.
    pub fn post(&self, receiver: &str) -> HandlerSpec {
        handler(receiver, "post", json!({ "url": self.url(receiver) }))
    }

    /// Topics and handlers that forward the alerts of [`TOPIC`] to the receivers `topic`, `published`, `grouped` and
    /// `escalated`, and to the routing tree.
    pub fn routes(&self) -> Vec<(&'static str, HandlerSpec)> {
        let group = json!({"by": ["dc"], "wait": "10ms", "interval": "100ms", "topic": "groups"});
        vec![
            (TOPIC, self.post("topic")),
            ("all", self.post("published")),
            ("groups", self.post("grouped")),
            ("boss", self.post("escalated")),
            (TOPIC, handler("publish", "publish", json!({"topics": ["all"]}))),
            (TOPIC, handler("group", "aggregate", group)),
            (TOPIC, handler("escalate", "escalate", json!({"after": "100ms", "topic": "boss"}))),
            (TOPIC, handler("route", "route", json!({}))),
        ]
    }

    /// A routing tree that sends the alerts of each data center to the receiver `routed`.
    pub fn tree(&self) -> Value {
        json!({
            "route": {"receiver": "routed", "routes": [
                {"matchers": ["dc!=\"\""], "group_by": ["dc"], "group_wait": "10ms", "group_interval": "500ms"},
            ]},
            "receivers": [{"name": "routed", "webhook_configs": [{"url": self.url("routed")}]}],
        })
    }

    /// Checks the invariant for the receiver `script` and those of [`Self::routes`]: the last notification of each alert has
    /// the level that [`TOPIC`] has. Returns the violations.
    pub fn violations(&self, catalog: &Catalog) -> Vec<String> {
        let mut alerts = BTreeMap::new();
        let mut groups = BTreeMap::new();
        if let Some(topic) = catalog.topic(TOPIC) {
            for state in topic.events(Level::Info) {
                let dc = topic.tags(&state.id).and_then(|tags| tags.get("dc")).unwrap_or_default();
                let group = groups.entry(group_id(dc)).or_insert(Level::Ok);
                *group = state.level.max(*group);
                alerts.insert(state.id.clone(), state.level);
            }
        }

        let mut violations = Vec::new();
        let routed = catalog.routes().map(|_| "routed");
        for receiver in ["script", "topic", "published", "escalated", "grouped"].into_iter().chain(routed) {
            let firing = if ["grouped", "routed"].contains(&receiver) { &groups } else { &alerts };
            let notified = self.accepted(receiver).into_iter().map(|notification| notification.id);
            for id in notified.chain(firing.keys().cloned()).collect::<BTreeSet<_>>() {
                let level = firing.get(&id).unwrap_or(&Level::Ok).to_string();
                let levels = self.levels(receiver, &id);
                if levels.last().map_or(OK, String::as_str) != level {
                    violations.push(format!("{id} is {level}, but the receiver `{receiver}` got {levels:?}"));
                }
            }
        }

        if routed.is_some() {
            violations.extend(self.inexact_groups(catalog));
        }
        violations
    }

    /// The routed groups whose last notification lists other hosts or levels than are firing in [`TOPIC`].
    fn inexact_groups(&self, catalog: &Catalog) -> Vec<String> {
        let Some(topic) = catalog.topic(TOPIC) else { return Vec::new() };
        let mut groups: BTreeMap<String, BTreeMap<String, String>> = BTreeMap::new();
        for state in topic.events(Level::Info) {
            let tag = |name| topic.tags(&state.id).and_then(|tags| tags.get(name)).unwrap_or_default();
            groups
                .entry(group_id(tag("dc")))
                .or_default()
                .insert(tag("host").to_owned(), state.level.name().to_owned());
        }

        let last: BTreeMap<_, _> = self
            .accepted("routed")
            .into_iter()
            .map(|notification| (notification.id, notification.hosts))
            .collect();
        groups
            .iter()
            .filter(|(id, hosts)| last.get(*id) != Some(hosts))
            .map(|(id, hosts)| format!("{id} has {hosts:?}, but was routed with {:?}", last.get(id)))
            .collect()
    }
}

/// A notification in Alertmanager's format as the event of its group. Its time is only in the idempotency key.
fn routed_event(body: &Value, request: &Request) -> Value {
    let firing =
        body["alerts"].as_array().expect("a list").iter().filter(|alert| alert["status"] == "firing");
    let level = |alert: &Value| Level::parse(alert["labels"]["severity"].as_str()?);
    let hosts: BTreeMap<_, _> = firing
        .clone()
        .filter_map(|alert| Some((alert["labels"]["host"].as_str()?, level(alert)?.name())))
        .collect();

    // An isolated member keeps a group open although the alerts that it knows have ended.
    let is_kept_open = body["status"] == "firing" && firing.clone().next().is_none();
    let levels = firing.filter_map(level).chain(is_kept_open.then_some(Level::Critical));
    let nanos = request.header("idempotency-key").and_then(|key| key.rsplit('-').nth(1)?.parse().ok());

    json!({
        "id": group_id(body["groupLabels"]["dc"].as_str().unwrap_or_default()),
        "level": levels.max().unwrap_or(Level::Ok).name(),
        "time": jiff::Timestamp::from_nanosecond(nanos.expect("a time")).expect("a time").to_string(),
        "duration": 0,
        "hosts": hosts,
        "provisional": body["provisional"],
    })
}

/// The alert id of a data center at the receivers `grouped` and `routed`.
pub fn group_id(dc: &str) -> String {
    format!("{TOPIC} dc={dc}")
}

pub fn handler(id: &str, kind: &str, options: Value) -> HandlerSpec {
    HandlerSpec::new(id, kind, options.as_object().expect("an object").clone())
}

/// A script that alerts on the changes of each host in a measurement. `before` stands in front of the alert node.
pub fn alert_script(measurement: &str, before: &str) -> String {
    format!(
        "stream|from().measurement('{measurement}').groupBy('host'){before}\
         |alert().id('{{{{ index .Tags \"host\" }}}}').warn(lambda: \"v\" > 10).crit(lambda: \"v\" > 20)\
         .stateChangesOnly()"
    )
}

/// A line that has this level in [`alert_script`]. Each host is in a data center with the same name.
pub fn point(measurement: &str, host: &str, level: &str, seconds: u64) -> String {
    let value = match level {
        CRITICAL => 25,
        WARNING => 15,
        _ => 5,
    };
    format!("{measurement},dc={host},host={host} v={value} {seconds}\n")
}

/// The alert `Down` as the API passes it on from Prometheus. `start` and `end` are seconds after `now`.
pub fn prometheus_alert(now: Time, start: i64, end: i64) -> Vec<(Arc<Event>, Time)> {
    let [start, end] = [start, end].map(|seconds| now + seconds * 1_000_000_000);
    let (level, previous, time, duration) = if end <= now {
        (Level::Ok, Level::Critical, end, end - start)
    } else {
        (Level::Critical, Level::Ok, start, 0)
    };

    let state =
        EventState { id: "Down".into(), message: "Down".into(), details: "".into(), time, duration, level };
    let event = catalog::received::event(state, previous, TagSet::new([("alertname", "Down")]), Vec::new());
    vec![(Arc::new(event), end)]
}

/// Silences a host for an hour. The host's name is the id.
pub fn silence(host: &str) -> alert_types::SilenceSpec {
    let start = engine::clock::wall();
    let end = start + 3600 * 1_000_000_000;
    alert_types::SilenceSpec {
        id: host.into(),
        matchers: vec![format!("host={host}")],
        start,
        end,
        every: 0,
        until: end,
        zone: None,
        author: "ann".into(),
        comment: "maintenance".into(),
    }
}
