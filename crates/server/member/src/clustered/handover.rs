//! Prepares a planned change of a shard's leader.

use super::Member;
use super::replica::GroupReplica;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Longest delay of the change. Writes continue meanwhile.
const CHECKPOINT_TIMEOUT: Duration = Duration::from_secs(1);

const POLL_INTERVAL: Duration = Duration::from_millis(10);

impl Member {
    /// Checkpoints the shard after the requests of its `httpPost` nodes, so that the next leader does not repeat them.
    pub(super) async fn checkpoint_posts(&self, replica: &GroupReplica) {
        let effects = &self.host.effects;
        let shard = replica.shard;
        let last_post = effects.last_post_index(shard);
        let is_needed = || replica.intake.is_open() && replica.saved.get().0 < last_post;

        let saved = async {
            while is_needed() {
                sleep(POLL_INTERVAL).await;
                // The next leader must replay a backlog, because this member may stop before it has sent it.
                if !effects.has_queued_posts(shard) {
                    self.host.checkpoint(Some(shard)).await;
                }
            }
        };
        let _ = timeout(CHECKPOINT_TIMEOUT, saved).await;
    }
}
