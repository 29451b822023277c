//! A shard's checkpoints on their way through its group: the changes as entries of the log, in parts,
//! then an entry that ends the checkpoint. Whoever applies that one takes the checkpoint
//! (`docs/internals/storage.md`).

use cluster::raft::{Content, Group, Proposal, read_committed};
use serde::{Deserialize, Serialize};
use shard::changes::{Change, Changes};
use shard::entry::{group, kind};
use shard::saved::{SavedShard, prefix};
use store::{Batch, Family, Log, State};

/// Bytes of a checkpoint in one entry of the log: more would hold up the points behind it. Longer values are
/// cut, since no entry takes the windows of many groups.
const PART_BYTES: usize = 512 * 1024;

/// The base of a checkpoint that holds everything.
pub const WHOLE: u64 = u64::MAX;

/// One part of a checkpoint.
#[derive(Serialize, Deserialize)]
pub(super) struct Part {
    /// The checkpoint that it belongs to.
    nonce: u64,
    changes: Changes,
}

/// The end of a checkpoint.
#[derive(Debug, Serialize, Deserialize)]
pub struct End {
    nonce: u64,
    /// Index of the first part.
    first: u64,
    parts: u32,
    /// The last entry of the checkpoint that it builds on; [`WHOLE`] when it builds on none.
    pub base: u64,
    /// The last entry that it contains.
    pub index: u64,
}

/// Sends a checkpoint that leads from `base` to `index` through the group. True: the group has taken
/// it.
pub async fn send(group: &Group, (base, index): (u64, u64), changes: Changes) -> Result<bool, String> {
    let propose =
        async |kind, bytes| group.propose(Proposal { kind, bytes }).await.map_err(|error| error.to_string());
    let nonce = uuid::Uuid::new_v4().as_u64_pair().0;
    let (mut first, mut parts, mut bytes) = (None, 0, 0);
    let mut together = Changes::default();
    let mut left = changes.0.into_iter().flat_map(|change| change.cut(PART_BYTES)).peekable();
    while let Some(change) = left.next() {
        bytes += change.bytes();
        together.0.push(change);
        if bytes >= PART_BYTES || left.peek().is_none() {
            let part = Part { nonce, changes: std::mem::take(&mut together) };
            let (id, _) = propose(kind::CHECKPOINT_PART, crate::wire::encode(&part)).await?;
            first.get_or_insert(id.index);
            parts += 1;
            bytes = 0;
        }
    }
    let end = End { nonce, first: first.unwrap_or_default(), parts, base, index };
    let (_, answer) = propose(kind::CHECKPOINT, crate::wire::encode(&end)).await?;
    Ok(answer.is_empty())
}

/// Reads the changes of a checkpoint whose end stands in the log at `at`.
pub fn read(log: &Log, shard: u32, end: &End, at: u64) -> Result<Batch, String> {
    let (mut changes, mut parts) = (Changes::default(), 0);
    for record in log.read(group(shard), end.first..at) {
        let entry =
            read_committed(record.map_err(|error| error.to_string())?).map_err(|error| error.to_string())?;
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
        return Err(format!("it has {parts} parts of {}", end.parts));
    }
    Ok(changes.into_batch(shard))
}

/// Everything that the checkpoint of a shard holds, and its last entry.
pub fn whole(state: &State, shard: u32) -> Result<(u64, Changes), String> {
    let prefix = prefix(shard);
    let position = SavedShard::new(state, shard).position().map_err(|error| error.to_string())?;
    let position = position.ok_or("the shard has no checkpoint yet")?;
    let mut changes = Changes(vec![Change::DeletePrefix(Vec::new())]);
    let scanned = state.scan(Family::Checkpoints, &prefix, |key, value| {
        changes.0.push(Change::Put(key[prefix.len()..].to_vec(), value.to_vec()));
    });
    scanned.map_err(|error| error.to_string())?;
    Ok((position.id.index, changes))
}
