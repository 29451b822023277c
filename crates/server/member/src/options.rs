//! Options of the engine, and the limits that follow from them.

pub mod cluster;
mod services;

pub use cluster::ClusterOptions;
pub use services::{ConfiguredServices, ServiceFactory};

use crate::error::Error;
use config::Config;
use effects::clusters::Clusters;
use effects::scale::Scalers;
use limits::{Failure, MemoryBudget, MemoryPlan, Share};
use pipeline::Server;
use pipeline::budget::Budget;
use pipeline::node::Isolation;
use shard::clock::Clock;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use store::DataDir;

/// Thirty days: beyond any accidental clock skew, and beyond most forecasts.
pub const FUTURE_LIMIT: Duration = Duration::from_hours(720);

#[derive(Debug)]
pub struct Options {
    pub data_dir: PathBuf,
    /// Fixed when the data directory is created. 0 keeps the existing number, or uses twice the cores (4 to 16) for a new
    /// directory.
    pub shards: u32,
    /// Threads that run the shards; 0 means one per core.
    pub workers: usize,
    pub log_segment_bytes: u64,
    /// Longest time between two checkpoints of a shard that has work.
    pub checkpoint_interval: Duration,
    /// Log size that triggers immediate checkpoints; 0 for no limit.
    pub log_bytes_max: u64,
    /// Bytes of checkpointed log retained for recordings of past data.
    pub past_log_bytes_max: u64,
    /// Bytes queued for the pipeline before writers get backpressure.
    pub queue_bytes_max: usize,
    /// How long a write waits for queue capacity before it is rejected.
    pub write_timeout: Duration,
    /// Time that groups live after their last point, unless a script overrides it; zero is forever.
    pub group_ttl: Duration,
    pub memory: MemoryPlan,
    /// Process memory above which the longest-idle groups are evicted; 0 for no limit.
    pub group_memory_max: u64,
    /// Memory limit in bytes of a task started here, split evenly among shards; 0 is a quarter of the process's limit.
    pub task_memory_max: u64,
    /// Measures a thread's memory use. Without it, tasks have no limit.
    pub memory_meter: Option<pipeline::memory::Meter>,
    /// The budget that all tasks share under memory pressure.
    pub memory_budget: Arc<Budget>,
    /// The budget for input that is not written yet.
    pub incoming_memory: Arc<MemoryBudget>,
    /// Longest time for which a small write waits to be committed with others; zero for no waiting.
    pub commit_window: Duration,
    /// The setting `cluster.locality-tag`.
    pub locality_tag: String,
    /// Events that the publisher commits before other tasks get a turn.
    pub events_per_turn: usize,
    /// Points further in the future reach no task; zero for no limit.
    pub future_limit: Duration,
    /// Time before a script's alert whose source is gone is resolved; zero for never.
    pub orphan_grace: Duration,
    /// Begin a trial, unless the cluster is live.
    pub trial: bool,
    /// Retention policy of writes that name none.
    pub default_retention_policy: String,
    /// The `deadman` section of the configuration.
    pub deadman: pipeline::nodes::deadman::Settings,
    /// Time zone of tasks started here: a name or a POSIX `TZ` rule.
    pub time_zone: String,
    /// Server details available to templates.
    pub server: Server,
    /// The member's clock. Engines must not share one, except for its wall clock.
    pub clock: Arc<Clock>,
    /// Limits and retry delays for deliveries.
    pub deliveries: handler::Settings,
    /// `None` for a standalone server.
    pub cluster: Option<ClusterOptions>,
    /// Settings for continuing without quorum. With `None`, the member waits for quorum.
    pub isolation: Option<IsolationOptions>,
    /// Set in the nested engine of an isolated member.
    pub isolated: Option<IsolatedOptions>,
    pub recordings_dir: PathBuf,
    /// Total size limit of this member's recordings; 0 for no limit.
    pub recordings_bytes_max: u64,
    /// Endpoints and HTTP clients shared by handlers, and the disabled handler kinds.
    pub services: handler::Services,
    pub influx: Clusters,
    pub scalers: Scalers,
    /// The stores of rule groups.
    pub stores: effects::prometheus::Stores,
    /// Rebuilds the services, InfluxDB clients and scalers when the configuration in `services` is overridden.
    pub configure: ServiceFactory,
    /// The user-defined functions, by name.
    pub functions: BTreeMap<String, udf::Function>,
}

/// Builds the options of an engine with a different data directory.
pub type MakeOptions = Arc<dyn Fn(&DataDir) -> Result<Options, Failure> + Send + Sync>;

/// Settings for continuing without quorum.
#[derive(Clone)]
pub struct IsolationOptions {
    /// Time without quorum before isolation. `None`: only on an operator's recovery command.
    pub after: Option<Duration>,
    /// Bytes of log retained for backfill. Older points are dropped.
    pub log_bytes_max: u64,
    /// Builds the options of the isolated engine.
    pub options: MakeOptions,
}

impl std::fmt::Debug for IsolationOptions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("IsolationOptions").field("after", &self.after).finish_non_exhaustive()
    }
}

#[derive(Clone, Copy, Debug)]
pub struct IsolatedOptions {
    /// Bytes of checkpointed log to retain.
    pub log_bytes_max: u64,
    /// Backfill only: no timers run and no notifications are sent.
    pub quiet: bool,
    /// The data is from before a restart.
    pub is_resumed: bool,
    /// Prepares the copied catalog, and reads what the tasks must know about the start of the isolation.
    pub open_copy: fn(&store::State, &mut catalog::Catalog) -> Result<Isolation, Error>,
}

/// Lower bound of the default per-shard task memory, because machines with many cores and little memory have many shards.
/// Reduced if all threads together would exceed a quarter of the memory.
const TASK_MEMORY_MIN: u64 = 128 << 20;

/// The default per-shard memory limit of a task, given the process's `memory`.
fn task_bytes(memory: u64, shards: u64, threads: u64) -> u64 {
    let quarter = memory / 4;
    (quarter / shards).max(TASK_MEMORY_MIN.min(quarter / threads))
}

const _: () = assert!(alert_types::history::BYTES_MAX as u64 == limits::HISTORY_BYTES);

/// The budget that all tasks share while memory is short. `release` makes the allocator return freed memory to the system.
pub fn memory_budget(release: fn()) -> Arc<Budget> {
    let plan = MemoryPlan::of_process();
    let budget = Budget::new(plan.max(Share::TaskState), limits::process::is_memory_short, release);
    Arc::new(budget.with_traces(plan.max(Share::Charts)).with_summaries(plan.max(Share::Summaries)))
}

pub(crate) fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// A default [`ServiceFactory`] that uses only the handler sections.
fn only_handlers(config: &Config, server: &Server) -> Result<ConfiguredServices, Failure> {
    let services = handler::Services { config: Arc::new(config.clone()), ..handler::Services::default() };
    let influx = Clusters::default();
    let scalers = Scalers::default();
    Ok(ConfiguredServices { server: server.clone(), services, influx, scalers })
}

impl Options {
    pub fn set(&mut self, configured: ConfiguredServices) {
        let ConfiguredServices { server, services, influx, scalers } = configured;
        self.server = server;
        self.services = services;
        self.influx = influx;
        self.scalers = scalers;
    }

    /// The per-shard memory limit of a task started here.
    pub fn task_memory(&self) -> Option<pipeline::memory::Limit> {
        self.task_memory_in(self.shards)
    }

    /// The per-shard memory limit of a task that runs in `shards` shards.
    pub fn task_memory_in(&self, shards: u32) -> Option<pipeline::memory::Limit> {
        let shards = u64::from(shards.max(1));
        let bytes = match self.task_memory_max {
            0 => task_bytes(MemoryPlan::of_process().total(), shards, self.worker_count() as u64),
            max => max / shards,
        };
        self.memory_meter.map(|meter| pipeline::memory::Limit { bytes, meter })
    }

    /// The number of threads that run the shards.
    pub fn worker_count(&self) -> usize {
        let wanted = if self.workers == 0 { cores() } else { self.workers };
        wanted.clamp(1, self.shards.max(1) as usize)
    }

    /// Whether the engine only backfills.
    pub fn is_quiet(&self) -> bool {
        self.isolated.is_some_and(|isolated| isolated.quiet)
    }

    /// Defaults, with the data in `data_dir`.
    pub fn new(data_dir: impl Into<PathBuf>) -> Options {
        let data_dir: PathBuf = data_dir.into();
        let memory = *MemoryPlan::of_process();
        Options {
            recordings_dir: data_dir.join("replay"),
            recordings_bytes_max: 0,
            data_dir,
            shards: 0,
            workers: 0,
            trial: false,
            log_segment_bytes: store::log::Options::default().segment_bytes,
            checkpoint_interval: Duration::from_secs(10),
            log_bytes_max: 4 << 30,
            past_log_bytes_max: 256 << 20,
            queue_bytes_max: 16 << 20,
            write_timeout: Duration::from_secs(30),
            group_ttl: Duration::ZERO,
            memory,
            group_memory_max: 0,
            task_memory_max: 0,
            memory_meter: None,
            memory_budget: memory_budget(|| ()),
            incoming_memory: MemoryBudget::of(&memory, Share::Input, 0),
            commit_window: Duration::from_millis(60),
            locality_tag: "auto".to_owned(),
            events_per_turn: 250,
            future_limit: FUTURE_LIMIT,
            orphan_grace: Duration::from_mins(5),
            default_retention_policy: String::new(),
            deadman: Default::default(),
            time_zone: shard::zone::local(),
            server: Server { hostname: "localhost".into(), task_master: "main".into(), ..Server::default() },
            clock: Arc::default(),
            deliveries: handler::Settings {
                bytes_max: memory.max(Share::Outbox) / 2,
                ..handler::Settings::default()
            },
            cluster: None,
            isolation: None,
            isolated: None,
            services: handler::Services::default(),
            influx: Clusters::default(),
            scalers: Scalers::default(),
            stores: effects::prometheus::Stores::default(),
            configure: ServiceFactory::new(only_handlers),
            functions: BTreeMap::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn task_memory_is_lower_on_a_small_server() {
        let mib = |memory: u64, shards, threads| task_bytes(memory << 20, shards, threads) >> 20;
        assert_eq!(mib(64 << 10, 16, 8), 1024);
        assert_eq!(mib(4 << 10, 16, 8), 128);
        assert_eq!(mib(400, 4, 2), 50);
        assert_eq!(mib(400, 16, 8), 12);
    }
}
