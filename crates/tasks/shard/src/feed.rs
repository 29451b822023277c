//! The way from the log of a shard to the worker that runs it, while this member leads.

use crate::backlog::Backlog;
use crate::entry::{Chain, Header, kind};
use crate::queue::{Entry, Job, Waiting};
use crate::recovery::Led;
use crate::worker::Worker;
use parking_lot::Mutex;
use raft_log::{Committed, Content, Proposal};
use std::sync::Arc;
use tokio::sync::oneshot;

pub struct Feed {
    pub shard: u32,
    pub worker: Arc<Worker>,
    pub backlog: Arc<Backlog>,
    fed: Mutex<Fed>,
    waiting: Waiting,
}

struct Fed {
    leading: bool,
    /// The last entry that is committed.
    committed: u64,
    chain: Chain,
    /// Number of times that this member has begun to lead.
    generation: u64,
}

impl Feed {
    /// The log is committed up to the entry `committed`.
    pub fn new(shard: u32, worker: Arc<Worker>, backlog: Arc<Backlog>, committed: u64) -> Feed {
        let fed = Fed { leading: false, committed, chain: Chain::default(), generation: 0 };
        Feed { shard, worker, backlog, fed: Mutex::new(fed), waiting: Waiting::default() }
    }

    /// Begins to feed the worker, which first brings the shard to where its log is.
    pub fn lead(&self) -> oneshot::Receiver<Result<Led, String>> {
        let (reply, led) = oneshot::channel();
        let mut fed = self.fed.lock();
        fed.leading = true;
        fed.generation += 1;
        let generation = fed.generation;
        let upto = fed.committed;
        self.worker.push(Job::Lead { shard: self.shard, generation, upto, reply });
        led
    }

    /// Stops feeding it.
    pub fn unlead(&self) {
        let mut fed = self.fed.lock();
        if std::mem::take(&mut fed.leading) {
            self.worker.push(Job::Unlead { shard: self.shard });
        }
    }

    pub fn is_leading(&self) -> bool {
        self.fed.lock().leading
    }

    /// The last entry that is committed.
    pub fn committed(&self) -> u64 {
        self.fed.lock().committed
    }

    pub fn generation(&self) -> u64 {
        self.fed.lock().generation
    }

    /// Entries and bytes that wait for the worker.
    pub fn waiting(&self) -> (u64, u64) {
        self.waiting.get()
    }

    /// The state is that of another member's checkpoint now.
    pub fn reset(&self, committed: u64) {
        self.fed.lock().committed = committed;
    }

    /// Takes a committed entry. Returns false if it does not follow what the leader proposed before, and is ignored.
    /// (A member that has not seen the start of a leader's chain may return false for what follows; nobody asks it.)
    pub fn pass(&self, entry: Committed) -> bool {
        let mut fed = self.fed.lock();
        fed.committed = entry.id.index;
        let follows = match &entry.content {
            Content::Proposal(points) if points.kind == kind::POINTS => {
                Header::read(&points.bytes).is_some_and(|header| fed.chain.take(header.chain))
            }
            _ => true,
        };

        if fed.leading {
            let entry = self.entry(entry, None);
            self.worker.push(Job::Entry(entry));
        }
        follows
    }

    /// Takes an entry that this member alone decides on, with its points. The caller runs it, or wakes the worker.
    pub fn pass_points(&self, entry: Committed, bytes: usize, points: model::Entry) {
        self.fed.lock().committed = entry.id.index;
        let entry = self.entry(entry, Some((bytes, points)));
        self.worker.push_entry(entry);
    }

    fn entry(&self, committed: Committed, points: Option<(usize, model::Entry)>) -> Entry {
        let (bytes, points) = match (points, &committed.content) {
            (Some((bytes, points)), _) => (bytes, Some(points)),
            // The worker does nothing with them.
            (None, Content::Proposal(Proposal { kind: kind::CHECKPOINT_PART | kind::CHECKPOINT, .. })) => {
                (0, None)
            }
            (None, Content::Proposal(proposal)) => (proposal.bytes.len(), None),
            (None, _) => (0, None),
        };
        self.backlog.add_entry(self.shard, bytes);
        self.waiting.add(bytes);
        Entry { shard: self.shard, committed, points, bytes, waiting: self.waiting.clone() }
    }
}
