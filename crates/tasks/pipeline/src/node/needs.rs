//! What a node needs from outside the pipeline. A node declares it in [`super::Definition::need`], and the task
//! collects the needs of all its nodes for the server.

use super::effects::Influx;
use jiff::tz::TimeZone;
use lambda::Lambda;
use model::{Name, Origin, Time};
use prometheus_rules::Rules;
use std::sync::Arc;

/// Something that the server must provide while a node runs.
pub enum Need {
    /// Points that are written to the server.
    Points {
        source: Source,
        /// Nanoseconds that the task's groups live after their last point, if the node sets this. 0 means forever.
        group_ttl: Option<i64>,
    },
    /// An HTTP endpoint with this name, which serves [`super::Node::show`].
    Endpoint(String),
    /// Topics and handlers for its events.
    Topics(AlertTopics),
    /// A place in the server itself to write points to.
    Loopback(Target),
    /// Scheduled queries to InfluxDB.
    Query(Box<dyn PastRuns>),
    /// Content that must be read before the task starts.
    Sideload(Sideload),
    /// A store that evaluates Prometheus rules.
    Rules(Arc<Rules>),
}

/// The points that a `from` below the source selects.
pub struct Source {
    /// Index in the graph.
    pub node: usize,
    pub(crate) db: Option<Name>,
    pub(crate) rp: Option<Name>,
    /// `None` for all.
    pub measurement: Option<Name>,
    /// The `where`, if the shard can apply it once for all tasks that select the same points.
    pub filter: Option<Arc<Lambda>>,
    /// `filter` in canonical form.
    pub(crate) filter_key: Option<String>,
}

fn is(wanted: &Option<Name>, got: &Name) -> bool {
    wanted.as_ref().is_none_or(|wanted| wanted == got)
}

impl Source {
    pub fn matches(&self, origin: &Origin) -> bool {
        self.reads_from(&origin.db, &origin.rp) && is(&self.measurement, &origin.name)
    }

    pub fn reads_from(&self, db: &Name, rp: &Name) -> bool {
        is(&self.db, db) && self.rp.as_ref().is_none_or(|read| model::policy_covers(read, rp))
    }
}

/// The topics that an alert node feeds.
#[derive(Clone, Debug, PartialEq)]
pub struct AlertTopics {
    pub node: String,
    /// `main:task:alert2`; only when the node has inline handlers.
    pub anonymous: Option<String>,
    /// The topic that the script names.
    pub named: Option<String>,
    /// The handlers on the anonymous topic.
    pub handlers: Vec<InlineHandler>,
}

/// A handler that a script attaches to an alert.
#[derive(Clone, Debug, PartialEq)]
pub struct InlineHandler {
    /// `log`, `post`, ...
    pub kind: &'static str,
    /// In the form of a topic handler's options.
    pub options: serde_json::Map<String, serde_json::Value>,
}

/// The destination of a loopback node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    pub node: Name,
    pub db: Name,
    pub rp: Name,
    /// `None` keeps the measurement of each point.
    pub measurement: Option<Name>,
}

/// The queries of a node for times that have passed, as recordings make them.
pub trait PastRuns: Send + Sync {
    /// Name of the InfluxDB. Empty for the default one.
    fn cluster(&self) -> &str;

    /// The first run after a time. `Time::MAX` if there is none.
    fn after(&self, time: Time, zone: &TimeZone) -> Time;

    fn question(&self, run: Time) -> Influx;

    /// Time of a batch from a run, whose last point has the time `last`.
    fn batch_time(&self, run: Time, last: Option<Time>) -> Time;
}

/// A sideload node and its source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sideload {
    pub node: Name,
    pub source: SideloadSource,
    /// The keys that it looks for, sorted.
    pub keys: Vec<String>,
    /// Those of the keys that only tags and string fields get their values from.
    pub string_keys: Vec<String>,
}

impl Sideload {
    /// The name of the table that it reads, if it reads one.
    pub fn table(&self) -> Option<&str> {
        if let SideloadSource::Table(name) = &self.source { Some(name) } else { None }
    }
}

/// The location from which a sideload node gets its content.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SideloadSource {
    /// Path of a directory.
    Directory(String),
    /// Name of a table in the catalog.
    Table(String),
    Http {
        url: String,
        /// User and password.
        basic: Option<(String, String)>,
    },
}
