//! Objects that the server writes and the client reads, with their OpenAPI schemas. Fields are written in the order
//! of their declaration, which is part of the API.
//!
//! The client also talks to Kapacitor and to other versions of Farad, and lists may have only the requested fields.
//! Therefore every field may be missing, and times and enumerations are strings. The schemas describe what this
//! version of the server sends.

use crate::values::*;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::collections::BTreeMap;

objects! {
    "kebab-case"
    Error { error: String, message: String, }
    /// The alerts that a request has changed.
    Selected { alerts: Vec<Value>, }
    AcknowledgedAlerts {
        alerts: Vec<Value>,
        /// One for each pager that has one of the alerts, and does not get the acknowledgement.
        warnings: Vec<String> as "Option<Vec<String>>" omit "Vec::is_empty",
    }
    Link { rel: String, href: String, }
    /// A database with one of its retention policies.
    #[derive(PartialEq, Eq)]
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
        template_id: Option<String> as "Option<String>" omit "Option::is_none",
        r#type: String as "TaskKind",
        dbrps: Option<Vec<Dbrp>> as "Vec<Dbrp>",
        script: String,
        vars: Option<BTreeMap<String, Var>> as "BTreeMap<String, Var>",
        /// The graph of its nodes.
        dot: String,
        status: String as "TaskStatus",
        executing: bool,
        error: String,
        stats: Option<TaskStats>,
        created: String as "Time",
        modified: String as "Time",
        last_enabled: String as "Time",
        /// `whole`, or the tags that decide the shard.
        placement: Value,
        /// Why nodes could not use points, by node.
        node_errors: Entries<Vec<NodeError>> as "Option<BTreeMap<String, Vec<NodeError>>>" omit "Entries::is_empty",
        /// The latest alerts that were not delivered, newest first.
        lost_alerts: Vec<LostAlert> as "Option<Vec<LostAlert>>" omit "Vec::is_empty",
        /// Reasons why its alerts cannot be delivered with the server's configuration.
        warnings: Vec<String> as "Option<Vec<String>>" omit "Vec::is_empty",
    }
    TaskStats {
        task_stats: Value as "Option<Map<String, Value>>" omit "Value::is_null",
        node_stats: Value as "Option<BTreeMap<String, Map<String, Value>>>" omit "Value::is_null",
    }
    /// Points that a node could not use.
    NodeError { reason: String, points: u64, last: String, at: String as "Time", }
    /// An alert that was not delivered to a handler.
    LostAlert { id: String, time: String as "Time", topic: String, handler: String, count: u64, reason: String, error: String, }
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
        reloaded: Entries<Reloaded> as "Option<BTreeMap<String, Reloaded>>" omit "Entries::is_empty",
    }
    Refusals {
        refused: Vec<Refusal>,
        warnings: Vec<Warning>,
        /// The handlers, as `TOPIC/ID`, whose options differ from the stored ones. Secrets are compared too.
        changed_handlers: Vec<String> as "Option<Vec<String>>" omit "Vec::is_empty",
        /// The settings that are missing from the configuration, or have other options there. Secrets are compared too.
        changed_settings: Vec<String> as "Option<Vec<String>>" omit "Vec::is_empty",
    }
    Refusal { kind: String as "DefinitionKind", id: String, error: String, }
    Warning { kind: String as "DefinitionKind", id: String, warning: String, }

    Recording {
        link: Link,
        id: String,
        r#type: String as "TaskKind",
        size: u64,
        date: String as "Time",
        error: String,
        status: String as "JobStatus",
        progress: f64,
    }
    Replay {
        link: Link,
        id: String,
        task: String,
        recording: String,
        recording_time: bool,
        clock: String as "Clock",
        execute: bool,
        date: String as "Time",
        error: String,
        status: String as "JobStatus",
        progress: f64,
        stats: Option<TaskStats> as "TaskStats",
        /// What the task sent, or would have sent.
        effects: Option<Effects> as "Effects",
    }
    Effects { counts: Entries<u64> as "BTreeMap<String, u64>", failures: BTreeMap<String, u64>, list: Vec<Effect>, }
    Effect {
        time: String as "Time",
        kind: String,
        node: String,
        level: String as "Option<String>" omit "String::is_empty",
        id: String as "Option<String>" omit "String::is_empty",
        to: Vec<String>,
        text: String,
    }

    /// Who has acknowledged an alert, and why.
    Acknowledged { author: String, comment: String, time: String as "Time", }
    Alert {
        id: String,
        level: String as "Level",
        message: String,
        time: String as "Time",
        duration: String,
        tags: BTreeMap<String, String>,
        topics: Vec<String>,
        silences: Vec<String>,
        acknowledged: Option<Acknowledged>,
        /// Another alert inhibits it.
        inhibited: bool,
        /// Time intervals mute all of its routes.
        muted: bool as "Option<bool>" omit "std::ops::Not::not",
        /// It is firing, and no handler or integration of the listed topics gets it.
        no_receiver: bool as "Option<bool>" omit "std::ops::Not::not",
        /// Deliveries that were not made, with the reasons.
        suppressed: Vec<Suppressed>,
        /// Empty if no task raised the alert, or if the task is unknown.
        task: String,
        /// With `current=true`, the message of its latest point, if that has made no event.
        current_message: Option<String> as "Option<String>" omit "Option::is_none",
    }
    Alerts { total: usize as "u64", alerts: Vec<Alert>, }
    /// Deliveries that the handlers of a topic did not make.
    Suppressed {
        topic: String,
        /// Such as `silenced`.
        reason: String,
        silence: String as "Option<String>" omit "String::is_empty",
        /// Null once the silence is deleted.
        author: Option<Option<String>> as "Option<String>" omit "Option::is_none",
        comment: Option<Option<String>> as "Option<String>" omit "Option::is_none",
        /// The error of the last attempt.
        error: Option<String> as "Option<String>" omit "Option::is_none",
        /// The number of deliveries, by handler.
        handlers: BTreeMap<String, u64>,
    }
    /// An alert in every topic that has it. A topic is listed once for each task that uses the ID.
    Explanation { id: String, topics: Vec<ExplainedTopic>, }
    ExplainedTopic {
        topic: String,
        level: String as "Level",
        hold: Option<Hold>,
        handlers: Vec<ExplainedHandler>,
        /// Notifications that were dropped since the level changed.
        dropped: Vec<Suppressed>,
        /// Empty if no task raised the alert, or if the task is unknown.
        task: String,
        /// The integrations of the routing tree, once for each group of the alert.
        receivers: Vec<ExplainedHandler>,
    }
    /// What holds back an alert's notifications. The other fields depend on the reason.
    Hold {
        reason: String as "HoldReason",
        silence: String as "Option<String>" omit "String::is_empty",
        until: String as "Option<Time>" omit "String::is_empty",
        author: Option<Option<String>> as "Option<String>" omit "Option::is_none",
        comment: Option<Option<String>> as "Option<String>" omit "Option::is_none",
        category: Option<String> as "Option<String>" omit "Option::is_none",
        tags: Option<Entries<String>> as "Option<BTreeMap<String, String>>" omit "Option::is_none",
        /// The position in `inhibit_rules`, from 0.
        rule: Option<u64> as "Option<u64>" omit "Option::is_none",
        /// The ID of an alert that matches the rule's sources.
        source: String as "Option<String>" omit "String::is_empty",
        /// The time intervals that mute the route.
        intervals: Vec<String> as "Option<Vec<String>>" omit "Vec::is_empty",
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
        /// Why it gets its next notification, or why it gets none.
        reason: String as "PlanReason",
        hold: Option<Hold>,
        /// When the next notification is due.
        due: Option<String> as "Option<Time>",
        /// The receiver in the routing tree.
        receiver: String as "Option<String>" omit "String::is_empty",
        /// Alertmanager's `groupKey`.
        group: String as "Option<String>" omit "String::is_empty",
    }
    /// The last notification that a handler delivered.
    SentNotification {
        level: String as "Level",
        /// The time of the event.
        time: String as "Time",
        /// Null if it was delivered before cluster version 3.
        delivered: Option<String> as "Option<Time>",
        /// It was merged from the log of an isolated member.
        isolated: bool,
    }
    /// The number of queued notifications. The other fields describe the oldest.
    PendingNotifications { count: u64, level: String as "Level", queued: String as "Time", attempts: u32, error: String, }
    Change {
        id: String,
        time: String as "Time",
        previous_level: String as "Level",
        level: String as "Level",
        duration: String,
        message: String,
        topics: Vec<String>,
        task: String,
        tags: BTreeMap<String, String>,
        silence: String,
        inhibited: bool,
        suppressed: Vec<Suppressed>,
    }
    History { total: usize as "u64", changes: Vec<Change>, }
    Silence {
        link: Link,
        id: String,
        state: String as "SilenceState",
        matchers: Vec<String>,
        start: String as "Time",
        end: String as "Time",
        author: String,
        comment: String,
        every: String as "Option<String>" omit "String::is_empty",
        /// With `every`: the first window.
        first_start: String as "Option<Time>" omit "String::is_empty",
        first_end: String as "Option<Time>" omit "String::is_empty",
        until: String as "Option<Time>" omit "String::is_empty",
        time_zone: String as "Option<String>" omit "String::is_empty",
        /// The number of alerts that it matches now.
        alerts: Option<u64> as "Option<u64>" omit "Option::is_none",
    }
    /// The content of `alertmanager.yml`. Each of its `templates` is an object with `file` and `text`.
    RoutingTree {
        link: Link,
        config: Map<String, Value>,
        /// The `default_urgency` that is in force, even if `config` has none: `alertmanager` or `level`.
        default_urgency: String,
    }
    PendingAlert {
        id: String,
        task: String,
        level: String as "Level",
        since: String as "Time",
        /// When it fires if its condition still holds.
        due: String as "Time",
        tags: Entries<String> as "BTreeMap<String, String>",
    }
    PendingAlerts {
        total: usize as "u64",
        alerts: Vec<PendingAlert>,
        /// The members that did not respond.
        missing: Vec<String>,
    }
    Table {
        name: String,
        rows: Map<String, Value>,
        /// About rows and keys that no running task reads.
        warnings: Vec<String> as "Option<Vec<String>>" omit "Vec::is_empty",
    }
    Tables { tables: Vec<String>, }
    RuleFiles {
        /// The names of the `[[prometheus]]` sections.
        stores: Vec<String>,
        files: Vec<RuleFileSummary>,
    }
    RuleFileSummary {
        name: String,
        /// Its alerts are not routed, and it writes nothing.
        shadow: bool,
        /// The IDs of the tasks of its groups.
        tasks: Vec<String>,
    }
    AppliedRoutes {
        changed: bool,
        warnings: Vec<String> as "Option<Vec<String>>" omit "Vec::is_empty",
        /// The files of secrets that the server rereads when they change.
        reread_files: Vec<String> as "Option<Vec<String>>" omit "Vec::is_empty",
    }
    Silences { link: Link, silences: Vec<Silence>, }

    Topic { link: Link, id: String, level: String as "Level", collected: u64, events_link: Link, handlers_link: Link, }
    Topics { link: Link, topics: Vec<Topic>, }
    Event { link: Link, id: String, state: EventState, }
    EventState {
        message: String,
        details: String,
        time: String as "Time",
        duration: String,
        level: String as "Level",
    }
    Events { link: Link, topic: String, events: Option<Vec<Event>> as "Vec<Event>", }
    Trial {
        /// `none`, `running` or `ended`.
        state: String,
        since: Option<String> as "Option<Time>" omit "Option::is_none",
        /// The number of withheld side effects since the members started, by kind.
        counts: BTreeMap<String, u64>,
        /// The latest 1000 of each kind and member, the newest first.
        effects: Vec<WithheldEffect>,
        /// The members that did not respond.
        missing: Vec<String>,
    }
    WithheldEffect { time: String as "Time", kind: String, source: String, what: String, }
    ComparedTasks { tasks: Vec<ComparedTask>, unannounced: Vec<UnannouncedAlert>, }
    /// An alert whose latest event its alert node has kept from the receivers.
    UnannouncedAlert {
        topic: String,
        id: String,
        task: String,
        /// The time of that event.
        time: String as "Time",
        /// The level before a recovery that was not announced. Empty for an inhibited event.
        announced: String,
    }
    /// A running task.
    ComparedTask {
        id: String,
        /// One topic of each alert node.
        topics: Vec<String>,
        /// Nanoseconds by which its script can delay an alert.
        delay: i64,
        /// Nanoseconds until its windows are full; negative once they are.
        filling: i64,
        /// An alert depends on `stateDuration` or `stateCount`.
        counts_states: bool,
    }
    /// The firing alerts at the end of a trial. An alert counts once in each of its topics.
    Cutover {
        /// At the same level on both servers.
        same: usize as "u64",
        /// At another level on the other server, or not firing there.
        different: usize as "u64",
        /// Only on the other server.
        foreign: usize as "u64",
        /// Topics with firing alerts that only the other server has. Nobody sends their recoveries.
        unknown_topics: Vec<String>,
        /// The members that may withhold side effects until they catch up.
        unconfirmed: Vec<String>,
    }
    /// The number of events that the topic did not know.
    Restored { restored: usize as "u64", }
    Handler {
        link: Link,
        id: String,
        kind: String,
        options: Value as "Map<String, Value>",
        #[serde(rename = "match")]
        matching: String,
        /// Reasons why it cannot send anything with the server's configuration.
        warnings: Vec<String> as "Option<Vec<String>>" omit "Vec::is_empty",
    }
    Handlers { link: Link, topic: String, handlers: Option<Vec<Handler>> as "Vec<Handler>", }

    User { link: Link, name: String, r#type: String as "UserKind", permissions: Vec<String> as "Vec<Permission>", }
    ConfigSections { link: Link, sections: Entries<ConfigSection> as "BTreeMap<String, ConfigSection>", }
    ConfigSection { link: Link, elements: Vec<ConfigElement>, }
    ConfigElement {
        link: Link,
        options: Value as "Map<String, Value>",
        /// Secrets, of which `options` says only whether they are set.
        redacted: Option<Vec<String>>,
    }
    Store { link: Link, name: String, }
    Stores { link: Link, storage: Vec<Store>, }
    ServiceTest { link: Link, name: String, options: Value as "Map<String, Value>", }
    ServiceTests { link: Link, services: Option<Vec<ServiceTest>> as "Vec<ServiceTest>", }
    TestResult { success: bool, message: String, }

    /// The outcome of loading a directory.
    Loaded {
        /// Files that were read.
        files: usize as "u64",
        /// Definitions that were deleted because no file has them any more.
        deleted: usize as "u64",
        failed: Vec<NotLoaded>,
        warnings: Vec<FileWarning>,
    }
    /// The definitions that come from a load directory, each by the path of its file.
    LoadedFiles { files: Vec<LoadedFile>, }
    LoadedFile { file: String, kind: String, id: String, }
    NotLoaded { file: String, error: String, }
    FileWarning { file: String, warning: String, }
}

// The API of InfluxDB 2.x.
objects! {
    "camelCase"
    PlatformError { code: Option<String>, message: String, }
    FluxTask {
        links: BTreeMap<String, String>,
        /// There are none.
        labels: Option<Vec<Value>>,
        id: String,
        /// The user who has defined it.
        #[serde(rename = "ownerID")]
        owner_id: String,
        #[serde(rename = "orgID")]
        org_id: String,
        name: String as "String" omit "String::is_empty",
        description: String as "Option<String>" omit "String::is_empty",
        status: String as "FluxTaskStatus",
        flux: String as "String" omit "String::is_empty",
        every: String as "Option<String>" omit "String::is_empty",
        cron: String as "Option<String>" omit "String::is_empty",
        offset: String as "Option<String>" omit "String::is_empty",
        latest_completed: String as "Time",
        last_run_status: String as "Option<FluxRunStatus>" omit "String::is_empty",
        last_run_error: String as "Option<String>" omit "String::is_empty",
        created_at: String as "Time",
        updated_at: Option<String> as "Option<Time>" omit "Option::is_none",
    }
    FluxLog {
        #[serde(rename = "runID")]
        run_id: String,
        time: String as "Time",
        message: String,
    }
    FluxLogs { events: Vec<FluxLog>, }
    FluxRun {
        links: BTreeMap<String, String>,
        id: String,
        #[serde(rename = "taskID")]
        task_id: String,
        status: String as "FluxRunStatus",
        scheduled_for: String as "Time",
        started_at: Option<String> as "Option<Time>" omit "Option::is_none",
        finished_at: Option<String> as "Option<Time>" omit "Option::is_none",
        requested_at: Option<String> as "Option<Time>" omit "Option::is_none",
        log: Vec<FluxLog> as "Option<Vec<FluxLog>>" omit "Vec::is_empty",
    }
    FluxRuns { links: BTreeMap<String, String>, runs: Vec<FluxRun>, }
}

/// Nodes that keep their state, and nodes that start without state.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema, Serialize)]
pub struct Reloaded {
    #[serde(skip_deserializing)]
    #[schemars(!skip_deserializing)]
    pub kept: Vec<String>,
    pub new: Vec<String>,
}
