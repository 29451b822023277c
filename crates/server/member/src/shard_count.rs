//! The number of shards, which is stored in the data directory. All members of a cluster have the same.

use crate::error::Error;
use crate::options;
use cluster::MemberId;
use cluster::raft::local_position;
use shard::reshard::reshard;
use shard::tasks::Tasks;
use store::{Batch, Family, State};

/// This key is in the checkpoint family, where it matches no shard's prefix.
pub const KEY: &[u8] = b"shards";

/// Present while the checkpoints are those of another number of shards: that number, and the index at which the new logs begin.
const RESHARD: &[u8] = b"shards-before";

/// The stored number, or else that of a new data directory. `wanted` is 0 unless it is configured.
pub(crate) fn open(
    state: &State,
    wanted: u32,
    cluster: Option<&options::ClusterOptions>,
) -> Result<u32, Error> {
    if let Some(found) = stored(state)? {
        let is_valid = found > 0 && (wanted == 0 || found == wanted);
        return if is_valid { Ok(found) } else { Err(Error::Shards { found, wanted }) };
    }

    let shards = match (wanted, cluster) {
        (0, Some(cluster)) => of_new_cluster(cluster.bootstrap_expect),
        (0, None) => (2 * options::cores()).clamp(4, 16) as u32,
        (wanted, _) => wanted,
    };
    save(state, shards)?;
    Ok(shards)
}

/// Every shard that a write touches costs a Raft entry, so there is one for each member. Hardware does not count: the members
/// that bootstrap a cluster need not restart if they agree.
fn of_new_cluster(expected_members: usize) -> u32 {
    match expected_members {
        // The size is unknown. This divides evenly among two or three members, and suffices for five.
        0 | 1 => 6,
        members => members.clamp(3, 1024) as u32,
    }
}

pub fn stored(state: &State) -> store::Result<Option<u32>> {
    Ok(state.get(Family::Checkpoints, KEY)?.map(|bytes| bytes.try_into().map_or(0, u32::from_be_bytes)))
}

/// Changes the number of a restored backup, whose logs must continue after `index`. The state is moved at the next start,
/// because building the tasks needs the server's configuration.
pub fn change(state: &State, (from, to): (u32, u32), index: u64) -> store::Result<()> {
    let mut batch = Batch::new();
    batch.put(Family::Checkpoints, KEY, to.to_be_bytes());
    batch.put(Family::Checkpoints, RESHARD, [&from.to_be_bytes()[..], &index.to_be_bytes()].concat());
    state.write(&batch, true)
}

/// Completes a [`change`] to `to` shards, if there is one, in one atomic write.
pub(crate) fn finish_change(
    state: &State,
    me: MemberId,
    to: u32,
    tasks: (&Tasks, pipeline::Lifetimes),
    encoding: catalog::Encoding,
) -> Result<(), Error> {
    let Some(bytes) = state.get(Family::Checkpoints, RESHARD)? else { return Ok(()) };
    let from = bytes.first_chunk().map_or(0, |from| u32::from_be_bytes(*from));
    let index = bytes.last_chunk().map_or(0, |index| u64::from_be_bytes(*index));
    let failed = |why| Error::Shard(format!("cannot change from {from} to {to} shards: {why}"));
    let mut batch =
        reshard(state, tasks, (from, to), &local_position(me, index), encoding).map_err(failed)?;
    batch.delete(Family::Checkpoints, RESHARD);
    state.write(&batch, true)?;
    tracing::info!(from, to, "moved the restored state to another number of shards");
    Ok(())
}

pub(crate) fn save(state: &State, shards: u32) -> store::Result<()> {
    let mut batch = Batch::new();
    batch.put(Family::Checkpoints, KEY, shards.to_be_bytes());
    state.write(&batch, true)
}

/// Why a member with `own` shards cannot join. Version 5 reads the number from these words.
pub(crate) fn refusal(cluster: u32, own: u32) -> String {
    format!(
        "the cluster has {cluster} shards, this member's data directory {own}: remove [cluster] shards from its configuration"
    )
}
