//! Writes clock ticks to the logs of the shards that have timers due. Nodes with timers (barriers, statistics, the end
//! of idle groups) see the current time only as entries of their shard's log.

use crate::host::Host;
use limits::process::Process;
use shard::entry::{Other, Tick};
use shard::queue::Job;
use std::sync::Arc;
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

/// Runs until the server stops.
pub async fn tick(host: Arc<Host>) {
    let (mut looked, mut rests) = (Instant::now(), Instant::now());
    loop {
        tokio::time::sleep(TICK_POLL_INTERVAL).await;
        if host.is_stopping() {
            return;
        }
        for shard in host.statuses.due(host.recovery.clock.wall()) {
            let host = host.clone();
            // Each for itself: one shard without a quorum must not stop the clock of the others.
            tokio::spawn(async move {
                let _ = tokio::time::timeout(TICK_TIMEOUT, write_tick(&host, shard)).await;
                host.statuses.tick_done(shard);
            });
        }
        if host.options.group_memory_max > 0
            && looked.elapsed() >= MEMORY_POLL_INTERVAL
            && Instant::now() >= rests
        {
            looked = Instant::now();
            if shrink(&host).await {
                rests = Instant::now() + MEMORY_REST;
            }
        }
    }
}

async fn write_tick(host: &Host, shard: u32) {
    log_tick(host, shard, None).await;
    // The entry must have been run before the shard knows what it wants next.
    let (done, wait) = tokio::sync::oneshot::channel();
    host.worker(shard).push(Job::Passed { done });
    let _ = wait.await;
}

async fn log_tick(host: &Host, shard: u32, idle: Option<i64>) {
    let Some(replica) = host.replica(shard) else { return };
    if let Err(why) = replica.log_other(|clock| Other::Tick(Tick { clock, idle })).await {
        tracing::debug!(shard, why, "the tick of a shard was not logged; retrying");
    }
}

/// Ends the groups that are idle longest, if the process has more memory than it should. True: it
/// had.
async fn shrink(host: &Host) -> bool {
    let max = host.options.group_memory_max;
    let used = Process::read().resident_bytes.unwrap_or(0);
    if used <= max {
        return false;
    }
    let part = PART_MIN + (used - max) as f64 / used as f64;
    for shard in 0..host.options.shards {
        let (reply, oldest) = tokio::sync::oneshot::channel();
        host.worker(shard).push(Job::Oldest { shard, part, reply });
        if let Ok(Some(idle)) = oldest.await {
            log_tick(host, shard, Some(idle)).await;
        }
    }
    true
}
