//! Options of the engine, and the limits that follow from them.

pub mod cluster;
mod services;

pub use cluster::ClusterOptions;
pub use services::{Configure, Configured};

use config::Config;
use effects::clusters::Clusters;
use effects::scale::Scalers;
use limits::{MemoryBudget, MemoryPlan, Share};
use pipeline::Server;
use pipeline::budget::Budget;
use shard::clock::Clock;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use store::{DataDir, Sync};

/// Thirty days: no clock is so wrong by accident, while forecasts are rarely further ahead.
pub const FUTURE_LIMIT: Duration = Duration::from_secs(30 * 24 * 3600);

#[derive(Debug)]
pub struct Options {
    pub data_dir: PathBuf,
    /// Number of shards, fixed when the data directory is made; 0 takes the number that it has, or
    /// twice the cores, 4 to 16, for a new one.
    pub shards: u32,
    /// Threads that run the shards; 0 takes one a core.
    pub workers: usize,
    /// When writes are flushed to disk.
    pub sync: Sync,
    pub log_segment_bytes: u64,
    /// Longest time between two checkpoints of a shard that has work.
    pub checkpoint_interval: Duration,
    /// Bytes of log on disk above which checkpoints are made at once; 0 for no such limit.
    pub log_bytes_max: u64,
    /// Bytes of log that stay on disk for recordings of the past when a checkpoint has them.
    pub past_log_bytes_max: u64,
    /// Bytes of entries that may wait for the pipeline before writers are slowed.
    pub queue_bytes_max: usize,
    /// Longest time that a writer waits for room before it is refused.
    pub write_timeout: Duration,
    /// Time that groups live after their last point, unless a script says otherwise; zero is for ever.
    pub group_ttl: Duration,
    pub memory: MemoryPlan,
    /// Memory of the process above which the groups that are idle longest are forgotten; 0 for no limit.
    pub group_memory_max: u64,
    /// Memory that a task that is started here may take, in bytes, each shard an equal part; 0 is a quarter of
    /// what the process can have.
    pub task_memory_max: u64,
    /// Measures the memory that a thread takes. Without it tasks have no limit.
    pub memory_meter: Option<pipeline::memory::Meter>,
    /// The memory that all tasks together may hold when it is short.
    pub memory_budget: Arc<Budget>,
    /// The memory of everything that comes in and is not written yet.
    pub incoming_memory: Arc<MemoryBudget>,
    /// Points further ahead of the clock reach no task; zero for no such limit.
    pub future_limit: Duration,
    /// Retention policy of writes that name none.
    pub default_retention_policy: String,
    /// The `deadman` table of the configuration.
    pub deadman: pipeline::nodes::deadman::Settings,
    /// The zone in which tasks that are started here read times: a name or the rules of a POSIX `TZ`.
    pub time_zone: String,
    /// Facts about the server that templates may name.
    pub server: Server,
    /// The member's clock. Each engine needs one of its own.
    pub clock: Arc<Clock>,
    /// Limits and pauses of the deliveries to handlers.
    pub deliveries: handler::Settings,
    /// `None` for a member alone.
    pub cluster: Option<ClusterOptions>,
    /// Settings for going on without a majority. `None` means that the member waits for one.
    pub alone: Option<Alone>,
    /// Set in the inner engine of a member without a majority.
    pub provisional: Option<Provisional>,
    /// The folder of this member's recordings.
    pub recordings_dir: PathBuf,
    /// Bytes of all recordings of this member together; 0 for no limit but the disk.
    pub recordings_bytes_max: u64,
    /// Endpoints and HTTP clients that handlers share, and the kinds of handlers that are switched off.
    pub services: handler::Services,
    pub influx: Clusters,
    pub scalers: Scalers,
    /// Makes the services, InfluxDBs and scalers anew when the configuration in `services` is overridden.
    pub configure: Configure,
    /// The user-defined functions, by name.
    pub functions: BTreeMap<String, udf::Function>,
    /// The kinds of handlers and nodes with which other machines can reach into this one through the API.
    pub exposed_handlers: Vec<String>,
}

/// Makes the options of an engine whose data is in another folder.
pub type MakeOptions = Arc<dyn Fn(&DataDir) -> Result<Options, String> + Send + std::marker::Sync>;

/// How a member of a cluster goes on without a majority.
#[derive(Clone)]
pub struct Alone {
    /// Time without a majority before it does. `None`: only when an operator has it recover.
    pub after: Option<Duration>,
    /// Bytes of log that it keeps for the others. Older points are given up then.
    pub log_bytes_max: u64,
    /// Makes the options of the engine that it runs meanwhile.
    pub options: MakeOptions,
}

impl std::fmt::Debug for Alone {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Alone").field("after", &self.after).finish_non_exhaustive()
    }
}

#[derive(Clone, Copy, Debug)]
pub struct Provisional {
    /// Bytes of log that stay behind the checkpoints.
    pub log_bytes_max: u64,
    /// It only gives back what it has: no timer runs, and nobody is told anything.
    pub quiet: bool,
}

/// The least that a task may take in a shard unless the configuration says otherwise, or less where all threads
/// together would then take more than a quarter of the memory. Machines with many cores and little memory have many
/// shards.
const TASK_MEMORY_MIN: u64 = 128 << 20;

/// The bytes that a task may take in each of `shards`, which `threads` run, of the memory of the process.
fn task_bytes(memory: u64, shards: u64, threads: u64) -> u64 {
    let quarter = memory / 4;
    (quarter / shards).max(TASK_MEMORY_MIN.min(quarter / threads))
}

/// The budget that all tasks share while memory is short. `release` makes the allocator return freed memory to the system.
pub fn memory_budget(release: fn()) -> Arc<Budget> {
    let max = MemoryPlan::of_process().max(Share::TaskState);
    Arc::new(Budget::new(max, limits::process::is_memory_short, release))
}

/// The processor cores that the process may use.
pub(crate) fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// Takes nothing but the tables of handlers from a configuration.
fn only_handlers(config: &Config, server: &Server) -> Result<Configured, String> {
    let services = handler::Services { config: Arc::new(config.clone()), ..handler::Services::default() };
    let (influx, scalers) = (Clusters::default(), Scalers::default());
    Ok(Configured { server: server.clone(), services, influx, scalers })
}

impl Options {
    /// Sets what follows from a configuration.
    pub fn set(&mut self, configured: Configured) {
        let Configured { server, services, influx, scalers } = configured;
        (self.server, self.services, self.influx, self.scalers) = (server, services, influx, scalers);
    }

    /// The memory that a task that is started here may take in one shard.
    pub fn task_memory(&self) -> Option<pipeline::memory::Limit> {
        self.task_memory_in(self.shards)
    }

    /// The memory that a task may take in each of `shards`.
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

    /// The engine only gives back what it has.
    pub fn is_quiet(&self) -> bool {
        self.provisional.is_some_and(|provisional| provisional.quiet)
    }

    pub fn lifetimes(&self) -> pipeline::Lifetimes {
        let ttl = i64::try_from(self.group_ttl.as_nanos()).unwrap_or(i64::MAX);
        pipeline::Lifetimes { ttl, ranked: self.group_memory_max > 0 }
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
            sync: Sync::Interval(Duration::from_secs(1)),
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
            future_limit: FUTURE_LIMIT,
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
            alone: None,
            provisional: None,
            services: handler::Services::default(),
            influx: Clusters::default(),
            scalers: Scalers::default(),
            configure: Configure::new(only_handlers),
            functions: BTreeMap::new(),
            exposed_handlers: Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_task_may_take_less_on_a_small_server() {
        let mib = |memory: u64, shards, threads| task_bytes(memory << 20, shards, threads) >> 20;
        assert_eq!(mib(64 << 10, 16, 8), 1024);
        assert_eq!(mib(4 << 10, 16, 8), 128);
        assert_eq!(mib(400, 4, 2), 50);
        assert_eq!(mib(400, 16, 8), 12);
    }
}
