//! Makes a retry without an idempotency key count once, if the client of the original write got no response.
//!
//! A write is recorded only when it is slow or its client has closed the connection. The member then announces its digest.
//! An identical write, on any member, waits for the outcome and skips the shards that have committed an abandoned original.
//! Nothing is stored, and in any doubt the retry is applied.
//!
//! Naming each write after its body would not do: deliberate repeats must count, and the names would displace the clients'
//! own keys in the shards.

mod ledger;

use crate::group_commit::Submission;
use crate::stalls::{Arrival, Stalls};
use catalog::MemberId;
use futures::FutureExt;
use ledger::{Holder, Ledger, Original};
use member::calls::{Call, kind};
use member::error::WriteError;
use member::host::Host;
use member::membership::{CALL_TIMEOUT, Membership};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::{Duration, Instant};
use store::Position;
use tokio::runtime::Handle;
use tokio::task::unconstrained;
use tokio::time::sleep;
use xxhash_rust::xxh3::{Xxh3Default, xxh3_64_with_seed};

/// A client that goes sooner after its request has not timed out. It does not wait for responses, and never retries.
pub const CLIENT_TIMEOUT_MIN: Duration = Duration::from_millis(900);

/// Digests are collected for this long, so that an overloaded member makes few calls.
const ANNOUNCE_DELAY: Duration = Duration::from_millis(10);

/// The interval of checks on a pending original.
const PENDING_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A member has writes that their clients may retry.
#[derive(Serialize, Deserialize)]
pub(crate) struct AnnounceWrites {
    member: MemberId,
    digests: Vec<u64>,
}

impl Call for AnnounceWrites {
    type Response = ();
    const KIND: u32 = kind::ANNOUNCE_WRITES;
}

/// Asks for the original of the write with this digest.
#[derive(Serialize, Deserialize)]
pub(crate) struct ClaimWrite(u64);

impl Call for ClaimWrite {
    type Response = Original;
    const KIND: u32 = kind::CLAIM_WRITE;
}

pub(crate) struct Retries {
    host: Arc<Host>,
    membership: Arc<dyn Membership>,
    stalls: Arc<Stalls>,
    runtime: Handle,
    ledger: Mutex<Ledger>,
    unannounced: Mutex<Vec<u64>>,
}

impl Retries {
    pub fn start(host: Arc<Host>, membership: Arc<dyn Membership>, stalls: Arc<Stalls>) -> Arc<Retries> {
        let retries = Arc::new(Retries {
            host,
            membership,
            stalls,
            runtime: Handle::current(),
            ledger: Mutex::default(),
            unannounced: Mutex::default(),
        });

        let calls = &retries.host.calls;
        calls.serve(&retries, |retries, AnnounceWrites { member, digests }| async move {
            let mut ledger = retries.ledger.lock();
            for digest in digests {
                ledger.insert(digest, Holder::Peer(member), Instant::now());
            }
        });

        calls.serve(&retries, |retries, ClaimWrite(digest)| async move {
            let original = retries.ledger.lock().claim(digest, Instant::now());
            // A member that cannot commit must not delay the writes of the others.
            let is_stuck = original == Original::Pending && retries.membership.lost().is_some();
            if is_stuck { Original::Unknown } else { original }
        });
        retries
    }

    fn announce(self: &Arc<Self>, digest: u64) {
        let mut unannounced = self.unannounced.lock();
        unannounced.push(digest);
        if unannounced.len() > 1 {
            return;
        }

        let retries = self.clone();
        self.host.spawn_on(&self.runtime, async move {
            sleep(ANNOUNCE_DELAY).await;
            let digests = std::mem::take(&mut *retries.unannounced.lock());
            let member = retries.host.replicated.me;
            retries.membership.call_all(&AnnounceWrites { member, digests }).await;
        });
    }

    /// Asks the members that have announced a digest.
    async fn claim_from_peers(&self, digest: u64) -> Original {
        loop {
            let peer = self.ledger.lock().peer(digest, Instant::now());
            let Some(peer) = peer else { return Original::Unknown };

            match self.membership.call(peer, &ClaimWrite(digest), CALL_TIMEOUT).await {
                Ok(Original::Unknown) | Err(_) => self.ledger.lock().remove(digest, Holder::Peer(peer)),
                Ok(original) => return original,
            }
        }
    }

    /// Finds out which shards commit an abandoned write, and records them for its retry.
    async fn settle(self: Arc<Self>, mut progress: Progress, holder: Holder, arrival: Arrival) {
        let options = &self.host.options;
        let deadline = arrival.read + options.write_timeout;

        // The request no longer accounts for the points.
        let mut memory = options.incoming_memory.reserve();
        let has_memory = memory.grow(progress.bytes);

        // After a stall or without quorum, the retry may have gone where the original is unknown. The rest is then dropped.
        while !progress.collect_commits() {
            let now = Instant::now();
            // The last survivor gets the retry itself, and its log may already have the original.
            let is_cut_off = self.membership.lost().is_some() && !self.membership.is_last_running();
            if is_cut_off || self.stalls.has_delayed(arrival, now) || !has_memory || now >= deadline {
                break;
            }
            sleep(PENDING_POLL_INTERVAL).await;
        }
        progress.submission = None;

        if let Some(position) = progress.position
            && self.host.recovery.log.durable(position).await.is_err()
        {
            progress.committed.clear();
        }
        self.ledger.lock().mark_abandoned(progress.digest, holder, progress.committed);
    }
}

/// How far a write has got.
#[derive(Default)]
struct Progress {
    digest: u64,
    /// The size of the body.
    bytes: usize,
    /// Set if the write is in the ledger.
    holder: Option<Holder>,
    /// The points are resent to new leaders for as long as this is held.
    submission: Option<Submission>,
    /// The shards that were submitted to, and have no result yet.
    waiting: Vec<u32>,
    /// The shards that have committed this write or its original.
    committed: Vec<u32>,
    position: Option<Position>,
    /// The write has claimed an original, and has not succeeded.
    is_unfinished_retry: bool,
}

impl Progress {
    /// Notes the results that are available. Returns true if no more will follow.
    fn collect_commits(&mut self) -> bool {
        let Some(submission) = self.submission.clone() else { return true };
        let Some(flushed) = unconstrained(submission.submitted()).now_or_never() else { return false };
        let Some(submitted) = flushed else { return true };

        for (shard, commit) in &submitted.commits {
            let Some(at) = self.waiting.iter().position(|waiting| waiting == shard) else { continue };
            let Some(result) = unconstrained(commit.clone()).now_or_never() else { continue };

            self.waiting.swap_remove(at);
            if let Ok(position) = result {
                self.committed.push(*shard);
                self.position = position;
            }
        }
        self.waiting.is_empty()
    }
}

/// One attempt of a client to write a body. Dropping it without [`Attempt::responded`] means that the client has gone.
pub struct Attempt {
    retries: Arc<Retries>,
    arrival: Arrival,
    body: Xxh3Default,
    bytes: usize,
    /// `None` until the write is admitted.
    progress: Option<Progress>,
}

impl Attempt {
    pub(crate) fn new(retries: Arc<Retries>, arrival: Arrival) -> Attempt {
        Attempt { retries, arrival, body: Xxh3Default::new(), bytes: 0, progress: None }
    }

    pub(crate) fn feed(&mut self, chunk: &[u8]) {
        self.body.update(chunk);
        self.bytes += chunk.len();
    }

    /// Admits the write, and returns the shards that already have its points. `parameters` is a hash of all else that
    /// determines the points.
    pub(crate) async fn admit(&mut self, parameters: u64) -> Result<Vec<u32>, WriteError> {
        let digest = xxh3_64_with_seed(&self.body.digest().to_le_bytes(), parameters);
        // Leaves time for the write itself.
        let wait_until = self.arrival.read + self.retries.host.options.write_timeout / 2;

        loop {
            let of_peers = self.retries.claim_from_peers(digest).await;
            if let Some(committed) = self.try_admit(digest, of_peers, wait_until)? {
                return Ok(committed);
            }
            sleep(PENDING_POLL_INTERVAL).await;
        }
    }

    /// Returns `None` while the original is pending. Holds the lock throughout, so that concurrent attempts see each other.
    fn try_admit(
        &mut self,
        digest: u64,
        of_peers: Original,
        wait_until: Instant,
    ) -> Result<Option<Vec<u32>>, WriteError> {
        let now = Instant::now();
        let mut ledger = self.retries.ledger.lock();
        if self.arrival.is_closed && ledger.is_overtaken(digest, self.arrival.received) {
            return Err(WriteError::NotReady(
                "the client has closed the connection and repeated the write".to_owned(),
            ));
        }

        let original = if of_peers == Original::Unknown { ledger.claim(digest, now) } else { of_peers };
        let committed = match original {
            Original::Pending if now < wait_until => return Ok(None),
            Original::Pending | Original::Unknown => Vec::new(),
            Original::Abandoned(committed) => committed,
        };

        ledger.note_arrival(digest, self.arrival.received);
        let mut holder = None;
        if self.arrival.is_closed {
            holder = Some(ledger.insert_local(digest, now));
            self.retries.announce(digest);
        }

        self.progress = Some(Progress {
            digest,
            bytes: self.bytes,
            holder,
            committed: committed.clone(),
            is_unfinished_retry: !committed.is_empty(),
            ..Progress::default()
        });
        Ok(Some(committed))
    }

    pub(crate) fn submitted(&mut self, submission: &Submission, shards: &[u32]) {
        if let Some(progress) = &mut self.progress {
            progress.submission = Some(submission.clone());
            progress.waiting = shards.to_vec();
        }
    }

    /// Notes that the write no longer waits for commits.
    pub(crate) fn finished(&mut self, result: &Result<Option<Position>, WriteError>) {
        let Some(progress) = &mut self.progress else { return };
        if let Ok(position) = result {
            progress.committed.append(&mut progress.waiting);
            progress.position = *position;
            progress.is_unfinished_retry = false;
        } else {
            progress.collect_commits();
        }
        progress.submission = None;
    }

    /// Makes identical writes on all members wait for the outcome of this one.
    pub(crate) fn expect_retry(&mut self) {
        if let Some(progress) = &mut self.progress
            && progress.holder.is_none()
        {
            progress.holder = Some(self.retries.ledger.lock().insert_local(progress.digest, Instant::now()));
            self.retries.announce(progress.digest);
        }
    }

    /// The client has its response, so an identical write counts again.
    pub fn responded(mut self) {
        self.forget();
    }

    fn forget(&mut self) {
        // A failed retry leaves its original to the next one.
        if let Some(progress) = self.progress.take_if(|progress| !progress.is_unfinished_retry)
            && let Some(holder) = progress.holder
        {
            self.retries.ledger.lock().remove(progress.digest, holder);
        }
    }
}

impl Drop for Attempt {
    fn drop(&mut self) {
        if self.arrival.received.elapsed() < CLIENT_TIMEOUT_MIN {
            self.forget();
        }

        self.expect_retry();
        if let Some(progress) = self.progress.take()
            && let Some(holder) = progress.holder
        {
            let settle = self.retries.clone().settle(progress, holder, self.arrival);
            self.retries.host.spawn_on(&self.retries.runtime, settle);
        }
    }
}
