//! Points that tasks write to the server itself. Those of a shard are written one write after another. Each is a write of
//! a sender (the shard) with a number (its place in the shard's log), so that the shards that it goes to take it once,
//! whatever is replayed. What is not written yet is part of the shard's checkpoint.

use crate::unwritten::bytes;
use crate::{Effects, NotWritten};
use limits::{Backoff, LogThrottle};
use pipeline::node::Write;
use shard::taken::{loopback_number, loopback_sender};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

const RETRY: Backoff = Backoff::millis(20, 2_000);

impl Effects {
    /// Writes points, behind those of the shard that wait.
    pub(super) fn add_write(&self, shard: u32, write: Arc<Write>) {
        self.backlog.add(bytes(&write));
        let mut waiting = self.loops[shard as usize].waiting.lock();
        waiting.writes.push_back(write);
        if !std::mem::replace(&mut waiting.running, true) {
            self.spawn(|effects| work(effects, shard));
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
async fn work(effects: Arc<Effects>, shard: u32) {
    let (mut backoff, mut warnings) = (RETRY, LogThrottle::default());
    while let Some(write) = effects.first(shard) {
        // What is left is in the checkpoint that the server makes when it stops.
        let Some(home) = effects.home().filter(|home| !home.is_stopping()) else { return };
        let (task, node) = (&*write.task, &*write.node);
        match home.write_back(&write, (loopback_sender(shard), loopback_number(write.identity))).await {
            Ok(()) => {
                effects.done(shard, &write);
                backoff.reset();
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
                effects.done(shard, &write);
            }
            Err(NotWritten::Later(error)) => {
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
