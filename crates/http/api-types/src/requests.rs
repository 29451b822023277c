//! Requests that the server parses and the client sends. A missing string is empty. Kapacitor rejects an empty time or
//! enumeration, so the client omits them.

use crate::objects::{Dbrp, Var};
use crate::values::*;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// A flag for which any other value means false.
fn is_true<'de, D: Deserializer<'de>>(given: D) -> Result<bool, D::Error> {
    Value::deserialize(given).map(|value| value == true)
}

/// A string for which any other value counts as missing.
fn if_string<'de, D: Deserializer<'de>>(given: D) -> Result<Option<String>, D::Error> {
    Value::deserialize(given).map(|value| value.as_str().map(str::to_owned))
}

objects! {
    "kebab-case"
    /// A task to be defined or changed. It has a script or a template.
    NewTask {
        #[schemars(example = &"cpu")]
        id: String as "Option<String>",
        template_id: String as "Option<String>",
        r#type: Option<TaskKind>,
        dbrps: Vec<Dbrp> as "Option<Vec<Dbrp>>",
        #[schemars(example = "stream|from()|window().period(1s).every(1s)|count('v')|httpOut('last')")]
        script: String as "Option<String>",
        vars: Value as "Option<BTreeMap<String, Var>>",
        status: Option<TaskStatus>,
    }
    NewTemplate {
        id: String as "Option<String>",
        #[schemars(example = "var m = 'cpu'\nstream|from().measurement(m)|httpOut('last')")]
        script: String as "Option<String>",
    }

    /// Has either `stop`, to record what comes, or `past`, to record what the running task has received.
    StreamRecording {
        id: String as "Option<String>",
        task: String,
        stop: String as "Option<Time>" omit "String::is_empty",
        #[schemars(example = "10m")]
        past: String as "Option<String>" omit "String::is_empty",
    }
    BatchRecording {
        id: String as "Option<String>",
        task: String,
        start: String as "Time",
        stop: String as "Option<Time>" omit "String::is_empty",
    }
    QueryRecording {
        id: String as "Option<String>",
        r#type: String as "TaskKind",
        query: String,
        cluster: String as "Option<String>",
    }
    NewReplay {
        id: String as "Option<String>",
        task: String,
        recording: String,
        recording_time: bool as "Option<bool>",
        clock: String as "Option<Clock>",
        execute: bool as "Option<bool>",
    }
    BatchReplay {
        id: String as "Option<String>",
        task: String,
        start: String as "Time",
        stop: String as "Option<Time>" omit "String::is_empty",
        recording_time: bool as "Option<bool>",
        clock: String as "Option<Clock>",
        execute: bool as "Option<bool>",
    }
    QueryReplay {
        id: String as "Option<String>",
        task: String,
        query: String,
        cluster: String as "Option<String>",
        recording_time: bool as "Option<bool>",
        clock: String as "Option<Clock>",
        execute: bool as "Option<bool>",
    }

    Acknowledgement {
        matchers: Vec<String>,
        author: String as "Option<String>",
        comment: String as "Option<String>",
        #[serde(deserialize_with = "is_true")]
        undo: bool as "Option<bool>",
    }
    Resolution {
        matchers: Vec<String>,
        author: String as "Option<String>",
        comment: String as "Option<String>",
        /// Tasks forget the alerts' groups, and all groups that have the tags of the matchers, until they report again.
        #[serde(deserialize_with = "is_true")]
        forget: bool as "Option<bool>" omit "std::ops::Not::not",
        /// Has no effect.
        #[serde(deserialize_with = "is_true")]
        undo: bool as "Option<bool>" omit "std::ops::Not::not",
    }
    /// It needs an end or a duration, such as `2h`.
    NewSilence {
        id: String as "Option<String>" omit "String::is_empty",
        #[schemars(example = ["host=db1"])]
        matchers: Vec<String>,
        start: String as "Option<Time>" omit "String::is_empty",
        end: String as "Option<Time>" omit "String::is_empty",
        #[schemars(example = "2h")]
        duration: String as "Option<String>" omit "String::is_empty",
        every: String as "Option<String>" omit "String::is_empty",
        until: String as "Option<Time>" omit "String::is_empty",
        /// Repeats at the same local time in this zone, such as `Europe/Berlin`. `every` must be whole days.
        time_zone: String as "Option<String>" omit "String::is_empty",
        author: String as "Option<String>",
        comment: String as "Option<String>" omit "String::is_empty",
    }
    TableRows {
        #[schemars(example = serde_json::json!({ "db1": { "limit": 90 } }))]
        rows: Value as "Map<String, Value>",
    }
    NewRoutingTree {
        #[schemars(example = serde_json::json!({ "route": { "receiver": "none" }, "receivers": [{ "name": "none" }] }))]
        config: Value as "Map<String, Value>",
        /// The absolute paths of the files that the secrets in `config` come from, by the JSON pointers of those secrets.
        secret_files: BTreeMap<String, String> as "Option<BTreeMap<String, String>>" omit "BTreeMap::is_empty",
        dry_run: bool as "Option<bool>",
    }

    NewRuleFile {
        /// As in a Prometheus rule file.
        #[schemars(example = serde_json::json!([{ "name": "hosts", "rules": [{ "alert": "Down", "expr": "up == 0" }] }]))]
        groups: Value as "Vec<Map<String, Value>>",
        /// The name of a `[[prometheus]]` section. Defaults to the first one.
        store: String as "Option<String>",
        /// Evaluates the rules without notifying or writing.
        shadow: bool as "Option<bool>",
        dry_run: bool as "Option<bool>",
    }

    NewUser {
        name: String,
        password: String,
        r#type: String as "Option<UserKind>" omit "String::is_empty",
        permissions: Option<Vec<String>> as "Option<Vec<Permission>>" omit "Option::is_none",
    }
    UserChange {
        password: String as "Option<String>" omit "String::is_empty",
        r#type: String as "Option<UserKind>" omit "String::is_empty",
        permissions: Option<Vec<String>> as "Option<Vec<Permission>>" omit "Option::is_none",
    }

    LogLevel { level: String as "ServerLogLevel", }
    StoreAction { action: String as "Rebuild", }

    NewMember {
        /// host:port of its RPC.
        address: String,
    }
    Transfer {
        /// `control`, `shards`, `all` or `shard-N`.
        group: String,
        from: String as "Option<String>" omit "String::is_empty",
        to: String as "Option<String>" omit "String::is_empty",
    }
    LostShard {
        shard: Option<u32> as "u32",
        /// Without it the response is only the plan.
        #[serde(deserialize_with = "is_true")]
        confirm: bool as "Option<bool>",
    }
}

// These have required fields: a misspelt name must not end a trial without the other server's alerts.
#[derive(Deserialize, Serialize, JsonSchema)]
pub struct ForeignTopics {
    pub topics: Vec<ForeignTopic>,
}

#[derive(Deserialize, Serialize, JsonSchema)]
pub struct ForeignTopic {
    pub topic: String,
    pub events: Vec<NewEvent>,
}

#[derive(Deserialize, JsonSchema)]
pub struct NewEvents {
    pub events: Vec<NewEvent>,
}

#[derive(Deserialize, Serialize, JsonSchema)]
pub struct NewEvent {
    pub id: String,
    pub state: NewEventState,
}

#[derive(Deserialize, Serialize, JsonSchema)]
pub struct NewEventState {
    #[serde(default)]
    #[schemars(with = "Option<String>")]
    pub message: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(with = "Option<String>")]
    pub details: String,
    #[schemars(with = "Time")]
    pub time: String,
    /// In nanoseconds.
    #[serde(default)]
    #[schemars(with = "Option<i64>")]
    pub duration: i64,
    #[schemars(with = "Level")]
    pub level: String,
}

// The API of InfluxDB 2.x.
objects! {
    "camelCase"
    NewFluxTask {
        #[schemars(example = "option task = {name: \"cpu\", every: 1h}\nfrom(bucket: \"telegraf/autogen\") |> range(start: -1h) |> mean()")]
        flux: String,
        description: String as "Option<String>" omit "String::is_empty",
        status: String as "Option<FluxTaskStatus>" omit "String::is_empty",
    }
    /// Options are changed in the script.
    FluxTaskChange {
        flux: Option<String> as "Option<String>" omit "Option::is_none",
        #[serde(deserialize_with = "if_string")]
        description: Option<String> as "Option<String>" omit "Option::is_none",
        status: String as "Option<FluxTaskStatus>" omit "String::is_empty",
        name: String as "Option<String>" omit "String::is_empty",
        #[schemars(example = "1h")]
        every: String as "Option<String>" omit "String::is_empty",
        #[schemars(example = "0 3 * * *")]
        cron: String as "Option<String>" omit "String::is_empty",
        #[schemars(example = "5m")]
        offset: String as "Option<String>" omit "String::is_empty",
        concurrency: Option<u32> as "Option<u32>" omit "Option::is_none",
        retry: Option<u32> as "Option<u32>" omit "Option::is_none",
    }
    NewFluxRun {
        /// Now, if it is left out.
        scheduled_for: String as "Option<Time>",
    }
}
