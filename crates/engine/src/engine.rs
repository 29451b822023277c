//! The engine of one member: running, and stopped.

use crate::builders::Builders;
use crate::ending::Ending;
use crate::inputs::Inputs;
use crate::script_queue::ScriptQueue;
use crate::unread::Unread;
use catalog::Catalog;
use catalog::Duty;
use handler::Deliverer;
use member::host::Host;
use member::membership::Membership;
use member::options::Options;
use parking_lot::{Mutex, RwLockReadGuard};
use shard::queue::Job;
use status::ClusterVersion;
use status::{ClusterError, ClusterStatus, MemberView};
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Weak};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use store::{DataDir, Log, State};
use tokio::sync::{mpsc, oneshot, watch};

/// Least time for writing down what the last deliveries reported, when stopping.
const REPORTS: Duration = Duration::from_secs(1);

/// Longest time for the posts of nodes that wait, when stopping.
const POSTS: Duration = Duration::from_secs(5);

pub struct Engine {
    /// For what goes on in the background and must not keep the engine.
    pub(crate) weak: Weak<Engine>,
    pub host: Arc<Host>,
    pub membership: Arc<dyn Membership>,
    pub deliverer: Deliverer,
    pub(crate) builders: Builders,
    /// Locked while a task changes: one change at a time.
    pub(crate) changing: tokio::sync::Mutex<()>,
    /// Locked while a handler or a Flux task is defined: one at a time.
    pub defining: tokio::sync::Mutex<()>,
    pub(crate) scripts: ScriptQueue,
    /// Locked while a backup is written.
    pub(crate) backing_up: Arc<tokio::sync::Mutex<()>>,
    pub(crate) ending: Ending,
    pub inputs: Inputs,
    /// Writes refused because the tasks did not keep up.
    pub(crate) refused: AtomicU64,
    /// Points that were taken but reach no task.
    pub(crate) unread: Unread,
    pub(crate) started: Instant,
    /// The engine that goes on while this member is without a majority.
    pub(crate) alone: watch::Sender<Option<Arc<Engine>>>,
    /// An operator wants this member to go on without the others.
    pub(crate) force_standalone: watch::Sender<bool>,
    /// Set when the server must be started again.
    pub(crate) restart: watch::Sender<bool>,
    /// Asks whether all reports of deliveries are agreed on.
    pub(crate) reported: mpsc::Sender<oneshot::Sender<()>>,
    pub runtime: tokio::runtime::Handle,
    pub(crate) threads: Mutex<Vec<JoinHandle<()>>>,
    /// Stays locked until nothing writes to it any more.
    pub(crate) data_dir: Arc<DataDir>,
}

impl Engine {
    /// Asks for a checkpoint of every shard, and waits until it is saved.
    pub async fn checkpoint(&self) {
        self.host.checkpoint().await;
    }

    /// Waits until all entries logged so far are run, their events are in the topics, and the tasks that
    /// were stopped have ended.
    pub async fn settle(&self) {
        self.host.published().await;
        self.ending.all_ended().await;
    }

    /// The catalog as it is now.
    pub fn catalog(&self) -> RwLockReadGuard<'_, Catalog> {
        self.host.replicated.catalog.read_recursive()
    }

    /// The catalog for a search that takes long. Changes that wait go first, so that many searches cannot hold them up. The
    /// caller's thread must not hold the catalog already.
    pub fn catalog_in_turn(&self) -> RwLockReadGuard<'_, Catalog> {
        self.host.replicated.catalog.read()
    }

    pub fn options(&self) -> &Options {
        &self.host.options
    }

    /// True if a duty is this member's. An isolated member has all duties.
    pub fn is_owner(&self, duty: Duty<'_>) -> bool {
        self.is_isolated() || self.catalog().is_owner(self.host.replicated.me, duty)
    }

    pub fn cluster_version(&self) -> ClusterVersion {
        member::version::current(&self.host, &*self.membership)
    }

    /// Hands over to others what this member does for all, before it stops.
    pub async fn leave(&self, limit: Duration) {
        self.membership.leave(limit).await;
    }

    /// Resolves with the reason when this member must not go on: it was removed from its cluster.
    pub async fn ended(&self) -> String {
        self.membership.ended().await
    }

    /// The cluster as all its members together see it.
    pub async fn cluster_status(&self) -> ClusterStatus {
        self.membership.status().await
    }

    /// The cluster as this member sees it; nobody else is asked.
    pub fn local_status(&self) -> ClusterStatus {
        self.membership.local_status()
    }

    /// Has the member whose peer port is at `address` join this cluster.
    pub async fn add_member(&self, address: String) -> Result<MemberView, ClusterError> {
        self.membership.add_member(&address).await
    }

    /// Removes a member for good.
    pub async fn remove_member(&self, id_or_name: String) -> Result<(), ClusterError> {
        self.membership.remove_member(&id_or_name).await
    }

    /// Hands leadership over: of a shard, or of the control group when none is named.
    pub async fn hand_over(&self, shard: Option<u32>, to: Option<String>) -> Result<(), ClusterError> {
        self.membership.hand_over(shard, to.as_deref()).await
    }

    /// Waits until what this member reads is not older than what anybody was told before.
    pub async fn linearizable(&self) -> Result<(), ClusterError> {
        self.membership.linearizable().await
    }

    /// Reads again what may change while the server runs: the certificates of the peer port.
    pub fn reload(&self) -> Result<(), ClusterError> {
        self.membership.reload().map_err(ClusterError::Invalid)
    }

    /// The engine that goes on while this member is without a majority. It has what this member alone knows.
    pub fn alone(&self) -> Option<Arc<Engine>> {
        self.alone.borrow().clone()
    }

    /// This member goes on without a majority.
    pub fn is_isolated(&self) -> bool {
        self.alone.borrow().is_some()
    }

    /// Why nothing can be agreed on at the moment. `None` if it can.
    pub fn no_quorum(&self) -> Option<String> {
        self.membership.no_quorum()
    }

    /// The member's storage. Simulations make the disk fail.
    pub fn disk(&self) -> (&Log, &State) {
        (&self.host.recovery.log, &self.host.recovery.state)
    }

    /// Stops: takes no more writes, runs what is queued, writes checkpoints, makes the deliveries
    /// that are due, all within `limit`. What is not done by then is continued by the next start.
    pub async fn stop(&self, limit: Duration) {
        let begun = Instant::now();
        self.host.stopping.send_replace(true);
        if let Some(alone) = self.alone() {
            // Its data stays for the next start.
            Box::pin(alone.stop(limit)).await;
        }
        let left = |limit: Duration| limit.saturating_sub(begun.elapsed());
        if tokio::time::timeout(limit, self.checkpoint()).await.is_err() {
            tracing::warn!(
                "the tasks did not drain their queues in time; the remaining points are in the log and are processed after the next start"
            );
        }
        let _ = tokio::time::timeout(left(limit), self.settle()).await;
        let posts = self.host.effects.end_calls(left(limit).min(POSTS)).await;
        if posts > 0 {
            tracing::warn!(
                posts,
                "pending requests of httpPost nodes were dropped: their receivers are too slow"
            );
        }
        let agents = self.host.effects.agents.end(left(limit)).await;
        if agents > 0 {
            tracing::warn!(agents, "agents of user-defined functions did not end in time");
        }
        let drained = self.deliverer.drain(left(limit)).await;
        if drained.left > 0 {
            tracing::info!(
                deliveries = drained.left,
                "deliveries remain queued in the outbox until the next start"
            );
        }
        // What the last deliveries reported is written too.
        let _ = tokio::time::timeout(left(limit).max(REPORTS), self.reports_passed()).await;
        self.membership.close().await;
        self.host.close();
        self.end_workers();
        let threads = std::mem::take(&mut *self.threads.lock());
        let joined = tokio::task::spawn_blocking(|| threads.into_iter().for_each(join));
        let _ = tokio::time::timeout(left(limit).max(REPORTS), joined).await;
    }

    /// Waits until what the deliverer reported so far is agreed on.
    pub(crate) async fn reports_passed(&self) {
        let (done, wait) = oneshot::channel();
        if self.reported.send(done).await.is_ok() {
            let _ = wait.await;
        }
    }

    fn end_workers(&self) {
        self.host.workers.iter().for_each(|worker| worker.push(Job::End));
    }
}

impl Drop for Engine {
    /// Ends the threads of an engine that was not stopped, and waits for them: none may still be in
    /// the store when the process ends. What they leave undone is in the log.
    fn drop(&mut self) {
        self.host.close();
        self.end_workers();
        self.membership.abort();
        // Writes on their way and the intakes that wait for them hold each other, and the log.
        self.host.replicas().iter().for_each(|replica| replica.intake.close());
        let deliverer = self.deliverer.clone();
        self.runtime.spawn(async move { deliverer.drain(Duration::ZERO).await });
        std::mem::take(&mut *self.threads.lock()).into_iter().for_each(join);
    }
}

pub(crate) fn join(thread: JoinHandle<()>) {
    if thread.join().is_err() {
        tracing::error!("an engine thread panicked; this is a bug in Farad, please report it");
    }
}
