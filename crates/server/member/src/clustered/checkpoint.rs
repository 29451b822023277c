//! Replicates a shard's checkpoints through its Raft log: the changes in parts, then an end entry. A replica saves the
//! checkpoint when it applies the end entry (`docs/internals/storage.md`).

use cluster::raft::{Content, Group, Proposal, read_committed};
use limits::{Failure, permanent, transient};
use serde::{Deserialize, Serialize};
use shard::changes::{Change, Changes};
use shard::entry::{group, kind};
use shard::saved::{SavedShard, prefix};
use store::{Batch, Family, Log, State};

/// Checkpoint bytes per log entry; more would delay the points behind it. Longer values, such as the windows of many groups,
/// are split.
const PART_BYTES: usize = 512 * 1024;

/// The base of a full checkpoint.
pub const FULL: u64 = u64::MAX;

#[derive(Serialize, Deserialize)]
pub(super) struct Part {
    /// Identifies the checkpoint.
    nonce: u64,
    changes: Changes,
}

/// The entry that completes a checkpoint.
#[derive(Debug, Serialize, Deserialize)]
pub struct End {
    nonce: u64,
    /// Index of the first part.
    first: u64,
    parts: u32,
    /// Last index of the base checkpoint, or [`FULL`] if there is none.
    pub base: u64,
    /// Last index that the checkpoint covers.
    pub index: u64,
}

/// Replicates the changes from `base` to `index`. Returns whether the group accepted the checkpoint.
pub async fn send(group: &Group, (base, index): (u64, u64), changes: Changes) -> Result<bool, Failure> {
    let propose =
        async |kind, bytes| group.propose(Proposal { kind, bytes }).await.map_err(Failure::transient);
    let nonce = uuid::Uuid::new_v4().as_u64_pair().0;
    let mut first = None;
    let mut parts = 0;
    let mut bytes = 0;
    let mut batch = Changes::default();
    let mut remaining = changes.0.into_iter().flat_map(|change| change.cut(PART_BYTES)).peekable();

    while let Some(change) = remaining.next() {
        bytes += change.bytes();
        batch.0.push(change);
        if bytes >= PART_BYTES || remaining.peek().is_none() {
            let part = Part { nonce, changes: std::mem::take(&mut batch) };
            let (id, _) = propose(kind::CHECKPOINT_PART, crate::wire::encode(&part)).await?;
            first.get_or_insert(id.index);
            parts += 1;
            bytes = 0;
        }
    }

    let end = End { nonce, first: first.unwrap_or_default(), parts, base, index };
    let (_, response) = propose(kind::CHECKPOINT, crate::wire::encode(&end)).await?;
    Ok(response.is_empty())
}

/// Reads the changes of the checkpoint whose end entry has index `at`.
pub fn read(log: &Log, shard: u32, end: &End, at: u64) -> Result<Batch, Failure> {
    let mut changes = Changes::default();
    let mut parts = 0;
    for record in log.read(group(shard), end.first..at) {
        let entry = read_committed(record.map_err(Failure::transient)?).map_err(Failure::permanent)?;
        let Content::Proposal(proposal) = entry.content else { continue };
        if proposal.kind != kind::CHECKPOINT_PART {
            continue;
        }

        let part: Part = crate::wire::decode(&proposal.bytes)?;
        if part.nonce == end.nonce {
            changes.0.extend(part.changes.0);
            parts += 1;
        }
    }

    if parts != end.parts {
        return Err(permanent!("it has {parts} parts of {}", end.parts));
    }
    Ok(changes.into_batch(shard))
}

/// Returns the last index and the full contents of a shard's checkpoint.
pub fn read_full(state: &State, shard: u32) -> Result<(u64, Changes), Failure> {
    let prefix = prefix(shard);
    let position = SavedShard::new(state, shard).position().map_err(Failure::transient)?;
    let position = position.ok_or_else(|| transient!("the shard has no checkpoint yet"))?;
    let mut changes = Changes(vec![Change::DeletePrefix(Vec::new())]);
    let scanned = state.scan(Family::Checkpoints, &prefix, |key, value| {
        changes.0.push(Change::Put(key[prefix.len()..].to_vec(), value.to_vec()));
    });
    scanned.map_err(Failure::transient)?;
    Ok((position.id.index, changes))
}
