//! Side effects of tasks: HTTP calls ([`calls`]), rule groups ([`prometheus`]), autoscaling ([`scale`]), agents of
//! user-defined functions ([`agents`]), points written back to the server ([`loopback`]) and sideload sources ([`source`]). Only the member that runs a shard
//! executes them, off the shard's thread, so that neither a slow endpoint nor a slow shard blocks the others.

pub mod agents;
mod calls;
pub mod clusters;
mod home;
pub mod influx;
mod lanes;
mod loopback;
pub mod outlet;
mod posts;
pub mod prometheus;
pub mod scale;
pub mod source;
mod trial;

pub use home::{Home, ServerRequest};

use agents::Agents;
use arc_swap::ArcSwap;
use clusters::Clusters;
use handler::http::Clients;
use lanes::Lanes;
use limits::LogThrottle;
use loopback::LoopbackQueue;
use model::Event;
use outlet::Outlet;
use parking_lot::Mutex;
use pipeline::node::{Call, Log, LogLevel, Request, Write};
use pipeline::reasons::NodeError;
use prometheus::{Stores, WrittenSeries};
use scale::Scalers;
use shard::backlog::Backlog;
use shard::world::{Checkpoint, World};
use status::InfluxView;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;

/// Log lines per second about errors in points. Further lines are only counted.
const ERROR_LINES_MAX: u32 = 400;

pub struct Effects {
    weak: Weak<Effects>,
    home: Home,
    runtime: Handle,
    clients: Clients,
    calls: Lanes,
    pub influx: ArcSwap<Clusters>,
    pub scalers: ArcSwap<Scalers>,
    pub stores: Stores,
    written: WrittenSeries,
    pub agents: Agents,
    /// How often each shard has started or stopped on this member.
    terms: Vec<AtomicU64>,
    /// One for each shard.
    loopback_queues: Vec<LoopbackQueue>,
    /// Queued loopback points. Client writes wait while it is full.
    backlog: Backlog,
    outlet: Outlet,
    error_lines: Mutex<LogThrottle>,
    reads_sources: bool,
    /// Contents of sideload sources, cached while their task runs.
    sources: Mutex<Vec<source::CachedSources>>,
}

/// The configured services that tasks call.
pub struct Services {
    pub influx: Clusters,
    pub stores: Stores,
    pub agents: Agents,
    pub scalers: Scalers,
}

impl Effects {
    /// Client writes wait while more than `bytes_max` bytes of loopback points are queued. Requires a tokio runtime.
    pub fn new(
        shards: u32,
        bytes_max: usize,
        (home, outlet): (Home, Outlet),
        reads_sources: bool,
        services: Services,
    ) -> Arc<Effects> {
        let Services { influx, stores, agents, scalers } = services;
        Arc::new_cyclic(|weak| Effects {
            weak: weak.clone(),
            home,
            runtime: Handle::current(),
            clients: Clients::default(),
            calls: Lanes::new(bytes_max),
            influx: ArcSwap::from_pointee(influx),
            scalers: ArcSwap::from_pointee(scalers),
            stores,
            written: WrittenSeries::default(),
            agents,
            terms: (0..shards).map(|_| AtomicU64::default()).collect(),
            loopback_queues: (0..shards).map(|_| LoopbackQueue::default()).collect(),
            backlog: Backlog::new(bytes_max, 0),
            outlet,
            error_lines: Mutex::new(LogThrottle::new(ERROR_LINES_MAX, Duration::from_secs(1))),
            reads_sources,
            sources: Mutex::default(),
        })
    }

    fn spawn<F: Future<Output = ()> + Send + 'static>(&self, work: impl FnOnce(Arc<Effects>) -> F) {
        if let Some(effects) = self.weak.upgrade() {
            self.runtime.spawn(work(effects));
        }
    }

    /// Changes when a shard starts or stops on this member.
    fn term(&self, shard: u32) -> u64 {
        self.terms[shard as usize].load(Relaxed)
    }

    /// `None` once the server has stopped.
    fn home(&self) -> Option<&Home> {
        (!self.home.requests.is_closed()).then_some(&self.home)
    }

    /// Waits until the loopback backlog has capacity.
    pub async fn wait_for_capacity(&self) {
        self.backlog.wait_for_capacity().await;
    }

    /// Upgrades `clusters` if they still belong to the current configuration.
    pub fn current_influx(&self, clusters: &Weak<Clusters>) -> Option<Arc<Clusters>> {
        Some(self.influx.load_full()).filter(|now| std::ptr::eq(Arc::as_ptr(now), clusters.as_ptr()))
    }

    /// Each InfluxDB as this member sees it.
    pub fn influx_views(&self) -> Vec<InfluxView> {
        self.influx.load().views(&self.calls.unwritten())
    }

    /// Bytes of queued loopback points.
    pub fn loopback_bytes(&self) -> usize {
        self.backlog.bytes()
    }

    /// Writes a line of a task to the server's log. `task_master` is `main`, or the id of a replay.
    pub fn log_of(&self, task_master: &str, line: &Log) {
        // Only errors are throttled: a `log` node must write every line.
        if line.points > 0 {
            let Some(lines) = self.error_lines.lock().due(Instant::now()) else { return };
            if lines > 0 {
                tracing::warn!(lines, "log lines about errors of tasks suppressed: too many per second");
            }
        }

        let task = &*line.task;
        let node = &*line.node;
        let (message, pairs) = line.parts();

        // The order of Kapacitor's lines, which people filter and parse.
        macro_rules! line {
            ($level:ident) => {
                tracing::$level!(service = "kapacitor", task_master, task, node, pairs, "{message}")
            };
        }

        match line.level {
            LogLevel::Debug => line!(debug),
            LogLevel::Info => line!(info),
            LogLevel::Warn => line!(warn),
            LogLevel::Error => line!(error),
        }
    }

    /// Counts an external error against a node, and logs it as Kapacitor does.
    fn report_error(&self, call: &Call, error: NodeError, pairs: String) {
        let Some(home) = self.home() else { return };
        let task = call.task.clone();
        let node = call.node.clone();
        if let Some(running) = (home.find_task)(&task)
            && let Some(at) = running.names.iter().position(|name| *name == node)
        {
            running.stats(at).error(1, &error, shard::clock::wall());
        }

        if !call.quiet {
            self.log(&Log {
                level: LogLevel::Error,
                task,
                node,
                message: error.what,
                why: error.why,
                pairs,
                points: 1,
            });
        }
    }
}

impl World for Effects {
    fn publish(&self, events: Vec<(Event, u64)>) {
        self.outlet.events(events);
    }

    fn encoding(&self) -> stored::Encoding {
        if (self.home.has_version_6)() { stored::Encoding::Current } else { stored::Encoding::Version5 }
    }

    fn set_term(&self, shard: u32, term: u64) {
        self.outlet.set_term(shard, term);
    }

    fn save(&self, checkpoint: Checkpoint) {
        self.calls.note_checkpoint(checkpoint.shard, checkpoint.index);
        self.outlet.checkpoint(checkpoint);
    }

    fn call(&self, calls: Vec<Arc<Call>>) {
        self.make_calls(calls);
    }

    fn write(&self, shard: u32, write: Arc<Write>) {
        self.add_write(shard, write);
    }

    fn written(&self, shard: u32) -> u64 {
        self.loopback_queues[shard as usize].written.load(Relaxed)
    }

    fn log(&self, line: &Log) {
        self.log_of("main", line);
    }

    fn begin(&self, shard: u32, writes: &VecDeque<Arc<Write>>, calls: Vec<Arc<Call>>) {
        self.end(shard);
        for write in writes {
            self.add_write(shard, write.clone());
        }

        let is_agent = |call: &Arc<Call>| matches!(call.request, Request::Agent { .. });
        let (agents, calls) = calls.into_iter().partition(is_agent);
        self.make_calls(calls);
        for start in agents {
            self.lose_agent(start);
        }
    }

    fn end(&self, shard: u32) {
        self.terms[shard as usize].fetch_add(1, Relaxed);
        self.calls.forget(shard);
        self.written.forget(shard);
        self.agents.forget(shard);
        self.loopback_queues[shard as usize].forget(&self.backlog);
    }
}
