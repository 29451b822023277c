//! The calls that wait to be made.

use model::Name;
use parking_lot::Mutex;
use pipeline::node::{Call, Influx, Request};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Nodes that post at the same time.
const POSTS_MAX: usize = 64;

/// The calls that wait, by task and node.
pub struct Lanes {
    pub waiting: Mutex<Waiting>,
    pub bytes_max: usize,
    pub posts: tokio::sync::Semaphore,
}

#[derive(Default)]
pub struct Waiting {
    pub lanes: BTreeMap<(Name, Name), Lane>,
    pub bytes: usize,
}

#[derive(Default)]
pub struct Lane {
    pub calls: VecDeque<Arc<Call>>,
    /// Somebody makes them.
    pub running: bool,
    /// The calls of the request in flight, and since when.
    pub making: Option<(Vec<Arc<Call>>, Instant)>,
}

/// Points that wait for an InfluxDB.
#[derive(Clone, Copy, Debug, Default)]
pub struct Unwritten {
    pub points: u64,
    /// Compressed.
    pub bytes: u64,
    /// Longest time for which a write has been tried.
    pub tried_for: Duration,
}

/// The room that a waiting call takes; 0 for those that are never refused.
pub fn bytes(call: &Call) -> usize {
    let body = match &call.request {
        Request::Post { url, body, .. } => url.len() + body.len(),
        Request::Influx { what, .. } => match what {
            // Their nodes hold them anyway, and limit them.
            Influx::Write { .. } => return 0,
            Influx::Select { query } | Influx::Flux { query, .. } => query.len(),
            Influx::CreateDatabase { .. } | Influx::Dropped { .. } => 0,
        },
        Request::Scale { .. } | Request::Agent { .. } => 0,
    };
    body + 256
}

impl Lanes {
    pub fn new(bytes_max: usize) -> Lanes {
        Lanes { waiting: Mutex::default(), bytes_max, posts: tokio::sync::Semaphore::new(POSTS_MAX) }
    }

    /// Calls of a shard that was led until now: whoever leads it next makes them.
    pub fn forget(&self, shard: u32) {
        let mut waiting = self.waiting.lock();
        let mut freed = 0;
        for lane in waiting.lanes.values_mut() {
            lane.calls.retain(|call| {
                let kept = call.identity.shard != shard;
                freed += if kept { 0 } else { bytes(call) };
                kept
            });
        }
        waiting.bytes -= freed;
    }

    /// The points that tasks write to InfluxDB and that are not written yet, by the name in the scripts.
    pub fn unwritten(&self) -> BTreeMap<String, Unwritten> {
        let mut found: BTreeMap<String, Unwritten> = BTreeMap::new();
        let mut add = |call: &Call, tried_for: Duration| {
            if let Request::Influx { cluster, what: Influx::Write { points, lines, .. } } = &call.request {
                let unwritten = found.entry(cluster.clone()).or_default();
                unwritten.points += points;
                unwritten.bytes += lines.len() as u64;
                unwritten.tried_for = unwritten.tried_for.max(tried_for);
            }
        };
        for lane in self.waiting.lock().lanes.values() {
            if let Some((calls, since)) = &lane.making {
                calls.iter().for_each(|call| add(call, since.elapsed()));
            }
            lane.calls.iter().for_each(|call| add(call, Duration::ZERO));
        }
        found
    }

    /// Calls that wait or are being made.
    pub fn len(&self) -> usize {
        let waiting = self.waiting.lock();
        waiting.lanes.values().map(|lane| lane.calls.len() + usize::from(lane.running)).sum()
    }
}
