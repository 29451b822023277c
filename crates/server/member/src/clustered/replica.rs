//! One member's replica of a shard: the group's log and the checkpoint. The pipeline runs only while the member leads.

use super::checkpoint::{self, End, FULL};
use crate::error::needs_newer_build;
use crate::journal::{Journal, PendingProposal};
use crate::replica::Replica;
use bytes::Bytes;
use cluster::raft::{CommittedEntry, Content, Group, Machine, Position, Proposal, SnapshotSource};
use futures::FutureExt;
use futures::future::BoxFuture;
use limits::{Failure, permanent, transient};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use shard::changes::{Change, Changes};
use shard::entry::kind;
use shard::feed::Feed;
use shard::saved::{POSITION, SavedShard, prefix};
use shard::world::Checkpoint;
use std::io::{self, BufReader, BufWriter, Read, Write};
use std::ops::Deref;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use store::{Batch, Family, Log, State};
use tokio::sync::watch;

const RETRY_DELAY: Duration = Duration::from_millis(500);

/// How long a new leader waits for its log to be applied.
const APPLY_TIMEOUT: Duration = Duration::from_secs(3);

/// The response for points and checkpoints that were not applied.
const SKIPPED: Bytes = Bytes::from_static(b"skipped");

/// Longest key or value in a snapshot.
const VALUE_MAX: u32 = 1 << 30;

pub struct GroupReplica {
    pub replica: Arc<Replica>,
    pub group: Group,
    pub saved: Arc<LocalCheckpoint>,
    /// Set when the replica must restart as the only voter.
    pub forced: OnceLock<ForceVoter>,
    /// Held from the request for a full checkpoint until it is sent. One checkpoint serves all replicas.
    saving_full: tokio::sync::Mutex<()>,
}

/// Restarts the receiver's replica as the only voter, in `term`. The response is false if it has no replica.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct ForceVoter {
    pub shard: u32,
    pub term: u64,
    /// For a shard without any replica: the index after which its new log starts. Events and loopback points of lower
    /// indexes would count as duplicates.
    pub empty_after: Option<u64>,
}

/// The local checkpoint.
pub struct LocalCheckpoint {
    at: Mutex<CheckpointState>,
    /// Incremented for each saved checkpoint.
    pub changed: watch::Sender<u64>,
}

#[derive(Default)]
struct CheckpointState {
    position: Position,
    /// The last applied entry that is not part of a checkpoint.
    last_change: u64,
    outdated_since: Option<Instant>,
    /// The group has a later checkpoint that this member could not apply.
    missed: bool,
}

impl LocalCheckpoint {
    /// Loads a shard's checkpoint position from the store.
    pub fn of(state: &State, shard: u32) -> Result<LocalCheckpoint, cluster::raft::Error> {
        let position = SavedShard::new(state, shard).position()?.unwrap_or_default();
        let at = Mutex::new(CheckpointState { position, ..CheckpointState::default() });
        Ok(LocalCheckpoint { at, changed: watch::Sender::new(0) })
    }

    fn position(&self) -> Position {
        self.at.lock().position.clone()
    }

    fn set(&self, position: Position) {
        let mut saved = self.at.lock();
        saved.outdated_since = (saved.last_change > position.id.index).then(Instant::now);
        saved.position = position;
        saved.missed = false;
        drop(saved);
        self.changed.send_modify(|changed| *changed += 1);
    }

    fn note_change(&self, index: u64) {
        let mut saved = self.at.lock();
        saved.last_change = index;
        saved.outdated_since.get_or_insert_with(Instant::now);
    }

    /// The last index covered, and for how long there have been later changes. The checkpoint of an idle shard does not age.
    pub fn get(&self) -> (u64, Duration) {
        let saved = self.at.lock();
        (saved.position.id.index, saved.outdated_since.map_or(Duration::ZERO, |since| since.elapsed()))
    }

    /// Whether this member missed a checkpoint, and so cannot apply those based on it.
    pub fn has_missed_one(&self) -> bool {
        self.at.lock().missed
    }
}

/// A [`Journal`] backed by a Raft group.
pub struct GroupJournal(pub Group);

impl Journal for GroupJournal {
    fn begin(&self) -> BoxFuture<'_, Result<u64, Failure>> {
        async {
            // Confirms leadership with a quorum.
            self.0.read_index().await.map_err(Failure::transient)?;

            // Any entry in the log may still commit, including unacknowledged writes that senders will retry. New entries
            // must build on all of them.
            let last = self.0.last_entry().await.map_err(Failure::transient)?;
            let last = last.ok_or_else(|| transient!("the log of the group is empty"))?;
            if !self.0.wait_applied(last.index, APPLY_TIMEOUT).await {
                return Err(transient!("the group did not apply in time what is in its log"));
            }
            Ok(last.term)
        }
        .boxed()
    }

    fn propose(&self, term: u64, proposal: Proposal) -> PendingProposal {
        self.0.propose_in(term, proposal).boxed()
    }

    fn is_available(&self) -> bool {
        let status = self.0.status();
        status.confirmed_leader().is_some() && status.stalled.is_none()
    }

    /// Replicates the checkpoint to all members of the group.
    fn save(&self, checkpoint: &mut Checkpoint) -> BoxFuture<'_, Result<bool, Failure>> {
        let changes = std::mem::take(&mut checkpoint.changes);
        let base = checkpoint.base;
        let index = checkpoint.index;
        async move { checkpoint::send(&self.0, (base, index), changes).await }.boxed()
    }
}

/// The group's state machine: keeps the checkpoint, and feeds the pipeline while this member leads.
pub struct ShardMachine {
    pub feed: Arc<Feed>,
    pub saved: Arc<LocalCheckpoint>,
    pub log: Arc<Log>,
    pub state: Arc<State>,
}

impl ShardMachine {
    /// Reads a checkpoint's changes. `None` if it is already saved.
    fn read_checkpoint(&self, end: &End, at: u64) -> Result<Option<Batch>, Failure> {
        let saved = self.saved.get().0;
        if end.index <= saved {
            return Ok(None);
        }

        if end.base != saved && end.base != FULL {
            return Err(permanent!(
                "it follows the checkpoint at {}, this member has the one at {saved}",
                end.base
            ));
        }

        checkpoint::read(&self.log, self.feed.shard, end, at).map(Some)
    }

    /// Saves a checkpoint. Returns false if it is already saved. Retries even on a full disk, because the next checkpoint
    /// builds on this one.
    async fn save_checkpoint(&self, end: &End, at: u64) -> Result<bool, Failure> {
        let shard = self.feed.shard;
        let Some(batch) = tokio::task::block_in_place(|| self.read_checkpoint(end, at))? else {
            return Ok(false);
        };

        while let Err(error) = tokio::task::block_in_place(|| self.state.write(&batch, true)) {
            tracing::error!(shard, %error, "cannot write a checkpoint; the shard waits on this member until it can be written");
            tokio::time::sleep(RETRY_DELAY).await;
        }

        let position = SavedShard::new(&self.state, shard).position().map_err(Failure::transient)?;
        self.saved.set(position.unwrap_or_default());
        Ok(true)
    }

    async fn checkpoint(&self, entry: &CommittedEntry, proposal: &Proposal) -> bool {
        let accepted = match crate::wire::decode::<End>(&proposal.bytes) {
            Ok(end) => self.save_checkpoint(&end, entry.id.index).await,
            Err(why) => Err(why),
        };

        accepted.unwrap_or_else(|why| {
            let shard = self.feed.shard;
            tracing::error!(
                shard,
                index = entry.id.index,
                %why,
                "cannot accept a checkpoint; the log is kept, and the leader is asked for a full one"
            );
            self.saved.at.lock().missed = true;
            false
        })
    }
}

impl Machine for ShardMachine {
    fn position(&self) -> Option<Position> {
        Some(self.saved.position()).filter(|position| position.id.index > 0)
    }

    fn apply(&mut self, entries: Vec<CommittedEntry>) -> BoxFuture<'_, io::Result<Vec<Bytes>>> {
        async move {
            let mut responses = Vec::with_capacity(entries.len());
            for entry in entries {
                let accepted = match &entry.content {
                    Content::Proposal(proposal) if proposal.kind == kind::CHECKPOINT => {
                        self.checkpoint(&entry, proposal).await
                    }
                    Content::Proposal(proposal) if !kind::is_known(proposal.kind) => {
                        let error = format!("it has the unknown kind {}", proposal.kind);
                        return Err(io::Error::other(needs_newer_build(entry.id.index, error)));
                    }
                    Content::Proposal(proposal) if proposal.kind == kind::CHECKPOINT_PART => true,
                    _ => {
                        self.saved.note_change(entry.id.index);
                        true
                    }
                };
                let is_passed = self.feed.pass(entry);
                responses.push(if is_passed && accepted { Bytes::new() } else { SKIPPED });
            }
            Ok(responses)
        }
        .boxed()
    }

    fn saved(&self) -> Option<(Position, Arc<dyn SnapshotSource>)> {
        let position = self.position()?;
        Some((position, Arc::new(CheckpointSource { shard: self.feed.shard, state: self.state.clone() })))
    }

    fn install(&mut self, position: Position, snapshot: std::fs::File) -> BoxFuture<'_, io::Result<()>> {
        async move {
            let shard = self.feed.shard;
            tokio::task::block_in_place(|| -> io::Result<()> {
                let mut changes = Changes(vec![Change::DeletePrefix(Vec::new())]);
                read_pairs(BufReader::new(snapshot), |key, value| changes.0.push(Change::Put(key, value)))?;
                self.state.write(&changes.into_batch(shard), true).map_err(io::Error::other)
            })?;
            self.feed.reset(position.id.index);
            self.saved.set(position);
            Ok(())
        }
        .boxed()
    }
}

/// A shard's checkpoint as a snapshot: pairs of keys and values.
struct CheckpointSource {
    shard: u32,
    state: Arc<State>,
}

impl SnapshotSource for CheckpointSource {
    fn write(&self, out: &mut dyn Write) -> io::Result<Position> {
        let prefix = prefix(self.shard);
        let mut out = BufWriter::new(out);
        let mut written = Ok(());
        let mut position = Position::default();

        self.state
            .scan(Family::Checkpoints, &prefix, |key, value| {
                let key = &key[prefix.len()..];
                if key == POSITION {
                    position = Position::decode(value).unwrap_or_default();
                }
                if written.is_ok() {
                    written = write_pair(&mut out, key, value);
                }
            })
            .map_err(io::Error::other)?;

        written?;
        out.flush()?;
        Ok(position)
    }
}

/// Writes a key and a value, each with a length prefix.
pub fn write_pair(out: &mut impl Write, key: &[u8], value: &[u8]) -> io::Result<()> {
    for bytes in [key, value] {
        let length = u32::try_from(bytes.len()).map_err(io::Error::other)?;
        out.write_all(&length.to_le_bytes())?;
        out.write_all(bytes)?;
    }
    Ok(())
}

/// Reads pairs written by [`write_pair`] until EOF.
pub fn read_pairs(mut from: impl Read, mut visit: impl FnMut(Vec<u8>, Vec<u8>)) -> io::Result<()> {
    fn next(from: &mut impl Read) -> io::Result<Option<Vec<u8>>> {
        let mut length = [0; 4];
        match from.read_exact(&mut length) {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
            other => other?,
        }

        let length = u32::from_le_bytes(length);
        if length > VALUE_MAX {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "a value of a snapshot is too long"));
        }

        let mut bytes = Vec::new();
        from.by_ref().take(length.into()).read_to_end(&mut bytes)?;
        if bytes.len() != length as usize {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        Ok(Some(bytes))
    }

    while let Some(key) = next(&mut from)? {
        let value = next(&mut from)?.ok_or(io::ErrorKind::UnexpectedEof)?;
        visit(key, value);
    }
    Ok(())
}

impl Deref for GroupReplica {
    type Target = Replica;

    fn deref(&self) -> &Replica {
        &self.replica
    }
}

impl GroupReplica {
    pub fn new(replica: Arc<Replica>, group: Group, saved: Arc<LocalCheckpoint>) -> GroupReplica {
        GroupReplica {
            replica,
            group,
            saved,
            forced: OnceLock::new(),
            saving_full: tokio::sync::Mutex::default(),
        }
    }

    /// Replicates the full local checkpoint for replicas that missed one. Does nothing if one is already pending.
    pub async fn save_full(&self, state: &State) -> Result<(), Failure> {
        let Ok(_guard) = self.saving_full.try_lock() else { return Ok(()) };
        let _saving = self.hold_checkpoints().await;
        let (index, changes) = tokio::task::block_in_place(|| checkpoint::read_full(state, self.shard))?;
        checkpoint::send(&self.group, (FULL, index), changes).await.map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pairs_round_trip_and_truncation_is_an_error() {
        let mut bytes = Vec::new();
        write_pair(&mut bytes, b"key", b"").unwrap();
        write_pair(&mut bytes, b"", &[7; 70_000]).unwrap();
        let mut pairs = Vec::new();
        read_pairs(bytes.as_slice(), |key, value| pairs.push((key, value))).unwrap();
        assert_eq!(pairs, [(b"key".to_vec(), Vec::new()), (Vec::new(), vec![7; 70_000])]);
        assert!(read_pairs(&bytes[..bytes.len() - 1], |_, _| {}).is_err());
    }
}
