//! Opens an engine: the store, the shards that the last process left, and the way to other members if there are any.

use crate::agreement::{Agreed, load_catalog};
use crate::builders::Builders;
use crate::cluster_log::SharedLog;
use crate::configuration::Configuration;
use crate::ending::Ending;
use crate::engine::Engine;
use crate::error::Error;
use crate::figures::Throughput;
use crate::host::Host;
use crate::inputs::Inputs;
use crate::local::Local;
use crate::looks::{Arrivals, Watched};
use crate::member::{self, Member, member_id};
use crate::membership::Membership;
use crate::options::Options;
use crate::outlet::Outlet;
use crate::outside::agents::Agents;
use crate::outside::{Home, Outside};
use crate::publisher;
use crate::recordings::lost;
use crate::recordings::own::Recordings;
use crate::router::Router;
use crate::scripts::ScriptQueue;
use crate::trends::{self, Trends};
use crate::unread::Unread;
use crate::wanted::Runs;
use crate::{alone, flux, runs, subscriptions, ticker, udp, version};
use handler::{Deliverer, Handlers, Report};
use parking_lot::{Mutex, RwLock};
use pipeline::Server;
use shard::backlog::Backlog;
use shard::crashes::Crashes;
use shard::queue::Job;
use shard::recovery::{Recovery, Settings};
use shard::status::ShardStatuses;
use shard::tasks::Tasks;
use shard::worker::Worker;
use shard::world::World;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Weak};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use store::{Batch, DataDir, Family, Log, State};
use tokio::sync::{mpsc, watch};

/// Key of the number of shards, in the family of checkpoints, where no shard has such a number.
pub const SHARDS: &[u8] = b"shards";

/// Reports of deliveries that wait.
const REPORTS_MAX: usize = 1024;

const CHECKPOINT_POLL_INTERVAL: Duration = Duration::from_secs(1);

impl Engine {
    /// Opens the data directory, brings every shard back to where it was and starts to work. Call
    /// it within a tokio runtime of several threads, from a thread that may block.
    pub fn open(mut options: Options, data_dir: DataDir) -> Result<Arc<Engine>, Error> {
        let data_dir = Arc::new(data_dir);
        let cluster = options.cluster.take();
        // Without a cluster nobody else has to know the number.
        let me = member_id(&options.server.server_id);
        let me = me.or_else(|error| if cluster.is_some() { Err(error) } else { Ok(0) })?;
        migrate::migrate(&data_dir, me, &options.server)?;
        let state = Arc::new(State::open(data_dir.state_dir())?);
        options.shards = number_of_shards(&state, options.shards, cluster.is_some())?;
        let log = open_log(&data_dir, &options)?;
        let kills = crate::process::out_of_memory_kills().unwrap_or_default();
        let crashes = Crashes::open(&data_dir, state.clone(), options.shards, kills).map_err(Error::Shard)?;
        let catalog = load_catalog(&state)?;
        let configuration = Arc::new(Configuration::open(&mut options, catalog.config_overrides()));
        let (deliverer, reports) = deliverer(&mut options);
        let reads_sources = !deliverer.is_disabled("sideload");
        let influx = std::mem::take(&mut options.influx);
        let scalers = std::mem::take(&mut options.scalers);
        let agents = Agents::new(std::mem::take(&mut options.functions));
        let options = Arc::new(options);
        let recordings = Recordings::new(options.recordings_dir.clone(), options.recordings_bytes_max);
        let agreed = Arc::new(Agreed::new(me, catalog, state.clone(), data_dir.format(), deliverer.clone()));
        let begin = options
            .provisional
            .map(|_| alone::fork::Begin::load(&state).map_err(Error::Cluster))
            .transpose()?;
        let isolated_from = begin.map(|begin| begin.first).unwrap_or_default();
        let recovery = Arc::new(Recovery {
            settings: settings(&options),
            log,
            state,
            crashes: Arc::new(crashes),
            clock: options.clock.clone(),
            tasks: tasks(&options, &agreed, &configuration, isolated_from),
        });
        let threads = worker_count(&options);
        let backlog = Arc::new(Backlog::new(options.queue_bytes_max, threads));
        let statuses = Arc::new(ShardStatuses::new(options.shards));
        let (published, messages) = mpsc::channel(publisher::MESSAGES_MAX);
        // Events may take as much room as points.
        let outlet = Outlet::new(published.clone(), backlog.clone(), options.queue_bytes_max);
        let (shards, bytes_max) = (options.shards, options.queue_bytes_max);
        let outside = Outside::new(shards, bytes_max, outlet, reads_sources, influx, agents, scalers);
        let world: Arc<dyn World> = outside.clone();
        let worker =
            |_| Arc::new(Worker::new(recovery.clone(), world.clone(), backlog.clone(), statuses.clone()));
        let workers: Vec<Arc<Worker>> = (0..threads).map(worker).collect();
        let mut threads = start(&workers)?;
        let peers = cluster.is_some().then(peer_runtime).transpose()?;
        let runtime =
            peers.as_ref().map_or_else(tokio::runtime::Handle::current, |peers| peers.handle().clone());
        let host = Arc::new(Host {
            router: Router::new(options.shards, options.series_memory()),
            options,
            agreed,
            configuration,
            recovery,
            runs: Runs::default(),
            workers,
            backlog,
            statuses,
            outside,
            recordings,
            udp: udp::Ports::default(),
            inputs: Inputs::default(),
            throughput: Throughput::default(),
            trends: Trends::default(),
            watched: Watched::default(),
            arrivals: Arrivals::default(),
            log: SharedLog::default(),
            publisher: published,
            replicas: RwLock::default(),
            runtime,
            alone: Mutex::new(alone::left_over(&data_dir.alone_dir())),
            closed: watch::Sender::new(false),
        });
        crate::message_templates::attach(&host);
        let opened: Result<Arc<dyn Membership>, Error> = match cluster.zip(peers) {
            None => Local::open(&host, me, data_dir.clone(), &mut threads).map(|local| local as _),
            Some((options, runtime)) => Member::open(&host, options, runtime).map(|member| member as _),
        };
        let stopped = |_: &Error| {
            host.close();
            host.workers.iter().for_each(|worker| worker.push(Job::End));
        };
        let membership = opened.inspect_err(stopped)?;
        let (reported, asked) = mpsc::channel(1);
        host.spawn(publisher::publish(host.clone(), membership.clone(), messages));
        host.spawn(publisher::close_windows(host.clone(), membership.clone()));
        host.spawn(publisher::bound_alerts(host.clone(), membership.clone()));
        host.spawn(crate::reports::report(host.clone(), membership.clone(), reports, asked));
        host.spawn(runs::follow(host.clone()));
        let outside = host.outside.clone();
        host.spawn(async move { outside.agents.ask_all().await });
        membership.clone().begin().inspect_err(|_| membership.abort()).inspect_err(stopped)?;
        let engine = Arc::new_cyclic(|weak| Engine {
            weak: weak.clone(),
            scripts: ScriptQueue::new(host.options.memory),
            host,
            membership,
            deliverer,
            builders: Builders::default(),
            changing: tokio::sync::Mutex::default(),
            defining: tokio::sync::Mutex::default(),
            backing_up: Arc::default(),
            ending: Ending::default(),
            stopping: AtomicBool::new(false),
            refused: AtomicU64::new(0),
            unread: Unread::default(),
            started: Instant::now(),
            alone: watch::Sender::default(),
            restart: watch::Sender::default(),
            insists: watch::Sender::default(),
            reported,
            runtime: tokio::runtime::Handle::current(),
            threads: Mutex::new(threads),
            data_dir,
        });
        let home: Weak<dyn Home> = engine.weak.clone();
        engine.host.outside.attach(home);
        engine.host.recordings.attach(engine.weak.clone());
        engine.host.udp.attach(engine.weak.clone());
        start_background_work(&engine);
        Ok(engine)
    }
}

/// Starts what the engine does by itself. It ends when the engine is dropped.
fn start_background_work(engine: &Arc<Engine>) {
    tokio::spawn(checkpoint_regularly(Arc::downgrade(engine)));
    if !engine.options().is_quiet() {
        tokio::spawn(ticker::tick(Arc::downgrade(engine)));
        tokio::spawn(trends::sample(Arc::downgrade(engine)));
    }
    if let Some(settings) = engine.options().alone.clone() {
        alone::hold_writes(engine);
        tokio::spawn(alone::watch_over(Arc::downgrade(engine), settings, Engine::open));
    }
    tokio::spawn(lost::end_lost_jobs(Arc::downgrade(engine)));
    tokio::spawn(subscriptions::follow(Arc::downgrade(engine)));
    // An isolated member cannot tell who else carries out a run, or which builds the others have.
    if engine.options().provisional.is_none() {
        tokio::spawn(version::raise(Arc::downgrade(engine)));
        tokio::spawn(flux::runner::run(Arc::downgrade(engine)));
    }
}

fn open_log(data_dir: &DataDir, options: &Options) -> Result<Arc<Log>, Error> {
    // Larger logs than `log_bytes_max` would lead to a checkpoint each second.
    let purged_bytes_max = match options.log_bytes_max {
        0 => options.past_log_bytes_max,
        max => options.past_log_bytes_max.min(max / 2),
    };
    let (sync, segment_bytes) = (options.sync, options.log_segment_bytes);
    let log_options = store::log::Options { sync, segment_bytes, purged_bytes_max };
    let (log, found) = Log::open(data_dir.log_dir(), log_options)?;
    tracing::info!(entries = found.entries, segments = found.segments, took = ?found.took, "opened the log");
    if let Some(torn) = found.torn {
        tracing::warn!(path = %torn.path.display(), offset = torn.offset, "truncated a record that was being written when the process died; it was never acknowledged");
    }
    Ok(Arc::new(log))
}

fn settings(options: &Options) -> Settings {
    Settings {
        shards: options.shards,
        lifetimes: options.lifetimes(),
        memory: options.task_memory(),
        budget: options.memory_budget.clone(),
    }
}

/// Builds tasks with the facts of this member, in its cluster.
fn tasks(
    options: &Options,
    agreed: &Arc<Agreed>,
    configuration: &Arc<Configuration>,
    isolated_from: Vec<u64>,
) -> Tasks {
    let (configuration, agreed) = (configuration.clone(), agreed.clone());
    let tasks = Tasks::new(options.shards, move || {
        let mut server = Server::clone(&configuration.server.load());
        server.isolated_from.clone_from(&isolated_from);
        if let Some(cluster) = agreed.catalog.read_recursive().cluster() {
            server.cluster_id.clone_from(&cluster.id);
        }
        server
    });
    match options.memory_meter {
        Some(meter) => tasks.with_meter(meter),
        None => tasks,
    }
}

fn start(workers: &[Arc<Worker>]) -> Result<Vec<JoinHandle<()>>, Error> {
    let start = |(number, worker): (usize, &Arc<Worker>)| {
        let worker = worker.clone();
        let builder = std::thread::Builder::new().name(format!("shards-{number}"));
        builder.spawn(move || worker.run())
    };
    Ok(workers.iter().enumerate().map(start).collect::<std::io::Result<_>>()?)
}

/// The runtime of the groups and of the traffic with other members: one thread, so that its many small
/// steps do not wake each other across cores, and clients' requests do not hold up heartbeats.
fn peer_runtime() -> Result<tokio::runtime::Runtime, Error> {
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    Ok(builder.worker_threads(1).thread_name("peers").enable_all().build()?)
}

/// The deliverer, and what it reports.
fn deliverer(options: &mut Options) -> (Deliverer, mpsc::Receiver<Report>) {
    let (reports, receiver) = mpsc::channel(REPORTS_MAX);
    let handlers = Handlers::new(std::mem::take(&mut options.services));
    (Deliverer::new(options.deliveries, handlers, reports, tokio::runtime::Handle::current()), receiver)
}

/// Processor cores that the process may use.
fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// Threads that run the shards.
pub(crate) fn worker_count(options: &Options) -> usize {
    let wanted = if options.workers == 0 { cores() } else { options.workers };
    wanted.clamp(1, options.shards.max(1) as usize)
}

/// The number of shards: the data directory keeps the one that it was made with.
fn number_of_shards(state: &State, wanted: u32, clustered: bool) -> Result<u32, Error> {
    match state.get(Family::Checkpoints, SHARDS)? {
        Some(found) => {
            let found = found.try_into().map_or(0, u32::from_be_bytes);
            let fits = found > 0 && (wanted == 0 || found == wanted);
            if fits { Ok(found) } else { Err(Error::Shards { found, wanted }) }
        }
        None => {
            let number = match wanted {
                // All members must come to the same number, whatever machines they have.
                0 if clustered => member::options::SHARDS,
                0 => (2 * cores()).clamp(4, 16) as u32,
                wanted => wanted,
            };
            let mut batch = Batch::new();
            batch.put(Family::Checkpoints, SHARDS, number.to_be_bytes());
            state.write(&batch, true)?;
            Ok(number)
        }
    }
}

/// Asks for checkpoints of the shards that are due; of all when the log grows beyond its limit.
async fn checkpoint_regularly(engine: Weak<Engine>) {
    loop {
        tokio::time::sleep(CHECKPOINT_POLL_INTERVAL).await;
        let Some(engine) = engine.upgrade() else { return };
        let (host, limit) = (&engine.host, engine.host.options.log_bytes_max);
        let large = limit > 0 && host.recovery.log.stats().segment_bytes > limit;
        let interval = (!large).then_some(host.options.checkpoint_interval);
        for worker in &host.workers {
            worker.push(Job::Checkpoint { interval, waiting: None });
        }
    }
}
