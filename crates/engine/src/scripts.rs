//! Limits the memory that scripts take together while they are parsed, checked and compiled. Has clients wait for their own
//! requests, so that others get by.

use crate::engine::Engine;
use crate::error::TaskError;
use crate::fair_queue::FairQueue;
use std::thread::available_parallelism;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};
use tokio::task::{block_in_place, yield_now};
use tokio::time::timeout;

/// Memory that one script may take with its variables. The crate `tick` bounds its text, its tokens and its values.
pub const SCRIPT_BYTES_MAX: u64 = 128 << 20;

/// Scripts that are compiled at once may take one in so many parts of the memory.
const MEMORY_PART: u64 = 8;

/// Requests that check scripts and compete with changes. Further ones wait for these, so that a flood of checks does not
/// hold up changes.
const CHECKS_MAX: usize = 4;

/// Requests of one client that change or check definitions at the same time.
const CLIENT_ADMITTED_MAX: usize = 4;

/// The same, with those that wait.
const CLIENT_REQUESTS_MAX: usize = 100;

/// Longest wait of a request for its turn.
const WAIT_MAX: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub struct ScriptQueue {
    compiling: Semaphore,
    checks: Semaphore,
    clients: FairQueue,
}

impl ScriptQueue {
    /// A queue for a process with so many bytes of memory.
    pub fn new(memory: u64) -> ScriptQueue {
        let processors = available_parallelism().map_or(1, usize::from);
        let at_once = usize::try_from(memory / MEMORY_PART / SCRIPT_BYTES_MAX).unwrap_or(usize::MAX);
        ScriptQueue {
            compiling: Semaphore::new(at_once.clamp(1, processors)),
            checks: Semaphore::new(CHECKS_MAX),
            clients: FairQueue::new(CLIENT_ADMITTED_MAX),
        }
    }
}

impl Engine {
    /// Parses or compiles a script when it is its turn. For the parts of a change that must not fail half-way.
    pub(crate) async fn compile<T>(&self, work: impl FnOnce() -> T) -> T {
        // Lets the server notice that a client has left. Its request ends here.
        yield_now().await;
        // The semaphore is never closed.
        let _permit = self.scripts.compiling.acquire().await;
        let done = block_in_place(work);
        self.options().memory_budget.release_if_short();
        done
    }

    /// Like [`Self::compile`], for a change that has not begun.
    ///
    /// # Errors
    /// [`TaskError::Unavailable`] if it takes too long until it is its turn.
    pub(crate) async fn try_compile<T>(&self, work: impl FnOnce() -> T) -> Result<T, TaskError> {
        timeout(WAIT_MAX, self.compile(work)).await.map_err(|_| busy())
    }

    /// Begins a client's request for a change of definitions. It ends when the permit is dropped.
    ///
    /// # Errors
    /// [`TaskError::Unavailable`] if too many requests of the client wait, or if they take too long.
    pub async fn begin_change(&self) -> Result<OwnedSemaphorePermit, TaskError> {
        let permit = timeout(WAIT_MAX, self.scripts.clients.enter(CLIENT_REQUESTS_MAX)).await;
        permit.ok().flatten().ok_or_else(|| {
            let text = "too many concurrent definitions and checks from your address: wait for the responses before you send more";
            TaskError::Unavailable(text.to_owned())
        })
    }

    /// Begins a request that only checks scripts. It ends when the permits are dropped.
    pub(crate) async fn begin_check(&self) -> Result<(OwnedSemaphorePermit, SemaphorePermit<'_>), TaskError> {
        let own = self.begin_change().await?;
        let permit = timeout(WAIT_MAX, self.scripts.checks.acquire()).await;
        // The semaphore is never closed.
        Ok((own, permit.ok().and_then(Result::ok).ok_or_else(busy)?))
    }

    /// Checks or formats a script without changing anything.
    ///
    /// # Errors
    /// [`TaskError::Unavailable`] if it takes too long until it is its turn.
    pub async fn check_script<T>(&self, work: impl FnOnce() -> T) -> Result<T, TaskError> {
        let _check = self.begin_check().await?;
        Ok(self.compile(work).await)
    }
}

fn busy() -> TaskError {
    TaskError::Unavailable(
        "too many concurrent scripts: the server compiles only as many as it has memory for; try again, or send fewer"
            .to_owned(),
    )
}
