//! A limit on the long requests that use the processor at the same time, so that short ones get by. A few hundred
//! kilobytes of gzip can stand for hundreds of megabytes of lines.

use crate::fair_queue::FairQueue;
use std::thread::available_parallelism;
use std::time::{Duration, Instant};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};

/// Processor time that a body may take before it lets others go first.
const SLICE_MAX: Duration = Duration::from_millis(1);

/// Lets as many long requests run at once as there are processors. The others wait outside of the runtime's queue, and for
/// those of the same client first.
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
    /// A limit of one in so many of the processors.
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
        let own = self.clients.enter(usize::MAX).await;
        // The semaphore is never closed.
        CpuPermit { _own: own, _permit: self.permits.acquire().await.ok() }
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
    _own: Option<OwnedSemaphorePermit>,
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
    /// Lets others go first when the time is over. To be called between two steps.
    pub async fn yield_if_due(&mut self) {
        if self.since.elapsed() < SLICE_MAX {
            return;
        }
        self.permit = None;
        tokio::task::yield_now().await;
        self.permit = Some(self.limiter.acquire().await);
        self.since = Instant::now();
    }

    /// Waits for something else, and leaves the processor to others meanwhile.
    pub async fn idle<T>(&mut self, wait: impl Future<Output = T>) -> T {
        self.permit = None;
        let spent = self.since.elapsed();
        let done = wait.await;
        let now = Instant::now();
        self.since = now.checked_sub(spent).unwrap_or(now);
        done
    }
}
