//! Types that only describe the API: requests that are read by hand, to quote Go's decoder or to judge each item alone,
//! and responses that are not built from a struct. `Option` marks a field that may be missing or null.

use crate::objects::{FluxTask, Recording, Replay, Task, Template, User};
use crate::requests::{NewTask, NewTemplate};
use crate::values::*;
use schemars::JsonSchema;
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// Declares objects whose field names are in the given case.
macro_rules! schemas {
    ($case:literal $($(#[$about:meta])* $name:ident { $($(#[$detail:meta])* $member:ident: $kind:ty,)* })*) => {
        $(
            $(#[$about])*
            #[derive(JsonSchema)]
            #[schemars(rename_all = $case)]
            pub struct $name { $($(#[$detail])* pub $member: $kind,)* }
        )*
    };
}

schemas! {
    "kebab-case"
    /// The parameters in queries.
    Parameters {
        /// Only ids that match, such as `cpu*`
        pattern: String,
        /// Members of the objects in a list; `id` and `link` are always there
        fields: Vec<String>,
        /// Only rules of this kind: `alert` or `record`
        r#type: String,
        /// Only rules with one of these names
        #[schemars(rename = "rule_name[]")]
        rule_name: Vec<String>,
        /// Only rule groups with one of these names
        #[schemars(rename = "rule_group[]")]
        rule_group: Vec<String>,
        /// Only rule files with one of these names
        #[schemars(rename = "file[]")]
        file: Vec<String>,
        /// Only rules whose labels match one of these selectors
        #[schemars(rename = "match[]")]
        selector: Vec<String>,
        /// Leaves out the alerts of the rules
        #[schemars(rename = "exclude_alerts")]
        exclude_alerts: bool,
        /// The most rule groups in one response
        #[schemars(rename = "group_limit")]
        group_limit: u32,
        /// The `groupNextToken` of the previous response
        #[schemars(rename = "group_next_token")]
        group_next_token: String,
        /// An expression in PromQL
        query: String,
        /// The time of the result, in seconds since 1970 or in RFC 3339 format
        time: String,
        /// Objects to leave out at the beginning
        offset: u32,
        /// Ready only with quorum
        quorum: bool,
        /// Longest list
        limit: u32,
        /// How the script is written
        script_format: ScriptFormat,
        /// Where the graph shows statistics
        dot_view: DotView,
        /// Shows the task as this replay runs it
        replay_id: String,
        /// `warnings` also has the problems that take longer to find
        diagnose: bool,
        /// Adds `current-message` to the first 1,000 alerts
        current: bool,
        /// Forgets the state of all nodes
        reset: bool,
        /// `linearizable` knows all that was agreed on before the request
        consistency: Consistency,
        /// Database
        db: String,
        /// Retention policy
        rp: String,
        /// Unit of the times. `auto` and the full names are for the InfluxDB 3 API
        precision: Precision,
        /// Keeps the valid lines of a write that has invalid ones; true by default
        #[schemars(rename = "accept_partial")]
        accept_partial: bool,
        /// Accepted for compatibility with InfluxDB 3; has no effect
        #[schemars(rename = "no_sync")]
        no_sync: bool,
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
        /// A time, or how long ago, such as `8h`; now by default
        at: String,
        /// What to rank by
        by: NoiseOrder,
        /// The ID of a task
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

    Health { name: String, status: HealthStatus, reasons: Option<Vec<String>>, version: Option<String>, influxdb: Option<Vec<Value>>, }

    Tasks { tasks: Vec<Partial<Task>>, }
    Rows { series: Option<Vec<Option<Row>>>, }
    Row { name: Option<String>, tags: Option<BTreeMap<String, String>>, columns: Option<Vec<String>>, values: Option<Vec<Vec<Value>>>, }

    Templates { templates: Vec<Partial<Template>>, }

    Recordings { recordings: Vec<Partial<Recording>>, }
    Replays { replays: Vec<Partial<Replay>>, }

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
        settings: Option<Vec<NewSetting>>,
    }
    /// Options of an element of the configuration. The ID is `SECTION` or `SECTION/ELEMENT`.
    NewSetting { id: String, options: Map<String, Value>, }
    /// A step of RFC 6902.
    PatchStep { op: PatchOperation, path: String, from: Option<String>, value: Option<Value>, }

    Users { users: Vec<Partial<User>>, }

    ConfigChange { set: Option<Map<String, Value>>, delete: Option<Vec<String>>, add: Option<Map<String, Value>>, remove: Option<Vec<String>>, }
}

// The APIs of InfluxDB 2.x and Alertmanager.
schemas! {
    "camelCase"
    FluxTasks { links: BTreeMap<String, String>, tasks: Vec<FluxTask>, }

    /// An alert as Prometheus sends it.
    PrometheusAlert {
        labels: BTreeMap<String, String>,
        annotations: Option<BTreeMap<String, String>>,
        starts_at: Option<Time>,
        ends_at: Option<Time>,
        #[schemars(rename = "generatorURL")]
        generator_url: Option<String>,
    }
    AlertmanagerSilence {
        id: Option<String>,
        matchers: Vec<AlertmanagerMatcher>,
        starts_at: Option<Time>,
        ends_at: Time,
        created_by: Option<String>,
        comment: Option<String>,
    }
    AlertmanagerMatcher { name: String, value: String, is_regex: Option<bool>, is_equal: Option<bool>, }
    SilenceId {
        #[schemars(rename = "silenceID")]
        id: String,
    }
}
