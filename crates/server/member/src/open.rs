//! Opens a member: its store, the shards that the last process left, and its connections to other members.

use crate::calls::Calls;
use crate::catalog_store::{CatalogStore, SAVE_INTERVAL, confirm_conversion, load_catalog};
use crate::clustered::{Member, is_clustered, member_id};
use crate::configuration::Configuration;
use crate::error::Error;
use crate::host::{Host, queries, runs};
use crate::leases::Leases;
use crate::membership::Membership;
use crate::options::{self, ClusterOptions, IsolatedOptions, Options};
use crate::publisher;
use crate::replicated::ReplicatedState;
use crate::router::Router;
use crate::standalone::Standalone;
use crate::task_stats::Throughput;
use crate::wanted::Runs;
use crate::{freeing, shard_count, ticker, version};
use effects::agents::Agents;
use effects::outlet::Outlet;
use effects::{Effects, Home, ServerRequest};
use handler::{Deliverer, DeliveryReport, Handlers};
use limits::Share;
use parking_lot::{Mutex, RwLock};
use pipeline::Server;
use shard::backlog::Backlog;
use shard::crashes::Crashes;
use shard::queue::Job;
use shard::recovery::{Recovery, Settings};
use shard::series_memory::SeriesMemory;
use shard::status::ShardStatuses;
use shard::tasks::Tasks;
use shard::worker::Worker;
use shard::world::World;
use status::IsolationView;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;
use store::{DataDir, Log, State};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, watch};

/// Capacity of the delivery report queue.
const REPORTS_MAX: usize = 1024;

const PEER_THREADS_MAX: usize = 8;

const CHECKPOINT_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// An open member. Its owner serves `requests` and `reports`, calls [`begin`], and at the end closes `host` and joins `threads`.
pub struct MemberParts {
    pub host: Arc<Host>,
    pub membership: Arc<dyn Membership>,
    /// For the operations that only a cluster has. `None` on a single server.
    pub cluster: Option<Arc<Member>>,
    pub threads: Vec<JoinHandle<()>>,
    pub requests: mpsc::UnboundedReceiver<ServerRequest>,
    /// The results of this member's deliveries, which must be committed.
    pub reports: mpsc::Receiver<DeliveryReport>,
    pub is_witness: bool,
}

/// Opens the store and starts the workers. Call this within a multi-threaded runtime, from a thread that may block.
/// `unfinished` is an isolation from before the restart whose points the cluster still lacks.
pub fn open(
    mut options: Options,
    data_dir: &Arc<DataDir>,
    unfinished: Option<IsolationView>,
) -> Result<MemberParts, Error> {
    let cluster = options.cluster.take();
    let is_witness = cluster.as_ref().is_some_and(ClusterOptions::is_witness);
    // A standalone server does not need a valid member ID.
    let me = member_id(&options.server.server_id);
    let me = me.or_else(|error| if cluster.is_some() { Err(error) } else { Ok(0) })?;

    // Open the store.
    migrate::migrate(data_dir, me, &options.server)?;
    let state = Arc::new(State::open(data_dir.state_dir())?);
    let mut catalog = load_catalog(&state)?;
    if let Some(cluster) = catalog.cluster()
        && shard_count::stored(&state)?.is_none()
    {
        // The process ended while it discarded damaged checkpoints.
        shard_count::save(&state, cluster.shards)?;
    }

    let adopts_shard_count = options.shards == 0;
    options.shards = shard_count::open(&state, options.shards, cluster.as_ref())?;
    let log = open_log(data_dir, &options)?;
    let kills = limits::process::out_of_memory_kills().unwrap_or_default();
    let crashes = Crashes::open(data_dir, state.clone(), options.shards, kills).map_err(Error::Shard)?;

    let open_copy = |isolated: IsolatedOptions| (isolated.open_copy)(&state, &mut catalog);
    let isolation = options.isolated.map(open_copy).transpose()?.map(Arc::new);
    let is_isolated = isolation.is_some();

    let leases = Leases::new(&catalog);
    if catalog.awaits_conversion() && !is_clustered(&log, &state)? {
        let converted = confirm_conversion(&mut catalog);
        data_dir.format().raise(catalog.version())?;
        state.write(&converted, true)?;
    }
    let catalog_store = CatalogStore::open(state.clone(), data_dir.format(), &catalog)?;

    // Set up the catalog and the deliveries.
    let configuration = Arc::new(Configuration::open(&mut options, catalog.config_overrides()));
    let (deliverer, reports) = deliverer(&mut options);
    let reads_sources = !deliverer.is_disabled("sideload");
    let influx = std::mem::take(&mut options.influx);
    let scalers = std::mem::take(&mut options.scalers);
    let agents = Agents::new(std::mem::take(&mut options.functions));
    let options = Arc::new(options);
    let replicated = Arc::new(ReplicatedState::new(
        me,
        catalog,
        leases,
        catalog_store,
        deliverer.clone(),
        options.clock.clone(),
    ));

    // Prepare the recovery of the shards.
    let for_resharding = tasks(&options, &replicated, &configuration, None);
    let encoding = replicated.catalog.read().encoding();
    shard_count::finish_change(
        &state,
        me,
        options.shards,
        (&for_resharding, settings(&options).lifetimes),
        encoding,
    )?;
    drop(for_resharding);
    let recovery = Arc::new(Recovery {
        settings: settings(&options),
        log,
        state,
        crashes: Arc::new(crashes),
        clock: options.clock.clone(),
        tasks: tasks(&options, &replicated, &configuration, isolation),
    });

    // Create the queues and the router.
    let threads = options.worker_count();
    let burst = usize::try_from(options.memory.max(Share::Events)).unwrap_or(usize::MAX);
    let backlog = Arc::new(Backlog::new(options.queue_bytes_max, threads).with_burst(burst));
    let statuses = Arc::new(ShardStatuses::new(options.shards));
    let (published, messages) = mpsc::channel(publisher::MESSAGES_MAX);
    let outlet =
        Outlet::new(published.clone(), backlog.clone(), options.queue_bytes_max.saturating_add(burst));
    let shards = options.shards;
    let bytes_max = options.queue_bytes_max;
    let router = Arc::new(Router::new(shards, SeriesMemory::new(options.memory.max(Share::Series))));
    let for_templates = router.clone();
    let for_effects = router.clone();
    deliverer.set_message_templates(move |task, node| for_templates.message_template(task, node));

    // Connect the side effects of tasks.
    let stopping = watch::Sender::new(false);
    let (to_server, requests) = mpsc::unbounded_channel();
    let find_task = Box::new(move |id: &str| for_effects.task(id));
    let for_rules = router.clone();
    let running_tasks = Box::new(move || for_rules.tasks().to_vec());
    let for_tables = Arc::downgrade(&replicated);
    let find_table =
        Box::new(move |name: &str| for_tables.upgrade()?.catalog.read().tables().get(name).cloned());
    let for_levels = Arc::downgrade(&replicated);
    let level_of_severity = Box::new(move |severity: &str| match for_levels.upgrade() {
        Some(replicated) => replicated.catalog.read().alerting().severities().level(severity),
        None => model::Level::Critical,
    });

    let for_version = Arc::downgrade(&replicated);
    let has_version_6 = Box::new(move || {
        for_version.upgrade().is_some_and(|replicated| replicated.catalog.read().has_version_6())
    });

    let gate = deliverer.gate().clone();
    let home = Home {
        find_table,
        find_task,
        running_tasks,
        level_of_severity,
        has_version_6,
        clock: options.clock.wall.clone(),
        is_isolated,
        gate,
        stopping: stopping.subscribe(),
        requests: to_server,
    };
    let services = effects::Services { influx, stores: options.stores.clone(), agents, scalers };
    let effects = Effects::new(shards, bytes_max, (home, outlet), reads_sources, services);

    // Start the workers.
    let world: Arc<dyn World> = effects.clone();
    let worker =
        |_| Arc::new(Worker::new(recovery.clone(), world.clone(), backlog.clone(), statuses.clone()));
    let workers: Vec<Arc<Worker>> = (0..threads).map(worker).collect();
    let mut threads = start(&workers)?;

    let peers = cluster.is_some().then(peer_runtime).transpose()?;
    let runtime = peers.as_ref().map_or_else(Handle::current, |peers| peers.handle().clone());
    let host = Arc::new(Host {
        data_dir: Arc::downgrade(data_dir),
        router,
        options,
        replicated,
        configuration,
        recovery,
        runs: Runs::default(),
        workers,
        backlog,
        statuses,
        effects,
        throughput: Throughput::default(),
        evicted_at: Mutex::default(),
        calls: Calls::default(),
        publisher: published,
        replicas: RwLock::default(),
        runtime,
        isolation: Mutex::new(unfinished),
        stopping,
        closed: watch::Sender::new(false),
        restart: watch::Sender::new(false),
    });

    // Register the calls that peers make.
    queries::serve(&host);
    crate::forget::serve(&host);

    // Choose between a cluster and a single server. The workers must not outlive a failure.
    let stop_host = |_: &Error| stop(&host);
    let cluster = cluster
        .zip(peers)
        .map(|(options, runtime)| Member::open(&host, options, adopts_shard_count, runtime));
    let cluster = cluster.transpose().inspect_err(stop_host)?;
    let membership: Arc<dyn Membership> = match &cluster {
        Some(member) => member.clone(),
        None => Standalone::open(&host, me, data_dir.clone(), &mut threads).inspect_err(stop_host)?,
    };

    // Start the background tasks.
    host.spawn(publisher::publish(host.clone(), membership.clone(), messages));
    if !is_witness {
        host.spawn(publisher::bound_alerts(host.clone(), membership.clone()));
    }
    host.spawn(runs::follow(host.clone()));
    let effects = host.effects.clone();
    host.spawn(async move { effects.agents.refresh_all().await });
    Ok(MemberParts { host, membership, cluster, threads, requests, reports, is_witness })
}

/// Recovers every shard of a single server, or begins to look for a member's cluster. A failure closes the member.
pub fn begin(host: &Arc<Host>, membership: &Arc<dyn Membership>) -> Result<(), Error> {
    if let Err(error) = membership.clone().begin() {
        membership.abort();
        stop(host);
        return Err(error);
    }
    start_timers(host, membership);
    Ok(())
}

fn stop(host: &Host) {
    host.close();
    host.end_workers();
}

fn start_timers(host: &Arc<Host>, membership: &Arc<dyn Membership>) {
    let runtime = Handle::current();
    host.spawn_on(&runtime, checkpoint_regularly(host.clone()));
    host.spawn_on(&runtime, save_catalog_regularly(host.replicated.clone()));
    if !host.options.is_quiet() {
        host.spawn_on(&runtime, ticker::tick(host.clone()));
    }

    // An isolated member does not know which builds the others have.
    if host.options.isolated.is_none() {
        host.spawn_on(&runtime, version::raise(host.clone(), membership.clone()));
        host.spawn_on(&runtime, freeing::free_unused_series(host.clone()));
    }
}

fn open_log(data_dir: &DataDir, options: &Options) -> Result<Arc<Log>, Error> {
    // Larger logs than `log_bytes_max` would lead to a checkpoint each second.
    let purged_bytes_max = match options.log_bytes_max {
        0 => options.past_log_bytes_max,
        max => options.past_log_bytes_max.min(max / 2),
    };
    let segment_bytes = options.log_segment_bytes;
    let log_options = store::log::Options { segment_bytes, purged_bytes_max };
    let (log, found) = Log::open(data_dir.log_dir(), log_options)?;
    tracing::info!(entries = found.entries, segments = found.segments, took = ?found.took, "opened the log");

    if let Some(torn) = found.torn {
        tracing::warn!(path = %torn.path.display(), offset = torn.offset, "truncated a record that was being written when the process died; it was never acknowledged");
    }
    Ok(Arc::new(log))
}

fn settings(options: &Options) -> Settings {
    let ttl = i64::try_from(options.group_ttl.as_nanos()).unwrap_or(i64::MAX);
    Settings {
        shards: options.shards,
        lifetimes: pipeline::Lifetimes { ttl, ranked: options.group_memory_max > 0 },
        memory: options.task_memory(),
        budget: options.memory_budget.clone(),
    }
}

/// Builds tasks with this member's server details and cluster ID.
fn tasks(
    options: &Options,
    replicated: &Arc<ReplicatedState>,
    configuration: &Arc<Configuration>,
    isolation: Option<Arc<pipeline::node::Isolation>>,
) -> Tasks {
    let configuration = configuration.clone();
    let replicated = replicated.clone();
    let tasks = Tasks::new(options.shards, move || {
        let mut server = Server::clone(&configuration.server.load());
        server.isolation.clone_from(&isolation);
        if let Some(cluster) = replicated.catalog.read().cluster() {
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

/// The runtime for Raft and peer traffic. Few threads avoid cross-core wakeups, and a separate runtime keeps client
/// requests from delaying heartbeats.
fn peer_runtime() -> Result<tokio::runtime::Runtime, Error> {
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    Ok(builder
        .worker_threads((options::cores() / 2).clamp(1, PEER_THREADS_MAX))
        .thread_name("peers")
        .enable_all()
        .build()?)
}

fn deliverer(options: &mut Options) -> (Deliverer, mpsc::Receiver<DeliveryReport>) {
    let (reports, receiver) = mpsc::channel(REPORTS_MAX);
    let handlers = Handlers::new(std::mem::take(&mut options.services));
    (Deliverer::new(options.deliveries, handlers, reports, Handle::current()), receiver)
}

/// Requests checkpoints of the shards that are due, or of all shards when the log exceeds its limit.
async fn checkpoint_regularly(host: Arc<Host>) {
    loop {
        limits::pulse(CHECKPOINT_POLL_INTERVAL).await;
        let limit = host.options.log_bytes_max;
        let large = limit > 0 && host.recovery.log.stats().segment_bytes > limit;
        let interval = (!large).then_some(host.options.checkpoint_interval);
        for worker in &host.workers {
            worker.push(Job::Checkpoint { shard: None, interval, waiting: None });
        }
    }
}

async fn save_catalog_regularly(replicated: Arc<ReplicatedState>) {
    let mut applied = replicated.applied.subscribe();
    loop {
        let _ = tokio::time::timeout(SAVE_INTERVAL, replicated.save_due.notified()).await;
        applied.mark_unchanged();
        match replicated.checkpoint().await {
            Ok(()) => drop(applied.changed().await),
            Err(why) => {
                tracing::warn!(%why, "cannot write the control state; its log is kept");
                tokio::time::sleep(SAVE_INTERVAL).await;
            }
        }
    }
}
