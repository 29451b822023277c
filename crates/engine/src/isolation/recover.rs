//! Makes what a member has alone the beginning of a new cluster, for a majority that will never return. The next start of the
//! member carries it out (`store::DataDir::open`).

use crate::engine::Engine;
use catalog::Command;
use member::membership::WriteTarget;
use shard::clock::wall;
use status::ClusterError;
use std::sync::Arc;
use std::time::Duration;

/// Longest time until the member goes on alone.
const OPEN_MAX: Duration = Duration::from_secs(30);

/// Longest time for the member alone to finish what it has begun.
const STOP_MAX: Duration = Duration::from_secs(30);

impl Engine {
    /// Goes on for good with what this member alone knows. Refused while any other member can be reached. On return the
    /// server must be started again.
    pub async fn recover(&self) -> Result<(), ClusterError> {
        if self.membership.lost().is_none() {
            return Err(ClusterError::Invalid(
                "this member belongs to a cluster with quorum, or to none".into(),
            ));
        }
        let others = self.membership.reachable();
        if !others.is_empty() {
            return Err(ClusterError::Invalid(format!(
                "{} can be reached and may know more than this member: restart enough members for a quorum, or stop these permanently first",
                others.join(", ")
            )));
        }
        self.force_standalone.send_replace(true);
        let alone = tokio::time::timeout(OPEN_MAX, self.wait_isolated()).await.map_err(|_| {
            self.force_standalone.send_replace(false);
            ClusterError::Unavailable(
                "this member cannot continue without quorum: its log says why. A witness must first be given another role"
                    .into(),
            )
        })?;
        self.membership.set_write_target(WriteTarget::Paused);
        if let Err(why) = self.replace_with(&alone).await {
            self.membership.set_write_target(WriteTarget::Isolated(alone.host.clone()));
            self.force_standalone.send_replace(false);
            return Err(ClusterError::Unavailable(why));
        }
        alone.stop(STOP_MAX).await;
        tracing::warn!(
            "this member is bootstrapping a new cluster from its own state; the old data moves to the directory named replaced"
        );
        self.restart.send_replace(true);
        Ok(())
    }

    /// Has the next start begin a new cluster with what this member has alone.
    async fn replace_with(&self, alone: &Engine) -> Result<(), String> {
        let (member, cluster) = (self.host.replicated.me, uuid::Uuid::new_v4().to_string());
        alone.membership.propose_until_applied(Command::Recover { member, cluster, now: wall() }).await?;
        self.data_dir.replace_at_next_open().map_err(|error| error.to_string())
    }

    async fn wait_isolated(&self) -> Arc<Engine> {
        let mut alone = self.alone.subscribe();
        // It is never dropped before the engine.
        let found = alone.wait_for(Option::is_some).await.ok().and_then(|alone| alone.clone());
        found.unwrap_or_else(|| unreachable!("the value was there"))
    }

    /// Resolves when the server must be started again, with the same data directory.
    pub async fn restart(&self) {
        // It is never dropped before the engine.
        let _ = self.restart.subscribe().wait_for(|restart| *restart).await;
    }
}
