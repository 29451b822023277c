//! The API's JSON as far as the client reads it. Everything may be missing: a list that asked for
//! a few fields gets only those.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

use crate::dbrp::Dbrp;

#[derive(Clone, Debug, Default, Deserialize)]
pub struct Link {
    #[serde(default)]
    pub href: String,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Task {
    pub link: Link,
    pub id: String,
    pub template_id: String,
    pub r#type: String,
    pub dbrps: Option<Vec<Dbrp>>,
    pub script: String,
    pub vars: Option<BTreeMap<String, Var>>,
    pub dot: String,
    pub status: String,
    pub executing: bool,
    pub error: String,
    pub created: String,
    pub modified: String,
    pub last_enabled: String,
    /// By node. Kapacitor does not send them.
    pub node_errors: BTreeMap<String, Vec<NodeError>>,
    /// The latest first. Kapacitor does not send them.
    pub lost_alerts: Vec<LostAlert>,
    /// Reasons why its alerts do not reach their receivers. Kapacitor does not send them.
    pub warnings: Vec<String>,
}

/// The part of an answer to a change that a user must see. Kapacitor's answers have none.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Changed {
    pub warnings: Vec<String>,
}

/// An alert that did not arrive at a handler.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct LostAlert {
    pub id: String,
    pub time: String,
    pub handler: String,
    pub reason: String,
    pub error: String,
}

/// Mistakes and warnings that a server finds in definitions.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Checked {
    pub refused: Vec<Finding>,
    pub warnings: Vec<Finding>,
}

#[derive(Debug, Deserialize)]
pub struct Finding {
    /// `template`, `task` or `handler`.
    pub kind: String,
    /// That of a handler is `TOPIC/ID`.
    pub id: String,
    #[serde(alias = "warning")]
    pub error: String,
}

/// Answer to a reload: the nodes that begin anew.
#[derive(Debug, Deserialize)]
pub struct Reloaded {
    pub new: Vec<String>,
}

/// Points that a node could not use.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct NodeError {
    pub reason: String,
    pub points: u64,
    pub last: String,
    pub at: String,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Var {
    pub r#type: String,
    pub value: Value,
    pub description: String,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Template {
    pub link: Link,
    pub id: String,
    pub r#type: String,
    pub script: String,
    pub vars: BTreeMap<String, Var>,
    pub dot: String,
    pub error: String,
    pub created: String,
    pub modified: String,
}

/// Answer to a change of a template.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct TemplateChange {
    /// By task. Kapacitor does not send them.
    pub reloaded: BTreeMap<String, Reloaded>,
}

/// A recording or a replay.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Job {
    pub link: Link,
    pub id: String,
    pub r#type: String,
    pub task: String,
    pub recording: String,
    pub clock: String,
    pub execute: bool,
    pub size: u64,
    pub date: String,
    pub error: String,
    pub status: String,
    /// From 0 to 1.
    pub progress: f64,
    /// Of a replay that has ended. Kapacitor does not send them.
    pub effects: Option<Effects>,
}

/// The effects of a task in a replay.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Effects {
    pub counts: BTreeMap<String, u64>,
    pub failures: BTreeMap<String, u64>,
    pub list: Vec<Effect>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Effect {
    pub time: String,
    pub kind: String,
    pub level: String,
    pub to: Vec<String>,
    pub text: String,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Topic {
    pub link: Link,
    pub id: String,
    pub level: String,
    pub collected: i64,
    pub events_link: Link,
    pub handlers_link: Link,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Topics {
    pub topics: Vec<Topic>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct TopicEvent {
    pub id: String,
    pub state: EventState,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct EventState {
    pub message: String,
    pub time: String,
    pub level: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct TopicEvents {
    pub events: Option<Vec<TopicEvent>>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct TopicHandler {
    pub link: Link,
    pub id: String,
    pub kind: String,
    #[serde(rename = "match")]
    pub matching: String,
    pub options: Value,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct TopicHandlers {
    pub handlers: Option<Vec<TopicHandler>>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Alert {
    pub id: String,
    pub level: String,
    pub message: String,
    pub time: String,
    pub duration: String,
    /// IDs of the silences that match now.
    pub silences: Vec<String>,
    pub acknowledged: Option<Ack>,
    pub inhibited: bool,
    pub suppressed: Vec<Suppressed>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Alerts {
    pub total: usize,
    pub alerts: Vec<Alert>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Explanation {
    pub topics: Vec<ExplainedTopic>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct ExplainedTopic {
    pub topic: String,
    pub level: String,
    pub hold: Option<Hold>,
    pub handlers: Vec<ExplainedHandler>,
    pub dropped: Vec<Suppressed>,
}

/// What holds back an alert's notifications. The other fields depend on the reason.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Hold {
    pub reason: String,
    pub silence: String,
    pub until: String,
    pub author: Option<String>,
    pub comment: Option<String>,
    pub category: String,
    pub tags: BTreeMap<String, String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct ExplainedHandler {
    pub id: String,
    pub kind: String,
    #[serde(rename = "match")]
    pub matching: String,
    /// The topics that it forwards to.
    pub targets: Vec<String>,
    pub sent: Option<SentNotification>,
    pub pending: Option<PendingNotifications>,
    pub withheld: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct SentNotification {
    pub level: String,
    /// `None` if the time is unknown.
    pub delivered: Option<String>,
}

/// The number of queued notifications. The other fields describe the oldest.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct PendingNotifications {
    pub count: u64,
    pub level: String,
    pub queued: String,
    pub attempts: u32,
    pub error: String,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct LevelChange {
    pub id: String,
    pub time: String,
    pub previous_level: String,
    pub level: String,
    pub message: String,
    /// The silence that kept it from handlers.
    pub silence: String,
    /// Another alert kept it from handlers.
    pub inhibited: bool,
    /// Deliveries of this change that were given up.
    pub suppressed: Vec<Suppressed>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct AlertHistory {
    pub total: usize,
    pub changes: Vec<LevelChange>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Ack {
    pub author: String,
    pub comment: String,
}

/// Deliveries that were not made by the handlers of a topic.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Suppressed {
    pub topic: String,
    /// Such as `silenced`.
    pub reason: String,
    pub silence: String,
    /// Not known when the silence is gone.
    pub author: Option<String>,
    pub comment: Option<String>,
    /// The failure of the last attempt.
    pub error: String,
    /// How many deliveries, by handler.
    pub handlers: BTreeMap<String, u64>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Silence {
    pub id: String,
    pub state: String,
    pub matchers: Vec<String>,
    pub start: String,
    pub end: String,
    /// Empty when it is not repeated.
    pub every: String,
    pub author: String,
    pub comment: String,
    /// How many alerts it matches.
    pub alerts: u64,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Silences {
    pub silences: Vec<Silence>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct ServiceTest {
    pub link: Link,
    pub name: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct ServiceTests {
    pub services: Option<Vec<ServiceTest>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct ServiceTestResult {
    pub success: bool,
    pub message: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct DebugVars {
    pub cluster_id: String,
    pub server_id: String,
    pub host: String,
    pub kapacitor: BTreeMap<String, Stat>,
    pub num_enabled_tasks: i64,
    pub num_subscriptions: i64,
    pub num_tasks: i64,
    pub version: String,
    pub platform: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Stat {
    pub name: String,
    pub tags: BTreeMap<String, String>,
    pub values: BTreeMap<String, Value>,
}
