//! Requests for replays and trials, and the result of a trial. They are sent between members.

use catalog::Task;
use model::Time;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;
use timeline::{AlertComparison, Difference, Plot};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum ReplayData {
    /// Id of a recording.
    Recording(String),
    /// The results of the task's queries for a past time range.
    Past { start: Time, stop: Time },
    /// The result of a query to InfluxDB.
    Query { text: String, cluster: String },
}

/// A replay as a request defines it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NewReplay {
    /// If empty, the server generates one.
    pub id: String,
    pub task: String,
    pub data: ReplayData,
    /// The points keep their recorded times.
    pub recording_time: bool,
    /// Replays the points at their recorded pace.
    pub real_clock: bool,
    /// Executes the task's side effects instead of only reporting them.
    pub executes: bool,
}

/// The data for a trial.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TrialData {
    /// Id of a recording.
    Recording(String),
    /// The most recent data: the matching points that running tasks have received, or the results of the scripts' queries.
    Last(Duration),
}

/// A trial, as sent to the member that holds the data.
#[derive(Debug, Serialize, Deserialize)]
pub struct Trial {
    pub who: String,
    pub saved: Option<Task>,
    pub changed: Task,
    pub data: TrialData,
    /// The node whose output is plotted, instead of all alerts.
    #[serde(skip)]
    pub node: Option<String>,
}

/// How the alerts of the two scripts differ.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Comparison {
    /// The number of alerts with each difference.
    pub counts: BTreeMap<Difference, usize>,
    /// Alerts that differ come first. The list may be truncated.
    pub alerts: Vec<AlertComparison>,
    /// A remark on the data, such as that it covers less time than requested.
    pub remark: String,
    /// The values of the changed script. They are not sent, so a recording on another member has none.
    #[serde(skip)]
    pub plots: Vec<Plot>,
}
