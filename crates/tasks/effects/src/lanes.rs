//! The queues of pending calls.

use model::Name;
use parking_lot::Mutex;
use pipeline::node::{Call, Influx, Request};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Maximum concurrent POST requests.
const POSTS_MAX: usize = 64;

/// The queued calls, by task and node.
pub struct Lanes {
    pub waiting: Mutex<Queues>,
    pub bytes_max: usize,
    pub posts: tokio::sync::Semaphore,
}

#[derive(Default)]
pub struct Queues {
    pub lanes: BTreeMap<(Name, Name), Lane>,
    pub bytes: usize,
    pub positions: BTreeMap<u32, Positions>,
}

/// Indexes in the log of one shard.
#[derive(Default)]
pub struct Positions {
    pub last_post: u64,
    /// Of the last checkpoint that was made here. If it is not committed, posts are repeated rather than lost.
    checkpoint: u64,
}

#[derive(Default)]
pub struct Lane {
    pub calls: VecDeque<Arc<Call>>,
    /// A worker is draining this queue.
    pub running: bool,
    /// The calls of the request in flight, and when it started.
    pub in_flight: Option<(Vec<Arc<Call>>, Instant)>,
}

/// Points queued for an InfluxDB.
#[derive(Clone, Copy, Debug, Default)]
pub struct WriteBacklog {
    pub points: u64,
    /// Compressed.
    pub bytes: u64,
    /// The longest time for which a write has been retried.
    pub tried_for: Duration,
}

/// The queue capacity that a call uses; 0 for calls that are never rejected.
pub fn bytes(call: &Call) -> usize {
    let body = match &call.request {
        Request::Post { url, body, .. } => url.len() + body.len(),
        Request::Influx { what, .. } => match what {
            // Their nodes hold them anyway, and limit them.
            Influx::Write { .. } => return 0,
            Influx::Select { query } | Influx::Flux { query, .. } => query.len(),
            Influx::CreateDatabase { .. } | Influx::Dropped { .. } => 0,
        },
        Request::Scale { .. } | Request::Agent { .. } | Request::Rules(_) | Request::Census => 0,
    };
    body + 256
}

pub fn is_post(call: &Call) -> bool {
    matches!(call.request, Request::Post { .. })
}

impl Lanes {
    pub fn new(bytes_max: usize) -> Lanes {
        Lanes { waiting: Mutex::default(), bytes_max, posts: tokio::sync::Semaphore::new(POSTS_MAX) }
    }

    pub fn note_checkpoint(&self, shard: u32, index: u64) {
        self.waiting.lock().positions.entry(shard).or_default().checkpoint = index;
    }

    /// Drops the calls that the next leader of a shard repeats. It replays the log after the last checkpoint, which has only
    /// the calls that await a response, so earlier posts without one stay queued.
    pub fn forget(&self, shard: u32) {
        let mut waiting = self.waiting.lock();
        let saved = waiting.positions.get(&shard).map_or(0, |positions| positions.checkpoint);
        let is_repeated = |call: &Call| call.answered || call.identity.index > saved;

        let mut freed = 0;
        for lane in waiting.lanes.values_mut() {
            lane.calls.retain(|call| {
                let is_kept = call.identity.shard != shard || (is_post(call) && !is_repeated(call));
                if !is_kept {
                    freed += bytes(call);
                }
                is_kept
            });
        }
        waiting.bytes -= freed;
    }

    /// The points not yet written to InfluxDB, by the cluster name used in scripts.
    pub fn unwritten(&self) -> BTreeMap<String, WriteBacklog> {
        let mut found: BTreeMap<String, WriteBacklog> = BTreeMap::new();
        let mut add = |call: &Call, tried_for: Duration| {
            if let Request::Influx { cluster, what: Influx::Write { points, lines, .. } } = &call.request {
                let unwritten = found.entry(cluster.clone()).or_default();
                unwritten.points += points;
                unwritten.bytes += lines.len() as u64;
                unwritten.tried_for = unwritten.tried_for.max(tried_for);
            }
        };

        for lane in self.waiting.lock().lanes.values() {
            if let Some((calls, since)) = &lane.in_flight {
                for call in calls {
                    add(call, since.elapsed());
                }
            }
            for call in &lane.calls {
                add(call, Duration::ZERO);
            }
        }
        found
    }

    /// The number of calls queued or in flight.
    pub fn len(&self) -> usize {
        let waiting = self.waiting.lock();
        waiting.lanes.values().map(|lane| lane.calls.len() + usize::from(lane.running)).sum()
    }
}
