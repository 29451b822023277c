//! Alertmanager's API (version 2), so that its tools show our alerts and silence them, and Prometheus can send alerts.
//! Its receivers are those of the routing tree, followed by the topics.

pub mod posted;
pub mod silences;

use super::alerts::{alert_bytes, long_list, show_tags};
use crate::call::Call;
use crate::json::pieces::{Frame, pieces};
use crate::json::{compact, time};
use crate::merged_alerts::matchers;
use crate::merged_alerts::{MergedAlert, find, groups_of};
use crate::query;
use crate::reply::Reply;
use alert_types::labels::Matcher;
use alert_types::{EventKey, ReceiverKind};
use alerting::groups::{Group, GroupName};
use alerting::{Alert, Alerting, Hold};
use bytes::Bytes;
use http::StatusCode;
use model::{EventState, Level, Name, TagSet, Time};
use routing::{Notification, RoutedAlert, Routes};
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::iter::{once, repeat_with};
use std::sync::Arc;
use xxhash_rust::xxh3::Xxh3;

/// An alert without a known end is shown to end this far in the future.
const ASSUMED_DURATION: i64 = 5 * 60 * 1_000_000_000;

/// GET /-/healthy: the process is running. `/-/ready` is `/health`.
pub async fn healthy(_call: Call) -> Reply {
    Reply::json(&json!("OK"))
}

/// POST /-/reload: reloads the load directory. As in Alertmanager, the status shows whether all files are in force.
pub async fn reload(call: Call) -> Reply {
    let reply = super::load::reload(call).await;
    let report: api_types::Loaded = serde_json::from_slice(&reply.body).unwrap_or_default();
    if report.failed.is_empty() {
        reply
    } else {
        Reply { status: StatusCode::INTERNAL_SERVER_ERROR, ..reply }
    }
}

/// GET /api/v2/status
pub async fn status(call: Call) -> Reply {
    let engine = &call.server.engine;
    let catalog = engine.catalog();
    let members = catalog.members().map(|member| json!({"name": &*member.name, "address": member.gossip}));

    // JSON is YAML as well. Grafana requires a root route, even where there is no routing tree.
    let original = match catalog.routes() {
        Some(routes) => routing::secrets::for_alertmanager(&routes.document),
        None => json!({"route": {"receiver": "none"}, "receivers": [{"name": "none"}]}),
    };
    let original = format!("{original:#}\n");
    let peers = members.collect::<Vec<Value>>();
    let uptime = i64::try_from(engine.stats().uptime.as_nanos()).unwrap_or(0);

    Reply::json(&json!({
        "cluster": {"status": if peers.is_empty() { "disabled" } else { "ready" }, "peers": peers},
        "config": {"original": original},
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
    let routed = catalog.routes().into_iter().flat_map(|routes| routes.receivers.keys());
    Reply::compact(&receiver_list(routed.chain(catalog.topics().map(|(name, _)| name))))
}

/// A name that is repeated is listed once.
fn receiver_list<'a>(names: impl Iterator<Item = &'a Name>) -> Value {
    let mut seen = BTreeSet::new();
    names.filter(|name| seen.insert(*name)).map(|name| json!({ "name": name })).collect()
}

/// GET /api/v2/alerts
pub async fn alerts(call: Call) -> Reply {
    let write = |alerts: Vec<AlertView>| list_pieces(alerts, |alert| alert.json(&[]));
    long_list(call, selected, write).await.unwrap_or_else(refused)
}

/// GET /api/v2/alerts/groups: the groups of the routing tree, and one for each topic with other alerts.
pub async fn groups(call: Call) -> Reply {
    let with_muted = !is_excluded(&call, "muted");
    let tree = LabelledTree::of(&call);
    long_list(call, selected, |alerts| grouped(alerts, with_muted, tree)).await.unwrap_or_else(refused)
}

/// A routing tree whose routes have labels.
struct LabelledTree {
    routes: Arc<Routes>,
    external_url: String,
}

impl LabelledTree {
    fn of(call: &Call) -> Option<LabelledTree> {
        let routes = call.server.engine.catalog().routes().filter(|routes| routes.has_labels())?.clone();
        let configured = call.server.engine.configuration().borrow().farad.external_url.clone();
        let url =
            if configured.is_empty() { routes.external_url.clone().unwrap_or_default() } else { configured };
        Some(LabelledTree { routes, external_url: url.trim_end_matches('/').to_owned() })
    }

    /// The labels of a group's route, rendered for the listed alerts.
    fn labels(&self, group: &GroupView, alerts: &[Arc<AlertView>]) -> Value {
        let mut routed: Vec<&RoutedAlert> = alerts.iter().filter_map(|alert| alert.routed.as_ref()).collect();
        routed.sort_by_cached_key(|&alert| alert.order());
        let alerts = routed.into_iter().map(|alert| (EventKey::default(), alert.clone())).collect();

        let notification = Notification {
            receiver: group.receiver.clone(),
            key: group.key.to_string(),
            labels: group.labels.clone(),
            alerts,
            time: engine::clock::wall(),
            ..Notification::default()
        };
        self.routes.labels_of(&notification, &self.external_url).iter().collect()
    }
}

fn grouped(
    alerts: Vec<AlertView>,
    with_muted: bool,
    tree: Option<LabelledTree>,
) -> impl Iterator<Item = Bytes> + Send + 'static {
    let mut groups: BTreeMap<GroupView, Vec<Arc<AlertView>>> = BTreeMap::new();
    for alert in alerts.into_iter().map(Arc::new) {
        for group in alert.groups.iter().filter(|group| with_muted || group.muted_by.is_empty()) {
            groups.entry(group.clone()).or_default().push(Arc::clone(&alert));
        }
    }

    let end = if groups.is_empty() { "]" } else { "]}]" };
    // Each alert with the text before it.
    let mut last_group = "";
    let alerts = groups.into_iter().flat_map(move |(group, alerts)| {
        let labels = json!(show_tags(&group.labels));
        let receiver = json!({ "name": group.receiver });
        let tree = tree.as_ref().filter(|_| !group.key.is_empty());
        let route_labels = tree.map_or_else(|| json!({}), |tree| tree.labels(&group, &alerts));
        let begin = format!(
            r#"{last_group}{{"labels":{labels},"routeLabels":{route_labels},"receiver":{receiver},"alerts":["#
        );
        last_group = "]},";
        let alerts = alerts.into_iter().map(move |alert| alert.json(&group.muted_by));
        once(begin).chain(repeat_with(|| ",".to_owned())).zip(alerts)
    });

    pieces(Frame { begin: b"[".to_vec(), separator: "", end }, alerts, |out, (before, alert)| {
        out.extend(before.as_bytes());
        out.extend(compact(&alert));
    })
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct GroupView {
    receiver: Name,
    /// Empty for a topic.
    key: Name,
    labels: TagSet,
    muted_by: Vec<Name>,
}

impl GroupView {
    fn of_tree(alerting: &Alerting, ((topic, key), group): (GroupName, Group), now: Time) -> GroupView {
        let muted_by = match alerting.route_hold(&group.timing, now) {
            Some(Hold::Muted(intervals)) => intervals,
            _ => Vec::new(),
        };
        GroupView { receiver: receiver_name(&topic).into(), key, labels: group.labels, muted_by }
    }

    /// That of the topic which an alert's script names, or else of its anonymous one.
    fn of_topics(topics: &[Name]) -> GroupView {
        let named = topics.iter().find(|topic| !topic.contains(':'));
        let receiver = named.or(topics.first()).cloned().unwrap_or_default();
        GroupView { receiver, key: Name::default(), labels: TagSet::empty(), muted_by: Vec::new() }
    }

    fn bytes(&self) -> usize {
        size_of::<GroupView>() + self.key.len() + self.labels.as_bytes().len()
    }
}

fn receiver_name(topic: &str) -> &str {
    ReceiverKind::of(topic).routed_name().unwrap_or(topic)
}

/// A snapshot of an alert for a streamed response. It shares its strings with the topics.
struct AlertView {
    state: Arc<EventState>,
    fingerprint: String,
    receivers: Vec<Name>,
    /// The groups that the request selects.
    groups: Vec<GroupView>,
    tags: TagSet,
    silences: Vec<Name>,
    inhibited: bool,
    /// The fingerprint of an alert that inhibits it in the routing tree.
    inhibited_by: Option<String>,
    /// The author and comment of its acknowledgement.
    acknowledged: Option<String>,
    /// Those of a received alert.
    annotations: TagSet,
    end: Time,
    /// The alert as the labels of routes see it. `None` if the tree has none, or does not get the alert.
    routed: Option<RoutedAlert>,
}

/// Whether a parameter is false, in any of Go's spellings.
fn is_excluded(call: &Call, name: &str) -> bool {
    ["false", "f", "0"].contains(&&*call.param(name).to_ascii_lowercase())
}

/// The matchers in the `filter` parameters.
fn filters(call: &Call) -> Vec<String> {
    query::all(call.query(), "filter").map(|text| alert_types::labels::from_alertmanager(&text)).collect()
}

/// The alerts that a request selects, and their size in bytes.
fn selected(call: &Call) -> Result<(usize, Vec<AlertView>), Reply> {
    let receiver = match &*call.param("receiver") {
        "" => None,
        pattern => matchers(&[alert_types::labels::write("topic", pattern, true, false)])?.pop(),
    };
    let is_receiver = |name: &str| receiver.as_ref().is_none_or(|receiver| receiver.matches_value(name));
    let matchers: Vec<Matcher> = matchers(&filters(call))?;
    let [active, silenced, inhibited] =
        ["active", "silenced", "inhibited"].map(|name| !is_excluded(call, name));

    let catalog = call.server.engine.catalog_in_turn();
    let now = engine::clock::wall();
    let found = find(&catalog, Level::Info, |labels, alert| {
        let groups = || groups_of(catalog.alerting(), labels.topic, alert);
        matchers.iter().all(|matcher| matcher.matches(labels))
            && (is_receiver(labels.topic)
                || groups().iter().any(|((topic, _), _)| is_receiver(receiver_name(topic))))
    });

    let has_route_labels = catalog.routes().is_some_and(|routes| routes.has_labels());
    let shown = found.iter().map(|alert| {
        let expiry = call.server.engine.expiry_of(&catalog, &alert.first().state.id);
        let routed = alert.routed().filter(|_| has_route_labels);
        let routed =
            routed.map(|(_, record)| routed_alert(alert.alerting, record, record.routed_annotations()));
        AlertView { routed, ..show(alert, expiry, is_receiver, now) }
    });

    let shown = shown.filter(|alert| {
        (active || alert.is_suppressed())
            && (silenced || alert.silences.is_empty())
            && (inhibited || !alert.inhibited)
    });
    let shown: Vec<AlertView> = shown.collect();

    let bytes = |alert: &AlertView| {
        alert_bytes(&alert.state, &alert.tags)
            + alert.annotations.as_bytes().len()
            + alert
                .routed
                .as_ref()
                .map_or(0, |routed| routed.labels.as_bytes().len() + routed.annotations.as_bytes().len())
            + alert.groups.iter().map(GroupView::bytes).sum::<usize>()
    };
    Ok((shown.iter().map(bytes).sum(), shown))
}

fn show(
    alert: &MergedAlert<'_>,
    expiry: Option<Time>,
    is_receiver: impl Fn(&str) -> bool,
    now: Time,
) -> AlertView {
    let Alert { state, tags, source, annotations, .. } = alert.first();
    let alerting = alert.alerting;
    let topics = alert.topics();
    let mut groups: Vec<_> =
        alert.groups().into_iter().map(|group| GroupView::of_tree(alerting, group, now)).collect();
    let receivers = groups.iter().map(|group| &group.receiver).chain(&topics).cloned().collect();

    groups.retain(|group| is_receiver(&group.receiver));
    if groups.is_empty() {
        groups.push(GroupView::of_topics(&topics));
    }

    AlertView {
        state: Arc::clone(state),
        fingerprint: match alert.routed() {
            Some((_, routed)) => routed_fingerprint(alerting, routed),
            None => fingerprint(&state.id, tags.as_bytes()),
        },
        receivers,
        groups,
        tags: tags.clone(),
        silences: alert.silences(now),
        inhibited: alert.is_inhibited(now),
        inhibited_by: alert.inhibited_by(now).map(|source| routed_fingerprint(alerting, source)),
        acknowledged: alert.ack().map(|ack| format!("{}: {}", ack.author, ack.comment)),
        annotations: if source.is_prometheus() { annotations.clone() } else { TagSet::empty() },
        end: expiry.unwrap_or(now.saturating_add(ASSUMED_DURATION)),
        routed: None,
    }
}

impl AlertView {
    fn is_suppressed(&self) -> bool {
        self.inhibited || !self.silences.is_empty()
    }

    /// As in Alertmanager, an alert is muted only as the member of a group.
    fn json(&self, muted_by: &[Name]) -> Value {
        let status = if self.is_suppressed() || !muted_by.is_empty() { "suppressed" } else { "active" };
        let AlertView { state, tags, silences, acknowledged, annotations: received, end, .. } = self;
        let mut labels: Map<String, Value> =
            tags.iter().map(|(name, value)| (name.to_owned(), json!(value))).collect();
        labels.entry("alertname").or_insert(json!(state.id));

        let mut annotations = json!({"summary": state.message, "level": state.level.name()});
        if !state.details.is_empty() {
            annotations["description"] = json!(state.details);
        }

        let mut received: Map<String, Value> =
            received.iter().map(|(name, text)| (name.to_owned(), json!(text))).collect();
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
            "receivers": receiver_list(self.receivers.iter()),
            "fingerprint": self.fingerprint,
            "startsAt": time(Some(state.time.saturating_sub(state.duration))),
            "updatedAt": time(Some(state.time)),
            "endsAt": time(Some(*end)),
            "status": {
                "state": status,
                "silencedBy": silences,
                "inhibitedBy": self.inhibited_by.as_slice(),
                "mutedBy": muted_by,
            },
        });

        if let Some(url) = generator_url {
            alert["generatorURL"] = url;
        }
        alert
    }
}

/// The fingerprint that the alert has in notifications.
fn routed_fingerprint(alerting: &Alerting, alert: &Alert) -> String {
    routed_alert(alerting, alert, TagSet::empty()).fingerprint()
}

fn routed_alert(alerting: &Alerting, alert: &Alert, annotations: TagSet) -> RoutedAlert {
    let labels = alert.routed_labels(alerting.severities());
    RoutedAlert { labels, annotations, level: alert.level(), starts: alert.starts(), ends: None }
}

/// Identifies an alert outside of the routing tree.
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

/// Alertmanager's errors are strings, where ours are objects.
fn refused(reply: Reply) -> Reply {
    let error: Value = serde_json::from_slice(&reply.body).unwrap_or_default();
    Reply { body: compact(&error["error"]).into(), ..reply }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_alert_is_in_one_group() {
        let shown = |id: &str, topics: &[&str]| AlertView {
            state: Arc::new(EventState {
                id: id.into(),
                message: String::new(),
                details: String::new(),
                time: 0,
                duration: 0,
                level: Level::Critical,
            }),
            fingerprint: String::new(),
            receivers: Vec::new(),
            groups: vec![GroupView::of_topics(
                &topics.iter().map(|topic| Name::from(*topic)).collect::<Vec<_>>(),
            )],
            tags: TagSet::empty(),
            silences: Vec::new(),
            inhibited: false,
            inhibited_by: None,
            acknowledged: None,
            annotations: TagSet::empty(),
            end: 0,
            routed: None,
        };

        let alerts =
            vec![shown("a", &["main:t:alert2", "x"]), shown("b", &["main:t:alert2"]), shown("c", &["x"])];
        for (alerts, expected) in
            [(Vec::new(), json!([])), (alerts, json!([["main:t:alert2", "b"], ["x", "a", "c"]]))]
        {
            let text = grouped(alerts, true, None).collect::<Vec<Bytes>>().concat();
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
