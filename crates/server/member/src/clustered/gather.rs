//! Calls about replicas: the status of each member, crash records, and checkpoints for a backup.

use super::Member;
use super::replica::GroupReplica;
use crate::calls::{Call, kind};
use crate::membership::CALL_TIMEOUT;
use futures::stream::{FuturesUnordered, StreamExt};
use serde::{Deserialize, Serialize};
use shard::crashes::Crash;
use shard::entry::group;
use status::ClusterStatus;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout, timeout_at};

const SAVE_TIMEOUT: Duration = Duration::from_secs(30);

/// How long to wait for a majority of a shard's replicas to report their crashes.
const CRASHES_QUORUM_TIMEOUT: Duration = Duration::from_millis(500);

/// How long to wait for the remaining replicas after that.
const CRASHES_GRACE_PERIOD: Duration = Duration::from_millis(20);

/// The member's own view of the cluster.
#[derive(Serialize, Deserialize)]
pub struct GetStatus;

/// The entries of a shard at which the member's processes have crashed.
#[derive(Serialize, Deserialize)]
pub struct GetCrashes(pub u32);

/// Checkpoints the shards that the member leads. The response has the last index in each checkpoint.
#[derive(Serialize, Deserialize)]
pub struct SaveShards;

/// For how long the member has had quorum, apart from elections. It needs cluster version 5.
#[derive(Serialize, Deserialize)]
pub struct GetQuorumTime;

impl Call for GetQuorumTime {
    type Response = Duration;
    const KIND: u32 = kind::QUORUM_TIME;
}

impl Call for GetStatus {
    type Response = Option<ClusterStatus>;
    const KIND: u32 = kind::STATUS;
}

impl Call for GetCrashes {
    type Response = Vec<Crash>;
    const KIND: u32 = kind::CRASHES;
}

impl Call for SaveShards {
    type Response = Vec<(u32, u64)>;
    const KIND: u32 = kind::SAVE_SHARDS;
}

pub(super) fn serve(member: &Arc<Member>) {
    let calls = &member.host.calls;
    calls.serve(member, |member, GetStatus| async move { Some(member.local_status()) });
    calls.serve(
        member,
        |member, GetCrashes(shard)| async move { member.host.recovery.crashes.of_shard(shard) },
    );

    calls.serve(member, |member, GetQuorumTime| async move {
        if *member.current.borrow() { member.current_since.lock().elapsed() } else { Duration::ZERO }
    });

    calls.serve(member, |member, SaveShards| async move {
        member.host.checkpoint(None).await;
        let led = member.host.led().into_iter();
        led.filter_map(|shard| Some((shard, member.replica(shard)?.saved.get().0))).collect()
    });
}

impl Member {
    /// Asks the leaders for checkpoints until the local ones cover everything logged so far. One request is not enough: a
    /// leader may be busy with another checkpoint, or transfer leadership.
    pub async fn save_all(&self) {
        let logged = |shard| self.host.recovery.log.last_index(group(shard)).unwrap_or_default();
        let mut wanted: BTreeMap<u32, u64> =
            self.replicas.read().keys().map(|shard| (*shard, logged(*shard))).collect();
        let deadline = Instant::now() + SAVE_TIMEOUT;
        while Instant::now() < deadline && self.no_quorum().is_none() {
            let (_, saved) = tokio::join!(
                timeout_at(deadline, self.host.checkpoint(None)),
                self.membership().call_all(&SaveShards)
            );

            for (shard, index) in saved.values().flatten() {
                wanted.entry(shard).and_modify(|wanted| *wanted = index.max(*wanted));
            }

            let arrived = async {
                for (replica, index) in
                    wanted.iter().filter_map(|(shard, index)| Some((self.replica(*shard)?, index)))
                {
                    let mut changed = replica.saved.changed.subscribe();
                    while replica.saved.get().0 < *index && changed.changed().await.is_ok() {}
                }
            };

            if timeout(CALL_TIMEOUT, arrived).await.is_ok() {
                return;
            }
        }

        tracing::warn!("a backup has an older state of some shards: their last checkpoint did not arrive");
    }

    /// Asks the other replicas at which entries they crashed, before this one runs them. A majority usually responds,
    /// because it has just elected this member.
    pub async fn collect_crashes(&self, replica: &GroupReplica) {
        let voters = replica.group.status().voters;
        let call = GetCrashes(replica.shard);
        let others = voters.iter().filter(|id| **id != self.me());
        let mut responses: FuturesUnordered<_> =
            others.map(|id| self.membership().call(*id, &call, CRASHES_QUORUM_TIMEOUT)).collect();
        let mut missing = voters.len() / 2;
        let mut crashes = Vec::new();
        let majority = Instant::now() + CRASHES_QUORUM_TIMEOUT;
        let mut limit = majority;

        while let Ok(Some(response)) = timeout_at(limit, responses.next()).await {
            if let Ok(response) = response {
                crashes.extend(response);
                missing = missing.saturating_sub(1);
            }
            if missing == 0 {
                limit = majority.min(Instant::now() + CRASHES_GRACE_PERIOD);
            }
        }

        self.host.recovery.crashes.set_reported(replica.shard, crashes);
    }
}
