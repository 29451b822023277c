//! Bootstraps a new cluster from an isolated member's state when quorum is permanently lost. The member's next start
//! completes the recovery (`store::DataDir::open`).

use crate::{Engine, Isolator};
use catalog::Command;
use limits::Failure;
use member::membership::WriteTarget;
use shard::clock::wall;
use status::ClusterError;
use std::time::Duration;

/// Timeout for the member to enter isolation.
const ISOLATION_TIMEOUT: Duration = Duration::from_secs(30);

/// Timeout for the isolated engine to shut down.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);

impl<E: Engine> Isolator<E> {
    /// Continues permanently from this member's own state. Fails while any other member is reachable. On success the server
    /// must restart.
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
        let isolated = tokio::time::timeout(ISOLATION_TIMEOUT, self.wait_isolated()).await.map_err(|_| {
            self.force_standalone.send_replace(false);
            ClusterError::Unavailable(
                "this member cannot continue without quorum: its log says why. A witness must first be given another role"
                    .into(),
            )
        })?;

        self.membership.set_write_target(WriteTarget::Paused);
        if let Err(why) = self.replace_with(isolated.isolator()).await {
            self.membership.set_write_target(WriteTarget::Isolated(isolated.isolator().host.clone()));
            self.force_standalone.send_replace(false);
            return Err(ClusterError::Unavailable(why.into()));
        }

        isolated.stop(STOP_TIMEOUT).await;
        tracing::warn!(
            "this member is bootstrapping a new cluster from its own state; the old data moves to the directory named replaced"
        );
        self.host.restart.send_replace(true);
        Ok(())
    }

    /// Makes the next start bootstrap a new cluster from the isolated engine's state.
    async fn replace_with(&self, isolated: &Self) -> Result<(), Failure> {
        let member = self.host.replicated.me;
        let cluster = uuid::Uuid::new_v4().to_string();
        isolated.membership.propose_until_applied(Command::Recover { member, cluster, now: wall() }).await?;
        self.data_dir.replace_at_next_open().map_err(Failure::transient)
    }
}
