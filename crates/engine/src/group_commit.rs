//! Group commit: small writes are merged and submitted as one. An entry has a fixed cost in the log, in Raft and in each task,
//! which is far higher than that of the few points of an agent's write.
//!
//! A batch waits either for the end of a [`Window`], or for earlier submissions to commit. The second covers overload, when
//! all clients wait for responses and the window is off.

mod batch;
mod window;

use batch::Batch;
use futures::FutureExt;
use futures::future::Shared;
use member::membership::{Commit, Membership};
use member::router::Points;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::{sleep, timeout};
use window::{Arrivals, Window};

/// A write with a larger body gains little from waiting.
const WRITE_BYTES_MAX: u64 = 32 << 10;

/// A batch is submitted as soon as its bodies are this large.
const BATCH_BYTES_MAX: u64 = 256 << 10;

/// Uncommitted submissions of small writes, beyond which the next ones are merged.
const IN_FLIGHT_MAX: usize = 2;

/// Time before and after the end of a window within which the batches of other members are expected at a leader.
const SPREAD_MAX: Duration = Duration::from_millis(6);

pub struct GroupCommit {
    membership: Arc<dyn Membership>,
    window_max: Duration,
    in_flight: Arc<Semaphore>,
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
    /// `None` if the batch waits for earlier submissions.
    arrivals: Option<Arrivals>,
    submit: oneshot::Sender<Arc<Submitted>>,
    submitted: Shared<oneshot::Receiver<Arc<Submitted>>>,
}

/// Counts as in flight until it is dropped.
pub struct Submitted {
    /// The commit of each shard. A write awaits only its own shards, so that it does not share the fate of the others.
    pub commits: Vec<(u32, Commit)>,
    _permit: Option<OwnedSemaphorePermit>,
}

/// A write that was submitted, or waits in a batch.
pub enum Submission {
    Alone(Arc<Submitted>),
    Batched(Shared<oneshot::Receiver<Arc<Submitted>>>),
}

impl Submission {
    /// `None` if the engine was dropped.
    pub async fn submitted(self) -> Option<Arc<Submitted>> {
        match self {
            Submission::Alone(submitted) => Some(submitted),
            Submission::Batched(submitted) => submitted.await.ok(),
        }
    }
}

impl GroupCommit {
    /// Writes wait for at most `window_max`.
    pub fn new(membership: Arc<dyn Membership>, window_max: Duration) -> Arc<GroupCommit> {
        let state = State { window: Window::new(window_max, Instant::now()), open: None, batches: 0 };
        let in_flight = Arc::new(Semaphore::new(IN_FLIGHT_MAX));
        Arc::new(GroupCommit { membership, window_max, in_flight, state: Mutex::new(state) })
    }

    /// Submits a write whose body has `bytes` bytes, after those of earlier calls. A write with an identity needs an entry of
    /// its own. `recycle` gets the buffers that a batch does not keep.
    pub fn submit(
        self: &Arc<Self>,
        points: Points,
        identity: Option<(u64, u64)>,
        bytes: u64,
        recycle: impl FnMut(model::SourceRun),
    ) -> Submission {
        let mut guard = self.state.lock();
        let (state, now) = (&mut *guard, Instant::now());
        let may_wait = identity.is_none() && bytes <= WRITE_BYTES_MAX && !self.window_max.is_zero();
        if state.open.as_ref().is_some_and(|open| !may_wait || !open.batch.accepts(&points)) {
            self.flush(state, now, None);
        }
        let window = may_wait.then(|| state.window.on_write(now)).flatten();
        if state.open.is_none() && window.is_none() {
            let permit = may_wait.then(|| self.try_permit()).flatten();
            if !may_wait || permit.is_some() {
                drop(guard);
                return Submission::Alone(self.write(points, identity, permit));
            }
        }
        let open = state.open.get_or_insert_with(|| {
            state.batches += 1;
            self.open(state.batches, &points, now, window)
        });
        open.batch.add(points.lanes, recycle);
        open.arrivals.iter_mut().for_each(|arrivals| arrivals.add(now));
        open.bytes += bytes;
        let submitted = open.submitted.clone();
        if open.bytes >= BATCH_BYTES_MAX {
            self.flush(state, now, None);
        }
        Submission::Batched(submitted)
    }

    /// Opens a batch, and schedules its submission.
    fn open(
        self: &Arc<Self>,
        number: u64,
        first: &Points,
        now: Instant,
        window: Option<Duration>,
    ) -> OpenBatch {
        // Windows end at multiples of their length, so that the entries of all members reach a leader together.
        let past = |length: Duration| shard::clock::wall().unsigned_abs() % length.as_nanos().max(1) as u64;
        let end = window.map(|length| now + (length - Duration::from_nanos(past(length))));
        if let Some(end) = end.filter(|_| window >= Some(self.window_max / 4)) {
            let spread = (self.window_max / 10).min(SPREAD_MAX);
            self.membership.expect_burst(end.checked_sub(spread).unwrap_or(end)..end + spread);
        }
        // A shard without a leader holds its permits, and must not slow the others much.
        let (in_flight, wait_max) = (self.in_flight.clone(), self.window_max / 2);
        let this = Arc::downgrade(self);
        tokio::spawn(async move {
            let mut permit = None;
            match end {
                Some(end) => sleep(end.saturating_duration_since(Instant::now())).await,
                None => permit = timeout(wait_max, in_flight.acquire_owned()).await.ok().and_then(Result::ok),
            }
            let Some(this) = this.upgrade() else { return };
            let mut state = this.state.lock();
            if state.batches == number {
                this.flush(&mut state, end.unwrap_or(now), permit);
            }
        });
        let (submit, submitted) = oneshot::channel();
        let (batch, arrivals) = (Batch::new(first.directories.clone()), window.map(|_| Arrivals::new(now)));
        OpenBatch { batch, bytes: 0, arrivals, submit, submitted: submitted.shared() }
    }

    /// Submits the open batch. The lock keeps later writes behind it.
    fn flush(&self, state: &mut State, now: Instant, permit: Option<OwnedSemaphorePermit>) {
        let Some(OpenBatch { batch, arrivals, submit, .. }) = state.open.take() else { return };
        arrivals.into_iter().for_each(|arrivals| state.window.on_batch(arrivals, now));
        // All clients may have gone.
        let _ = submit.send(self.write(batch.into_points(), None, permit.or_else(|| self.try_permit())));
    }

    fn try_permit(&self) -> Option<OwnedSemaphorePermit> {
        self.in_flight.clone().try_acquire_owned().ok()
    }

    fn write(
        &self,
        points: Points,
        identity: Option<(u64, u64)>,
        permit: Option<OwnedSemaphorePermit>,
    ) -> Arc<Submitted> {
        Arc::new(Submitted { commits: self.membership.write(points, identity), _permit: permit })
    }
}
