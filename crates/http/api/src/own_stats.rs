//! Writes the statistics of this member as points, so that tasks can watch the server itself.

use crate::gather::{self, Stat};
use crate::settings::OwnStats;
use crate::state::Server;
use inputs::Lines;
use limits::process::Process;
use line::Precision;
use std::sync::Arc;
use tokio::time::{Instant, MissedTickBehavior, interval_at};

/// The limit on the line protocol of all points. Each has a few hundred bytes.
const LINES_BYTES_MAX: usize = 256 << 20;

/// Writes all statistics at intervals, as long as a task reads the database.
pub async fn write_regularly(server: Arc<Server>, settings: OwnStats) {
    let mut ticks = interval_at(Instant::now() + settings.interval, settings.interval);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        if let Err(error) = write(&server, &settings).await {
            tracing::warn!(error, "cannot write the server's statistics as points");
        }
    }
}

async fn write(
    server: &Server,
    OwnStats { database, retention_policy, .. }: &OwnStats,
) -> Result<(), String> {
    let engine = &server.engine;
    let views = engine.local_task_views();
    let reads = |task: &pipeline::Task| task.dbrps.iter().any(|(db, _)| **db == **database);
    if !views.iter().filter_map(|view| view.running.as_deref()).any(reads) {
        return Ok(());
    }

    engine.ready().await.map_err(|error| error.to_string())?;
    let mut write = engine.write(database, retention_policy, Precision::Nano);
    write.skip_slow_flush();
    {
        let now = engine::clock::wall();
        let mut sink = |chunk: &[u8]| write.feed(chunk);
        let mut lines = Lines::new(LINES_BYTES_MAX, &mut sink);
        let stats = gather::all(engine, &server.listeners.inputs(), &views, engine.local_ingress());
        for stat in stats.into_iter().chain(global(server)) {
            stat.write(&server.settings.server, now, &mut lines).map_err(|error| error.to_string())?;
        }
        lines.finish();
    }

    write.finish().await.map(drop).map_err(|error| error.to_string())
}

/// The statistics that belong to no part of the server.
fn global(server: &Server) -> [Stat; 2] {
    let engine = &server.engine;
    let (tasks, enabled) = engine.task_counts();
    let process = Process::read();
    let kapacitor = Stat::new("kapacitor", [])
        .with("num_tasks", tasks)
        .with("num_enabled_tasks", enabled)
        .with("num_subscriptions", engine.subscriptions())
        .with("uptime", engine.stats().uptime.as_secs_f64());

    let runtime = Stat::new("runtime", [])
        .with("Alloc", process.resident_bytes)
        .with("HeapAlloc", process.resident_bytes)
        .with("Sys", process.virtual_bytes);
    [kapacitor, runtime]
}
