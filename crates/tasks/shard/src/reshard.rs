//! Rewrites the checkpoints of all shards for another number of shards. No log may have entries after its checkpoint.

use crate::changes::Changes;
use crate::pending_calls::PendingCalls;
use crate::saved::{CLOCK, LOOPBACK, POSITION, SavedShard, TAKEN, TIME, prefix};
use crate::taken::{LastWrites, loopback_number, loopback_sender};
use crate::tasks::Tasks;
use crate::timekeeper::ShardTime;
use jiff::tz::TimeZone;
use model::{Identity, Name};
use pipeline::checkpoint::SavedTask;
use pipeline::node::{Call, Write};
use pipeline::reshard::heir;
use pipeline::{Lifetimes, Shard, Task};
use raft_log::Position;
use std::collections::BTreeMap;
use std::sync::Arc;
use store::{Batch, Family, State};
use stored::Encoding;

type Error = Box<dyn std::error::Error>;

/// The unfinished work of the old shards.
#[derive(Default)]
struct UnfinishedWork {
    calls: Vec<(Arc<Task>, Call)>,
    writes: Vec<Write>,
    taken: Vec<LastWrites>,
}

/// The changes that replace the checkpoints of `from` shards with those of `to` shards. These are at `position`, which must
/// not precede any old one.
pub fn reshard(
    state: &State,
    (tasks, lifetimes): (&Tasks, Lifetimes),
    (from, to): (u32, u32),
    position: &Position,
    encoding: Encoding,
) -> Result<Batch, Error> {
    let empty = |number, shards| Shard::new(number, shards, TimeZone::UTC, None).with_lifetimes(lifetimes);
    let mut batch = Batch::new();
    let mut unfinished = UnfinishedWork::default();
    let mut clock = 0_i64;
    let mut time = ShardTime::default();
    for number in 0..from {
        let saved = SavedShard::new(state, number);
        clock = saved.clock()?.max(clock);
        time = std::cmp::max_by_key(time, saved.time()?, |time| time.now);
    }

    let mut shards: Vec<Shard> = (0..to).map(|number| empty(number, to)).collect();
    for number in 0..from {
        let saved = SavedShard::new(state, number);
        let mut shard = empty(number, from);
        shard.load(&saved, &mut |saved: &SavedTask| tasks.build_or_log(&saved.definition))?;
        unfinished.load(&saved, &shard)?;
        for task in shard.move_into(&mut shards, time.now) {
            tracing::warn!(%task, shard = number, "the task changed during the backup; its groups of this shard are reset");
        }
        batch.delete_prefix(Family::Checkpoints, prefix(number));
    }

    let index = position.id.index;
    let mut calls = unfinished.calls(to, index)?;
    let mut writes = unfinished.writes(to, index);
    for (number, mut shard) in (0..).zip(shards) {
        let mut changes = Changes::default();
        shard.save_changes(&mut changes, encoding, true);
        changes.set(POSITION, position.encode());
        changes.set(CLOCK, clock.to_be_bytes().to_vec());
        if time.lead.is_some() {
            changes.set(TIME, postcard::to_vec(&time)?);
        }
        calls.remove(&number).unwrap_or_default().save(&mut changes);
        changes.set(LOOPBACK, postcard::to_vec(&writes.remove(&number).unwrap_or_default())?);
        batch.append(changes.into_batch(number));
    }
    Ok(batch)
}

impl UnfinishedWork {
    fn load(&mut self, saved: &SavedShard<'_>, shard: &Shard) -> Result<(), Error> {
        let mut pending = PendingCalls::default();
        pending.load(saved, shard)?;
        let tasks: BTreeMap<&Name, &Arc<Task>> = shard.tasks().map(|task| (&task.id, task)).collect();
        let with_task = |call: &Arc<Call>| Some((Arc::clone(tasks.get(&call.task)?), Call::clone(call)));
        self.calls.extend(pending.calls().filter_map(with_task));

        if let Some(bytes) = saved.value(LOOPBACK)? {
            self.writes.extend(postcard::from_bytes::<Vec<Write>>(&bytes)?);
        }
        if let Some(bytes) = saved.value(TAKEN)? {
            self.taken.push(postcard::take_from_bytes(&bytes)?.0);
        }
        Ok(())
    }

    /// The calls of each new shard. Those of a task in one shard keep their identities, by which its nodes know them. The
    /// others are numbered again, because old shards may have used the same.
    fn calls(&mut self, shards: u32, index: u64) -> Result<BTreeMap<u32, PendingCalls>, Error> {
        let mut moved: BTreeMap<u32, PendingCalls> = BTreeMap::new();
        for (sequence, (task, mut call)) in (0..).zip(self.calls.drain(..)) {
            let shard = heir(&task.placement, call.identity.shard, shards);
            call.identity = match task.placement.fixed_shard(shards) {
                Some(_) => Identity { shard, ..call.identity },
                None => Identity { shard, index, sequence },
            };

            let pending = moved.entry(shard).or_default();
            if pending.has(&call) {
                return Err(format!(
                    "a request of task {} conflicts with another: restore again into an empty directory, with another number of shards",
                    task.id
                )
                .into());
            }

            pending.add(Arc::new(call));
        }
        Ok(moved)
    }

    /// The loopback writes of each new shard: those that no old shard has logged.
    fn writes(&mut self, shards: u32, index: u64) -> BTreeMap<u32, Vec<Write>> {
        let mut moved: BTreeMap<u32, Vec<Write>> = BTreeMap::new();
        for (sequence, write) in (0..).zip(self.writes.drain(..)) {
            let sender = loopback_sender(write.identity.shard);
            let number = loopback_number(write.identity);
            if self.taken.iter().all(|taken| taken.last(sender) < number) {
                let shard = write.identity.shard % shards;
                let identity = Identity { shard, index, sequence };
                moved.entry(shard).or_default().push(Write { identity, ..write });
            }
        }
        moved
    }
}
