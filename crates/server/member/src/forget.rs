//! Logs in every shard that groups are to be forgotten.

use crate::calls::Call;
use crate::host::Host;
use crate::membership::Membership;
use cluster::carrier::kind;
use limits::{Backoff, Failure, transient};
use pipeline::shard::GroupSelector;
use serde::{Deserialize, Serialize};
use shard::entry::TaskEntry;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Longer than a failover.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The response has those of the shards that the member leads, and that have logged the entry.
#[derive(Serialize, Deserialize)]
pub(crate) struct ForgetGroups {
    selector: GroupSelector,
    shards: BTreeSet<u32>,
}

impl Call for ForgetGroups {
    type Response = Vec<u32>;
    const KIND: u32 = kind::FORGET;
}

pub(crate) fn serve(host: &Arc<Host>) {
    host.calls.serve(host, |host, call: ForgetGroups| async move { call.log(&host).await });
}

impl ForgetGroups {
    async fn log(&self, host: &Host) -> Vec<u32> {
        let entry = TaskEntry::Forget(self.selector.clone());
        let mut logged = Vec::new();
        for replica in host.replicas().iter().filter(|replica| self.shards.contains(&replica.shard)) {
            if let Ok(Ok(())) = tokio::time::timeout(TIMEOUT, replica.log_task(&entry)).await {
                logged.push(replica.shard);
            }
        }
        logged
    }
}

/// After a failure, some shards may have forgotten their groups.
pub async fn forget(
    host: &Host,
    membership: &dyn Membership,
    selector: GroupSelector,
) -> Result<(), Failure> {
    let mut call = ForgetGroups { selector, shards: (0..host.options.shards).collect() };
    let deadline = Instant::now() + TIMEOUT;
    let mut backoff = Backoff::millis(50, 1000);
    loop {
        let (own, others) = tokio::join!(call.log(host), membership.call_all(&call));
        for shard in own.into_iter().chain(others.values().flatten()) {
            call.shards.remove(&shard);
        }
        let Some(shard) = call.shards.first() else { return Ok(()) };
        if Instant::now() >= deadline {
            return Err(transient!("shard {shard} has no leader, so it cannot forget groups: try again"));
        }
        tokio::time::sleep(backoff.fail()).await;
    }
}
