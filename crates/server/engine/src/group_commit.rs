//! Group commit: small writes are merged and submitted as one. An entry has a fixed cost in the log, in Raft and in each task,
//! which is far higher than that of the few points of an agent's write.
//!
//! The writes of agents wait for the end of a [`Window`]. A write of a client that waits for each response is submitted
//! immediately, and takes the open batch along, which keeps the order of arrival. Under overload, writes without a window are
//! merged until earlier submissions commit.

mod batch;
mod clients;
mod window;

pub use clients::{Client, Connection};

use crate::stalls::{Arrival, Stalls};
use batch::Batch;
use clients::{Clients, Pace};
use futures::FutureExt;
use futures::future::Shared;
use member::membership::{Commit, Membership};
use member::router::Points;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::{sleep, timeout};
use window::Window;

/// A write with a larger body gains little from waiting.
const WRITE_BYTES_MAX: u64 = 32 << 10;

/// A batch is submitted as soon as its bodies are this large.
const BATCH_BYTES_MAX: u64 = 256 << 10;

/// A client counts as an agent if it has paused for this many of the longest windows. By default, that exceeds a round trip
/// between continents.
const PAUSE_WINDOWS: u32 = 6;

/// Uncommitted writes without a window, beyond which the member counts as overloaded.
const CONCURRENT_MAX: usize = 8;

/// Uncommitted submissions of small writes, beyond which an overloaded member merges the next ones.
const IN_FLIGHT_MAX: usize = 2;

/// The key by which a write is deduplicated.
#[derive(Clone, Copy)]
pub enum Key {
    /// Only the first write with this name counts.
    Name(u64),
    /// A task's sender and a number. Numbers that are not above the last one are duplicates.
    Sequence((u64, u64)),
}

impl Key {
    fn identity(self) -> (u64, u64) {
        match self {
            Key::Name(name) => (name, shard::taken::NAMED),
            Key::Sequence(identity) => identity,
        }
    }
}

pub struct GroupCommit {
    membership: Arc<dyn Membership>,
    stalls: Arc<Stalls>,
    window_max: Duration,
    in_flight: Arc<Semaphore>,
    /// The number of uncommitted small writes that had no window, and of those that have returned early.
    concurrent: AtomicUsize,
    clients: Mutex<Clients>,
    state: Mutex<State>,
}

struct State {
    window: Window,
    open: Option<OpenBatch>,
    /// Number of batches so far, which identifies the open one.
    batches: u64,
}

struct OpenBatch {
    batch: Batch,
    bytes: u64,
    writes: u32,
    wait: Wait,
    /// The arrival of the first write, if all writes are refused after a stall.
    arrival: Option<Arrival>,
    submit: oneshot::Sender<Arc<ShardCommits>>,
    submitted: Shared<oneshot::Receiver<Arc<ShardCommits>>>,
}

/// The event that a batch waits for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Wait {
    Window(Duration),
    EarlierSubmissions,
}

/// Why a batch is submitted.
enum Trigger {
    /// A write cannot wait, or does not fit.
    Write,
    EndOfWindow,
    /// An earlier submission has committed. `None` if the wait has timed out.
    Turn(Option<OwnedSemaphorePermit>),
}

/// One write, from its first byte until its response.
pub struct Request<'g> {
    group_commit: &'g GroupCommit,
    client: Option<Client>,
    pace: Pace,
    /// Set if the write is refused after a stall.
    pub arrival: Option<Arrival>,
    /// Whether the write counts in [`GroupCommit::concurrent`].
    is_counted: bool,
}

impl Request<'_> {
    /// Whether the write must be refused because of a stall.
    pub fn is_stale(&self) -> bool {
        self.group_commit.is_stale(self.arrival)
    }

    pub fn set_client(&mut self, client: Client) {
        self.pace = self.group_commit.clients.lock().pace(&client, Instant::now());
        self.client = Some(client);
    }
}

impl Drop for Request<'_> {
    fn drop(&mut self) {
        if self.is_counted {
            self.group_commit.concurrent.fetch_sub(1, Relaxed);
        }
        if let Some(client) = &self.client {
            self.group_commit.clients.lock().on_response(client, Instant::now());
        }
    }
}

/// Counts a write in [`GroupCommit::concurrent`] after its response, until this is dropped.
pub struct Uncommitted(Arc<GroupCommit>);

impl Drop for Uncommitted {
    fn drop(&mut self) {
        self.0.concurrent.fetch_sub(1, Relaxed);
    }
}

/// The commits of one submission, which counts as in flight until this is dropped.
pub struct ShardCommits {
    /// The commit of each shard. A write awaits only its own shards, so that it does not share the fate of the others.
    pub commits: Vec<(u32, Commit)>,
    _permit: Option<OwnedSemaphorePermit>,
}

/// A write that was submitted, or waits in a batch.
#[derive(Clone)]
pub enum Submission {
    Direct(Arc<ShardCommits>),
    Batched(Shared<oneshot::Receiver<Arc<ShardCommits>>>),
}

impl Submission {
    /// `None` if the engine was dropped, or the batch was discarded after a stall.
    pub async fn submitted(self) -> Option<Arc<ShardCommits>> {
        match self {
            Submission::Direct(submitted) => Some(submitted),
            Submission::Batched(submitted) => submitted.await.ok(),
        }
    }
}

impl GroupCommit {
    /// Writes wait for at most `window_max`.
    pub fn new(
        membership: Arc<dyn Membership>,
        stalls: Arc<Stalls>,
        window_max: Duration,
    ) -> Arc<GroupCommit> {
        let now = Instant::now();
        Arc::new(GroupCommit {
            membership,
            stalls,
            window_max,
            in_flight: Arc::new(Semaphore::new(IN_FLIGHT_MAX)),
            concurrent: AtomicUsize::new(0),
            clients: Mutex::new(Clients::new(window_max.saturating_mul(PAUSE_WINDOWS), now)),
            state: Mutex::new(State { window: Window::new(window_max, now), open: None, batches: 0 }),
        })
    }

    /// Begins a write of an unknown client.
    pub fn request(&self) -> Request<'_> {
        Request { group_commit: self, client: None, pace: Pace::Waiting, arrival: None, is_counted: false }
    }

    /// Keeps counting a write that has returned before its commit, so that the writes which follow it are merged.
    pub fn count_uncommitted(self: &Arc<Self>) -> Uncommitted {
        self.concurrent.fetch_add(1, Relaxed);
        Uncommitted(self.clone())
    }

    /// Submits a write whose body has `bytes` bytes, after those of earlier calls. `recycle` gets the buffers that a batch
    /// does not keep.
    pub fn submit(
        self: &Arc<Self>,
        request: &mut Request<'_>,
        points: Points,
        key: Option<Key>,
        bytes: u64,
        recycle: impl FnMut(model::SourceRun),
    ) -> Submission {
        let mut state = self.state.lock();
        let identity = key.map(Key::identity);
        let needs_own_entry = matches!(key, Some(Key::Sequence(_)));
        if needs_own_entry || bytes > WRITE_BYTES_MAX || self.window_max.is_zero() {
            self.flush(&mut state, Trigger::Write);
            drop(state);
            return Submission::Direct(self.write(points, identity, None));
        }

        if state.open.as_ref().is_some_and(|open| !open.batch.accepts(&points) || self.is_stale(open.arrival))
        {
            self.flush(&mut state, Trigger::Write);
        }

        let wait = self.choose_wait(&mut state, request);
        if let Some(wait) = wait
            && state.open.is_none()
        {
            state.batches += 1;
            state.open = Some(self.open(state.batches, &points, wait, request.arrival));
        }

        let Some(open) = &mut state.open else {
            drop(state);
            tracing::trace!("submitted a small write alone");
            return Submission::Direct(self.write(points, identity, self.try_permit()));
        };

        open.batch.add(points.lanes, identity.map(|(name, _)| name), recycle);
        open.writes += 1;
        open.bytes += bytes;
        if request.arrival.is_none() {
            open.arrival = None;
        }

        let submitted = open.submitted.clone();
        let may_stay_open = match wait {
            Some(Wait::Window(_)) => true,
            Some(Wait::EarlierSubmissions) => open.wait == Wait::EarlierSubmissions,
            None => false,
        };

        if !may_stay_open || open.bytes >= BATCH_BYTES_MAX {
            tracing::trace!("submitted a batch early");
            self.flush(&mut state, Trigger::Write);
        }
        Submission::Batched(submitted)
    }

    /// Decides how long a small write may be delayed. `None` if it must be submitted immediately.
    fn choose_wait(&self, state: &mut State, request: &mut Request<'_>) -> Option<Wait> {
        if request.pace == Pace::Scheduled
            && let Some(length) = state.window.on_write(Instant::now())
        {
            return Some(Wait::Window(length));
        }

        request.is_counted = true;
        let is_overloaded = self.concurrent.fetch_add(1, Relaxed) >= CONCURRENT_MAX;
        (is_overloaded && self.in_flight.available_permits() == 0).then_some(Wait::EarlierSubmissions)
    }

    /// Opens a batch, and schedules its submission.
    fn open(
        self: &Arc<Self>,
        number: u64,
        first: &Points,
        wait: Wait,
        arrival: Option<Arrival>,
    ) -> OpenBatch {
        // A shard without a leader holds its permits, and must not slow the others much.
        let in_flight = self.in_flight.clone();
        let wait_max = self.window_max / 2;
        let this = Arc::downgrade(self);

        tokio::spawn(async move {
            let trigger = match wait {
                Wait::Window(length) => {
                    sleep(rest_of_window(length)).await;
                    Trigger::EndOfWindow
                }
                Wait::EarlierSubmissions => Trigger::Turn(
                    timeout(wait_max, in_flight.acquire_owned()).await.ok().and_then(Result::ok),
                ),
            };

            let Some(this) = this.upgrade() else { return };
            let mut state = this.state.lock();
            if state.batches == number {
                this.flush(&mut state, trigger);
            }
        });

        let (submit, submitted) = oneshot::channel();
        let batch = Batch::new(first.directories.clone());
        OpenBatch { batch, bytes: 0, writes: 0, wait, arrival, submit, submitted: submitted.shared() }
    }

    /// Submits the open batch, unless it is stale. The lock keeps later writes behind it.
    fn flush(&self, state: &mut State, trigger: Trigger) {
        let Some(OpenBatch { batch, writes, wait, arrival, submit, .. }) = state.open.take() else { return };
        if self.is_stale(arrival) {
            return;
        }

        if writes > 1 {
            match wait {
                Wait::Window(_) => tracing::trace!(writes, "merged the writes of a window"),
                Wait::EarlierSubmissions => tracing::trace!(writes, "merged writes under overload"),
            }
        }

        let points = batch.into_points(matches!(trigger, Trigger::EndOfWindow));
        let permit = match trigger {
            Trigger::Turn(Some(permit)) => Some(permit),
            _ => self.try_permit(),
        };

        // All receivers may have been dropped.
        let _ = submit.send(self.write(points, None, permit));
    }

    fn is_stale(&self, arrival: Option<Arrival>) -> bool {
        arrival.is_some_and(|arrival| self.stalls.has_delayed(arrival, Instant::now()))
    }

    fn try_permit(&self) -> Option<OwnedSemaphorePermit> {
        self.in_flight.clone().try_acquire_owned().ok()
    }

    fn write(
        &self,
        points: Points,
        identity: Option<(u64, u64)>,
        permit: Option<OwnedSemaphorePermit>,
    ) -> Arc<ShardCommits> {
        Arc::new(ShardCommits { commits: self.membership.write(points, identity), _permit: permit })
    }
}

/// Windows end at multiples of their length, so that the entries of all members reach a leader together.
fn rest_of_window(length: Duration) -> Duration {
    let past = shard::clock::wall().unsigned_abs() % length.as_nanos().max(1) as u64;
    length - Duration::from_nanos(past)
}
