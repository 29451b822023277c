//! Tasks as users define them.

use model::{Name, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TaskKind {
    /// Points as they are written.
    Stream,
    /// Queries on a schedule.
    Batch,
}

impl TaskKind {
    pub fn name(self) -> &'static str {
        match self {
            TaskKind::Stream => "stream",
            TaskKind::Batch => "batch",
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Status {
    #[default]
    Disabled,
    /// The task runs, or would if it had not failed.
    Enabled,
}

impl Status {
    pub fn name(self) -> &'static str {
        match self {
            Status::Disabled => "disabled",
            Status::Enabled => "enabled",
        }
    }
}

/// A database and retention policy that a task may read.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Dbrp {
    pub db: Name,
    pub rp: Name,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum VarKind {
    Bool,
    Int,
    Float,
    String,
    Regex,
    Duration,
    Lambda,
    List,
    Star,
}

impl VarKind {
    pub const ALL: [VarKind; 9] = [
        VarKind::Bool,
        VarKind::Int,
        VarKind::Float,
        VarKind::String,
        VarKind::Regex,
        VarKind::Duration,
        VarKind::Lambda,
        VarKind::List,
        VarKind::Star,
    ];

    /// The name in the API.
    pub fn name(self) -> &'static str {
        match self {
            VarKind::Bool => "bool",
            VarKind::Int => "int",
            VarKind::Float => "float",
            VarKind::String => "string",
            VarKind::Regex => "regex",
            VarKind::Duration => "duration",
            VarKind::Lambda => "lambda",
            VarKind::List => "list",
            VarKind::Star => "star",
        }
    }

    pub fn parse(name: &str) -> Option<VarKind> {
        VarKind::ALL.into_iter().find(|kind| kind.name() == name)
    }
}

/// A value that the user gave for a variable of the script, as the API received it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Var {
    pub kind: VarKind,
    /// The variable's value in the API's JSON.
    #[serde(with = "json_text")]
    pub value: serde_json::Value,
    pub description: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Task {
    pub id: Name,
    pub kind: TaskKind,
    pub dbrps: Vec<Dbrp>,
    pub script: String,
    pub vars: BTreeMap<String, Var>,
    pub template_id: Option<Name>,
    pub status: Status,
    /// The last error while it was started or ran; empty without one.
    pub error: String,
    pub created: Time,
    pub modified: Time,
    pub last_enabled: Option<Time>,
}

/// Bytes of a task's definition.
pub fn task_bytes(script: &str, vars: &BTreeMap<String, Var>, dbrps: &[Dbrp]) -> usize {
    let var = |(name, var): (&String, &Var)| {
        name.len() + var.description.len() + alert_types::spec::json_bytes(&var.value)
    };
    let dbrps = dbrps.iter().map(|dbrp| dbrp.db.len() + dbrp.rp.len());
    script.len() + vars.iter().map(var).sum::<usize>() + dbrps.sum::<usize>()
}

/// Changes of a task. `None` leaves a value as it is. Lists and maps are replaced, not merged.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct TaskPatch {
    pub id: Option<Name>,
    pub kind: Option<TaskKind>,
    pub dbrps: Option<Vec<Dbrp>>,
    pub script: Option<String>,
    pub vars: Option<BTreeMap<String, Var>>,
    pub template_id: Option<TemplateChange>,
    pub status: Option<Status>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum TemplateChange {
    Remove,
    Set(Name),
}

impl Task {
    /// Bytes of its definition.
    pub fn bytes(&self) -> usize {
        task_bytes(&self.script, &self.vars, &self.dbrps)
    }

    /// The name of the anonymous topic of an alert node: `main:<task>:<node>`.
    pub fn anonymous_topic(id: &str, node: &str) -> String {
        format!("{}{node}", Task::topic_prefix(id))
    }

    /// The prefix of the names of all anonymous topics of a task. No id holds a colon, so no other
    /// task's topics start with it.
    pub fn topic_prefix(id: &str) -> String {
        alerting::scripts::topic_prefix(id)
    }

    /// The task that an anonymous topic belongs to.
    pub fn of_topic(name: &str) -> Option<&str> {
        alerting::scripts::task_of_topic(name)
    }
}

/// Stores JSON as text inside binary records, because the binary encoding does not describe the
/// types of values.
mod json_text {
    use serde::{Deserialize, Deserializer, Serializer, de, ser};
    use serde_json::Value;

    pub(super) fn serialize<S: Serializer>(value: &Value, serializer: S) -> Result<S::Ok, S::Error> {
        let text = serde_json::to_string(value).map_err(ser::Error::custom)?;
        serializer.serialize_str(&text)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Value, D::Error> {
        let text = String::deserialize(deserializer)?;
        serde_json::from_str(&text).map_err(de::Error::custom)
    }
}
