//! Admits requests that compile or check scripts. Each client waits behind its own requests, so that it cannot starve others.

use crate::engine::Engine;
use crate::error::TaskError;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, SemaphorePermit};
use tokio::task::{block_in_place, yield_now};
use tokio::time::timeout;

/// Limit on one client's requests that change or check definitions, including queued ones.
const CLIENT_REQUESTS_MAX: usize = 100;

/// How long a request may stay queued.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(10);

impl Engine {
    /// Parses or compiles a script once a slot is free. Has no timeout, for the parts of a change that must not fail halfway.
    pub async fn compile<T>(&self, work: impl FnOnce() -> T) -> T {
        // Lets the server notice a disconnected client and cancel its request here.
        yield_now().await;
        let _slot = self.scripts.slot().await;
        let done = block_in_place(work);
        self.options().memory_budget.release_if_short();
        done
    }

    /// Like [`Self::compile`], for a change that has not begun.
    ///
    /// # Errors
    /// [`TaskError::Unavailable`] if no slot becomes free in time.
    pub(crate) async fn try_compile<T>(&self, work: impl FnOnce() -> T) -> Result<T, TaskError> {
        timeout(QUEUE_TIMEOUT, self.compile(work)).await.map_err(|_| busy())
    }

    /// Begins a client's request for a change of definitions. It ends when the permit is dropped.
    ///
    /// # Errors
    /// [`TaskError::Unavailable`] if the client has too many queued requests, or on timeout.
    pub async fn begin_change(&self) -> Result<OwnedSemaphorePermit, TaskError> {
        let permit = timeout(QUEUE_TIMEOUT, self.scripts.clients.enter(CLIENT_REQUESTS_MAX)).await;
        permit.ok().flatten().ok_or_else(|| {
            let text = "too many concurrent definitions and checks from your address: wait for the responses before you send more";
            TaskError::Unavailable(text.to_owned())
        })
    }

    /// Begins a request that only checks scripts. It ends when the permits are dropped.
    pub async fn begin_check(&self) -> Result<(OwnedSemaphorePermit, SemaphorePermit<'_>), TaskError> {
        let own = self.begin_change().await?;
        let permit = timeout(QUEUE_TIMEOUT, self.scripts.checks.acquire()).await;
        // The semaphore is never closed.
        Ok((own, permit.ok().and_then(Result::ok).ok_or_else(busy)?))
    }

    /// Checks or formats a script without changing anything.
    ///
    /// # Errors
    /// [`TaskError::Unavailable`] if the request is not admitted in time.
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
