//! The queue of writes that have returned before their commit, because of a [slow flush](crate::slow_flush).
//!
//! Such a write is submitted like any other, which keeps the order of a connection's points. The queue only holds its commit and
//! accounts for its memory.

use crate::group_commit::{GroupCommit, Submission};
use member::calls::{Call, kind};
use member::error::WriteError;
use member::host::Host;
use member::membership::Membership;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::Instant;

/// The least time between two calls of [`GetFlushTime`].
const PEER_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// No flush explains a longer wait for a commit. The queue also accepts nothing for this long after a failure.
const COMMIT_TIME_MAX: Duration = Duration::from_secs(15);

/// The memory of a queued write apart from its points.
const WRITE_OVERHEAD_BYTES: usize = 2 << 10;

/// Asks how long the latest flush of a member's log has taken. It needs cluster version 6.
#[derive(Serialize, Deserialize)]
pub(crate) struct GetFlushTime;

impl Call for GetFlushTime {
    type Response = Duration;
    const KIND: u32 = kind::FLUSH_TIME;
}

pub(crate) struct Unflushed {
    host: Arc<Host>,
    membership: Arc<dyn Membership>,
    runtime: Handle,
    queue: watch::Sender<Queue>,
    peers: Mutex<PeerDisks>,
}

#[derive(Default)]
struct Queue {
    /// When each uncommitted write was queued, by its number.
    writes: BTreeMap<u64, Instant>,
    last_number: u64,
    last_failure: Option<Instant>,
    /// Set when the shutdown begins.
    is_closed: bool,
}

/// A commit also waits for the disks of other members.
#[derive(Default)]
struct PeerDisks {
    last_call: Option<Instant>,
    /// The longest of the times that the last call has returned.
    flush_time: Duration,
}

impl Unflushed {
    pub fn start(host: Arc<Host>, membership: Arc<dyn Membership>) -> Arc<Unflushed> {
        host.calls.serve(&host, |host, GetFlushTime| async move { host.recovery.log.flushes().latest() });
        Arc::new(Unflushed {
            host,
            membership,
            runtime: Handle::current(),
            queue: watch::Sender::default(),
            peers: Mutex::default(),
        })
    }

    pub fn is_accepting(&self) -> bool {
        self.queue.borrow().is_accepting()
    }

    /// The number of queued writes.
    pub fn count(&self) -> usize {
        self.queue.borrow().writes.len()
    }

    /// The last known flush time of the slowest other member. The call refreshes it in the background.
    pub fn flush_time_of_peers(self: &Arc<Self>) -> Duration {
        let mut peers = self.peers.lock();
        if peers.last_call.is_none_or(|called| called.elapsed() >= PEER_POLL_INTERVAL) {
            peers.last_call = Some(Instant::now());
            let this = self.clone();
            self.host.spawn_on(&self.runtime, async move {
                let longest = this.membership.call_all(&GetFlushTime).await.values().max();
                this.peers.lock().flush_time = longest.unwrap_or_default();
            });
        }
        peers.flush_time
    }

    /// Takes over a write whose points need `bytes` of memory. Returns false if there is none, or no writes are accepted.
    pub fn try_push(
        self: &Arc<Self>,
        group_commit: &Arc<GroupCommit>,
        submission: &Submission,
        bytes: usize,
    ) -> bool {
        let mut memory = self.host.options.incoming_memory.reserve_half();
        if !memory.grow(bytes + WRITE_OVERHEAD_BYTES) {
            return false;
        }

        let mut number = None;
        self.queue.send_modify(|queue| number = queue.push());
        let Some(number) = number else { return false };

        let this = self.clone();
        let submission = submission.clone();
        let uncommitted = group_commit.count_uncommitted();
        self.host.spawn_on(&self.runtime, async move {
            let result = commit(submission).await;
            if let Err(error) = &result {
                tracing::error!(%error, "points that were accepted before their flush are lost");
            }
            drop((memory, uncommitted));
            this.queue.send_modify(|queue| queue.remove(number, &result));
        });
        true
    }

    /// Accepts no further writes, and waits until the queue is empty.
    pub async fn drain(&self) {
        self.queue.send_modify(|queue| queue.is_closed = true);
        // The sender outlives this call.
        let _ = self.queue.subscribe().wait_for(|queue| queue.writes.is_empty()).await;
    }
}

impl Queue {
    fn is_accepting(&self) -> bool {
        let is_stuck = self.writes.values().next().is_some_and(|queued| queued.elapsed() >= COMMIT_TIME_MAX);
        let is_failing = self.last_failure.is_some_and(|failed| failed.elapsed() < COMMIT_TIME_MAX);
        !self.is_closed && !is_stuck && !is_failing
    }

    /// Returns the number of the write, or `None` if it is not accepted.
    fn push(&mut self) -> Option<u64> {
        if !self.is_accepting() {
            return None;
        }
        self.last_number += 1;
        self.writes.insert(self.last_number, Instant::now());
        Some(self.last_number)
    }

    fn remove(&mut self, number: u64, result: &Result<(), WriteError>) {
        self.writes.remove(&number);
        if result.is_err() {
            self.last_failure = Some(Instant::now());
        }
    }
}

/// Waits for every shard without a timeout: the sender will not retry, and points are resent only while their commit is held.
async fn commit(submission: Submission) -> Result<(), WriteError> {
    let submitted = submission.submitted().await.ok_or(WriteError::Stopping)?;
    let mut result = Ok(());
    for (_shard, commit) in &submitted.commits {
        let committed = commit.clone().await;
        result = result.and(committed.map(drop));
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_queue_accepts_nothing_while_commits_fail_or_take_too_long() {
        let long_ago = Instant::now() - COMMIT_TIME_MAX;
        let mut queue = Queue::default();
        let number = queue.push().expect("an empty queue accepts a write");

        queue.writes.insert(number, long_ago);
        assert_eq!(queue.push(), None);

        queue.remove(number, &Err(WriteError::Lost(0)));
        assert_eq!(queue.push(), None);

        queue.last_failure = Some(long_ago);
        assert_eq!(queue.push(), Some(number + 1));
    }
}
