//! The parts that a member has alone and in a cluster: the catalog, the tasks, the router and the shards that
//! run here.

pub mod queries;
mod reconfigure;
pub(crate) mod runs;
mod sources;
mod taps;
pub mod unusable;

use crate::calls::Calls;
use crate::configuration::Configuration;
use crate::options::Options;
use crate::replica::Replica;
use crate::replicated::ReplicatedState;
use crate::router::Router;
use crate::samples::{Arrivals, Watched};
use crate::task_stats::{Ingress, TaskStats, Throughput};
use crate::trends::Trends;
use crate::wanted::Runs;
use crate::wire::Settled;
use effects::Effects;
use effects::outlet::Published;
use parking_lot::{Mutex, RwLock};
use pipeline::endpoint::Shown;
use shard::backlog::Backlog;
use shard::queue::Job;
use shard::recovery::Recovery;
use shard::status::ShardStatuses;
use shard::worker::Worker;
use status::AloneView;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot, watch};

/// Longest wait until a member has a change in force.
pub const SETTLE: Duration = Duration::from_secs(3);

/// Longest wait until a member has run its queue and published the events. Up to ten seconds of work may be in the
/// queue before writers wait, so a busy member never gets there within [`SETTLE`].
const PUBLISH: Duration = Duration::from_secs(60);

/// Longest wait for the deliveries that the previous owner of a topic has in flight.
const RELEASE: Duration = Duration::from_secs(10);

/// How long the figures of a task wait for busy workers.
const FIGURES_WAIT_MAX: Duration = Duration::from_millis(100);

pub struct Host {
    pub options: Arc<Options>,
    pub replicated: Arc<ReplicatedState>,
    pub configuration: Arc<Configuration>,
    pub recovery: Arc<Recovery>,
    pub router: Arc<Router>,
    pub runs: Runs,
    /// Shard `s` is run by worker `s % workers`.
    pub workers: Vec<Arc<Worker>>,
    pub backlog: Arc<Backlog>,
    pub statuses: Arc<ShardStatuses>,
    /// Carries out what tasks want outside of their shards.
    pub effects: Arc<Effects>,
    pub throughput: Throughput,
    pub trends: Trends,
    /// The nodes whose results somebody looks at.
    pub watched: Watched,
    pub arrivals: Arrivals,
    pub calls: Calls,
    pub publisher: mpsc::Sender<Published>,
    /// By shard.
    pub replicas: RwLock<BTreeMap<u32, Arc<Replica>>>,
    /// Runs what this member does in the background.
    pub runtime: Handle,
    /// When this member of a cluster was last without a majority, and what came of it.
    pub alone: Mutex<Option<AloneView>>,
    /// Set when the server begins to stop.
    pub stopping: watch::Sender<bool>,
    /// Set when nothing may run in the background any more.
    pub closed: watch::Sender<bool>,
}

impl Settled {
    pub fn limit(self) -> Duration {
        match self {
            Settled::InForce => SETTLE,
            Settled::Published => PUBLISH,
            Settled::Released => RELEASE,
        }
    }
}

impl Host {
    /// This member has points that it took alone.
    pub fn is_isolated(&self) -> bool {
        self.alone.lock().as_ref().is_some_and(|alone| alone.until.is_none())
    }

    pub fn is_stopping(&self) -> bool {
        *self.stopping.borrow()
    }

    /// Runs a task on the runtime of the Raft groups until the member is closed.
    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.spawn_on(&self.runtime, task);
    }

    pub fn spawn_on(&self, runtime: &Handle, task: impl Future<Output = ()> + Send + 'static) {
        let mut closed = self.closed.subscribe();
        runtime.spawn(async move {
            tokio::select! {
                () = task => {}
                _ = closed.wait_for(|closed| *closed) => {}
            }
        });
    }

    /// Ends what runs in the background.
    pub fn close(&self) {
        self.closed.send_replace(true);
    }

    /// The worker that runs a shard.
    pub fn worker(&self, shard: u32) -> &Arc<Worker> {
        &self.workers[shard as usize % self.workers.len()]
    }

    pub fn replica(&self, shard: u32) -> Option<Arc<Replica>> {
        self.replicas.read().get(&shard).cloned()
    }

    pub fn replicas(&self) -> Vec<Arc<Replica>> {
        self.replicas.read().values().cloned().collect()
    }

    pub fn add_replica(&self, replica: Arc<Replica>) {
        self.replicas.write().insert(replica.shard, replica);
    }

    pub fn remove_replica(&self, shard: u32) {
        self.replicas.write().remove(&shard);
    }

    /// The shards that run here.
    pub fn led(&self) -> Vec<u32> {
        let replicas = self.replicas.read();
        replicas.values().filter(|replica| replica.feed.is_leading()).map(|replica| replica.shard).collect()
    }

    /// Waits until this member has a change of the catalog in force: its router knows the tasks, and the shards that
    /// it leads have logged what it led to. Returns false if that takes too long.
    pub async fn settle(&self, index: u64, wanted: Settled) -> bool {
        let settled = async {
            if wanted == Settled::Released {
                let _ = self.replicated.applied.subscribe().wait_for(|applied| *applied >= index).await;
                return self.replicated.released().await;
            }
            let _ = self.runs.routed.subscribe().wait_for(|routed| *routed >= index).await;
            for replica in self.replicas() {
                let mut reconciled = replica.reconciled.subscribe();
                while replica.intake.is_open() && *reconciled.borrow_and_update() < index {
                    let _ = tokio::time::timeout(Duration::from_millis(20), reconciled.changed()).await;
                }
            }
            if wanted == Settled::Published {
                self.published().await;
            }
        };
        tokio::time::timeout(wanted.limit(), settled).await.is_ok()
    }

    /// Waits until all entries that are committed now are run, and their events are in the topics. The future does not
    /// keep the host.
    pub fn published(&self) -> impl Future<Output = ()> + Send + use<> {
        let (passed, publisher) = (self.passed(), self.publisher.clone());
        async move {
            passed.await;
            let (done, wait) = oneshot::channel();
            if publisher.send(Published::Flush(done)).await.is_ok() {
                let _ = wait.await;
            }
        }
    }

    /// Waits until all entries that are committed now are run.
    fn passed(&self) -> impl Future<Output = ()> + Send + use<> {
        let passed: Vec<oneshot::Receiver<()>> = self
            .workers
            .iter()
            .map(|worker| {
                let (done, wait) = oneshot::channel();
                worker.push(Job::Passed { done });
                wait
            })
            .collect();
        async move {
            for wait in passed {
                // A worker that has ended does nothing more, so there is nothing to wait for.
                let _ = wait.await;
            }
        }
    }

    /// Has all shards save a checkpoint, and waits until they have.
    pub async fn checkpoint(&self) {
        let (waiting, mut saved) = mpsc::channel(1);
        for worker in &self.workers {
            worker.push(Job::Checkpoint { interval: None, waiting: Some(waiting.clone()) });
        }
        drop(waiting);
        // Nobody sends: it ends with the last sender.
        let _ = saved.recv().await;
    }

    /// The rows of a node's endpoint in the shards that run here.
    pub async fn shown(&self, task: &str, node: usize) -> Vec<Shown> {
        let mut waits = Vec::new();
        for shard in self.led() {
            let (reply, wait) = oneshot::channel();
            self.worker(shard).push(Job::Show { shard, task: task.to_owned(), node, reply });
            waits.push(wait);
        }
        let mut shown: Vec<Shown> = Vec::new();
        for wait in waits {
            shown.extend(wait.await.ok().flatten().unwrap_or_default());
        }
        shown
    }

    /// The latest results of a node on this member. All are kept for a while from now on.
    pub fn recent(&self, task: &str, node: usize) -> Vec<Shown> {
        let running = self.router.task(task).filter(|running| node < running.names.len());
        let Some(running) = running else { return Vec::new() };
        let stats = running.stats(node);
        self.watched.look(stats);
        stats.recent.results()
    }

    /// About how many bytes these rows take.
    pub async fn shown_bytes(&self, task: &str, node: usize) -> usize {
        self.shown(task, node).await.iter().map(Shown::bytes).sum()
    }

    /// Points that clients wrote to this member, by measurement.
    pub fn ingress(&self) -> Vec<Ingress> {
        let mut found = Vec::new();
        for database in self.router.databases() {
            let database = database.lock();
            let written = database.points().filter(|(_, points)| *points > 0);
            found.extend(written.map(|(origin, points)| Ingress {
                db: origin.db.to_string(),
                rp: origin.rp.to_string(),
                measurement: origin.name.to_string(),
                points,
            }));
        }
        found
    }

    /// The figures of this member, of all tasks when none is named. Those of a named task count every point that was
    /// written before, unless a worker is busy for long: tests of scripts write points and look at once.
    pub async fn figures(&self, tasks: &[String]) -> BTreeMap<String, TaskStats> {
        if tasks.iter().any(|id| self.router.task(id).is_some()) {
            let _ = tokio::time::timeout(FIGURES_WAIT_MAX, self.passed()).await;
        }
        let running = self.router.tasks();
        let wanted =
            running.iter().filter(|task| tasks.is_empty() || tasks.iter().any(|id| **id == *task.id));
        wanted.map(|task| (task.id.to_string(), TaskStats::of(task, self.throughput.of(task)))).collect()
    }
}
