//! Writes clock ticks to the logs of the shards that have timers due. Nodes with timers (barriers, statistics, the end
//! of idle groups) see the current time only as entries of their shard's log.

use crate::host::Host;
use limits::process::Process;
use shard::entry::{AuxiliaryEntry, Tick};
use shard::queue::Job;
use shard::timekeeper::TICK_INTERVAL_MAX;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Timers that expire within this time share a tick.
const TICK_DELAY_MAX: Duration = Duration::from_millis(100);

/// Time after which a tick counts as lost.
const TICK_TIMEOUT: Duration = Duration::from_secs(5);

const MEMORY_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Pause after an eviction, because the allocator takes a few seconds to release memory.
const EVICTION_COOLDOWN: Duration = Duration::from_secs(15);

/// Minimum fraction of groups evicted under memory pressure.
const EVICTION_FRACTION_MIN: f64 = 0.05;

/// Runs until the server stops.
pub async fn tick(host: Arc<Host>) {
    let mut checked_at = Instant::now();
    let mut cooldown_until = Instant::now();
    let mut ticked_at = Instant::now();
    loop {
        let sleep = crate::timers::sleep_before(host.statuses.next_due(), host.recovery.clock.wall());
        if sleep > TICK_DELAY_MAX {
            let _ =
                tokio::time::timeout(sleep - TICK_DELAY_MAX / 2, host.statuses.due_earlier.notified()).await;
        }

        limits::pulse(TICK_DELAY_MAX).await;
        if host.is_stopping() {
            return;
        }

        for replica in host.replicas() {
            replica.intake.observe();
        }

        let mut horizon = host.recovery.clock.wall();
        if ticked_at.elapsed() >= TICK_INTERVAL_MAX {
            ticked_at = Instant::now();
            if host.router.tasks().iter().any(|task| task.judges_absence(host.recovery.settings.lifetimes)) {
                // Every shard that has a timer.
                horizon = model::Time::MAX - 1;
            }
        }

        for shard in host.statuses.due(horizon) {
            let host = host.clone();
            // Spawned separately: a shard without quorum must not stop the others' clocks.
            tokio::spawn(async move {
                let _ = tokio::time::timeout(TICK_TIMEOUT, write_tick(&host, shard)).await;
                host.statuses.tick_done(shard);
            });
        }

        if host.options.group_memory_max > 0
            && checked_at.elapsed() >= MEMORY_POLL_INTERVAL
            && Instant::now() >= cooldown_until
        {
            checked_at = Instant::now();
            if evict_idle_groups(&host).await {
                cooldown_until = Instant::now() + EVICTION_COOLDOWN;
            }
        }
    }
}

async fn write_tick(host: &Host, shard: u32) {
    log_tick(host, shard, None).await;
    // The shard knows its next deadline only after it has processed the tick.
    let (done, wait) = tokio::sync::oneshot::channel();
    host.worker(shard).push(Job::Passed { done });
    let _ = wait.await;
}

async fn log_tick(host: &Host, shard: u32, idle: Option<i64>) {
    let Some(replica) = host.replica(shard) else { return };
    if !replica.intake.observe() {
        return;
    }
    if let Err(why) = replica.log_other(|clock| AuxiliaryEntry::Tick(Tick { clock, idle })).await {
        tracing::debug!(shard, %why, "the tick of a shard was not logged; retrying");
        replica.intake.with(|open| open.timekeeper.note_unavailable());
    }
}

/// Evicts the longest-idle groups if the process exceeds its memory limit. Returns whether it did.
async fn evict_idle_groups(host: &Host) -> bool {
    let max = host.options.group_memory_max;
    let used = Process::read().resident_bytes.unwrap_or(0);
    if used <= max {
        return false;
    }

    let part = EVICTION_FRACTION_MIN + (used - max) as f64 / used as f64;
    for shard in 0..host.options.shards {
        let (reply, oldest) = tokio::sync::oneshot::channel();
        host.worker(shard).push(Job::Oldest { shard, part, reply });
        if let Ok(Some(idle)) = oldest.await {
            *host.evicted_at.lock() = Some(Instant::now());
            log_tick(host, shard, Some(idle)).await;
        }
    }
    true
}
