//! The engine of one member: its state, cluster operations and shutdown.

use crate::builders::Builders;
use crate::ending::EndingTasks;
use crate::group_commit::GroupCommit;
use crate::inputs::Inputs;
use crate::markers::Markers;
use crate::retries::Retries;
use crate::script_queue::ScriptQueue;
use crate::stalls::Stalls;
use crate::unflushed::Unflushed;
use crate::unread::UnreadPoints;
use catalog::Duty;
use handler::Deliverer;
use inspect::Inspector;
use inspect::calls::GetCardinality;
use isolation::Isolator;
use limits::Failure;
use member::catalog_lock::CatalogGuard;
use member::clustered::Member;
use member::host::Host;
use member::membership::Membership;
use member::options::Options;
use parking_lot::Mutex;
use status::{ClusterError, ClusterStatus, ClusterVersion, MemberView};
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Weak};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use store::{DataDir, Log, State};

/// Minimum time allowed for a step of the shutdown, such as committing the last delivery reports.
const STEP_TIMEOUT_MIN: Duration = Duration::from_secs(1);

/// Maximum time allowed at shutdown for the queued calls of nodes.
const CALLS_DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a shutdown waits for a lost quorum, which an election may restore.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(3);

pub struct Engine {
    /// For background tasks, which must not keep the engine alive.
    pub(crate) weak: Weak<Engine>,
    /// This and `membership` are public for `jobs` and `listeners`, which add calls and duties to the member. Other crates
    /// use the methods of the engine.
    pub host: Arc<Host>,
    pub membership: Arc<dyn Membership>,
    /// `None` on a single server.
    pub(crate) cluster: Option<Arc<Member>>,
    pub deliverer: Deliverer,
    pub(crate) builders: Builders,
    pub(crate) group_commit: Arc<GroupCommit>,
    pub(crate) stalls: Arc<Stalls>,
    pub(crate) retries: Arc<Retries>,
    pub(crate) unflushed: Arc<Unflushed>,
    /// Serialises task changes.
    pub(crate) changing: tokio::sync::Mutex<()>,
    /// Serialises the definitions of handlers and Flux tasks.
    pub defining: tokio::sync::Mutex<()>,
    pub(crate) scripts: ScriptQueue,
    /// Locked while a backup is written.
    pub(crate) backing_up: Arc<tokio::sync::Mutex<()>>,
    pub(crate) ending: EndingTasks,
    pub inputs: Inputs,
    pub(crate) markers: Markers,
    /// Writes rejected because the tasks did not keep up.
    pub(crate) refused: AtomicU64,
    /// How many appends had failed for lack of space when space last returned.
    pub(crate) resolved_disk_failures: AtomicU64,
    /// Accepted points that no task reads.
    pub(crate) unread: UnreadPoints,
    pub(crate) started: Instant,
    pub(crate) inspector: Arc<Inspector>,
    pub(crate) isolator: Isolator<Engine>,
    pub(crate) reports: notifier::Reports,
    pub runtime: tokio::runtime::Handle,
    pub(crate) threads: Mutex<Vec<JoinHandle<()>>>,
    /// Stays locked until nothing writes to it any more.
    pub(crate) data_dir: Arc<DataDir>,
}

impl Engine {
    /// This member's wall clock.
    pub(crate) fn now(&self) -> model::Time {
        self.options().clock.wall()
    }

    /// Asks for a checkpoint of every shard, and waits until it is saved.
    pub async fn checkpoint(&self) {
        self.host.checkpoint(None).await;
    }

    /// Waits until all entries logged so far are processed, their events are in the topics, and stopped tasks have ended.
    pub async fn settle(&self) {
        self.host.published().await;
        self.ending.all_ended().await;
    }

    pub fn catalog(&self) -> CatalogGuard<'_> {
        self.host.catalog()
    }

    /// The catalog for a long search. Waiting writers go first, so that many searches cannot starve them. The calling thread
    /// must not already hold the catalog lock.
    pub fn catalog_in_turn(&self) -> CatalogGuard<'_> {
        self.host.replicated.catalog.read_in_turn()
    }

    pub fn options(&self) -> &Options {
        &self.host.options
    }

    /// True if this member scrapes a target. Without quorum, the members that reach each other divide all targets.
    pub fn scrapes(&self, target: &str) -> bool {
        let duty = Duty::ScrapeTarget(target);
        let me = self.host.replicated.me;
        if self.membership.lost().is_none() {
            return self.catalog().is_owner(me, duty);
        }
        let reachable = self.membership.reachable();
        let is_live =
            |member: &catalog::Member| member.id == me || reachable.iter().any(|name| **name == *member.name);
        self.catalog().owner_among(duty, is_live) == Some(me)
    }

    pub(crate) fn cluster(&self) -> Result<&Member, ClusterError> {
        self.cluster.as_deref().ok_or(ClusterError::NotClustered)
    }

    pub fn cluster_version(&self) -> ClusterVersion {
        member::version::current(&self.host, &*self.membership)
    }

    /// Transfers this member's cluster-wide responsibilities to others before it stops.
    pub async fn leave(&self, limit: Duration) {
        if let Some(member) = &self.cluster {
            // If all members stop together, there may be no quorum later.
            self.drain_unflushed(limit).await;
            member.leave(limit).await;
        }
    }

    /// Resolves with the reason when this member must stop because it was removed from its cluster.
    pub async fn ended(&self) -> String {
        let Some(member) = &self.cluster else { return std::future::pending().await };
        member.ended().await
    }

    /// Resolves when the server must restart with the same data directory.
    pub async fn restart(&self) {
        // The sender lives as long as the engine.
        let _ = self.host.restart.subscribe().wait_for(|restart| *restart).await;
    }

    /// The cluster status, merged from all members.
    pub async fn cluster_status(&self) -> ClusterStatus {
        let (status, reports, rules) =
            tokio::join!(self.membership.status(), self.cardinality_reports(), self.live_rule_groups());
        let mut status = self.with_disk_failure(status);
        status.problems.extend(reports.into_iter().flat_map(|(problems, _)| problems));
        status.problems.extend(self.failing_receivers());
        status.problems.extend(self.rule_problems(&rules));
        status.problems.extend(self.trial_problem());
        status
    }

    /// The time at which a shard has last freed its series. The logs are complete only from then on.
    pub async fn series_freed_at(&self) -> model::Time {
        self.cardinality_reports().await.into_iter().map(|(_, since)| since).fold(model::Time::MIN, Ord::max)
    }

    async fn cardinality_reports(&self) -> Vec<(Vec<status::Problem>, model::Time)> {
        let mut reports = vec![self.inspector.cardinality_report()];
        let of_peers = self.membership.call_all(&GetCardinality).await.received;
        reports.extend(of_peers.into_iter().map(|(_, report)| report));
        reports
    }

    /// The cluster status as this member sees it, without contacting the others.
    pub fn local_status(&self) -> ClusterStatus {
        self.with_disk_failure(self.membership.local_status())
    }

    /// Adds the member whose peer port is at `address` to this cluster.
    pub async fn add_member(&self, address: String) -> Result<MemberView, ClusterError> {
        self.cluster()?.add_member(&address).await
    }

    /// Removes a member permanently.
    pub async fn remove_member(&self, id_or_name: String) -> Result<(), ClusterError> {
        self.cluster()?.remove_member(&id_or_name).await
    }

    /// Transfers the leadership of a shard, or of the control group if `shard` is `None`.
    pub async fn hand_over(&self, shard: Option<u32>, to: Option<String>) -> Result<(), ClusterError> {
        self.cluster()?.hand_over(shard, to.as_deref()).await
    }

    /// Waits until reads on this member reflect every change acknowledged before the call.
    pub async fn linearizable(&self) -> Result<(), ClusterError> {
        self.membership.linearizable().await
    }

    /// Reloads the certificates of the peer port.
    pub fn reload(&self) -> Result<(), Failure> {
        self.cluster.as_deref().map_or(Ok(()), Member::reload)
    }

    /// Why there is no quorum, or `None` if there is.
    pub fn no_quorum(&self) -> Option<String> {
        self.membership.no_quorum()
    }

    /// The member's storage, for simulations that inject disk faults.
    pub fn disk(&self) -> (&Log, &State) {
        (&self.host.recovery.log, &self.host.recovery.state)
    }

    /// Shuts down within `limit`: rejects new writes, drains the queues, writes checkpoints and makes the deliveries that are
    /// due. The next start resumes any unfinished work.
    pub async fn stop(&self, limit: Duration) {
        let begun = Instant::now();
        self.host.stopping.send_replace(true);
        let left = |limit: Duration| limit.saturating_sub(begun.elapsed());

        self.drain_unflushed(limit).await;
        let writes = self.unflushed.count();
        if writes > 0 {
            tracing::error!(
                writes,
                "writes that were accepted before their flush did not commit in time, and may be lost"
            );
        }

        if let Some(isolated) = self.isolated_engine() {
            // The isolated engine's data is kept for the next start.
            Box::pin(isolated.stop(left(limit))).await;
        }

        if !self.wait_with_quorum(left(limit), self.checkpoint()).await {
            tracing::warn!(
                "the tasks did not drain their queues in time; the remaining points are in the log and are processed after the next start"
            );
        }

        self.wait_with_quorum(left(limit), self.settle()).await;
        let posts = self.host.effects.end_calls(left(limit).min(CALLS_DRAIN_TIMEOUT)).await;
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

        // Commit the reports of the last deliveries too.
        if !self.wait_with_quorum(left(limit).max(STEP_TIMEOUT_MIN), self.reports.committed()).await {
            tracing::warn!(
                "the results of the last notifications were not committed; they may be sent again"
            );
        }

        self.membership.close().await;
        self.host.close();
        self.host.end_workers();

        let threads = std::mem::take(&mut *self.threads.lock());
        let joined = tokio::task::spawn_blocking(move || {
            for thread in threads {
                join(thread);
            }
        });
        let _ = tokio::time::timeout(left(limit).max(STEP_TIMEOUT_MIN), joined).await;

        // This only shortens the next start.
        let _ = tokio::time::timeout(STEP_TIMEOUT_MIN, self.host.replicated.checkpoint()).await;
    }

    /// Waits for a step of the shutdown that may need commits, and returns true if it has finished. When all members stop
    /// together, the last one cannot commit.
    pub(crate) async fn wait_with_quorum(&self, limit: Duration, step: impl Future<Output = ()>) -> bool {
        let quorum_lost = async {
            // A step with nothing to commit also finishes without quorum.
            tokio::time::sleep(STEP_TIMEOUT_MIN).await;
            self.membership.wait_for_quorum_loss(QUORUM_TIMEOUT).await;
        };

        tokio::select! {
            biased;
            finished = tokio::time::timeout(limit, step) => finished.is_ok(),
            () = quorum_lost => false,
        }
    }
}

impl Drop for Engine {
    /// Stops and joins the threads of an engine that was not shut down: none may still use the store when the process exits.
    /// Their unfinished work is in the log.
    fn drop(&mut self) {
        self.host.close();
        self.host.end_workers();
        self.membership.abort();

        // Breaks the reference cycle between in-flight writes and their intakes, which would keep the log open.
        for replica in self.host.replicas().iter() {
            replica.intake.close();
        }

        let deliverer = self.deliverer.clone();
        self.runtime.spawn(async move { deliverer.drain(Duration::ZERO).await });

        let threads = std::mem::take(&mut *self.threads.lock());
        for thread in threads {
            join(thread);
        }
    }
}

pub(crate) fn join(thread: JoinHandle<()>) {
    if thread.join().is_err() {
        tracing::error!("an engine thread panicked; this is a bug in Farad, please report it");
    }
}
