//! The components common to standalone and clustered members: catalog, tasks, router and local shards.

pub mod queries;
mod reconfigure;
pub(crate) mod runs;
mod sources;
mod taps;
pub mod unusable;

use crate::calls::Calls;
use crate::catalog_lock::CatalogGuard;
use crate::configuration::Configuration;
use crate::options::Options;
use crate::replica::Replica;
use crate::replicated::ReplicatedState;
use crate::router::Router;
use crate::task_stats::{Ingress, TaskStats, Throughput};
use crate::wanted::Runs;
use crate::wire::SettleStage;
use effects::Effects;
use effects::outlet::PublisherMessage;
use parking_lot::{Mutex, RwLock};
use pipeline::endpoint::EndpointRow;
use shard::backlog::Backlog;
use shard::queue::Job;
use shard::recovery::Recovery;
use shard::status::ShardStatuses;
use shard::worker::Worker;
use status::IsolationView;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot, watch};

/// Timeout for a catalog change to take effect on a member.
pub const SETTLE_TIMEOUT: Duration = Duration::from_secs(3);

/// Timeout for a member to drain its queue and publish the events. The queue can hold ten seconds of work before writers
/// block, so [`SETTLE_TIMEOUT`] is too short for a busy member.
const PUBLISH_TIMEOUT: Duration = Duration::from_mins(1);

/// Longest wait for the deliveries that the previous owner of a topic has in flight.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(10);

/// How long task statistics wait for busy workers.
const STATS_TIMEOUT: Duration = Duration::from_millis(100);

pub struct Host {
    /// Weak, because the directory must be unlocked when the engine ends.
    pub(crate) data_dir: std::sync::Weak<store::DataDir>,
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
    /// Executes the side effects of tasks.
    pub effects: Arc<Effects>,
    pub throughput: Throughput,
    /// When `group-memory-max` last evicted groups from a shard that runs here.
    pub evicted_at: Mutex<Option<std::time::Instant>>,
    /// Set when the server must restart.
    pub restart: watch::Sender<bool>,
    pub calls: Calls,
    pub publisher: mpsc::Sender<PublisherMessage>,
    /// By shard.
    pub replicas: RwLock<BTreeMap<u32, Arc<Replica>>>,
    /// Runs background tasks.
    pub runtime: Handle,
    /// The most recent isolation and its outcome.
    pub isolation: Mutex<Option<IsolationView>>,
    /// Set when the server begins to stop.
    pub stopping: watch::Sender<bool>,
    /// Set when background tasks must stop.
    pub closed: watch::Sender<bool>,
}

impl SettleStage {
    pub fn limit(self) -> Duration {
        match self {
            SettleStage::InForce => SETTLE_TIMEOUT,
            SettleStage::Published => PUBLISH_TIMEOUT,
            SettleStage::Released => RELEASE_TIMEOUT,
        }
    }
}

impl Host {
    pub fn catalog(&self) -> CatalogGuard<'_> {
        self.replicated.catalog.read()
    }

    /// Whether this member is isolated or still has points to backfill.
    pub fn is_isolated(&self) -> bool {
        self.isolation.lock().as_ref().is_some_and(|isolation| isolation.until.is_none())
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

    /// Stops the threads that run the shards.
    pub fn end_workers(&self) {
        for worker in self.workers.iter() {
            worker.push(Job::End);
        }
    }

    /// Stops the background tasks.
    pub fn close(&self) {
        self.closed.send_replace(true);
    }

    pub fn worker(&self, shard: u32) -> &Arc<Worker> {
        &self.workers[shard as usize % self.workers.len()]
    }

    pub fn replica(&self, shard: u32) -> Option<Arc<Replica>> {
        self.replicas.read().get(&shard).cloned()
    }

    pub fn replicas(&self) -> Vec<Arc<Replica>> {
        self.replicas.read().values().cloned().collect()
    }

    /// The shards that this member leads.
    pub fn led(&self) -> Vec<u32> {
        let replicas = self.replicas.read();
        replicas.values().filter(|replica| replica.feed.is_leading()).map(|replica| replica.shard).collect()
    }

    /// Waits until a catalog change has taken effect here: the router knows the tasks, and the shards that this member leads
    /// have logged the resulting entries. Returns false on timeout.
    pub async fn settle(&self, index: u64, wanted: SettleStage) -> bool {
        let settled = async {
            if wanted == SettleStage::Released {
                self.replicated.wait_applied(index).await;
                return self.replicated.released().await;
            }

            let index = self.wait_routed(index).await;
            for replica in self.replicas() {
                let mut reconciled = replica.reconciled.subscribe();
                while replica.intake.is_open() && *reconciled.borrow_and_update() < index {
                    let _ = tokio::time::timeout(Duration::from_millis(20), reconciled.changed()).await;
                }
            }

            if wanted == SettleStage::Published {
                self.published().await;
            }
        };
        tokio::time::timeout(wanted.limit(), settled).await.is_ok()
    }

    /// Waits until all entries committed so far are processed and their events published. The future does not keep the host
    /// alive.
    pub fn published(&self) -> impl Future<Output = ()> + Send + use<> {
        let passed = self.passed();
        let publisher = self.publisher.clone();
        async move {
            passed.await;
            let (done, wait) = oneshot::channel();
            if publisher.send(PublisherMessage::Flush(done)).await.is_ok() {
                let _ = wait.await;
            }
        }
    }

    /// Waits until all entries committed so far are processed.
    fn passed(&self) -> impl Future<Output = ()> + Send + use<> {
        let request = |worker: &Arc<Worker>| {
            let (done, wait) = oneshot::channel();
            worker.push(Job::Passed { done });
            wait
        };
        let passed: Vec<_> = self.workers.iter().map(request).collect();

        async move {
            for wait in passed {
                // A stopped worker has nothing left to wait for.
                let _ = wait.await;
            }
        }
    }

    /// Checkpoints one shard or all, and waits for completion. Skips a shard whose last checkpoint is still being saved.
    pub async fn checkpoint(&self, shard: Option<u32>) {
        let (waiting, mut saved) = mpsc::channel(1);
        for worker in &self.workers {
            worker.push(Job::Checkpoint { shard, interval: None, waiting: Some(waiting.clone()) });
        }
        drop(waiting);
        // Nothing is sent; this returns when the last sender is dropped.
        let _ = saved.recv().await;
    }

    /// The rows of a node's endpoint in the shards that run here.
    pub async fn shown(&self, task: &str, node: usize) -> Vec<EndpointRow> {
        let mut waits = Vec::new();
        for shard in self.led() {
            let (reply, wait) = oneshot::channel();
            self.worker(shard).push(Job::Show { shard, task: task.to_owned(), node, reply });
            waits.push(wait);
        }

        let mut shown: Vec<EndpointRow> = Vec::new();
        for wait in waits {
            shown.extend(wait.await.ok().flatten().unwrap_or_default());
        }
        shown
    }

    /// Approximate size of those rows.
    pub async fn shown_bytes(&self, task: &str, node: usize) -> usize {
        self.shown(task, node).await.iter().map(EndpointRow::bytes).sum()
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

    /// Local statistics of the named tasks, or of all if none is named. For named tasks they include every earlier write,
    /// unless a worker stays busy: script tests write points and read the statistics immediately.
    pub async fn task_stats(&self, tasks: &[String]) -> BTreeMap<String, TaskStats> {
        if tasks.iter().any(|id| self.router.task(id).is_some()) {
            let _ = tokio::time::timeout(STATS_TIMEOUT, self.passed()).await;
        }

        let wanted = match tasks {
            [] => self.router.tasks(),
            named => named.iter().filter_map(|id| self.router.task(id)).collect(),
        };
        wanted
            .iter()
            .map(|task| (task.id.to_string(), TaskStats::of(task, self.throughput.of(task))))
            .collect()
    }
}
