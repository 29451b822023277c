//! Points that tasks write back to the server, sequentially for each shard. Each write has a sender (the shard) and a
//! sequence number (its position in the shard's log), so that the receiving shards deduplicate it when the log is replayed.
//! Pending writes are part of the shard's checkpoint.

use crate::Effects;
use limits::{Backoff, Failure, LogThrottle};
use parking_lot::Mutex;
use pipeline::node::Write;
use shard::backlog::Backlog;
use shard::taken::{loopback_number, loopback_sender};
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Instant;

const WRITE_BACKOFF: Backoff = Backoff::millis(20, 2_000);

/// The memory that a queued write uses.
fn bytes(write: &Write) -> usize {
    size_of::<Write>() + write.lines.len()
}

/// The pending writes of one shard.
#[derive(Default)]
pub struct LoopbackQueue {
    waiting: Mutex<QueueState>,
    /// The sequence number of the last completed write.
    pub written: AtomicU64,
}

#[derive(Default)]
struct QueueState {
    writes: VecDeque<Arc<Write>>,
    running: bool,
}

impl LoopbackQueue {
    /// Drops the queued writes.
    pub fn forget(&self, backlog: &Backlog) {
        let writes = std::mem::take(&mut self.waiting.lock().writes);
        for write in &writes {
            backlog.remove(bytes(write));
        }
        self.written.store(0, Relaxed);
    }
}

impl Effects {
    /// Appends a write to the shard's queue.
    pub(super) fn add_write(&self, shard: u32, write: Arc<Write>) {
        self.backlog.add(bytes(&write));
        let mut waiting = self.loopback_queues[shard as usize].waiting.lock();
        waiting.writes.push_back(write);
        if !std::mem::replace(&mut waiting.running, true) {
            self.spawn(|effects| drain_queue(effects, shard));
        }
    }

    fn first(&self, shard: u32) -> Option<Arc<Write>> {
        let mut waiting = self.loopback_queues[shard as usize].waiting.lock();
        waiting.running = !waiting.writes.is_empty();
        waiting.writes.front().cloned()
    }

    /// Removes a completed write from the queue. The shard may have moved in the meantime.
    fn complete_write(&self, shard: u32, write: &Arc<Write>) {
        let queue = &self.loopback_queues[shard as usize];
        let mut waiting = queue.waiting.lock();
        if waiting.writes.front().is_some_and(|first| Arc::ptr_eq(first, write)) {
            waiting.writes.pop_front();
            self.backlog.remove(bytes(write));
            queue.written.store(loopback_number(write.identity), Relaxed);
        }
    }
}

/// Drains the queue of a shard.
async fn drain_queue(effects: Arc<Effects>, shard: u32) {
    let mut backoff = WRITE_BACKOFF;
    let mut warnings = LogThrottle::default();
    while let Some(write) = effects.first(shard) {
        // The remaining writes are in the checkpoint that the server takes at shutdown.
        let Some(home) = effects.home().filter(|home| !home.is_stopping()) else { return };
        let task = &*write.task;
        let node = &*write.node;

        match home.write_back(&write, (loopback_sender(shard), loopback_number(write.identity))).await {
            Ok(()) => {
                effects.complete_write(shard, &write);
                backoff.reset();
                // Nothing else here yields when standalone: tasks that write to each other would occupy all threads.
                tokio::task::yield_now().await;
            }
            Err(Failure::Permanent(error)) => {
                tracing::error!(
                    task,
                    node,
                    error,
                    "points that a task writes back were rejected, and are dropped"
                );
                effects.complete_write(shard, &write);
            }
            Err(Failure::Transient(error)) => {
                if warnings.due(Instant::now()).is_some() {
                    tracing::warn!(
                        shard,
                        task,
                        node,
                        error,
                        "loopback points were not accepted yet; retrying"
                    );
                }

                tokio::time::sleep(backoff.fail()).await;
            }
        }
    }
}
