//! Points that tasks write to the server itself. Those of a shard are written one write after another. Each is a write of
//! a sender (the shard) with a number (its place in the shard's log), so that the shards that it goes to take it once,
//! whatever is replayed. What is not written yet is part of the shard's checkpoint.

use super::unwritten::bytes;
use super::{NotWritten, Outside};
use pipeline::node::Write;
use shard::taken::{loopback_number, loopback_sender};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

/// Wait before a write that was not taken is tried again: first, and after that at most.
const RETRY: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(2));

/// Least time between two warnings about one shard.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);

impl Outside {
    /// Writes points, behind those of the shard that wait.
    pub(super) fn add_write(&self, shard: u32, write: Arc<Write>) {
        self.backlog.add(bytes(&write));
        self.loops[shard as usize].waiting.lock().writes.push_back(write);
        self.begin_loop(shard);
    }

    pub(super) fn begin_loop(&self, shard: u32) {
        let mut waiting = self.loops[shard as usize].waiting.lock();
        if self.home.get().is_some() && !waiting.running && !waiting.writes.is_empty() {
            waiting.running = true;
            self.spawn(|outside| work(outside, shard));
        }
    }

    fn first(&self, shard: u32) -> Option<Arc<Write>> {
        let mut waiting = self.loops[shard as usize].waiting.lock();
        waiting.running = !waiting.writes.is_empty();
        waiting.writes.front().cloned()
    }

    /// A write is done with. The shard may run elsewhere by now.
    fn done(&self, shard: u32, write: &Arc<Write>) {
        let one = &self.loops[shard as usize];
        let mut waiting = one.waiting.lock();
        if waiting.writes.front().is_some_and(|first| Arc::ptr_eq(first, write)) {
            waiting.writes.pop_front();
            self.backlog.remove(bytes(write));
            one.written.store(loopback_number(write.identity), Relaxed);
        }
    }
}

/// Writes what waits of a shard.
async fn work(outside: Arc<Outside>, shard: u32) {
    let (mut pause, mut warned) = (RETRY.0, None);
    while let Some(write) = outside.first(shard) {
        // What is left is in the checkpoint that the server makes when it stops.
        let Some(home) = outside.home().filter(|home| !home.is_stopping()) else { return };
        let (task, node) = (&*write.task, &*write.node);
        match home.write_back(&write, (loopback_sender(shard), loopback_number(write.identity))).await {
            Ok(()) => {
                outside.done(shard, &write);
                pause = RETRY.0;
                // Without other members nothing else here waits: tasks that write to each other would take all threads.
                tokio::task::yield_now().await;
            }
            Err(NotWritten::Invalid(error)) => {
                tracing::error!(
                    task,
                    node,
                    error,
                    "points that a task writes back cannot be read; this is a bug in Farad, please report it"
                );
                outside.done(shard, &write);
            }
            Err(NotWritten::Later(error)) => {
                if warned.is_none_or(|warned: Instant| warned.elapsed() > WARNING_INTERVAL) {
                    warned = Some(Instant::now());
                    tracing::warn!(
                        shard,
                        task,
                        node,
                        error,
                        "loopback points were not accepted yet; retrying"
                    );
                }
                drop(home);
                tokio::time::sleep(pause).await;
                pause = (pause * 2).min(RETRY.1);
            }
        }
    }
}
