//! Writes clock ticks to the logs of the shards that have timers due. Nodes with timers (barriers, statistics, the end
//! of idle groups) see the current time only as entries of their shard's log.

use crate::engine::Engine;
use crate::process::Process;
use shard::entry::{Other, Tick};
use shard::queue::Job;
use std::sync::Weak;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

/// Longest delay of a tick.
const TICK_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Time after which a tick counts as lost.
const TICK_TIMEOUT: Duration = Duration::from_secs(5);

const MEMORY_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Pause after groups were dropped, because the allocator takes some seconds to give memory back.
const MEMORY_REST: Duration = Duration::from_secs(15);

/// The least part of all groups that go when memory is short.
const PART_MIN: f64 = 0.05;

/// Ticks until the engine is gone.
pub async fn tick(engine: Weak<Engine>) {
    let (mut looked, mut rests) = (Instant::now(), Instant::now());
    loop {
        tokio::time::sleep(TICK_POLL_INTERVAL).await;
        let Some(engine) = engine.upgrade() else { return };
        if engine.stopping.load(Relaxed) {
            return;
        }
        for shard in engine.host.statuses.due(engine.host.recovery.clock.wall()) {
            let engine = engine.clone();
            // Each for itself: one shard without a quorum must not stop the clock of the others.
            tokio::spawn(async move {
                let _ = tokio::time::timeout(TICK_TIMEOUT, engine.write_tick(shard)).await;
                engine.host.statuses.tick_done(shard);
            });
        }
        if engine.host.options.group_memory_max > 0
            && looked.elapsed() >= MEMORY_POLL_INTERVAL
            && Instant::now() >= rests
        {
            looked = Instant::now();
            if engine.shrink().await {
                rests = Instant::now() + MEMORY_REST;
            }
        }
    }
}

impl Engine {
    async fn write_tick(&self, shard: u32) {
        self.log_tick(shard, None).await;
        // The entry must have been run before the shard knows what it wants next.
        let (done, wait) = tokio::sync::oneshot::channel();
        self.host.worker(shard).push(Job::Passed { done });
        let _ = wait.await;
    }

    async fn log_tick(&self, shard: u32, idle: Option<i64>) {
        let Some(replica) = self.host.replica(shard) else { return };
        if let Err(why) = replica.log_other(|clock| Other::Tick(Tick { clock, idle })).await {
            tracing::debug!(shard, why, "the tick of a shard was not logged; retrying");
        }
    }

    /// Ends the groups that are idle longest, if the process has more memory than it should. True: it
    /// had.
    async fn shrink(&self) -> bool {
        let max = self.host.options.group_memory_max;
        let used = Process::read().resident_bytes.unwrap_or(0);
        if used <= max {
            return false;
        }
        let part = PART_MIN + (used - max) as f64 / used as f64;
        for shard in 0..self.host.options.shards {
            let (reply, oldest) = tokio::sync::oneshot::channel();
            self.host.worker(shard).push(Job::Oldest { shard, part, reply });
            if let Ok(Some(idle)) = oldest.await {
                self.log_tick(shard, Some(idle)).await;
            }
        }
        true
    }
}
