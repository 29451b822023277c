//! Keeps the log short. Its segments are freed oldest first, so the last entries of one quiet group would otherwise keep all
//! later segments on disk.

use super::Member;
use crate::catalog_store::SAVE_INTERVAL;
use crate::membership::CALL_TIMEOUT;
use cluster::raft::{Content, Error, read_committed};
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
    if let Some(index) = outdated_start(member) {
        member.control.purge(index).await?;
    }
    for group in member.groups.all() {
        if let Some(index) = member.host.recovery.log.pinning_index(group.number()) {
            group.purge(index).await?;
        }
    }
    Ok(())
}

/// The index of the control log's first command, if that has an outdated version. A new member cannot follow such a log from its
/// start. Without that entry, it gets a snapshot instead.
fn outdated_start(member: &Member) -> Option<u64> {
    let log = &member.host.recovery.log;
    if log.bounds(0).purged.is_some() || member.catalog().is_outdated() {
        return None;
    }

    let mut entries = log.read(0, 0..u64::MAX).map_while(|record| read_committed(record.ok()?).ok());
    let (index, first) = entries.find_map(|entry| match entry.content {
        Content::Proposal(proposal) => Some((entry.id.index, proposal.bytes)),
        _ => None,
    })?;
    convert::decode_command(&first).is_ok_and(|first| convert::begins_outdated(&first)).then_some(index)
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
