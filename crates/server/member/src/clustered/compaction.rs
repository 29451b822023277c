//! Keeps the log short. Its segments are freed oldest first, so the last entries of one quiet group would otherwise keep all
//! later segments on disk.

use super::Member;
use crate::catalog_store::SAVE_INTERVAL;
use crate::membership::CALL_TIMEOUT;
use cluster::raft::Error;
use shard::entry::group;
use std::sync::Arc;

pub async fn run(member: Arc<Member>) {
    loop {
        limits::pulse(SAVE_INTERVAL).await;
        if let Err(error) = purge(&member).await {
            tracing::debug!(%error, "cannot compact the log; retrying");
        }
        if *member.current.borrow() {
            wake_idle_shards(&member);
        }
    }
}

async fn purge(member: &Member) -> Result<(), Error> {
    member.control.snapshot_saved().await?;
    for group in member.groups.all() {
        if let Some(index) = member.host.recovery.log.pinning_index(group.number()) {
            group.purge(index).await?;
        }
    }
    Ok(())
}

/// A checkpoint's own entries can be purged only after the next one. An empty write causes that, whichever member leads.
fn wake_idle_shards(member: &Member) {
    let recovery = &member.host.recovery;
    for sender in &member.senders {
        let number = group(sender.shard);
        let pinning_index = recovery.log.pinning_index(number);
        if pinning_index.is_some() && pinning_index == recovery.log.last_index(number) {
            let directory = member.host.router.directories()[sender.shard as usize].clone();
            let entry = model::Entry { clock: recovery.clock.now(), ..model::Entry::default() };
            let committed = sender.send(directory, entry, None, false);
            member.host.spawn(async move { drop(tokio::time::timeout(CALL_TIMEOUT, committed).await) });
        }
    }
}
