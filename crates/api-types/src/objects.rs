//! Objects that the server writes or the client reads, with their OpenAPI schemas.
//!
//! The client also talks to Kapacitor and to other versions of Farad, and lists may have only the requested fields.
//! Therefore every field may be missing, times and enumerations are strings, and fields that the client does not use
//! are `IgnoredAny`. The schemas describe what this version of the server sends.

use crate::values::*;
use schemars::JsonSchema;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// Declares objects with kebab-case fields. `field: Type as "Other"` deserializes `Type` and has the schema of `Other`.
/// A field is required in the schema unless its schema type is an `Option`.
macro_rules! objects {
    ($($(#[$about:meta])* $name:ident {
        $($(#[$detail:meta])* $field:ident: $kind:ty $(as $schema:literal)?,)*
    })*) => {
        $(
            #[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
            #[serde(default, rename_all = "kebab-case")]
            #[schemars(!default)]
            $(#[$about])*
            pub struct $name { $($(#[$detail])* $(#[schemars(with = $schema)])? pub $field: $kind,)* }
        )*
    };
}

objects! {
    Link { rel: IgnoredAny as "String", href: String, }
    /// A database with one of its retention policies.
    #[derive(PartialEq, Eq, Serialize)]
    Dbrp {
        #[serde(rename = "db")]
        database: String,
        #[serde(rename = "rp")]
        retention_policy: String,
    }
    /// A variable of a task or a template.
    Var { r#type: String, value: Value, description: String as "Option<String>", }
    Task {
        link: Link,
        id: String,
        /// The template that provides its script.
        template_id: String as "Option<String>",
        r#type: String as "TaskKind",
        dbrps: Option<Vec<Dbrp>> as "Vec<Dbrp>",
        script: String,
        vars: Option<BTreeMap<String, Var>> as "BTreeMap<String, Var>",
        /// The graph of its nodes.
        dot: String,
        status: String as "TaskStatus",
        executing: bool,
        error: String,
        stats: IgnoredAny as "Option<TaskStats>",
        created: String as "Time",
        modified: String as "Time",
        last_enabled: String as "Time",
        /// `whole`, or the tags that decide the shard.
        placement: IgnoredAny as "Value",
        /// Why nodes could not use points, by node.
        node_errors: BTreeMap<String, Vec<NodeError>> as "Option<Map<String, Value>>",
        /// The latest alerts that were not delivered, newest first.
        lost_alerts: Vec<LostAlert> as "Option<Vec<Value>>",
        /// Reasons why its alerts cannot be delivered with the server's configuration.
        warnings: Vec<String> as "Option<Vec<String>>",
    }
    TaskStats { task_stats: Option<Map<String, Value>>, node_stats: Option<BTreeMap<String, Map<String, Value>>>, }
    /// Points that a node could not use.
    NodeError { reason: String, points: u64, last: String, at: String, }
    /// An alert that was not delivered to a handler.
    LostAlert { id: String, time: String, handler: String, reason: String, error: String, }
    Template {
        link: Link,
        id: String,
        r#type: String as "TaskKind",
        script: String,
        vars: BTreeMap<String, Var>,
        dot: String,
        error: String,
        created: String as "Time",
        modified: String as "Time",
        /// After a change: its tasks that were reloaded.
        reloaded: IgnoredAny as "Option<BTreeMap<String, Reloaded>>",
    }

    /// Who has acknowledged an alert, and why.
    Acknowledged { author: String, comment: String, time: IgnoredAny as "Time", }
    Alert {
        id: String,
        level: String as "Level",
        message: String,
        time: String as "Time",
        duration: String,
        tags: IgnoredAny as "BTreeMap<String, String>",
        topics: IgnoredAny as "Vec<String>",
        silences: Vec<String>,
        acknowledged: Option<Acknowledged>,
        /// Another alert inhibits it.
        inhibited: bool,
        /// Deliveries that were not made, with the reasons.
        suppressed: Vec<Suppressed> as "Vec<Value>",
    }
    Alerts { total: usize as "u64", alerts: Vec<Alert>, }
    /// Deliveries that the handlers of a topic did not make.
    Suppressed {
        topic: String,
        /// Such as `silenced`.
        reason: String,
        silence: String,
        /// Unknown once the silence is deleted.
        author: Option<String>,
        comment: Option<String>,
        /// The error of the last attempt.
        error: String,
        /// The number of deliveries, by handler.
        handlers: BTreeMap<String, u64>,
    }
    /// An alert in every topic that has it.
    Explanation { id: IgnoredAny as "String", topics: Vec<ExplainedTopic>, }
    ExplainedTopic {
        topic: String,
        level: String as "Level",
        hold: Option<Hold>,
        handlers: Vec<ExplainedHandler>,
        /// Notifications that were dropped since the level changed.
        dropped: Vec<Suppressed> as "Vec<DroppedNotifications>",
    }
    /// What holds back an alert's notifications. The other fields depend on the reason.
    Hold {
        reason: String as "HoldReason",
        silence: String as "Option<String>",
        until: String as "Option<Time>",
        author: Option<String>,
        comment: Option<String>,
        category: String as "Option<String>",
        tags: BTreeMap<String, String> as "Option<BTreeMap<String, String>>",
    }
    ExplainedHandler {
        id: String,
        kind: String,
        #[serde(rename = "match")]
        matching: String,
        /// The topics of a `publish`, `aggregate` or `escalate` handler.
        targets: Vec<String>,
        sent: Option<SentNotification>,
        pending: Option<PendingNotifications>,
        /// Why the alert's level is neither delivered nor pending.
        withheld: Option<String> as "Option<Withheld>",
    }
    /// The last notification that a handler delivered.
    SentNotification {
        level: String as "Level",
        /// The time of the event.
        time: IgnoredAny as "Time",
        /// Null if it was delivered before cluster version 3.
        delivered: Option<String> as "Option<Time>",
        /// It was merged from the log of an isolated member.
        isolated: IgnoredAny as "bool",
    }
    /// The number of queued notifications. The other fields describe the oldest.
    PendingNotifications { count: u64, level: String as "Level", queued: String as "Time", attempts: u32, error: String, }
    DroppedNotifications { topic: String, reason: String, error: String, handlers: BTreeMap<String, u64>, }
    Change {
        id: String,
        time: String as "Time",
        previous_level: String as "Level",
        level: String as "Level",
        duration: IgnoredAny as "String",
        message: String,
        topics: IgnoredAny as "Vec<String>",
        task: IgnoredAny as "String",
        tags: IgnoredAny as "BTreeMap<String, String>",
        silence: String,
        inhibited: bool,
        suppressed: Vec<Suppressed> as "Vec<Value>",
    }
    History { total: usize as "u64", changes: Vec<Change>, }
    Silence {
        link: IgnoredAny as "Link",
        id: String,
        state: String as "SilenceState",
        matchers: Vec<String>,
        start: String as "Time",
        end: String as "Time",
        author: String,
        comment: String,
        every: String as "Option<String>",
        until: IgnoredAny as "Option<Time>",
        /// The number of alerts that it matches now.
        alerts: u64 as "Option<u64>",
    }
    Silences { link: IgnoredAny as "Link", silences: Vec<Silence>, }

    Topic { link: Link, id: String, level: String as "Level", collected: i64 as "u64", events_link: Link, handlers_link: Link, }
    Topics { link: IgnoredAny as "Link", topics: Vec<Topic>, }
    Event { link: IgnoredAny as "Link", id: String, state: EventState, }
    EventState {
        message: String,
        details: IgnoredAny as "String",
        time: String as "Time",
        duration: IgnoredAny as "String",
        level: String as "Level",
    }
    Events { link: IgnoredAny as "Link", topic: IgnoredAny as "String", events: Option<Vec<Event>> as "Vec<Event>", }
    Handler {
        link: Link,
        id: String,
        kind: String,
        options: Value as "Map<String, Value>",
        #[serde(rename = "match")]
        matching: String,
        /// Reasons why it cannot send anything with the server's configuration.
        warnings: IgnoredAny as "Option<Vec<String>>",
    }
    Handlers { link: IgnoredAny as "Link", topic: IgnoredAny as "String", handlers: Option<Vec<Handler>> as "Vec<Handler>", }

    ServiceTest { link: Link, name: String, options: IgnoredAny as "Map<String, Value>", }
    ServiceTests { link: IgnoredAny as "Link", services: Option<Vec<ServiceTest>> as "Vec<ServiceTest>", }
    #[derive(Serialize)]
    TestResult { success: bool, message: String, }

    /// The outcome of loading a directory.
    #[derive(Serialize)]
    Loaded {
        /// Files that were read.
        files: usize as "u64",
        /// Definitions that were deleted because no file has them any more.
        deleted: usize as "u64",
        failed: Vec<NotLoaded>,
        warnings: Vec<FileWarning>,
    }
    #[derive(Serialize)]
    NotLoaded { file: String, error: String, }
    #[derive(Serialize)]
    FileWarning { file: String, warning: String, }
}

/// Nodes that keep their state, and nodes that start without state.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
pub struct Reloaded {
    #[serde(skip_deserializing)]
    #[schemars(!skip_deserializing)]
    pub kept: Vec<String>,
    pub new: Vec<String>,
}
