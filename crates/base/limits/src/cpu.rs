//! Limits concurrent CPU-heavy requests, so that short ones are not starved. A few hundred kilobytes of gzip can
//! expand to hundreds of megabytes of lines.

use crate::fair_queue::FairQueue;
use std::thread::available_parallelism;
use std::time::{Duration, Instant};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};

/// CPU time after which a request yields.
const SLICE_MAX: Duration = Duration::from_millis(1);

/// Runs at most one long request per processor. The others wait outside of the runtime's queue: first in their
/// client's queue, then in the shared one.
pub struct CpuLimiter {
    clients: FairQueue,
    permits: Semaphore,
}

impl Default for CpuLimiter {
    fn default() -> CpuLimiter {
        CpuLimiter::part(1)
    }
}

impl CpuLimiter {
    /// A limit of `1 / part` of the processors.
    pub fn part(part: usize) -> CpuLimiter {
        CpuLimiter::at_most(processors() / part)
    }

    /// A limit of `requests`, or of the processors if those are fewer.
    pub fn at_most(requests: usize) -> CpuLimiter {
        let requests = requests.min(processors()).max(1);
        CpuLimiter { clients: FairQueue::new(requests), permits: Semaphore::new(requests) }
    }

    /// Waits for a processor, for work that cannot be cut into steps.
    pub async fn acquire(&self) -> CpuPermit<'_> {
        let client_permit = self.clients.enter(usize::MAX).await;
        // The semaphore is never closed.
        CpuPermit { _client_permit: client_permit, _permit: self.permits.acquire().await.ok() }
    }

    /// Begins to work on a body, in steps.
    pub fn begin(&self) -> CpuSlice<'_> {
        CpuSlice { limiter: self, permit: None, since: Instant::now() }
    }
}

fn processors() -> usize {
    available_parallelism().map_or(1, usize::from)
}

/// A processor for one piece of work.
pub struct CpuPermit<'t> {
    _client_permit: Option<OwnedSemaphorePermit>,
    _permit: Option<SemaphorePermit<'t>>,
}

impl CpuPermit<'_> {
    /// Runs the work. The other requests of this thread move to another thread.
    pub fn run<T>(self, work: impl FnOnce() -> T) -> T {
        tokio::task::block_in_place(work)
    }
}

/// The processor time of one body. Short ones end before they need a permit.
pub struct CpuSlice<'t> {
    limiter: &'t CpuLimiter,
    permit: Option<CpuPermit<'t>>,
    since: Instant,
}

impl CpuSlice<'_> {
    /// Yields if the time slice is used up. Call it between steps.
    pub async fn yield_if_due(&mut self) {
        if self.since.elapsed() < SLICE_MAX {
            return;
        }
        self.permit = None;
        tokio::task::yield_now().await;
        self.permit = Some(self.limiter.acquire().await);
        self.since = Instant::now();
    }

    /// Awaits `wait` without holding a permit. That time does not count towards the slice.
    pub async fn idle<T>(&mut self, wait: impl Future<Output = T>) -> T {
        self.permit = None;
        let spent = self.since.elapsed();
        let done = wait.await;
        let now = Instant::now();
        self.since = now.checked_sub(spent).unwrap_or(now);
        done
    }
}
