//! Ordered maps, and schemas of times, enumerations and partial objects.

use schemars::generate::SchemaGenerator;
use schemars::{JsonSchema, Schema, json_schema};
use serde::{Deserialize, Serialize, Serializer};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::marker::PhantomData;

/// A JSON object that is written in the order of its entries, and sorted by key when it is read.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(from = "BTreeMap<String, V>")]
pub struct Entries<V>(pub Vec<(String, V)>);

impl<V> Entries<V> {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl<V> From<BTreeMap<String, V>> for Entries<V> {
    fn from(map: BTreeMap<String, V>) -> Self {
        Entries(map.into_iter().collect())
    }
}

impl<V: Serialize> Serialize for Entries<V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(key, value)| (key, value)))
    }
}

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

/// Declares sets of words.
macro_rules! words {
    ($($name:ident $case:literal { $($word:ident)* })*) => {
        $(
            #[derive(Clone, Copy, Debug, Deserialize, Serialize, JsonSchema)]
            #[serde(rename_all = $case)]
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
    HoldReason "lowercase" { Acknowledged Inhibited Silenced Stopped Muted Rejoining }
    PlanReason "kebab-case" { UpToDate Queued Held Unwanted Firing Resolved Reminder Escalation }
    Withheld "kebab-case" { Held Rejoining QueueFull Due }
    Stage "lowercase" { Task Input Condition Delivery }
    Stop "kebab-case" {
        Disabled Failed Unknown NoPoints Filtered Waiting MissingField Error BelowThreshold Pending PendingReset Silenced Held
        NoReceiver Refused Queued TooShort Trial
    }
    EntryKind "kebab-case" {
        Pending Fired Changed Escalated Resolved Held Released Waiting Delivered Withheld Summarized Failed Dropped NotSent
        Acknowledged Unacknowledged Unknown
    }
    NoiseOrder "lowercase" { Notifications Flapping Brief }
    UserKind "lowercase" { Normal Admin }
    Permission "snake_case" { None Api ConfigApi WritePoints ReadApi OnCall WriteAlerts All }
    ServerLogLevel "UPPERCASE" { Debug Info Error }
    ScriptFormat "lowercase" { Formatted Raw }
    DotView "lowercase" { Attributes Labels }
    Consistency "lowercase" { Local Linearizable }
    Precision "lowercase" { N U Ms S M H Ns Us Auto Nanosecond Microsecond Millisecond Second }
    Rebuild "lowercase" { Rebuild }
    HealthStatus "lowercase" { Pass Warn Fail }
    PatchOperation "lowercase" { Add Remove Replace Move Copy Test }
}
