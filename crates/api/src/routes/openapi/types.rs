//! The JSON of the API, for its description. `Option` is for what may be missing or null.
#![expect(dead_code, reason = "only the schemas of these types are used")]

pub use crate::routes::cluster::Cluster;
pub use engine::status::{MemberView, ShardView};

use schemars::generate::SchemaGenerator;
use schemars::{JsonSchema, Schema, json_schema};
use serde_json::{Map, Value};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::marker::PhantomData;

/// Objects with only those members that a request asked for.
pub struct Partial<T>(PhantomData<T>);

impl<T: JsonSchema> JsonSchema for Partial<T> {
    fn schema_name() -> Cow<'static, str> {
        format!("Partial{}", T::schema_name()).into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let mut schema = T::json_schema(generator);
        schema.remove("required");
        schema
    }
}

/// A time in RFC 3339.
pub struct Time;

impl JsonSchema for Time {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "Time".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({"type": "string", "format": "date-time"})
    }
}

/// Declares objects whose members are written with `-` between words.
macro_rules! objects {
    ($($(#[$about:meta])* $name:ident { $($(#[$detail:meta])* $member:ident: $kind:ty,)* })*) => {
        $(
            $(#[$about])*
            #[derive(JsonSchema)]
            #[schemars(rename_all = "kebab-case")]
            pub struct $name { $($(#[$detail])* $member: $kind,)* }
        )*
    };
}

/// Declares sets of words.
macro_rules! words {
    ($($name:ident $case:literal { $($word:ident)* })*) => {
        $(
            #[derive(JsonSchema)]
            #[schemars(rename_all = $case)]
            pub enum $name { $($word,)* }
        )*
    };
}

words! {
    Level "UPPERCASE" { Ok Info Warning Critical }
    TaskKind "lowercase" { Stream Batch }
    TaskStatus "lowercase" { Enabled Disabled }
    FluxTaskStatus "lowercase" { Active Inactive }
    FluxRunStatus "lowercase" { Scheduled Started Success Failed Canceled }
    DefinitionKind "lowercase" { Template Task Handler }
    JobStatus "lowercase" { Running Finished Failed }
    Clock "lowercase" { Fast Real }
    SilenceState "lowercase" { Active Pending Expired }
    HoldReason "lowercase" { Acknowledged Inhibited Silenced Stopped }
    Withheld "kebab-case" { Held Rejoining QueueFull Due }
    UserKind "lowercase" { Normal Admin }
    Permission "snake_case" { None Api ConfigApi WritePoints ReadApi All }
    ServerLogLevel "UPPERCASE" { Debug Info Error }
    ScriptFormat "lowercase" { Formatted Raw }
    DotView "lowercase" { Attributes Labels }
    Consistency "lowercase" { Local Linearizable }
    Precision "lowercase" { N U Ms S M H }
    Rebuild "lowercase" { Rebuild }
    HealthStatus "lowercase" { Pass Warn Fail }
    PatchOperation "lowercase" { Add Remove Replace Move Copy Test }
}

objects! {
    /// The parameters in queries.
    Parameters {
        /// Only ids that match, such as `cpu*`
        pattern: String,
        /// Members of the objects in a list; `id` and `link` are always there
        fields: Vec<String>,
        /// Objects to leave out at the beginning
        offset: u32,
        /// Longest list
        limit: u32,
        /// How the script is written
        script_format: ScriptFormat,
        /// Where the graph shows statistics
        dot_view: DotView,
        /// Shows the task as this replay runs it
        replay_id: String,
        /// Forgets the state of all nodes
        reset: bool,
        /// `linearizable` knows all that was agreed on before the request
        consistency: Consistency,
        /// Database
        db: String,
        /// Retention policy
        rp: String,
        /// Unit of the times
        precision: Precision,
        /// DATABASE or DATABASE/POLICY
        bucket: String,
        /// Statements that create databases
        q: String,
        /// Matchers that alerts must fulfil, such as `host=db1`
        r#match: Vec<String>,
        /// The ID of an alert
        id: String,
        /// Lowest level
        min_level: Level,
        /// Only changes within this time, such as `1d`
        last: String,
        /// Only changes from this time on
        start: Time,
        /// Only changes before this time
        stop: Time,
        /// Matchers that alerts or silences must have
        filter: Vec<String>,
        /// Pattern for the names of topics
        receiver: String,
        /// With alerts that are not suppressed, or silences that are in effect
        active: bool,
        /// With silences that have not started
        pending: bool,
        /// With silences that have ended
        expired: bool,
        /// With alerts that are silenced
        silenced: bool,
        /// With alerts that are inhibited
        inhibited: bool,
        /// Length of the profile
        seconds: u32,
        /// Only lines of this task
        task: String,
        /// Only lines of this node
        node: String,
        /// Only lines of this service
        service: String,
        /// Only lines of this level; `info+` for this level and above
        lvl: String,
        /// Only Flux tasks or runs with greater ids
        after: String,
        /// Only runs for later times
        #[schemars(rename = "afterTime")]
        after_time: Time,
        /// Only runs for earlier times
        #[schemars(rename = "beforeTime")]
        before_time: Time,
        /// Only Flux tasks of this user
        user: String,
        /// Only Flux tasks with this status
        status: FluxTaskStatus,
        /// Only Flux tasks with this name
        name: String,
    }

    Error { error: String, message: String, }
    Link { rel: String, href: String, }
    LogLevel { level: ServerLogLevel, }
    Health { name: String, status: HealthStatus, reasons: Option<Vec<String>>, version: Option<String>, influxdb: Option<Vec<Value>>, }

    /// A database with one of its retention policies.
    Dbrp { db: String, rp: String, }
    /// A variable of a task or a template.
    Var { r#type: String, value: Value, description: Option<String>, }
    Task {
        link: Link,
        id: String,
        /// Of the template whose script it has.
        template_id: Option<String>,
        r#type: TaskKind,
        dbrps: Vec<Dbrp>,
        script: String,
        vars: BTreeMap<String, Var>,
        /// The graph of its nodes.
        dot: String,
        status: TaskStatus,
        executing: bool,
        error: String,
        stats: Option<TaskStats>,
        created: Time,
        modified: Time,
        last_enabled: Time,
        /// `whole`, or the tags that decide the shard.
        placement: Value,
        /// Why nodes could not use points.
        node_errors: Option<Map<String, Value>>,
        /// The latest alerts that did not arrive.
        lost_alerts: Option<Vec<Value>>,
        /// What keeps its alerts from their receivers, as the server is configured.
        warnings: Option<Vec<String>>,
    }
    TaskStats { task_stats: Option<Map<String, Value>>, node_stats: Option<BTreeMap<String, Map<String, Value>>>, }
    Tasks { tasks: Vec<Partial<Task>>, }
    /// A task to be defined or changed. It has a script or a template.
    NewTask {
        #[schemars(example = &"cpu")]
        id: Option<String>,
        template_id: Option<String>,
        r#type: Option<TaskKind>,
        dbrps: Option<Vec<Dbrp>>,
        #[schemars(example = "stream|from()|window().period(1s).every(1s)|count('v')|httpOut('last')")]
        script: Option<String>,
        vars: Option<BTreeMap<String, Var>>,
        status: Option<TaskStatus>,
    }
    /// Nodes that keep their state, and nodes that begin anew.
    Reloaded { kept: Vec<String>, new: Vec<String>, }
    Rows { series: Option<Vec<Option<Row>>>, }
    Row { name: Option<String>, tags: Option<BTreeMap<String, String>>, columns: Option<Vec<String>>, values: Option<Vec<Vec<Value>>>, }

    Template {
        link: Link,
        id: String,
        r#type: TaskKind,
        script: String,
        vars: BTreeMap<String, Var>,
        dot: String,
        error: String,
        created: Time,
        modified: Time,
        /// After a change: its tasks that were reloaded.
        reloaded: Option<BTreeMap<String, Reloaded>>,
    }
    Templates { templates: Vec<Partial<Template>>, }
    NewTemplate {
        id: Option<String>,
        #[schemars(example = "var m = 'cpu'\nstream|from().measurement(m)|httpOut('last')")]
        script: Option<String>,
    }

    Recording { link: Link, id: String, r#type: TaskKind, size: u64, date: Time, error: String, status: JobStatus, progress: f64, }
    Recordings { recordings: Vec<Partial<Recording>>, }
    /// Has either `stop`, to record what comes, or `past`, to record what the running task has received.
    StreamRecording {
        id: Option<String>,
        task: String,
        stop: Option<Time>,
        #[schemars(example = "10m")]
        past: Option<String>,
    }
    BatchRecording { id: Option<String>, task: String, start: Time, stop: Option<Time>, }
    QueryRecording { id: Option<String>, r#type: TaskKind, query: String, cluster: Option<String>, }
    Replay {
        link: Link,
        id: String,
        recording: String,
        task: String,
        recording_time: bool,
        clock: Clock,
        execute: bool,
        date: Time,
        error: String,
        status: JobStatus,
        progress: f64,
        stats: TaskStats,
        /// What the task sent, or would have sent.
        effects: Map<String, Value>,
    }
    Replays { replays: Vec<Partial<Replay>>, }
    NewReplay { id: Option<String>, task: String, recording: String, recording_time: Option<bool>, clock: Option<Clock>, execute: Option<bool>, }
    BatchReplay { id: Option<String>, task: String, start: Time, stop: Option<Time>, recording_time: Option<bool>, clock: Option<Clock>, execute: Option<bool>, }
    QueryReplay { id: Option<String>, task: String, query: String, cluster: Option<String>, recording_time: Option<bool>, clock: Option<Clock>, execute: Option<bool>, }

    /// Who has acknowledged an alert, and why.
    Acknowledged { author: String, comment: String, time: Time, }
    Alert {
        id: String,
        level: Level,
        message: String,
        time: Time,
        duration: String,
        tags: BTreeMap<String, String>,
        topics: Vec<String>,
        silences: Vec<String>,
        acknowledged: Option<Acknowledged>,
        /// Another alert inhibits it.
        inhibited: bool,
        /// Deliveries that were not made, with the reasons.
        suppressed: Vec<Value>,
    }
    Alerts { total: u64, alerts: Vec<Alert>, }
    /// An alert in every topic that has it.
    Explanation { id: String, topics: Vec<ExplainedTopic>, }
    ExplainedTopic {
        topic: String,
        level: Level,
        hold: Option<Hold>,
        handlers: Vec<ExplainedHandler>,
        /// Notifications that were dropped since the level changed.
        dropped: Vec<DroppedNotifications>,
    }
    /// What holds back an alert's notifications. The other fields depend on the reason.
    Hold {
        reason: HoldReason,
        silence: Option<String>,
        until: Option<Time>,
        author: Option<String>,
        comment: Option<String>,
        category: Option<String>,
        tags: Option<BTreeMap<String, String>>,
    }
    ExplainedHandler {
        id: String,
        kind: String,
        r#match: String,
        /// The topics of a `publish`, `aggregate` or `escalate` handler.
        targets: Vec<String>,
        sent: Option<SentNotification>,
        pending: Option<PendingNotifications>,
        /// Why the alert's level is neither delivered nor pending.
        withheld: Option<Withheld>,
    }
    /// The last notification that a handler delivered.
    SentNotification {
        level: Level,
        /// The time of the event.
        time: Time,
        /// Null if it was delivered before cluster version 3.
        delivered: Option<Time>,
        /// It was merged from the log of an isolated member.
        isolated: bool,
    }
    /// The number of queued notifications. The other fields describe the oldest.
    PendingNotifications { count: u64, level: Level, queued: Time, attempts: u32, error: String, }
    DroppedNotifications { topic: String, reason: String, error: String, handlers: BTreeMap<String, u64>, }
    Change {
        id: String,
        time: Time,
        previous_level: Level,
        level: Level,
        duration: String,
        message: String,
        topics: Vec<String>,
        task: String,
        tags: BTreeMap<String, String>,
        silence: String,
        inhibited: bool,
        suppressed: Vec<Value>,
    }
    History { total: u64, changes: Vec<Change>, }
    Acknowledgement { matchers: Vec<String>, author: Option<String>, comment: Option<String>, undo: Option<bool>, }
    Selected { alerts: Vec<Value>, }
    Silence {
        link: Link,
        id: String,
        state: SilenceState,
        matchers: Vec<String>,
        start: Time,
        end: Time,
        author: String,
        comment: String,
        every: Option<String>,
        until: Option<Time>,
        /// Alerts that it covers now.
        alerts: Option<u64>,
    }
    Silences { link: Link, silences: Vec<Silence>, }
    /// It needs an end or a duration, such as `2h`.
    NewSilence {
        id: Option<String>,
        #[schemars(example = ["host=db1"])]
        matchers: Vec<String>,
        start: Option<Time>,
        end: Option<Time>,
        #[schemars(example = "2h")]
        duration: Option<String>,
        every: Option<String>,
        until: Option<Time>,
        author: Option<String>,
        comment: Option<String>,
    }
    Topic { link: Link, id: String, level: Level, collected: u64, events_link: Link, handlers_link: Link, }
    Topics { link: Link, topics: Vec<Topic>, }
    Event { link: Link, id: String, state: EventState, }
    EventState { message: String, details: String, time: Time, duration: String, level: Level, }
    Events { link: Link, topic: String, events: Vec<Event>, }
    NewEvents { events: Vec<NewEvent>, }
    NewEvent { id: String, state: NewEventState, }
    NewEventState {
        message: Option<String>,
        details: Option<String>,
        time: Time,
        /// In nanoseconds.
        duration: Option<i64>,
        level: Level,
    }
    /// The number of events that the topic did not know.
    Restored { restored: u64, }
    Handler {
        link: Link, id: String, kind: String, options: Map<String, Value>, r#match: String,
        /// What keeps it from sending anything, as the server is configured.
        warnings: Option<Vec<String>>,
    }
    Handlers { link: Link, topic: String, handlers: Vec<Handler>, }
    NewHandler {
        #[schemars(example = &"tell")]
        id: String,
        #[schemars(example = &"publish")]
        kind: String,
        #[schemars(example = serde_json::json!({"topics": ["all"]}))]
        options: Option<Map<String, Value>>,
        /// A lambda expression; all events if it is empty.
        #[schemars(example = "level() >= WARNING")]
        r#match: Option<String>,
    }
    NewTopicHandler {
        topic: String,
        id: String,
        #[schemars(example = &"publish")]
        kind: String,
        options: Option<Map<String, Value>>,
        r#match: Option<String>,
    }
    NewDefinitions {
        templates: Option<Vec<NewTemplate>>,
        tasks: Option<Vec<NewTask>>,
        handlers: Option<Vec<NewTopicHandler>>,
    }
    Refusals { refused: Vec<Refusal>, warnings: Vec<Warning>, }
    Refusal { kind: DefinitionKind, id: String, error: String, }
    Warning { kind: DefinitionKind, id: String, warning: String, }
    /// A step of RFC 6902.
    PatchStep { op: PatchOperation, path: String, from: Option<String>, value: Option<Value>, }

    User { link: Link, name: String, r#type: UserKind, permissions: Vec<Permission>, }
    Users { users: Vec<Partial<User>>, }
    NewUser { name: String, password: String, r#type: Option<UserKind>, permissions: Option<Vec<Permission>>, }
    UserChange { password: Option<String>, r#type: Option<UserKind>, permissions: Option<Vec<Permission>>, }

    ConfigSections { link: Link, sections: BTreeMap<String, ConfigSection>, }
    ConfigSection { link: Link, elements: Vec<ConfigElement>, }
    ConfigElement {
        link: Link,
        options: Map<String, Value>,
        /// Secrets, of which `options` says only whether they are set.
        redacted: Option<Vec<String>>,
    }
    ConfigChange { set: Option<Map<String, Value>>, delete: Option<Vec<String>>, add: Option<Map<String, Value>>, remove: Option<Vec<String>>, }

    ServiceTest { link: Link, name: String, options: Map<String, Value>, }
    ServiceTests { link: Link, services: Vec<ServiceTest>, }
    TestResult { success: bool, message: String, }
    Store { link: Link, name: String, }
    Stores { link: Link, storage: Vec<Store>, }
    StoreAction { action: Rebuild, }
    /// The outcome of loading a directory.
    Loaded { files: u64, deleted: u64, failed: Vec<NotLoaded>, warnings: Vec<FileWarning>, }
    NotLoaded { file: String, error: String, }
    FileWarning { file: String, warning: String, }

    Members { members: Vec<MemberView>, }
    Shards { epoch: u64, replication_factor: u64, shards: Vec<ShardView>, }
    NewMember {
        /// host:port of its RPC.
        address: String,
    }
    Transfer {
        /// `control`, `shards`, `all` or `shard-N`.
        group: String,
        from: Option<String>,
        to: Option<String>,
    }
}

/// Declares objects as InfluxDB 2.x writes them.
macro_rules! platform_objects {
    ($($(#[$about:meta])* $name:ident { $($(#[$detail:meta])* $member:ident: $kind:ty,)* })*) => {
        $(
            $(#[$about])*
            #[derive(JsonSchema)]
            #[schemars(rename_all = "camelCase")]
            pub struct $name { $($(#[$detail])* $member: $kind,)* }
        )*
    };
}

platform_objects! {
    PlatformError { code: Option<String>, message: String, }
    FluxTask {
        links: BTreeMap<String, String>,
        /// There are none.
        labels: Option<Vec<Value>>,
        id: String,
        /// The user who has defined it.
        #[schemars(rename = "ownerID")]
        owner_id: String,
        #[schemars(rename = "orgID")]
        org_id: String,
        name: String,
        description: Option<String>,
        status: FluxTaskStatus,
        flux: String,
        every: Option<String>,
        cron: Option<String>,
        offset: Option<String>,
        latest_completed: Time,
        last_run_status: Option<FluxRunStatus>,
        last_run_error: Option<String>,
        created_at: Time,
        updated_at: Option<Time>,
    }
    FluxTasks { links: BTreeMap<String, String>, tasks: Vec<FluxTask>, }
    NewFluxTask {
        #[schemars(example = "option task = {name: \"cpu\", every: 1h}\nfrom(bucket: \"telegraf/autogen\") |> range(start: -1h) |> mean()")]
        flux: String,
        description: Option<String>,
        status: Option<FluxTaskStatus>,
    }
    /// Options are changed in the script.
    FluxTaskChange {
        flux: Option<String>,
        description: Option<String>,
        status: Option<FluxTaskStatus>,
        name: Option<String>,
        #[schemars(example = "1h")]
        every: Option<String>,
        #[schemars(example = "0 3 * * *")]
        cron: Option<String>,
        #[schemars(example = "5m")]
        offset: Option<String>,
        concurrency: Option<u32>,
        retry: Option<u32>,
    }
    FluxLog {
        #[schemars(rename = "runID")]
        run_id: String,
        time: Time,
        message: String,
    }
    FluxLogs { events: Vec<FluxLog>, }
    FluxRun {
        links: BTreeMap<String, String>,
        id: String,
        #[schemars(rename = "taskID")]
        task_id: String,
        status: FluxRunStatus,
        scheduled_for: Time,
        started_at: Option<Time>,
        finished_at: Option<Time>,
        requested_at: Option<Time>,
        log: Option<Vec<FluxLog>>,
    }
    FluxRuns { links: BTreeMap<String, String>, runs: Vec<FluxRun>, }
    NewFluxRun {
        /// Now, if it is left out.
        scheduled_for: Option<Time>,
    }
}

/// An alert as Prometheus sends it.
#[derive(JsonSchema)]
#[schemars(rename_all = "camelCase")]
pub struct PrometheusAlert {
    labels: BTreeMap<String, String>,
    annotations: Option<BTreeMap<String, String>>,
    starts_at: Option<Time>,
    ends_at: Option<Time>,
    #[schemars(rename = "generatorURL")]
    generator_url: Option<String>,
}

#[derive(JsonSchema)]
#[schemars(rename_all = "camelCase")]
pub struct AlertmanagerSilence {
    id: Option<String>,
    matchers: Vec<AlertmanagerMatcher>,
    starts_at: Option<Time>,
    ends_at: Time,
    created_by: Option<String>,
    comment: Option<String>,
}

#[derive(JsonSchema)]
#[schemars(rename_all = "camelCase")]
pub struct AlertmanagerMatcher {
    name: String,
    value: String,
    is_regex: Option<bool>,
    is_equal: Option<bool>,
}

#[derive(JsonSchema)]
pub struct SilenceId {
    #[schemars(rename = "silenceID")]
    id: String,
}
