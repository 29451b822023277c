//! A member that hears no majority goes on alone: with an engine inside its engine, whose logs it alone decides on. That one
//! begins with what was agreed on ([`fork`]), and tells receivers of alerts. When a majority is back, the points that it took
//! go to the shards of the cluster ([`rejoin`]), and what else it has is dropped (`docs/internals/consensus.md`). An operator may make it
//! the beginning of a new cluster ([`recover`]).

mod recover;
mod rejoin;
mod v2;

use crate::engine::Engine;
use member::fork;
use member::membership::WriteTarget;
use member::options::{Alone, Provisional};
use rejoin::Rejoined;
use shard::clock::wall;
use shard::entry::group;
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;
use store::DataDir;

const LOOK: Duration = Duration::from_millis(100);

/// Time without a majority after which a member stops giving back, if it would not go on alone by itself.
const LOST: Duration = Duration::from_secs(10);

/// Longest wait for the copies of shards. One that cannot be opened must not keep the others from going on.
const OPEN_MAX: Duration = Duration::from_secs(20);

/// Wait after a failure.
const RETRY: Duration = Duration::from_secs(3);

/// Least bytes of a segment of the log, which is given up as a whole.
const SEGMENT_MIN: u64 = 1 << 20;

/// Has a member of a cluster go on alone for as long as it has to.
pub async fn supervise(engine: Weak<Engine>, settings: Alone) {
    loop {
        tokio::time::sleep(LOOK).await;
        let Some(running) = engine.upgrade() else { return };
        if running.host.is_stopping() {
            return;
        }
        if let Err(why) = running.step(&settings).await {
            drop(running);
            tracing::error!(why, "an operation during or after the loss of quorum failed; retrying");
            tokio::time::sleep(RETRY).await;
        }
    }
}

/// After a restart, what this member took alone goes to the others before anything new does.
pub fn hold_writes(engine: &Engine) {
    if fork::exists(&engine.data_dir.alone_dir()) {
        engine.membership.set_write_target(WriteTarget::Paused);
    }
}

impl Engine {
    async fn step(&self, settings: &Alone) -> Result<(), String> {
        let alone = self.alone();
        let after = if *self.force_standalone.borrow() { Some(Duration::ZERO) } else { settings.after };
        match self.membership.lost().filter(|lost| after.is_some_and(|after| *lost >= after)) {
            // After a restart the copies of the shards are opened first, or their tasks would begin anew.
            Some(lost) if alone.is_none() && lost < OPEN_MAX && !self.has_opened_copies() => {}
            Some(lost) if alone.is_none() => {
                self.enter_isolation(settings).await?;
                tracing::error!(
                    "no quorum for {lost:.0?}: this member continues without quorum. It sends notifications, marked as provisional, based on the points that it receives itself"
                );
            }
            Some(_) => self.membership.set_isolated(true),
            None if fork::exists(&self.data_dir.alone_dir()) && self.is_current().await => {
                let alone = match alone {
                    Some(alone) => alone,
                    // From before a restart.
                    None => {
                        let opened = self.open_isolated(settings, true).await;
                        opened.inspect_err(|_| self.resume_without_isolation())?
                    }
                };
                let rejoined = tokio::select! {
                    rejoined = self.rejoin(&alone) => rejoined,
                    () = self.lose(settings.after.unwrap_or(LOST)) => Err("quorum was lost again".to_owned()),
                };
                match rejoined {
                    Ok(rejoined) => self.end_isolation(alone, rejoined).await?,
                    Err(why) => {
                        self.abort_rejoin(alone).await;
                        return Err(why);
                    }
                }
            }
            None => {}
        }
        Ok(())
    }

    fn has_opened_copies(&self) -> bool {
        (0..self.host.options.shards).all(|shard| {
            let bounds = self.host.recovery.log.bounds(group(shard));
            self.host.replica(shard).is_some() || bounds.last.or(bounds.purged).is_none()
        })
    }

    /// Waits until there has been no majority for so long.
    async fn lose(&self, after: Duration) {
        while self.membership.lost().is_none_or(|lost| lost < after) {
            tokio::time::sleep(LOOK).await;
        }
    }

    /// Keeps what could not be given to the others, and goes on as before.
    async fn abort_rejoin(&self, alone: Arc<Engine>) {
        if alone.options().is_quiet() {
            self.resume_without_isolation();
            close(alone).await;
        } else {
            alone.host.replicas().iter().for_each(|replica| replica.intake.admit_points());
            alone.host.replicated.set_delivering(true);
            self.membership.set_write_target(WriteTarget::Isolated(alone.host.clone()));
        }
    }

    /// Lets writers go on without an engine of this member alone. What that took before stays for later.
    fn resume_without_isolation(&self) {
        let waits = self.membership.lost().is_some() && fork::exists(&self.data_dir.alone_dir());
        // New points must not overtake older ones when a majority returns. While there is one, to take none would be worse.
        self.membership.set_write_target(if waits { WriteTarget::Paused } else { WriteTarget::Cluster });
    }

    /// Ends a time alone after everything was given to the others.
    async fn end_isolation(&self, alone: Arc<Engine>, rejoined: Rejoined) -> Result<(), String> {
        let Rejoined { points, differing } = rejoined;
        if let Some(view) = &mut *self.host.alone.lock() {
            (view.until, view.points, view.differing) = (Some(wall() / 1_000_000_000), points, differing);
        }
        self.alone.send_replace(None);
        close(alone).await;
        let dir = self.data_dir.alone_dir();
        fork::forget(&dir).map_err(|error| format!("cannot remove {}: {error}", dir.display()))?;
        tracing::warn!(
            points,
            differing,
            "this member was isolated: its points have been backfilled to the others"
        );
        Ok(())
    }

    /// There is a majority, and this member has what is agreed on.
    async fn is_current(&self) -> bool {
        self.membership.lost().is_none() && self.membership.ready(Duration::ZERO).await.is_ok()
    }

    async fn enter_isolation(&self, settings: &Alone) -> Result<(), String> {
        self.membership.set_isolated(true);
        self.membership.set_write_target(WriteTarget::Paused);
        self.membership.hold_deliveries().await;
        let alone = self.open_isolated(settings, false).await.inspect_err(|_| {
            self.membership.set_isolated(false);
            self.resume_without_isolation();
        })?;
        self.membership.set_write_target(WriteTarget::Isolated(alone.host.clone()));
        self.alone.send_replace(Some(alone));
        Ok(())
    }

    /// Opens what this member has alone; makes it from what is agreed on if there is nothing. With `quiet` it only gives back
    /// what it has.
    async fn open_isolated(&self, settings: &Alone, quiet: bool) -> Result<Arc<Engine>, String> {
        let (settings, host, dir) = (settings.clone(), self.host.clone(), self.data_dir.alone_dir());
        let made = tokio::task::spawn_blocking(move || {
            if !fork::exists(&dir) {
                fork::make(&host, &dir)?;
            }
            *host.alone.lock() = fork::left_over(&dir);
            let data_dir = DataDir::open(&dir).map_err(|error| error.to_string())?;
            let mut options = (settings.options)(&data_dir)?;
            options.shards = host.options.shards;
            options.server.clone_from(&host.options.server);
            (options.cluster, options.alone) = (None, None);
            options.deliveries.provisional = true;
            let log_bytes_max = room(&dir, settings.log_bytes_max);
            options.log_segment_bytes = options.log_segment_bytes.min((log_bytes_max / 8).max(SEGMENT_MIN));
            options.past_log_bytes_max = 0;
            options.provisional = Some(Provisional { log_bytes_max, quiet });
            Engine::open(options, data_dir).map_err(|error| error.to_string())
        });
        made.await.map_err(|error| error.to_string())?
    }
}

/// Waits until nothing uses the data of a member alone any more.
async fn close(alone: Arc<Engine>) {
    let state = Arc::downgrade(&alone.host.recovery.state);
    // It waits for its threads.
    let _ = tokio::task::spawn_blocking(move || drop(alone)).await;
    while state.strong_count() > 0 {
        // A request still reads from it.
        tokio::time::sleep(LOOK).await;
    }
}

/// At most half of the disk that is free.
fn room(dir: &Path, bytes_max: u64) -> u64 {
    let free = store::free_bytes(dir).unwrap_or(u64::MAX);
    bytes_max.min(free / 2).max(1)
}
