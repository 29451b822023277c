//! Requests that the server parses into these types. A missing string is empty.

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
        stop: String as "Option<Time>",
        #[schemars(example = "10m")]
        past: String as "Option<String>",
    }
    BatchRecording { id: String as "Option<String>", task: String, start: String as "Time", stop: String as "Option<Time>", }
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
        stop: String as "Option<Time>",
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
        forget: bool as "Option<bool>",
        /// Has no effect.
        #[serde(deserialize_with = "is_true")]
        undo: bool as "Option<bool>",
    }
    /// It needs an end or a duration, such as `2h`.
    NewSilence {
        id: String as "Option<String>",
        #[schemars(example = ["host=db1"])]
        matchers: Vec<String>,
        start: String as "Option<Time>",
        end: String as "Option<Time>",
        #[schemars(example = "2h")]
        duration: String as "Option<String>",
        every: String as "Option<String>",
        until: String as "Option<Time>",
        /// Repeats at the same local time in this zone, such as `Europe/Berlin`. `every` must be whole days.
        time_zone: String as "Option<String>",
        author: String as "Option<String>",
        comment: String as "Option<String>",
    }
    TableRows {
        #[schemars(example = serde_json::json!({ "db1": { "limit": 90 } }))]
        rows: Value as "Map<String, Value>",
    }
    NewRoutingTree {
        #[schemars(example = serde_json::json!({ "route": { "receiver": "none" }, "receivers": [{ "name": "none" }] }))]
        config: Value as "Map<String, Value>",
        dry_run: bool as "Option<bool>",
    }

    NewUser {
        name: String,
        password: String,
        r#type: String as "Option<UserKind>",
        permissions: Option<Vec<String>> as "Option<Vec<Permission>>",
    }
    UserChange {
        password: String as "Option<String>",
        r#type: String as "Option<UserKind>",
        permissions: Option<Vec<String>> as "Option<Vec<Permission>>",
    }
}
