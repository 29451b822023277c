//! Decides when a member becomes isolated and when it rejoins, and opens and closes the nested engine.

use crate::rejoin::{REJOIN_ABORT_AFTER, RejoinSummary};
use crate::{Engine, Isolator, copy, view};
use limits::{Failure, transient};
use member::membership::{QUORUM_POLL_INTERVAL, WriteTarget};
use member::options::{IsolatedOptions, IsolationOptions};
use shard::clock::wall;
use shard::entry::group;
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;
use store::DataDir;

/// While there is quorum. Other periodic work wakes at the same time.
const QUIET_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Timeout for opening the shard replicas. One that cannot be opened must not block the others.
const REPLICA_OPEN_TIMEOUT: Duration = Duration::from_secs(20);

const RETRY_DELAY: Duration = Duration::from_secs(3);

/// Minimum size of a log segment. Segments are purged whole.
const SEGMENT_BYTES_MIN: u64 = 1 << 20;

/// Isolates a member when it loses quorum, and rejoins the cluster when quorum returns.
pub(crate) async fn supervise<E: Engine>(engine: Weak<E>, settings: IsolationOptions) {
    // A loss of quorum is noticed before its isolation is due.
    let quiet = settings.after.unwrap_or(Duration::MAX).clamp(QUORUM_POLL_INTERVAL, QUIET_POLL_INTERVAL);
    let mut interval = QUORUM_POLL_INTERVAL;
    loop {
        limits::pulse(interval).await;
        let Some(running) = engine.upgrade() else { return };
        let isolator = running.isolator();
        if isolator.host.is_stopping() {
            return;
        }

        let is_quiet =
            isolator.membership.lost().is_none() && !copy::exists(&isolator.data_dir.isolation_dir());
        interval = if is_quiet { quiet } else { QUORUM_POLL_INTERVAL };
        if let Err(why) = isolator.step(&settings).await {
            drop(running);
            tracing::error!(%why, "an operation during or after the loss of quorum failed; retrying");
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }
}

impl<E: Engine> Isolator<E> {
    /// Makes the transition that is due, if any: into isolation, or back into the cluster.
    async fn step(&self, settings: &IsolationOptions) -> Result<(), Failure> {
        // An old build could not read the data of an isolation, and may still have to take the directory back.
        if self.catalog().is_outdated() && !*self.force_standalone.borrow() {
            return Ok(());
        }

        let isolated = self.nested();
        let after = if *self.force_standalone.borrow() { Some(Duration::ZERO) } else { settings.after };
        let lost = self.membership.lost().filter(|lost| after.is_some_and(|after| *lost >= after));
        if let Some(lost) = lost {
            if isolated.is_some() {
                self.membership.set_isolated(true);
                return Ok(());
            }
            return self.isolate_when_ready(settings, lost).await;
        }

        if !copy::exists(&self.data_dir.isolation_dir()) {
            return self.end_abandoned_rejoin().await;
        }

        if self.membership.is_caught_up().await {
            self.attempt_rejoin(settings, isolated).await?;
        }
        Ok(())
    }

    /// `lost` is the time since quorum was lost.
    async fn isolate_when_ready(&self, settings: &IsolationOptions, lost: Duration) -> Result<(), Failure> {
        // A new member that has not applied its own admission may lack tasks, and would drop their points.
        if self.catalog().member(self.host.replicated.me).is_none() && !*self.force_standalone.borrow() {
            return Ok(());
        }

        // After a restart, open the shard replicas first, or their tasks would start from scratch.
        if lost < REPLICA_OPEN_TIMEOUT && !self.has_opened_replicas() {
            return Ok(());
        }

        self.enter_isolation(settings).await?;
        tracing::error!(
            "no quorum for {lost:.0?}: this member continues without quorum. It sends notifications, marked as provisional, based on the points that it receives itself"
        );
        Ok(())
    }

    /// Ends a rejoin whose data was deleted while it was in progress. Nothing else would end it.
    async fn end_abandoned_rejoin(&self) -> Result<(), Failure> {
        let is_rejoining = self.catalog().is_rejoining(self.host.replicated.me);
        if is_rejoining && self.membership.is_caught_up().await {
            self.wait_for_events().await;
            self.correct().await?;
        }
        Ok(())
    }

    /// Backfills and ends the isolation. After a failed backfill, the data is kept for the next attempt.
    async fn attempt_rejoin(
        &self,
        settings: &IsolationOptions,
        isolated: Option<Arc<E>>,
    ) -> Result<(), Failure> {
        let isolated = match isolated {
            Some(isolated) => isolated,
            // The data is left over from before a restart.
            None => match self.open_isolated(settings, true).await {
                Ok(isolated) => isolated,
                Err(why) => {
                    self.resume_without_isolation();
                    return Err(why);
                }
            },
        };

        let abort_after = settings.after.unwrap_or(REJOIN_ABORT_AFTER);
        let rejoined = tokio::select! {
            rejoined = self.rejoin(&isolated) => rejoined,
            () = self.membership.wait_for_quorum_loss(abort_after) => Err(transient!("quorum was lost again")),
        };
        self.own_share.set_backfilled(false);

        match rejoined {
            Ok(rejoined) => self.end_isolation(isolated, rejoined).await,
            Err(why) => {
                self.abort_rejoin(isolated).await;
                Err(why)
            }
        }
    }

    fn has_opened_replicas(&self) -> bool {
        (0..self.host.options.shards).all(|shard| {
            let bounds = self.host.recovery.log.bounds(group(shard));
            self.host.replica(shard).is_some() || bounds.last.or(bounds.purged).is_none()
        })
    }

    /// Keeps the data that was not backfilled, and returns to the state before the rejoin.
    async fn abort_rejoin(&self, isolated: Arc<E>) {
        if isolated.isolator().host.options.is_quiet() {
            self.resume_without_isolation();
            close(isolated).await;
        } else {
            for replica in isolated.isolator().host.replicas().iter() {
                replica.intake.admit_points();
            }
            *isolated.isolator().on_call.lock().await = None;
            isolated.isolator().host.replicated.set_delivering(true);
            self.membership.set_write_target(WriteTarget::Isolated(isolated.isolator().host.clone()));
        }
    }

    /// Sets the write target when no isolated engine is running. Its data is kept for a later rejoin.
    fn resume_without_isolation(&self) {
        let must_pause = self.membership.lost().is_some() && copy::exists(&self.data_dir.isolation_dir());
        // New points must not overtake older ones when quorum returns. With quorum, rejecting all writes would be worse.
        self.membership.set_write_target(if must_pause { WriteTarget::Paused } else { WriteTarget::Cluster });
    }

    /// Ends the isolation after a complete backfill.
    async fn end_isolation(&self, isolated: Arc<E>, rejoined: RejoinSummary) -> Result<(), Failure> {
        let RejoinSummary { points, differing } = rejoined;
        if let Some(view) = &mut *self.host.isolation.lock() {
            view.until = Some(wall() / 1_000_000_000);
            view.points = points;
            view.differing = differing;
        }

        self.nested.send_replace(None);
        close(isolated).await;
        let dir = self.data_dir.isolation_dir();
        copy::forget(&dir).map_err(|error| transient!("cannot remove {}: {error}", dir.display()))?;

        tracing::warn!(
            points,
            differing,
            "this member was isolated: its points have been backfilled to the others"
        );
        Ok(())
    }

    async fn enter_isolation(&self, settings: &IsolationOptions) -> Result<(), Failure> {
        self.membership.set_isolated(true);
        self.membership.set_write_target(WriteTarget::Paused);
        self.membership.hold_deliveries().await;

        let isolated = match self.open_isolated(settings, false).await {
            Ok(isolated) => isolated,
            Err(why) => {
                self.membership.set_isolated(false);
                self.resume_without_isolation();
                return Err(why);
            }
        };

        self.membership.set_write_target(WriteTarget::Isolated(isolated.isolator().host.clone()));
        self.nested.send_replace(Some(isolated));
        Ok(())
    }

    /// Opens the isolated engine, first forking it from the committed state if it does not exist. With `quiet` it is opened
    /// only to backfill its data.
    async fn open_isolated(&self, settings: &IsolationOptions, quiet: bool) -> Result<Arc<E>, Failure> {
        let settings = settings.clone();
        let host = self.host.clone();
        let cluster = self.membership.clone();
        let dir = self.data_dir.isolation_dir();
        let lost = self.membership.lost().unwrap_or_default();

        let opening = tokio::task::spawn_blocking(move || {
            let is_resumed = copy::exists(&dir);
            if !is_resumed {
                copy::make(&host, &dir, lost)?;
            }

            *host.isolation.lock() = copy::left_over(&dir);
            let data_dir = DataDir::open(&dir).map_err(Failure::transient)?;
            let mut options = (settings.options)(&data_dir)?;
            options.shards = host.options.shards;
            options.server.clone_from(&host.options.server);
            options.clock = Arc::new(host.options.clock.wall.clone().into());
            options.cluster = None;
            options.isolation = None;
            options.deliveries.provisional = true;

            let log_bytes_max = log_capacity(&dir, settings.log_bytes_max);
            options.log_segment_bytes =
                options.log_segment_bytes.min((log_bytes_max / 8).max(SEGMENT_BYTES_MIN));
            options.past_log_bytes_max = 0;
            options.isolated =
                Some(IsolatedOptions { log_bytes_max, quiet, is_resumed, open_copy: copy::open });
            let isolated = E::open(options, data_dir).map_err(Failure::transient)?;

            if is_resumed {
                // Loading the catalog has replayed the observations from before the restart.
                view::interrupt_observations(&isolated.isolator().host);
            }

            view::start(isolated.isolator(), cluster)?;
            isolated.isolator().host.replicated.set_delivering(!quiet);
            Ok(isolated)
        });
        opening.await.map_err(Failure::permanent)?
    }
}

/// Drops the isolated engine and waits until its data is no longer in use.
async fn close<E: Engine>(isolated: Arc<E>) {
    let state = Arc::downgrade(&isolated.isolator().host.recovery.state);
    // Dropping it joins its threads.
    let _ = tokio::task::spawn_blocking(move || drop(isolated)).await;
    while state.strong_count() > 0 {
        // A request still reads from it.
        limits::pulse(QUORUM_POLL_INTERVAL).await;
    }
}

/// Caps `bytes_max` at half of the free disk space.
fn log_capacity(dir: &Path, bytes_max: u64) -> u64 {
    let free = store::free_bytes(dir).unwrap_or(u64::MAX);
    bytes_max.min(free / 2).max(1)
}
