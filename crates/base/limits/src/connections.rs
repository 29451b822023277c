//! Limits the connections of a port. At the limit, a new connection evicts the one that has been idle longest.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::timeout;

/// How long to wait for an evicted connection to close. It stays open if data has just arrived.
const EVICTION_TIMEOUT: Duration = Duration::from_secs(2);

pub struct ConnectionLimit {
    permits: Arc<Semaphore>,
    /// Idle connections, oldest first. Dropping a sender evicts its connection.
    idle: Mutex<BTreeMap<u64, oneshot::Sender<()>>>,
    next: AtomicU64,
}

impl ConnectionLimit {
    pub fn new(connections_max: usize) -> ConnectionLimit {
        let permits = Arc::new(Semaphore::new(connections_max));
        ConnectionLimit { permits, idle: Mutex::default(), next: AtomicU64::new(0) }
    }

    /// Waits for a permit, which the connection holds until it closes. Returns `None` at the limit if no connection is idle.
    pub async fn admit(&self) -> Option<OwnedSemaphorePermit> {
        let mut permit = self.permits.clone().try_acquire_owned().ok();
        while permit.is_none() {
            drop(self.idle.lock().pop_first()?);
            permit = timeout(EVICTION_TIMEOUT, self.permits.clone().acquire_owned())
                .await
                .ok()
                .and_then(Result::ok);
        }
        permit
    }

    /// Marks a connection as idle while it awaits `wait`. Returns `None` if it is evicted.
    pub async fn idle<T>(&self, wait: impl Future<Output = T>) -> Option<T> {
        let (sender, evicted) = oneshot::channel();
        let idle = IdleGuard { limit: self, number: self.next.fetch_add(1, Relaxed) };
        self.idle.lock().insert(idle.number, sender);
        tokio::select! {
            biased;
            done = wait => Some(done),
            _ = evicted => None,
        }
    }
}

/// Marks a connection as idle until dropped.
struct IdleGuard<'l> {
    limit: &'l ConnectionLimit,
    number: u64,
}

impl Drop for IdleGuard<'_> {
    fn drop(&mut self) {
        self.limit.idle.lock().remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::{pending, ready};

    /// Lets the other tasks run until they wait.
    async fn settle() {
        for _ in 0..10 {
            tokio::task::yield_now().await;
        }
    }

    #[tokio::test]
    async fn a_new_connection_replaces_the_one_that_is_idle_longest() {
        let limit = Arc::new(ConnectionLimit::new(2));
        let connect = |limit: &Arc<ConnectionLimit>| {
            let limit = limit.clone();
            tokio::spawn(async move {
                let permit = limit.admit().await;
                let _ = limit.idle(ready(())).await;
                permit.is_some() && limit.idle(pending::<()>()).await.is_none()
            })
        };
        let first = connect(&limit);

        settle().await;
        let second = connect(&limit);
        settle().await;

        let third = connect(&limit);
        assert!(first.await.expect("it ended"), "the first connection ended for the third");
        assert!(!second.is_finished() && !third.is_finished());

        let _busy = limit.admit().await.expect("the place of the second");
        assert!(second.await.expect("it ended"));

        let _busy_too = limit.admit().await.expect("the place of the third");
        assert!(limit.admit().await.is_none(), "no connection is idle");
    }
}
