//! The checkpoint of a shard.

use super::runs::RunningTasks;
use super::{Migration, nodes};
use crate::Cause;
use crate::progress::Progress;
use crate::transcode::transcode;
use cluster::raft::local_position;
use model::{Name, Time};
use pipeline::Task;
use shard::definition::{Definition, Run};
use shard::saved::{CLOCK, POSITION, SavedShard, TAKEN, prefix};
use std::sync::Arc;
use store::Family;

/// Key of the index of the last entry that the checkpoint contains. [`POSITION`] replaces it.
const APPLIED: &[u8] = b"i";

/// Followed by a task's id and a zero.
const TASK: &[u8] = b"t";

/// Followed by a task's id, a zero, and the numbers of a node and a chunk.
const NODE_STATE: u8 = b'n';

/// The chunk that holds the time of the node's next tick instead of states.
const DUE_CHUNK: u32 = u32::MAX;

impl Migration<'_> {
    /// The index of the last entry in the checkpoint of a single server's shard; 0 without a checkpoint.
    pub(super) fn applied(&self, shard: u32) -> Result<u64, Cause> {
        Ok(self.number(shard, APPLIED)?.map_or(0, u64::from_be_bytes))
    }

    fn number(&self, shard: u32, key: &[u8]) -> Result<Option<[u8; 8]>, Cause> {
        Ok(SavedShard::new(&self.old.state, shard).value(key)?.and_then(|bytes| bytes.try_into().ok()))
    }

    /// Returns the tasks that run as of the checkpoint.
    pub(super) fn convert_checkpoint(&self, shard: u32) -> Result<RunningTasks, Cause> {
        let mut progress =
            Progress::begin(format!("the checkpoint of shard {shard} of {}", self.shards), None);
        let unreadable = |key: &[u8], why: String| {
            Cause::unreadable(format!("the value \"{}\" of shard {shard}", key.escape_ascii()), why)
        };
        // Tasks come first, because their scripts determine the types of the node states.
        let mut running = RunningTasks::new();
        self.convert_values(Family::Checkpoints, &[&*prefix(shard), TASK].concat(), |key, value| {
            let converted = transcode(value, |t| {
                t.copy::<Name>()?;
                let (id, run) = self.runs.convert(&t.take::<Vec<u8>>()?)?;
                t.put(run.encode())?;
                running.insert(id, run);
                t.copy_rest()
            });
            converted.map(Some).map_err(|why| unreadable(key, why.to_string()))
        })?;

        let clock = self.number(shard, CLOCK)?.map_or(0, Time::from_be_bytes);
        // The states of a task are adjacent, so one built task at a time is enough.
        let mut built: Option<(Name, Option<Arc<Task>>)> = None;
        self.convert_values(Family::Checkpoints, &prefix(shard), |key, value| {
            progress.advance();
            match key {
                APPLIED => Ok(None),
                _ if key.starts_with(TASK) => Ok(None),
                // It began with the version byte of peer messages.
                TAKEN => Ok(Some(value.get(1..).unwrap_or_default().to_vec())),
                [NODE_STATE, rest @ ..] => {
                    let (id, node, chunk) = split(rest).ok_or_else(|| unreadable(key, "bad key".into()))?;
                    let Some((id, run)) = running.get_key_value(id) else { return Ok(None) };
                    built.take_if(|(other, _)| other != id);
                    let (_, task) = built.get_or_insert_with(|| (id.clone(), self.build(id, run)));
                    let Some(task) = task else { return Ok(None) };
                    if chunk == DUE_CHUNK {
                        return Ok(Some(value.to_vec()));
                    }
                    nodes::chunk(task, node, value, clock).map(Some).map_err(|why| unreadable(key, why))
                }
                _ => Ok(Some(value.to_vec())),
            }
        })?;

        let applied = self.applied(shard)?;
        if !self.clustered && applied > 0 {
            let key = [&*prefix(shard), POSITION].concat();
            self.put(Family::Checkpoints, key, local_position(self.me, applied).encode())?;
        }
        Ok(running)
    }

    /// A task that this build rejects cannot run, and must not keep the others from being migrated.
    fn build(&self, id: &str, run: &Run) -> Option<Arc<Task>> {
        let built = Definition::decode(&run.definition)
            .and_then(|definition| definition.build(self.server, self.shards).map_err(|e| e.to_string()));
        let log = |error: &String| {
            tracing::error!(task = id, error, "a task does not compile; its state is not migrated");
        };
        built.inspect_err(log).ok()
    }
}

/// Splits the key of a node state into task id, node and chunk.
fn split(key: &[u8]) -> Option<(&str, usize, u32)> {
    let (key, chunk) = key.split_last_chunk()?;
    let (key, node) = key.split_last_chunk()?;
    let id = std::str::from_utf8(key.strip_suffix(&[0])?).ok()?;
    Some((id, u32::from_be_bytes(*node) as usize, u32::from_be_bytes(*chunk)))
}
