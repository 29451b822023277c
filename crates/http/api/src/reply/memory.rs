//! Limits the total memory of large responses. A request waits for its share before its response is built.

use super::Reply;
use bytes::Bytes;
use http::StatusCode;
use limits::MemoryPlan;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

/// Bytes per permit of the semaphore. Shorter responses need no permit, so they do not wait behind large ones.
const UNIT: u64 = 64 << 10;

#[derive(Debug)]
pub struct ResponseMemory {
    units: Arc<Semaphore>,
    max: u32,
    /// Longest wait of a request for its share.
    wait_max: Duration,
    /// Each waiting request holds a clone, so the reference count shows whether any wait.
    waiting: Arc<()>,
}

/// The memory of one response, released when this is dropped.
#[derive(Debug)]
pub struct Share {
    _permit: OwnedSemaphorePermit,
}

impl ResponseMemory {
    pub fn new(bytes: u64, wait_max: Duration) -> ResponseMemory {
        let max = u32::try_from(bytes / UNIT).unwrap_or(u32::MAX).max(1);
        ResponseMemory {
            units: Arc::new(Semaphore::new(max as usize)),
            max,
            wait_max,
            waiting: Arc::default(),
        }
    }

    /// Reserves memory for a response. One that exceeds the whole budget gets all of it, so it is sent alone. The error
    /// is a 503.
    pub async fn reserve(&self, bytes: usize) -> Result<Share, Reply> {
        let _waiting = self.waiting.clone();
        let units = u32::try_from(bytes as u64 / UNIT).unwrap_or(u32::MAX);
        let units =
            units.saturating_mul(MemoryPlan::of_process().weight(limits::Share::Responses)).min(self.max);

        match timeout(self.wait_max, self.units.clone().acquire_many_owned(units)).await {
            Ok(Ok(permit)) => Ok(Share { _permit: permit }),
            // The semaphore is never closed.
            Ok(Err(_)) | Err(_) => {
                let text = format!(
                    "too many concurrent large responses: other clients are still reading {} bytes; try again, or request less data",
                    u64::from(self.max) * UNIT
                );
                Err(Reply::error(StatusCode::SERVICE_UNAVAILABLE, &text).retry_after(5))
            }
        }
    }

    /// True while a request waits for its share.
    pub fn is_scarce(&self) -> bool {
        Arc::strong_count(&self.waiting) > 1
    }
}

impl Share {
    /// Keeps the memory until the last byte of a response is sent.
    pub fn until_sent(self, body: Bytes) -> Bytes {
        Bytes::from_owner(ReservedBody { bytes: body, _share: self })
    }
}

struct ReservedBody {
    bytes: Bytes,
    _share: Share,
}

impl AsRef<[u8]> for ReservedBody {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn responses_wait_for_memory() {
        let mut memory = ResponseMemory::new(10 * UNIT, Duration::from_millis(1));
        let units = |units: u64| (units * UNIT) as usize;
        let first = memory.reserve(units(6)).await.expect("enough memory");
        let second = memory.reserve(units(4)).await.expect("enough memory");
        let refused = memory.reserve(units(1)).await.expect_err("no memory left");
        assert_eq!((refused.status, refused.retry_after), (StatusCode::SERVICE_UNAVAILABLE, Some(5)));
        assert!(!memory.is_scarce());

        memory.wait_max = test_support::LIMIT;
        let memory = Arc::new(memory);
        let waiting = tokio::spawn({
            let memory = memory.clone();
            async move { memory.reserve(units(1_000_000)).await.is_ok() }
        });

        tokio::task::yield_now().await;
        let sent = first.until_sent(Bytes::from_static(b"x"));
        assert!(sent == "x" && !waiting.is_finished() && memory.is_scarce());

        drop((sent, second));
        assert!(waiting.await.expect("no panic"), "a response larger than the memory gets all of it");
        assert!(memory.reserve(units(10)).await.is_ok());
    }
}
