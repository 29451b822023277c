//! Alertmanager's API (version 2), so that its tools show our alerts and silence them, and Prometheus can send alerts.
//! Topics are what Alertmanager calls receivers.

pub mod posted;
pub mod silences;

use super::alerts::{Alert, alert_bytes, find, is_inhibited, long_list, matchers, silences_of};
use crate::call::Call;
use crate::json::pieces::{Frame, pieces};
use crate::json::{compact, time};
use crate::query;
use crate::reply::Reply;
use alert::labels::Matcher;
use bytes::Bytes;
use catalog::Catalog;
use model::{EventState, Level, Name, TagSet, Time};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::iter::{once, repeat_with};
use std::sync::Arc;
use xxhash_rust::xxh3::Xxh3;

/// Alerts that have no known end are shown to last so much longer.
const LASTS: i64 = 5 * 60 * 1_000_000_000;

/// GET /-/healthy: the process is running. `/-/ready` is `/health`.
pub async fn healthy(_call: Call) -> Reply {
    Reply::json(&json!("OK"))
}

/// GET /api/v2/status
pub async fn status(call: Call) -> Reply {
    let engine = &call.server.engine;
    let catalog = engine.catalog();
    let members = catalog.members().map(|member| json!({"name": &*member.name, "address": member.gossip}));
    let peers: Vec<Value> = members.collect();
    let uptime = i64::try_from(engine.stats().uptime.as_nanos()).unwrap_or(0);
    Reply::json(&json!({
        "cluster": {"status": if peers.is_empty() { "disabled" } else { "ready" }, "peers": peers},
        "config": {"original": ""},
        "versionInfo": {
            "version": call.server.settings.version,
            "revision": "", "branch": "", "buildUser": "", "buildDate": "", "goVersion": "",
        },
        "uptime": time(Some(engine::clock::wall().saturating_sub(uptime))),
    }))
}

/// GET /api/v2/receivers
pub async fn receivers(call: Call) -> Reply {
    let catalog = call.server.engine.catalog_in_turn();
    let receivers: Vec<Value> = catalog.topics().map(|(name, _)| json!({ "name": name })).collect();
    Reply::compact(&json!(receivers))
}

/// GET /api/v2/alerts
pub async fn alerts(call: Call) -> Reply {
    let write = |alerts: Vec<Shown>| list_pieces(alerts, Shown::json);
    long_list(call, selected, write).await.unwrap_or_else(refused)
}

/// GET /api/v2/alerts/groups: a group for each topic. An alert is in one group, of the topic that its script names or else of
/// its anonymous one.
pub async fn groups(call: Call) -> Reply {
    long_list(call, selected, grouped).await.unwrap_or_else(refused)
}

fn grouped(alerts: Vec<Shown>) -> impl Iterator<Item = Bytes> + Send + 'static {
    let mut groups: BTreeMap<Name, Vec<Shown>> = BTreeMap::new();
    for alert in alerts {
        let named = alert.topics.iter().find(|topic| !topic.contains(':'));
        let Some(topic) = named.or(alert.topics.first()).cloned() else { continue };
        groups.entry(topic).or_default().push(alert);
    }
    let end = if groups.is_empty() { "]" } else { "]}]" };
    // Each alert with the text before it.
    let mut last_group = "";
    let alerts = groups.into_iter().flat_map(move |(topic, alerts)| {
        let receiver = json!({ "name": topic }).to_string();
        let begin =
            format!(r#"{last_group}{{"labels":{{}},"routeLabels":{{}},"receiver":{receiver},"alerts":["#);
        last_group = "]},";
        once(begin).chain(repeat_with(|| ",".to_owned())).zip(alerts)
    });
    pieces(Frame { begin: b"[".to_vec(), separator: "", end }, alerts, |out, (before, alert)| {
        out.extend(before.as_bytes());
        out.extend(compact(&alert.json()));
    })
}

/// An alert for an answer that is made while it is sent. Its texts are those in the topics.
struct Shown {
    state: Arc<EventState>,
    topics: Vec<Name>,
    tags: TagSet,
    silences: Vec<Name>,
    inhibited: bool,
    /// Who has acknowledged it, and why.
    acknowledged: Option<String>,
    /// Those of a received alert, as a JSON object.
    annotations: Option<Arc<str>>,
    end: Time,
}

/// The matchers in the `filter` parameters.
fn filters(call: &Call) -> Vec<String> {
    query::all(call.query(), "filter").map(|text| alert::labels::from_alertmanager(&text)).collect()
}

/// The alerts that the parameters of a request ask for, and their bytes.
fn selected(call: &Call) -> Result<(usize, Vec<Shown>), Reply> {
    let mut texts = filters(call);
    let receiver = call.param("receiver");
    if !receiver.is_empty() {
        texts.push(alert::labels::write("topic", &receiver, true, false));
    }
    let matchers: Vec<Matcher> = matchers(&texts)?;
    let is_wanted = |name: &str| call.param(name) != "false";
    let [active, silenced, inhibited] = ["active", "silenced", "inhibited"].map(is_wanted);
    let (catalog, now) = (call.server.engine.catalog_in_turn(), engine::clock::wall());
    let found = find(&catalog, Level::Info, |labels| matchers.iter().all(|one| one.matches(labels)));
    let shown = found.iter().map(|alert| show(call, &catalog, alert, now));
    let shown = shown.filter(|alert| {
        (active || alert.is_suppressed())
            && (silenced || alert.silences.is_empty())
            && (inhibited || !alert.inhibited)
    });
    let shown: Vec<Shown> = shown.collect();
    let bytes = |alert: &Shown| {
        alert_bytes(&alert.state, &alert.tags) + alert.annotations.as_ref().map_or(0, |json| json.len())
    };
    Ok((shown.iter().map(bytes).sum(), shown))
}

fn show(call: &Call, catalog: &Catalog, alert: &Alert<'_>, now: Time) -> Shown {
    let Alert { state, topics, tags } = alert;
    let ack = topics.iter().find_map(|name| catalog.topic(name)?.ack(&state.id));
    Shown {
        state: Arc::clone(state),
        topics: topics.iter().copied().cloned().collect(),
        tags: tags.clone(),
        silences: silences_of(catalog, alert, now).into_iter().cloned().collect(),
        inhibited: is_inhibited(catalog, alert),
        acknowledged: ack.map(|ack| format!("{}: {}", ack.author, ack.comment)),
        annotations: call.server.engine.annotations(catalog, &state.id, now),
        end: catalog.deadline(&state.id).unwrap_or(now.saturating_add(LASTS)),
    }
}

impl Shown {
    fn is_suppressed(&self) -> bool {
        self.inhibited || !self.silences.is_empty()
    }

    fn json(self) -> Value {
        let status = if self.is_suppressed() { "suppressed" } else { "active" };
        let Shown { state, topics, tags, silences, acknowledged, annotations: received, end, .. } = self;
        let mut labels: Map<String, Value> =
            tags.iter().map(|(name, value)| (name.to_owned(), json!(value))).collect();
        labels.entry("alertname").or_insert(json!(state.id));
        let mut annotations = json!({"summary": state.message, "level": state.level.name()});
        if !state.details.is_empty() {
            annotations["description"] = json!(state.details);
        }
        let mut received: Map<String, Value> =
            received.and_then(|json| serde_json::from_str(&json).ok()).unwrap_or_default();
        let generator_url = received.remove("generatorURL");
        for (name, value) in received {
            annotations[name] = value;
        }
        if let Some(acknowledged) = acknowledged {
            annotations["acknowledged"] = json!(acknowledged);
        }
        let mut alert = json!({
            "labels": labels,
            "annotations": annotations,
            "receivers": topics.iter().map(|name| json!({ "name": name })).collect::<Vec<_>>(),
            "fingerprint": fingerprint(&state.id, tags.as_bytes()),
            "startsAt": time(Some(state.time.saturating_sub(state.duration))),
            "updatedAt": time(Some(state.time)),
            "endsAt": time(Some(end)),
            "status": {
                "state": status,
                "silencedBy": silences,
                "inhibitedBy": [],
                "mutedBy": [],
            },
        });
        if let Some(url) = generator_url {
            alert["generatorURL"] = url;
        }
        alert
    }
}

/// Tools know an alert by it.
fn fingerprint(id: &str, tags: &[u8]) -> String {
    let mut hash = Xxh3::new();
    hash.update(id.as_bytes());
    hash.update(&[0]);
    hash.update(tags);
    format!("{:016x}", hash.digest())
}

/// A JSON list.
fn list_pieces<T: Send + 'static>(
    items: Vec<T>,
    json: impl Fn(T) -> Value + Send + 'static,
) -> impl Iterator<Item = Bytes> + Send + 'static {
    let frame = Frame { begin: b"[".to_vec(), separator: ",", end: "]" };
    pieces(frame, items, move |out, item| out.extend(compact(&json(item))))
}

/// Alertmanager's errors are texts, where ours are objects.
fn refused(reply: Reply) -> Reply {
    let error: Value = serde_json::from_slice(&reply.body).unwrap_or_default();
    Reply { body: compact(&error["error"]).into(), ..reply }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_alert_is_in_one_group() {
        let shown = |id: &str, topics: &[&str]| Shown {
            state: Arc::new(EventState {
                id: id.into(),
                message: String::new(),
                details: String::new(),
                time: 0,
                duration: 0,
                level: Level::Critical,
            }),
            topics: topics.iter().map(|topic| Name::from(*topic)).collect(),
            tags: TagSet::empty(),
            silences: Vec::new(),
            inhibited: false,
            acknowledged: None,
            annotations: None,
            end: 0,
        };
        let alerts =
            vec![shown("a", &["main:t:alert2", "x"]), shown("b", &["main:t:alert2"]), shown("c", &["x"])];
        for (alerts, expected) in
            [(Vec::new(), json!([])), (alerts, json!([["main:t:alert2", "b"], ["x", "a", "c"]]))]
        {
            let text = grouped(alerts).collect::<Vec<Bytes>>().concat();
            let groups: Vec<Value> = serde_json::from_slice(&text).expect("JSON");
            let groups = groups.iter().map(|group| {
                let alerts = group["alerts"].as_array().expect("a list").iter();
                let ids = alerts.map(|alert| alert["labels"]["alertname"].clone());
                once(group["receiver"]["name"].clone()).chain(ids).collect::<Vec<Value>>()
            });
            assert_eq!(json!(groups.collect::<Vec<_>>()), expected);
        }
    }
}
