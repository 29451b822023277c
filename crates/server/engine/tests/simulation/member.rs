//! A simulated member: its disk and, while it runs, its engine.

use super::network::{Cards, SimNetwork};
use super::sink::Senders;
use cluster::MemberId;
use cluster::gossip::About;
use cluster::raft::Timing;
use engine::{ClusterOptions, Engine, IsolationOptions, Options};
use futures::FutureExt;
use status::ClusterError;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use store::{DataDir, Log, State};
use tempfile::TempDir;
use test_cluster::net::Net;
use test_support::{LIMIT, until_async};
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::task::JoinHandle;

/// Shards of a simulated cluster.
pub const SHARDS: u32 = 2;

const TIMING: Timing = Timing {
    heartbeat: Duration::from_millis(250),
    election: Duration::from_millis(500)..Duration::from_millis(900),
    commit_notice_delay: Duration::from_millis(10),
};

/// The manual's delay of a page that counts as downtime, in nanoseconds.
const OVERDUE_AFTER: i64 = 600_000_000_000;

/// Settings and network, shared by all members of a simulated cluster.
#[derive(Clone)]
pub struct Cluster {
    pub net: Net,
    pub cards: Cards,
    /// The newest cluster version that the members advertise in gossip, and thus reach.
    pub version: u32,
    /// Duration of a log flush on a healthy disk.
    pub flush_time: Duration,
    /// Members that bootstrap the cluster together. Later ones join it. A single one is standalone.
    pub initial_members: u64,
    /// Replicas of each shard.
    pub replication: u32,
    /// Time that a member may be down before its shards move.
    pub replace_after: Duration,
    /// How often each shard is asked for a checkpoint.
    pub checkpoint_interval: Duration,
    /// Time without quorum after which members continue in isolation.
    pub isolate_after: Option<Duration>,
    /// Changes the options of each member.
    pub tune: fn(&mut Options),
    pub senders: Senders,
}

impl Cluster {
    /// There is one member, and no cluster.
    pub fn is_standalone(&self) -> bool {
        self.initial_members == 1
    }
}

pub struct Member {
    pub id: MemberId,
    /// The writers that are pinned to this number use this member.
    pub home: u64,
    pub life: Option<Life>,
    /// Nanoseconds by which its clock is wrong.
    pub clock_offset: i64,
    /// It has once started with its clock behind by [`OVERDUE_AFTER`] or more.
    pub has_started_behind: bool,
    dir: TempDir,
    cluster: Cluster,
}

/// A running engine on a separate runtime, so that all its tasks end together when it is killed.
pub struct Life {
    engine: Arc<Engine>,
    runtime: Runtime,
    checkpoints: JoinHandle<()>,
    /// Its number in [`Senders`].
    process: usize,
}

/// Sends requests to a member until it is killed.
#[derive(Clone)]
pub struct Client {
    pub id: MemberId,
    /// See [`Member::home`].
    pub home: u64,
    engine: Weak<Engine>,
    runtime: Handle,
}

impl Client {
    /// Runs `work` in the member. Returns `None` if the member is killed before it responds.
    pub async fn ask<T, F>(&self, work: impl FnOnce(Arc<Engine>) -> F) -> Option<T>
    where
        T: Send + 'static,
        F: Future<Output = T> + Send + 'static,
    {
        let request = self.runtime.spawn(work(self.engine.upgrade()?));
        match request.await {
            Ok(response) => Some(response),
            // A task that leaves `block_in_place` after the kill finds the timers gone.
            Err(error) if error.to_string().contains("it is being shutdown") => None,
            Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
            Err(_) => None,
        }
    }

    /// Removes a member once no shard needs its vote for a quorum. The command itself only warns of that, and the manual
    /// tells the operator to check first.
    pub async fn remove_member(&self, id: MemberId) -> Option<Result<(), ClusterError>> {
        self.ask(move |engine| async move {
            let needs_vote = |voters: &[MemberId]| voters.len() < 3 && voters.contains(&id);
            while engine.catalog().places().any(|(_, place)| needs_vote(&place.voters)) {
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
            engine.remove_member(name(id)).await
        })
        .await
    }

    /// Reads from the member without waiting for its threads, which may be stalled.
    pub fn peek<T>(&self, read: impl FnOnce(&Engine) -> T) -> Option<T> {
        self.engine.upgrade().map(|engine| read(&engine))
    }

    pub async fn is_isolated(&self) -> bool {
        self.ask(|engine| async move { engine.is_isolated() }).await == Some(true)
    }

    /// Also true for a member that has restarted with quorum and has yet to merge its isolation.
    pub async fn must_rejoin(&self) -> bool {
        self.ask(|engine| async move { engine.host.is_isolated() }).await == Some(true)
    }

    pub async fn until_isolated(&self) {
        until_async("the isolation", async || self.is_isolated().await).await;
    }

    pub fn set_disk_full(&self, is_full: bool) {
        self.with_disk(|log, state| {
            log.set_disk_full(is_full);
            state.simulated().is_full.store(is_full, Relaxed);
        });
    }

    /// Blocks every flush without an error, until the disk is released or the member is killed.
    pub fn set_disk_hung(&self, is_hung: bool) {
        self.with_disk(|log, state| {
            log.flushes().set_hung(is_hung);
            state.flushes().set_hung(is_hung);
        });
    }

    /// Changes how the disk behaves until the member is killed.
    pub fn with_disk(&self, change: impl FnOnce(&Log, &State)) {
        if let Some(engine) = self.engine.upgrade() {
            let (log, state) = engine.disk();
            change(log, state);
        }
    }
}

/// Added to the id of a member whose disk is replaced. It keeps its name.
pub const REPLACED: MemberId = 100;

pub fn name(id: MemberId) -> String {
    format!("m{}", id % REPLACED)
}

impl Member {
    pub fn new(id: MemberId, cluster: &Cluster) -> Member {
        let dir = tempfile::tempdir().expect("a directory");
        Member {
            id,
            home: id % REPLACED,
            life: None,
            clock_offset: 0,
            has_started_behind: false,
            dir,
            cluster: cluster.clone(),
        }
    }

    /// Takes effect at the next start.
    pub fn set_isolate_after(&mut self, after: Duration) {
        self.cluster.isolate_after = Some(after);
    }

    /// Gives a member that is down the configuration of another cluster. It keeps its data.
    pub fn reconfigure(&mut self, cluster: &Cluster) {
        self.cluster = cluster.clone();
    }

    pub async fn start(&mut self) -> Result<(), String> {
        if self.life.is_some() {
            return Ok(());
        }

        self.has_started_behind |= self.clock_offset <= -OVERDUE_AFTER;

        let mut builder = Builder::new_multi_thread();
        builder.worker_threads(1).thread_name(name(self.id)).enable_all();
        let runtime = simulator::in_group(self.id, || builder.build());
        let runtime = runtime.map_err(|error| error.to_string())?;
        let options = self.options();
        let path = self.dir.path().to_owned();

        let opened = runtime.spawn(async move {
            let data_dir = DataDir::open(path).map_err(|error| error.to_string())?;
            let opened = tokio::task::block_in_place(|| Engine::open(options, data_dir));
            let engine = opened.map_err(|error| error.to_string())?;
            engine.reconcile().await;
            Ok::<_, String>(engine)
        });
        let opened = opened.await.map_err(|error| error.to_string()).flatten();
        let opened = opened.map_err(|why| format!("{} does not start: {why}", name(self.id)));

        match opened {
            Ok(engine) => {
                // Gossip begins with the stored cluster, of which a member may have learned just before it was killed.
                if let Some(cluster) = engine.catalog().cluster() {
                    self.cluster.cards.set_cluster(self.id, &cluster.id);
                }
                engine.disk().0.slow_down(self.cluster.flush_time);
                engine.disk().1.simulated().expect_power_failure();
                let checkpoints = runtime
                    .spawn(checkpoint_regularly(Arc::downgrade(&engine), self.cluster.checkpoint_interval));
                let process = self.cluster.senders.add(&engine);
                self.life = Some(Life { engine, runtime, checkpoints, process });
            }
            Err(why) => {
                runtime.shutdown_background();
                return Err(why);
            }
        }
        Ok(())
    }

    /// Leaves checkpoints to the server's own schedule, until the next start.
    pub fn stop_forcing_checkpoints(&self) {
        for life in self.life.iter() {
            life.checkpoints.abort();
        }
    }

    /// Kills the member, and waits until nothing uses its disk any more. With `power_off` it loses what was not
    /// flushed.
    pub async fn kill(&mut self, power_off: bool) {
        if let Some(engine) = self.switch_off(power_off) {
            self.close(engine).await;
        }
    }

    /// Stops the member gracefully, as the server does on SIGTERM.
    pub async fn stop(&mut self) {
        let Some(client) = self.client() else { return };
        let stopped = client.ask(|engine| async move {
            engine.leave(LIMIT).await;
            engine.stop(LIMIT).await;
        });
        stopped.await;
        self.kill(false).await;
    }

    /// Ends the member at this moment. Its disk may be used until [`Member::close`] returns.
    pub fn switch_off(&mut self, power_off: bool) -> Option<Arc<Engine>> {
        let Life { engine, runtime, process, .. } = self.life.take()?;
        self.cluster.senders.interrupt_attempts();

        // Disconnect first, so that no peer receives data that this member is about to lose.
        self.cluster.net.leave(self.id);
        super::coverage::Path::ProcessEnded.count();

        runtime.shutdown_background();

        if power_off {
            // The catalog's thread can still apply a result that the disk then loses.
            self.cluster.senders.interrupt_process(process, &engine);

            // In this order: the log wakes the threads that wait for a flush, and nothing that they save may last.
            let (log, state) = engine.disk();
            state.simulated().power_off();
            log.power_off();

            if let Some(isolated) = engine.isolated_engine() {
                // Nothing has tracked the flushes of this state, so it keeps all that it has by now.
                let (log, state) = isolated.disk();
                state.simulated().expect_power_failure();
                state.simulated().power_off();
                log.power_off();
            }
        }

        // Its threads wait for the disk, and must end.
        let (log, state) = engine.disk();
        state.simulated().is_full.store(false, Relaxed);
        state.flushes().set_hung(false);
        log.flushes().set_hung(false);

        self.cluster.senders.note_crash(process, &engine);
        Some(engine)
    }

    /// Waits until nothing uses the disk of a member that was switched off.
    pub async fn close(&self, mut engine: Arc<Engine>) {
        let dir = self.dir.path().to_owned();
        let closed = tokio::task::spawn_blocking(move || {
            let begun = Instant::now();
            // Tasks that were running hold the engine until they yield.
            while let Err(used) = Arc::try_unwrap(engine).map(drop) {
                assert!(begun.elapsed() < LIMIT, "a killed member is still used");
                engine = used;
                std::thread::sleep(Duration::from_millis(1));
            }

            while let Some(file) = open_file(&dir) {
                assert!(begun.elapsed() < LIMIT, "a killed member still has {} open", file.display());
                std::thread::sleep(Duration::from_millis(2));
            }
        });
        closed.await.expect("a killed member ends");
    }

    /// A group has stopped on this member until it is restarted.
    pub fn is_broken(&self) -> bool {
        let Some(life) = &self.life else { return false };
        let status = life.engine.local_status();
        let mut groups = status.shards.iter().map(|shard| &shard.group).chain([&status.control]);
        groups.any(|group| group.fatal.is_some())
    }

    pub fn client(&self) -> Option<Client> {
        let life = self.life.as_ref()?;
        let engine = Arc::downgrade(&life.engine);
        let runtime = life.runtime.handle().clone();
        Some(Client { id: self.id, home: self.home, engine, runtime })
    }

    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Whether its disk has points from an isolation that the cluster may lack.
    pub fn has_isolation_data(&self) -> bool {
        isolation::copy::exists(&self.dir.path().join("alone"))
    }

    /// Whether the member has opened the data from an isolation.
    pub fn uses_isolation_dir(&self) -> bool {
        open_file(&self.dir.path().join("alone")).is_some()
    }

    /// Lets the clock jump.
    pub fn set_clock(&mut self, offset: i64) {
        self.clock_offset = offset;
        if let Some(life) = &self.life {
            life.engine.options().clock.set_offset(offset);
        }
    }

    fn options(&self) -> Options {
        let uuid = uuid::Uuid::from_u64_pair(0, self.id).to_string();
        let mut options = options_in(self.dir.path());
        options.clock.set_offset(self.clock_offset);
        options.server.server_id.clone_from(&uuid);
        options.server.hostname = name(self.id);
        options.server.cluster_id = uuid::Uuid::from_u64_pair(1, self.id).to_string();
        options.cluster = (!self.cluster.is_standalone()).then(|| self.cluster_options(uuid));

        let tune = self.cluster.tune;
        options.isolation = self.cluster.isolate_after.map(|after| IsolationOptions {
            after: Some(after),
            log_bytes_max: 1 << 30,
            options: Arc::new(move |data_dir| {
                let mut options = options_in(data_dir.path());
                tune(&mut options);
                Ok(options)
            }),
        });

        tune(&mut options);
        options
    }

    fn cluster_options(&self, uuid: String) -> ClusterOptions {
        let name = name(self.id);
        let address = format!("{name}:1");
        let about = About {
            id: self.id,
            name: name.clone(),
            gossip: address.clone(),
            rpc: address.clone(),
            api: address.clone(),
            uuid,
            version: format!("test+cluster.{}", self.cluster.version),
            started: shard::clock::wall() / 1_000_000,
        };

        let Cluster { net, cards, initial_members, replace_after, .. } = &self.cluster;
        ClusterOptions {
            name,
            version: "test".into(),
            gossip_bind: address.clone(),
            gossip_advertise: address.clone(),
            peers: Vec::new(),
            bootstrap_expect: if self.id % REPLACED <= *initial_members {
                *initial_members as usize
            } else {
                0
            },
            secret: String::new(),
            replication: self.cluster.replication,
            rpc_bind: address.clone(),
            rpc_advertise: address.clone(),
            tls: None,
            api_advertise: address,
            roles: Vec::new(),
            replace_after: *replace_after,
            raft: TIMING,
            network: Some(SimNetwork::new(net.clone(), cards.clone(), about)),
        }
    }
}

fn options_in(dir: &Path) -> Options {
    let mut options = Options::new(dir);
    options.shards = SHARDS;
    options.workers = 1;
    options.events_per_turn = 3;
    options.log_segment_bytes = 128 << 10;
    options.past_log_bytes_max = 512 << 10;
    options.write_timeout = Duration::from_secs(5);
    options.deliveries.backoff_min = Duration::from_millis(20);
    options.deliveries.backoff_max = Duration::from_millis(200);
    options
}

/// Asks for checkpoints more often than a server does, also while the last one is on its way.
async fn checkpoint_regularly(engine: Weak<Engine>, interval: Duration) {
    while let Some(engine) = engine.upgrade() {
        // The first poll asks, the others would wait.
        let _ = engine.checkpoint().now_or_never();
        drop(engine);
        tokio::time::sleep(interval).await;
    }
}

/// Returns a file below `dir` that this process has open.
fn open_file(dir: &Path) -> Option<PathBuf> {
    let descriptors = std::fs::read_dir("/proc/self/fd").expect("the list of open files");
    let mut files = descriptors.flatten().filter_map(|file| std::fs::read_link(file.path()).ok());
    // The simulated network hands the unlinked spool file of an upload to the receiver, which may be stalled.
    files.find(|path| path.starts_with(dir) && !path.starts_with(dir.join("snapshots")))
}
