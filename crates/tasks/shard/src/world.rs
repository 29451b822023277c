//! The interface of running shards to everything that they do not compute from their log. A recorder can take
//! its place, so that the same code runs without touching anything.

use crate::changes::Changes;
use model::Event;
use pipeline::node::{Call, Effects, Log, Write};
use std::collections::VecDeque;
use std::sync::Arc;
use stored::Encoding;
use tokio::sync::{OwnedSemaphorePermit, mpsc};

/// Called by the threads of the shards, which may be blocked.
pub trait World: Send + Sync {
    /// Publishes the alert events of a shard to their topics, in order. Each has the revision of its task's run.
    fn publish(&self, events: Vec<(Event, u64)>);

    /// The shard's events from now on are made by the leader of `term`.
    fn set_term(&self, _shard: u32, _term: u64) {}

    /// The encoding of checkpoints that all members can read.
    fn encoding(&self) -> Encoding {
        Encoding::Current
    }

    /// Saves a checkpoint, after the events that were published before it.
    fn save(&self, checkpoint: Checkpoint);

    /// Makes calls to other servers, in order for each node. The responses return as log entries.
    fn call(&self, calls: Vec<Arc<Call>>);

    /// Writes points of a task to the server itself, after the shard's queued writes.
    fn write(&self, shard: u32, write: Arc<Write>);

    /// The number of the last write of the shard that is logged.
    fn written(&self, shard: u32) -> u64;

    /// Writes a line of a task to the server's log.
    fn log(&self, line: &Log);

    /// The shard runs here from now on. `writes` and `calls` were left undone.
    fn begin(&self, shard: u32, writes: &VecDeque<Arc<Write>>, calls: Vec<Arc<Call>>);

    /// The shard runs elsewhere from now on. Its next leader repeats the unfinished work.
    fn end(&self, shard: u32);
}

/// The changes of a shard since its last checkpoint.
pub struct Checkpoint {
    pub shard: u32,
    /// The last entry of the checkpoint that it builds on.
    pub base: u64,
    /// The last entry that it contains.
    pub index: u64,
    /// Number of times that this member has begun to lead the shard, this time included.
    pub generation: u64,
    pub changes: Changes,
    /// The shard makes no other checkpoint until this is dropped.
    pub permit: Option<OwnedSemaphorePermit>,
    /// Dropped once the checkpoint is saved or lost, which wakes the receiver.
    pub waiting: Option<mpsc::Sender<()>>,
}

/// Hands the events in `effects` to the world.
pub(crate) fn publish(world: &dyn World, effects: &mut Effects) {
    debug_assert_eq!(effects.events.len(), effects.revisions.len());
    let revisions = effects.revisions.drain(..).chain(std::iter::repeat(u64::MAX));
    let events: Vec<_> = std::mem::take(&mut effects.events).into_iter().zip(revisions).collect();
    if !events.is_empty() {
        world.publish(events);
    }
}

/// A world that discards everything, for tests.
pub struct NullWorld;

impl World for NullWorld {
    fn publish(&self, _: Vec<(Event, u64)>) {}
    fn save(&self, _: Checkpoint) {}
    fn call(&self, _: Vec<Arc<Call>>) {}
    fn write(&self, _: u32, _: Arc<Write>) {}
    fn written(&self, _: u32) -> u64 {
        0
    }
    fn log(&self, _: &Log) {}
    fn begin(&self, _: u32, _: &VecDeque<Arc<Write>>, _: Vec<Arc<Call>>) {}
    fn end(&self, _: u32) {}
}
