//! The job queue of a worker.

use crate::recovery::LeaderState;
use crate::running::POINTS_PER_PART;
use parking_lot::{Condvar, Mutex};
use pipeline::Shard;
use pipeline::endpoint::EndpointRow;
use raft_log::CommittedEntry;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// Gets each shard with its number.
pub type Reader = Box<dyn FnOnce(Vec<(u32, &Shard)>) + Send>;

pub enum Job {
    /// An entry of the log of a shard that this member leads.
    Entry(Entry),
    /// The member leads the shard from now on. Its state is brought up to the log, and later entries come as
    /// [`Job::Entry`].
    Lead {
        shard: u32,
        term: u64,
        generation: u64,
        /// The last entry that is committed.
        upto: u64,
        reply: oneshot::Sender<Result<LeaderState, String>>,
    },
    /// Another member leads the shard.
    Unlead { shard: u32 },
    /// The rows of a node's endpoint.
    Show { shard: u32, task: String, node: usize, reply: oneshot::Sender<Option<Vec<EndpointRow>>> },
    /// Reads all of the worker's shards.
    Read(Reader),
    /// The time in nanoseconds that the longest idle `part` of a shard's groups has been idle.
    Oldest { shard: u32, part: f64, reply: oneshot::Sender<Option<i64>> },
    /// Makes checkpoints of the shards that have run anything since their last one.
    Checkpoint {
        /// `None` for all shards.
        shard: Option<u32>,
        /// Shortest time between two checkpoints of a shard. `None` makes all of them now.
        interval: Option<Duration>,
        waiting: Option<mpsc::Sender<()>>,
    },
    /// Signals when all earlier jobs are done.
    Passed { done: oneshot::Sender<()> },
    /// Carries out the side effects of entries that another thread has run.
    CarryOut,
    /// Ends the thread.
    End,
}

impl Job {
    /// An entry that publishes nothing before all of it has run.
    fn is_small_entry(&self) -> bool {
        let Job::Entry(entry) = self else { return false };
        entry.points.as_ref().is_none_or(|points| points.points() <= POINTS_PER_PART)
    }

    /// Whether this job makes the unfinished work on a shard obsolete.
    fn ends(&self, number: u32) -> bool {
        match self {
            Job::Lead { shard, .. } | Job::Unlead { shard } => *shard == number,
            Job::End => true,
            _ => false,
        }
    }
}

pub struct Entry {
    pub shard: u32,
    pub committed: CommittedEntry,
    /// The points of the entry, if they need not be decoded.
    pub points: Option<model::Entry>,
    /// Bytes in the backlog.
    pub bytes: usize,
    pub waiting: QueueDepth,
}

/// Counts the entries and bytes of a shard that are queued for its thread. Clones share the counters.
#[derive(Clone, Debug, Default)]
pub struct QueueDepth(Arc<Counters>);

#[derive(Debug, Default)]
struct Counters {
    entries: AtomicU64,
    bytes: AtomicU64,
}

impl QueueDepth {
    pub fn add(&self, bytes: usize) {
        self.0.entries.fetch_add(1, Relaxed);
        self.0.bytes.fetch_add(bytes as u64, Relaxed);
    }

    pub fn remove(&self, bytes: usize) {
        self.0.entries.fetch_sub(1, Relaxed);
        self.0.bytes.fetch_sub(bytes as u64, Relaxed);
    }

    /// Entries and bytes.
    pub fn get(&self) -> (u64, u64) {
        (self.0.entries.load(Relaxed), self.0.bytes.load(Relaxed))
    }
}

#[derive(Default)]
pub struct Queue {
    jobs: Mutex<Jobs>,
    ready: Condvar,
}

#[derive(Default)]
struct Jobs {
    waiting: VecDeque<Job>,
    /// The worker has stopped.
    closed: bool,
}

impl Queue {
    /// Adds a job and wakes the thread. A closed queue drops the job, which closes its reply channel.
    pub fn push(&self, job: Job) {
        self.push_entries([job]);
        self.ready.notify_one();
    }

    /// Adds entries that the caller is about to run, or to leave to the thread with [`Queue::wake`].
    pub fn push_entries(&self, jobs: impl IntoIterator<Item = Job>) {
        let mut queue = self.jobs.lock();
        if !queue.closed {
            queue.waiting.extend(jobs);
        }
    }

    pub fn wake(&self) {
        self.ready.notify_one();
    }

    /// Rejects further jobs, and drops the queued ones.
    pub fn close(&self) {
        let mut queue = self.jobs.lock();
        queue.closed = true;
        queue.waiting.clear();
    }

    /// Sleeps until there is a job.
    pub fn wait(&self) {
        let mut queue = self.jobs.lock();
        while queue.waiting.is_empty() {
            self.ready.wait(&mut queue);
        }
    }

    pub fn is_empty(&self) -> bool {
        self.jobs.lock().waiting.is_empty()
    }

    /// Whether a job in `taken` or in the queue ends the work on the shard.
    pub fn ends(&self, taken: &VecDeque<Job>, shard: u32) -> bool {
        taken.iter().chain(&self.jobs.lock().waiting).any(|job| job.ends(shard))
    }

    /// Takes all jobs. `taken` is an empty queue that is swapped in, so that its memory is used again.
    pub fn take(&self, taken: &mut VecDeque<Job>) {
        std::mem::swap(&mut self.jobs.lock().waiting, taken);
    }

    /// Like [`Queue::take`], but only if all jobs are entries that run without blocking. Returns false otherwise.
    pub fn take_entries(&self, taken: &mut VecDeque<Job>) -> bool {
        let mut queue = self.jobs.lock();
        let all_are_small = queue.waiting.iter().all(Job::is_small_entry);
        if all_are_small {
            std::mem::swap(&mut queue.waiting, taken);
        }
        all_are_small
    }
}
