//! The side effects that nodes request: events, calls, writes and log lines.

use crate::edge::EdgeKind;
use crate::logfmt::pair;
use crate::resource::Resource;
use crate::rule_state::status::GroupStatus;
use model::{Event, Identity, Name, TagSet, Time};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use std::sync::Arc;

/// Requests for side effects, in the order in which they were made.
#[derive(Debug, Default)]
pub struct Effects {
    pub events: Vec<Event>,
    /// For each event, the revision of its task's run. The pipeline leaves this to the owner of the shard.
    pub revisions: Vec<u64>,
    pub calls: Vec<Call>,
    /// Points for the server itself.
    pub writes: Vec<Write>,
    pub logs: Vec<Log>,
}

impl Effects {
    /// The length of each list, for [`Self::truncate`].
    pub fn counts(&self) -> [usize; 4] {
        [self.events.len(), self.calls.len(), self.writes.len(), self.logs.len()]
    }

    /// Drops what was added since [`Self::counts`].
    pub fn truncate(&mut self, [events, calls, writes, logs]: [usize; 4]) {
        self.events.truncate(events);
        self.calls.truncate(calls);
        self.writes.truncate(writes);
        self.logs.truncate(logs);
    }
}

/// An outgoing call, which only the shard's leader makes. When a log is replayed, calls are made
/// again. A receiver recognises them by their identity.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Call {
    pub identity: Identity,
    pub task: Name,
    pub node: Name,
    /// Its errors are not logged.
    pub quiet: bool,
    /// The response enters the shard's log as a [`NodeResponse`]. Otherwise nobody waits for it.
    pub answered: bool,
    pub request: Request,
}

/// The response to a [`Call`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NodeResponse {
    pub task: Name,
    pub node: Name,
    /// Index and sequence of the call's identity.
    pub call: (u64, u32),
    /// No other entry with a part of the response follows.
    pub last: bool,
    /// In an encoding of the node that made the call.
    #[serde(with = "serde_bytes")]
    pub bytes: Vec<u8>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Request {
    Post {
        url: String,
        /// Added to those of every request.
        headers: Vec<(String, String)>,
        /// User and password.
        basic: Option<(String, String)>,
        body: Vec<u8>,
        /// Nanoseconds. 0 means the server's own limit.
        timeout: i64,
        /// The body of a response that is not 2xx is logged.
        capture: bool,
    },
    Influx {
        /// Name of the InfluxDB in the configuration. Empty for the default one.
        cluster: String,
        what: Influx,
    },
    Agent {
        /// Name of the user-defined function in the configuration.
        function: String,
        what: ToAgent,
    },
    /// Reads how many replicas a resource has. With `change`, it gets the second number of them if it still has the
    /// first. The response is encoded by [`crate::nodes::autoscale::encode_response`].
    Scale { resource: Resource, change: Option<(i64, i64)> },
    /// For the store of the task's rule group.
    Rules(RulesRequest),
    /// Counts the groups of the calling `stats` node in all shards. The response is a [`crate::nodes::stats::Census`]. Needs
    /// cluster version 5.
    Census,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum RulesRequest {
    /// Writes `alert_series`, and evaluates the task's rules in order. The response consists of
    /// [`crate::rule_state::evaluation::Part`]s.
    Evaluate {
        time: Time,
        /// The labels and values of `ALERTS` and `ALERTS_FOR_STATE`.
        alert_series: Vec<(TagSet, f64)>,
        /// The group's status before this evaluation. A call from a checkpoint gets it from [`crate::Shard::complete_call`].
        #[serde(skip)]
        previous: Arc<GroupStatus>,
    },
    /// The group has stopped, so the series that it has written are stale.
    End { time: Time },
}

/// A request to the agent of a user-defined function. There is one for each node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum ToAgent {
    /// Starts an agent in place of the one before. All responses of the agent are to this call, as
    /// [`crate::nodes::udf::response::Part`]s. The last one reports that the agent has exited.
    Start {
        wants: EdgeKind,
        provides: EdgeKind,
        /// The options that the script sets, with their arguments.
        options: Vec<(String, Vec<model::Value>)>,
        /// [`ToAgent::Restore`] follows.
        restores: bool,
    },
    /// The state with which the agent begins.
    Restore(Arc<ByteBuf>),
    /// Points and batches: [`crate::nodes::udf::data::Data`], one after another.
    Input(Arc<ByteBuf>),
    Stop,
}

/// A request to InfluxDB.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Influx {
    /// The response consists of [`crate::nodes::query::response::Part`]s.
    Select { query: String },
    /// The same for a query in Flux, whose `now()` is given.
    Flux { query: String, org: String, org_id: String, now: Time },
    /// Retried until InfluxDB accepts or rejects it. See [`crate::nodes::influxdb_out::encode_response`].
    Write {
        db: String,
        rp: String,
        consistency: String,
        precision: String,
        /// Line protocol, compressed with gzip.
        lines: Vec<u8>,
        /// Their number.
        points: u64,
    },
    /// The response is the same as for a write.
    CreateDatabase { db: String, rp: String },
    /// Points that are not written because the queue is full. Only counted.
    Dropped { points: u64 },
}

/// Points that a task writes to the server itself. They are written once, even if the log is replayed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Write {
    pub identity: Identity,
    pub task: Name,
    pub node: Name,
    pub db: Name,
    pub rp: Name,
    /// The points, as line protocol with times in nanoseconds.
    pub lines: Vec<u8>,
}

/// A line for the server's log.
#[derive(Clone, Debug)]
pub struct Log {
    pub level: LogLevel,
    pub task: Name,
    pub node: Name,
    /// For errors, what failed.
    pub message: String,
    /// The cause of an error, if it has one.
    pub why: Option<String>,
    /// ` key=value` pairs, one after another.
    pub pairs: String,
    /// Number of points that an error is about. 0 for other lines.
    pub points: u64,
}

impl Log {
    /// The message and the pairs as Kapacitor logs them, with the reason of an error as a separate
    /// pair. The number of points is added if it is more than one.
    pub fn parts(&self) -> (&str, String) {
        let mut pairs = String::new();
        if let Some(why) = &self.why {
            pair(&mut pairs, "err", why);
        }

        pairs.push_str(&self.pairs);
        if self.points > 1 {
            pair(&mut pairs, "points", &self.points.to_string());
        }
        (&self.message, pairs)
    }

    /// The message, the cause and the pairs as one string.
    pub fn text(&self) -> String {
        match &self.why {
            Some(why) => format!("{}: {why}{}", self.message, self.pairs),
            None => format!("{}{}", self.message, self.pairs),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogLevel {
    Debug,
    Info,
    Warn,
    Error,
}
