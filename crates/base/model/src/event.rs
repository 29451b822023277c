//! Alert events.

use crate::{Level, Name, Row, TagSet, Time, Value};
use serde::{Deserialize, Serialize};

/// Identifies an event forever. A replay of the shard's log makes the same event with the same
/// identity, and the topics accept each identity only once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Identity {
    pub shard: u32,
    /// Index of the entry in the shard's log.
    pub index: u64,
    /// Number of the event within the entry.
    pub sequence: u32,
}

impl std::fmt::Display for Identity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}-{}-{}", self.shard, self.index, self.sequence)
    }
}

/// The part of an event that a topic remembers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EventState {
    pub id: String,
    pub message: String,
    pub details: String,
    pub time: Time,
    /// Nanoseconds since the alert left OK.
    pub duration: i64,
    pub level: Level,
}

impl EventState {
    /// The details, unless they are the default of an alert node, which repeats the event as escaped JSON.
    pub fn description(&self) -> &str {
        if self.details.starts_with("{&#34;Name&#34;:") { "" } else { &self.details }
    }

    /// When the alert left OK.
    pub fn begun(&self) -> Time {
        self.time.saturating_sub(self.duration)
    }
}

/// Stored by number: new variants go to the end.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Purpose {
    /// For the handlers of its topics.
    #[default]
    Alert,
    /// Only changes what the alert inhibits ([`Event::inhibits`]).
    Inhibit,
    /// Brings the alert's topics to one level of the event's id, after the alert has continued from
    /// a level that they remembered. May also change what the alert inhibits.
    Restore,
    /// Records a recovery in the topics without notifying their handlers.
    Recover,
}

/// Holds back the alerts of a category whose tags have these values.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Inhibitor {
    pub category: Name,
    /// A tag that an alert does not have counts as empty.
    pub tags: Vec<(Name, Name)>,
}

/// An event as the alert node makes it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Event {
    pub identity: Identity,
    /// The anonymous topic comes first.
    pub topics: Vec<Name>,
    pub state: EventState,
    /// Level before, as the node saw it.
    pub previous_level: Level,
    /// False when the alert never reports recoveries.
    pub recoverable: bool,
    /// Measurement.
    pub name: Name,
    pub task: Name,
    /// Group id, empty when ungrouped.
    pub group: Name,
    /// Category, for inhibition.
    pub category: Name,
    /// Tags of the point or the batch.
    pub tags: TagSet,
    /// Fields of the point, or of the highest point of the batch, sorted by name.
    pub fields: Vec<(Name, Value)>,
    /// One row for a point, the whole batch for a batch.
    pub data: Vec<Row>,
    /// The name of the alert node, or empty when an `aggregate` made the event.
    pub node: Name,
    pub purpose: Purpose,
    /// New inhibitions by the alert for its group. `None` changes nothing; an empty list ends them.
    pub inhibits: Option<Vec<Inhibitor>>,
    /// The `aggregate` handlers that made this event or the events in it, as `topic/handler`.
    pub via: Vec<Name>,
}

impl Event {
    /// Precedes the names of the [`fields`](Event::fields) that hold an alert node's annotations.
    pub const ANNOTATION_PREFIX: &str = "annotation:";

    /// The name of the annotation with the URL of the runbook, as is customary with Prometheus.
    pub const RUNBOOK: &str = "runbook_url";

    /// The annotations that an alert node has added, sorted by name.
    pub fn annotations(&self) -> impl Iterator<Item = (&str, &str)> {
        self.fields.iter().filter_map(|(name, value)| match value {
            Value::Str(text) => Some((name.strip_prefix(Event::ANNOTATION_PREFIX)?, &**text)),
            _ => None,
        })
    }

    /// The URL of the runbook, if it is one that a browser may open.
    pub fn runbook(&self) -> Option<&str> {
        let (_, url) = self.annotations().find(|(name, _)| *name == Event::RUNBOOK)?;
        (url.starts_with("https://") || url.starts_with("http://")).then_some(url)
    }
}
