//! Requests for replays and trials, and the result of a trial. They are sent between members.

use catalog::Task;
use model::Time;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;
use timeline::{Compared, Difference};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum ReplayData {
    /// Id of a recording.
    Recording(String),
    /// The results of the task's queries for a time that has passed.
    Past { start: Time, stop: Time },
    /// The result of a query to InfluxDB.
    Query { text: String, cluster: String },
}

/// A replay as a request defines it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NewReplay {
    /// Empty if the server is to make one up.
    pub id: String,
    pub task: String,
    pub data: ReplayData,
    /// The points keep their recorded times.
    pub recording_time: bool,
    /// The points come as slowly as they were recorded.
    pub real_clock: bool,
    /// Carries out the effects of the task instead of only showing them.
    pub executes: bool,
}

/// What a script is tried over.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TrialData {
    /// Id of a recording.
    Recording(String),
    /// What running tasks have received of the points that the scripts read, or what the scripts would have asked for, until
    /// now.
    Last(Duration),
}

/// A trial as the member with the data gets it.
#[derive(Debug, Serialize, Deserialize)]
pub struct Trial {
    pub who: String,
    pub saved: Option<Task>,
    pub changed: Task,
    pub data: TrialData,
}

/// How the alerts of the two scripts differ.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Comparison {
    /// The number of alerts with each difference.
    pub counts: BTreeMap<Difference, usize>,
    /// Those that differ come first. There may be more than are here.
    pub alerts: Vec<Compared>,
    /// A remark on the data, such as that it does not go back as far as wanted.
    pub remark: String,
}
