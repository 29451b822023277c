//! Sets damaged checkpoints aside, and fetches the replicas again. The checkpoints of all shards share their files, so all
//! replicas of this member are reset together, and only if the other members keep every shard without them.

use super::Member;
use super::shards::stop;
use crate::shard_count;
use cluster::raft;
use limits::{Failure, permanent, transient};
use shard::entry::group;
use status::ShardView;
use store::Family;
use tokio::task::spawn_blocking;

/// In the data directory.
const SET_ASIDE: &str = "set-aside/damaged-state";

impl Member {
    /// A follower would otherwise read its checkpoints only when it is needed as the leader.
    pub(super) fn verify_checkpoints(&self) {
        let state = self.host.recovery.state.clone();
        // The state remembers the result.
        spawn_blocking(move || drop(state.verify(Family::Checkpoints)));
    }

    /// Fails unless every group keeps its quorum without this member.
    async fn check_spare(&self) -> Result<(), Failure> {
        if let Some(why) = self.no_quorum() {
            return Err(Failure::transient(why));
        }

        let status = self.status().await;
        let reasons = self.quorums_lost_without(self.me(), &status);
        if !reasons.is_empty() {
            return Err(transient!("without them, {}", reasons.join("; ")));
        }

        // Until the catalog has the new voters, a group may also need a majority of the old ones.
        let is_changing = |view: &ShardView| {
            let voters = self.catalog().place(view.shard).map_or_default(|place| place.voters.clone());
            voters.len() != view.group.voters.len()
                || voters.iter().any(|id| !view.group.voters.contains(&self.uuid_of(*id)))
        };

        if status.shards.iter().any(is_changing) {
            return Err(transient!("the voters of a shard are changing"));
        }
        Ok(())
    }

    /// Only [`super::shards::reconcile_replicas`] may call this, because it stops replicas.
    pub(super) async fn repair(&self) -> Result<(), Failure> {
        let Some(damage) = self.host.recovery.state.damage() else { return Ok(()) };
        self.check_spare().await?;
        let recovery = self.host.recovery.clone();
        let shards = self.host.options.shards;
        let state = recovery.state.clone();
        let verified =
            spawn_blocking(move || state.verify(Family::Control).and_then(|()| state.verify(Family::Raft)));
        verified
            .await
            .map_err(Failure::permanent)?
            .map_err(|error| permanent!("more than checkpoints is affected: {error}"))?;

        // The verification can take long.
        self.check_spare().await?;
        let aside = self.host.options.data_dir.join(SET_ASIDE);
        tracing::warn!(damage, copy = %aside.display(), "a checkpoint file is damaged: fetching this member's replicas again");
        for replica in (0..shards).filter_map(|shard| self.replica(shard)) {
            stop(self, &replica).await;
        }
        let reset = spawn_blocking(move || -> Result<(), raft::Error> {
            (0..shards).try_for_each(|shard| raft::forget(&recovery.log, &recovery.state, group(shard)))?;
            recovery.state.discard(Family::Checkpoints, &aside)?;
            Ok(shard_count::save(&recovery.state, shards)?)
        });
        reset.await.map_err(Failure::permanent)?.map_err(Failure::transient)
    }
}
