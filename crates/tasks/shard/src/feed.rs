//! Passes the committed entries of a shard to its worker, while this member leads.

use crate::backlog::Backlog;
use crate::entry::{Chain, Header, kind};
use crate::queue::{Entry, Job, QueueDepth};
use crate::recovery::LeaderState;
use crate::worker::Worker;
use parking_lot::Mutex;
use raft_log::{CommittedEntry, Content, Proposal};
use std::sync::Arc;
use tokio::sync::oneshot;

pub struct Feed {
    pub shard: u32,
    pub worker: Arc<Worker>,
    pub backlog: Arc<Backlog>,
    state: Mutex<FeedState>,
    waiting: QueueDepth,
}

struct FeedState {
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
        let state = FeedState { leading: false, committed, chain: Chain::default(), generation: 0 };
        Feed { shard, worker, backlog, state: Mutex::new(state), waiting: QueueDepth::default() }
    }

    /// Starts feeding the worker, which first recovers the shard up to the last committed entry.
    pub fn lead(&self, term: u64) -> oneshot::Receiver<Result<LeaderState, String>> {
        let (reply, loaded) = oneshot::channel();
        let mut state = self.state.lock();
        state.leading = true;
        state.generation += 1;
        let generation = state.generation;
        let upto = state.committed;
        self.worker.push(Job::Lead { shard: self.shard, term, generation, upto, reply });
        loaded
    }

    /// Stops feeding it.
    pub fn unlead(&self) {
        let mut state = self.state.lock();
        if std::mem::take(&mut state.leading) {
            self.worker.push(Job::Unlead { shard: self.shard });
        }
    }

    pub fn is_leading(&self) -> bool {
        self.state.lock().leading
    }

    /// The last entry that is committed.
    pub fn committed(&self) -> u64 {
        self.state.lock().committed
    }

    pub fn generation(&self) -> u64 {
        self.state.lock().generation
    }

    /// Entries and bytes that are queued for the worker.
    pub fn waiting(&self) -> (u64, u64) {
        self.waiting.get()
    }

    /// Called after the state was replaced by another member's checkpoint.
    pub fn reset(&self, committed: u64) {
        self.state.lock().committed = committed;
    }

    /// Passes on a committed entry. Returns false if it does not follow the leader's previous proposal, and is ignored.
    /// The result is meaningless on a member that has not seen the start of the leader's chain.
    pub fn pass(&self, entry: CommittedEntry) -> bool {
        let mut state = self.state.lock();
        state.committed = entry.id.index;
        let follows = match &entry.content {
            Content::Proposal(points) if points.kind == kind::POINTS => {
                Header::read(&points.bytes).is_some_and(|header| state.chain.advance(header.chain))
            }
            _ => true,
        };

        if state.leading {
            let entry = self.entry(entry, None);
            self.worker.push(Job::Entry(entry));
        }
        follows
    }

    /// Queues an entry that this member committed by itself, with its decoded points. The caller must run it, or wake the
    /// worker.
    pub fn pass_points(&self, entry: CommittedEntry, bytes: usize, points: model::Entry) {
        self.state.lock().committed = entry.id.index;
        let entry = self.entry(entry, Some((bytes, points)));
        self.worker.push_entry(entry);
    }

    fn entry(&self, committed: CommittedEntry, points: Option<(usize, model::Entry)>) -> Entry {
        let (bytes, points) = match (points, &committed.content) {
            (Some((bytes, points)), _) => (bytes, Some(points)),
            // The worker ignores checkpoint entries, so they add nothing to its backlog.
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
