//! `|influxDBOut()`: writes points to InfluxDB. No node can follow it.
//!
//! Points are buffered and compressed here. Each write is a call of the shard, which is retried until InfluxDB accepts
//! it, even after a restart or a failover. So nothing is lost while InfluxDB is unavailable, up to a limit.

use crate::args::Duration;
use crate::edge::{Flow, Message};
use crate::lines;
use crate::node::{AnyNode, Build, Cx, Definition, Influx, Kind, Node, NodeResponse, Request};
use crate::properties;
use crate::reasons::NodeError;
use crate::reshard::Targets;
use crate::state::States;
use flate2::Compression;
use flate2::write::GzEncoder;
use model::{Name, Rows, TagSet, Time};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::io::Write;

pub static KIND: Kind = Kind {
    name: "influxDBOut",
    stem: "influxdb_out",
    go: "InfluxDBOutNode",
    wants: None,
    provides: None,
    joins: false,
    grouped: false,
    create: |args| {
        args.exactly(0)?;
        Ok(Box::new(InfluxDbOut::default()))
    },
    properties: properties!(InfluxDbOut {
        "cluster" => |node, args| node.cluster = args.set()?,
        "database" => |node, args| node.database = args.set()?,
        "retentionPolicy" => |node, args| node.retention_policy = args.set()?,
        "measurement" => |node, args| node.measurement = args.set()?,
        "writeConsistency" => |node, args| node.consistency = args.set()?,
        "precision" => |node, args| node.precision = args.set()?,
        "buffer" => |node, args| node.buffer = args.set()?,
        "flushInterval" => |node, args| node.flush_interval = args.set::<Duration>()?.0,
        "tag" => |node, args| {
            args.exactly(2)?;
            node.tags.insert(args.get(0)?, args.get(1)?)
        },
        "create" => |node, args| node.create = args.flag()?,
    }),
    counters: &["points_written", "write_errors"],
};

/// Indexes into [`Kind::counters`].
const POINTS_WRITTEN: usize = 0;
const WRITE_ERRORS: usize = 1;

/// Compressed bytes of one node in one shard that wait for InfluxDB. Further points are dropped.
const WAITING_BYTES_MAX: usize = 64 << 20;

/// Points are sent once they have this many bytes as text, regardless of `buffer`.
const TEXT_BYTES_MAX: usize = 4 << 20;

#[derive(Clone, Debug)]
pub struct InfluxDbOut {
    cluster: String,
    database: String,
    retention_policy: String,
    measurement: String,
    consistency: String,
    precision: String,
    /// Points that are written together.
    buffer: i64,
    /// Longest time that a point waits for others.
    flush_interval: i64,
    tags: BTreeMap<String, String>,
    /// Creates the database first.
    create: bool,
}

impl Default for InfluxDbOut {
    fn default() -> InfluxDbOut {
        InfluxDbOut {
            cluster: String::new(),
            database: String::new(),
            retention_policy: String::new(),
            measurement: String::new(),
            consistency: String::new(),
            precision: String::new(),
            buffer: 1000,
            flush_interval: 10_000_000_000,
            tags: BTreeMap::new(),
            create: false,
        }
    }
}

impl InfluxDbOut {
    /// Whether it writes points that came from a database and retention policy back there.
    pub fn writes_to(&self, db: &str, rp: &str) -> bool {
        let is = |own: &str, name: &str| own.is_empty() || own == name;
        is(&self.database, db) && is(&self.retention_policy, rp)
    }

    /// `None` if points keep their measurement.
    pub fn measurement(&self) -> Option<&str> {
        Some(&*self.measurement).filter(|name| !name.is_empty())
    }
}

/// Nanoseconds of a unit of time in the API of InfluxDB.
fn unit(precision: &str) -> Result<i64, String> {
    Ok(match precision {
        "" | "n" | "ns" => 1,
        "u" | "us" => 1_000,
        "ms" => 1_000_000,
        "s" => 1_000_000_000,
        "m" => 60_000_000_000,
        "h" => 3_600_000_000_000,
        other => return Err(format!("invalid precision {other:?}: use n, u, ms, s, m or h")),
    })
}

impl Definition for InfluxDbOut {
    fn influxdb(&self) -> Option<&str> {
        Some(&self.cluster)
    }

    fn validate(&self, _parents: usize) -> Result<(), String> {
        if self.flush_interval <= 0 {
            return Err("flushInterval must be greater than zero".into());
        }

        if !["", "any", "one", "quorum", "all"].contains(&self.consistency.as_str()) {
            return Err(format!(
                "invalid writeConsistency {:?}: use any, one, quorum or all",
                self.consistency
            ));
        }

        unit(&self.precision).map(drop)
    }

    fn is_stateful(&self) -> bool {
        false
    }

    /// Responses are addressed to the node by name.
    fn is_known_by_name(&self) -> bool {
        true
    }

    fn build(&self, _cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        // Calls spell microseconds as InfluxDB 1.x does.
        let node = InfluxDbOut { precision: self.precision.replace("us", "u"), ..self.clone() };
        Ok(Box::new(Operator { unit: unit(&self.precision)?, node }))
    }
}

struct Operator {
    node: InfluxDbOut,
    /// Nanoseconds.
    unit: i64,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Output {
    /// By database and retention policy.
    buffers: BTreeMap<(Name, Name), Lines>,
    /// Writes that InfluxDB has not accepted yet.
    waiting: VecDeque<PendingWrite>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Lines {
    text: Vec<u8>,
    points: u64,
}

#[derive(Debug, Serialize, Deserialize)]
struct PendingWrite {
    /// Index and sequence of the call.
    call: (u64, u32),
    points: u64,
    /// Compressed.
    bytes: usize,
}

/// Points that InfluxDB will never accept.
#[derive(Debug, Serialize, Deserialize)]
pub struct RejectedPoints {
    pub points: u64,
    pub why: String,
}

impl RejectedPoints {
    /// All points of a write.
    pub fn all(why: String) -> RejectedPoints {
        RejectedPoints { points: u64::MAX, why }
    }
}

/// The response to a write.
pub fn encode_response(outcome: &Result<(), RejectedPoints>) -> Vec<u8> {
    postcard::to_vec(outcome).expect("plain values always encode")
}

impl Node for Operator {
    /// One state for all groups.
    type State = Output;

    const BY_GROUP: bool = false;

    const TIMED: bool = true;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<Output>, inputs: &mut [Message]) -> Message {
        match std::mem::take(&mut inputs[0]) {
            Message::None => {}
            Message::Stream(run) => {
                let mut from = 0;
                while from < run.rows.len() {
                    // Consecutive points with the same database and retention policy are written together.
                    let origin = run.rows.origins.get(from);
                    let same = |row: &usize| {
                        let other = run.rows.origins.get(*row);
                        other.db == origin.db && other.rp == origin.rp
                    };
                    let to = from + (from..run.rows.len()).take_while(same).count();
                    let place = (origin.db.clone(), origin.rp.clone());
                    self.write(cx, states, place, &run.rows, from..to, |row| run.rows.name(row));
                    from = to;
                }
            }
            Message::Batches(batches) => {
                for batch in &batches {
                    let place = (batch.origin.db.clone(), batch.origin.rp.clone());
                    self.write(cx, states, place, &batch.rows, 0..batch.rows.len(), |_| &batch.origin.name);
                }
            }
        }
        Message::None
    }

    fn tick(&self, cx: &mut Cx<'_>, states: &mut States<Output>) -> Vec<Flow> {
        if states.due() == Time::MIN {
            if self.node.create && cx.is_home() {
                let db = self.node.database.clone();
                let rp = self.node.retention_policy.clone();
                self.call(cx, Influx::CreateDatabase { db, rp }, true);
            }
            states.set_due(cx.now.saturating_add(self.node.flush_interval));
        } else {
            self.flush(cx, states);
        }
        Vec::new()
    }

    fn on_response(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<Output>,
        response: &NodeResponse,
    ) -> Vec<Flow> {
        let outcome = postcard::from_bytes(&response.bytes)
            .unwrap_or_else(|error| Err(RejectedPoints::all(error.to_string())));
        let output = states.get(0);
        let waiting = output.waiting.iter().position(|waiting| waiting.call == response.call);
        let written = waiting.and_then(|at| output.waiting.remove(at));
        match (outcome, written) {
            (Ok(()), Some(written)) => cx.stats.count(POINTS_WRITTEN, written.points),
            (Ok(()), None) => {}
            (Err(RejectedPoints { points, why }), Some(written)) => {
                let refused = points.min(written.points);
                cx.stats.count(POINTS_WRITTEN, written.points - refused);
                cx.stats.count(WRITE_ERRORS, 1);
                // InfluxDB does not count all that it refuses.
                cx.error(refused.max(1), NodeError::new("failed to write points to InfluxDB", why));
            }
            (Err(RejectedPoints { why, .. }), None) => {
                cx.error(1, NodeError::new("failed to create database", why))
            }
        }
        Vec::new()
    }

    fn reshard(&self, states: &mut States<Output>, to: &mut Targets<'_, Output>) {
        let output = to.any().get(0);
        for (place, lines) in std::mem::take(&mut states.get(0).buffers) {
            let buffer = output.buffers.entry(place).or_default();
            buffer.text.extend(lines.text);
            buffer.points += lines.points;
        }
    }

    fn finish(&self, cx: &mut Cx<'_>, states: &mut States<Output>) -> Vec<Flow> {
        self.flush(cx, states);
        Vec::new()
    }
}

impl Operator {
    fn write<'r>(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<Output>,
        (db, rp): (Name, Name),
        rows: &'r Rows,
        range: std::ops::Range<usize>,
        name: impl Fn(usize) -> &'r Name,
    ) {
        let node = &self.node;
        let own = |name: &str, of_point: Name| if name.is_empty() { of_point } else { name.into() };
        let place = (own(&node.database, db), own(&node.retention_policy, rp));
        states.wake_by(cx.now.saturating_add(node.flush_interval));

        let output = states.get(0);
        let buffer = output.buffers.entry(place.clone()).or_default();
        for row in range {
            let name = if node.measurement.is_empty() { name(row) } else { node.measurement.as_str() };
            let tags = rows.tags.get(row, cx.series);
            let more = (!node.tags.is_empty()).then(|| with_tags(tags, &node.tags));
            let time = rows.times[row].div_euclid(self.unit);

            let before = buffer.text.len();
            match lines::put(&mut buffer.text, name, more.as_ref().unwrap_or(tags), rows.values(row), time) {
                Ok(left_out) => {
                    buffer.points += 1;
                    if let Some(left_out) = left_out {
                        cx.error(1, NodeError::new("failed to write a field to InfluxDB", left_out));
                    }
                }
                Err(why) => {
                    buffer.text.truncate(before);
                    cx.error(1, NodeError::new("failed to write points to InfluxDB", why));
                }
            }

            if buffer.points as i64 >= node.buffer || buffer.text.len() >= TEXT_BYTES_MAX {
                let full = std::mem::take(buffer);
                self.send(cx, &mut output.waiting, &place, full);
            }
        }
    }

    fn flush(&self, cx: &mut Cx<'_>, states: &mut States<Output>) {
        states.set_due(Time::MAX);
        let output = states.get(0);
        for (place, lines) in std::mem::take(&mut output.buffers) {
            self.send(cx, &mut output.waiting, &place, lines);
        }
    }

    fn send(
        &self,
        cx: &mut Cx<'_>,
        waiting: &mut VecDeque<PendingWrite>,
        place: &(Name, Name),
        lines: Lines,
    ) {
        let Lines { text, points } = lines;
        if points == 0 {
            return;
        }

        let before: usize = waiting.iter().map(|waiting| waiting.bytes).sum();
        if before >= WAITING_BYTES_MAX {
            cx.stats.count(WRITE_ERRORS, 1);
            self.call(cx, Influx::Dropped { points }, false);
            let why = format!("{before} bytes wait for it already");
            return cx.error(points, NodeError::new("failed to write points to InfluxDB", why));
        }

        let lines = compress(&text);
        let bytes = lines.len();
        let db = place.0.to_string();
        let rp = place.1.to_string();
        let consistency = self.node.consistency.clone();
        let precision = self.node.precision.clone();
        let call = self.call(cx, Influx::Write { db, rp, consistency, precision, lines, points }, true);
        waiting.push_back(PendingWrite { call, points, bytes });
    }

    /// Requests a call. Returns its index and sequence.
    fn call(&self, cx: &mut Cx<'_>, what: Influx, wants_response: bool) -> (u64, u32) {
        cx.call(Request::Influx { cluster: self.node.cluster.clone(), what }, wants_response)
    }
}

fn with_tags(tags: &TagSet, more: &BTreeMap<String, String>) -> TagSet {
    TagSet::new(tags.iter().chain(more.iter().map(|(tag, value)| (tag.as_str(), value.as_str()))))
}

fn compress(text: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::with_capacity(text.len() / 4), Compression::fast());
    encoder.write_all(text).and_then(|()| encoder.finish()).expect("a vector takes all bytes")
}
