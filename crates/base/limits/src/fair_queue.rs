//! Fair queuing: each client has its own queue, so that a busy client does not delay the others.

use parking_lot::Mutex;
use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

tokio::task_local! {
    /// The address of the client whose request this task serves.
    pub static CLIENT: IpAddr;
}

/// Limits the concurrent requests of each client.
#[derive(Debug)]
pub struct FairQueue {
    admitted_max: usize,
    clients: Mutex<HashMap<IpAddr, Arc<Semaphore>>>,
}

impl FairQueue {
    /// `admitted_max` is for each client.
    pub fn new(admitted_max: usize) -> FairQueue {
        FairQueue { admitted_max, clients: Mutex::default() }
    }

    /// Waits until earlier requests of the same [`CLIENT`] have dropped their permits. Returns `None` if `requests_max` of
    /// them are already admitted or queued.
    pub async fn enter(&self, requests_max: usize) -> Option<OwnedSemaphorePermit> {
        let semaphore = self.semaphore(requests_max)?;
        // The semaphore is never closed.
        semaphore.acquire_owned().await.ok()
    }

    fn semaphore(&self, requests_max: usize) -> Option<Arc<Semaphore>> {
        let client = CLIENT.try_with(|client| *client).unwrap_or(IpAddr::from([0; 4]));
        let mut clients = self.clients.lock();
        // Each request has a clone, also while it waits.
        clients.retain(|_, semaphore| Arc::strong_count(semaphore) > 1);
        let semaphore = clients.entry(client).or_insert_with(|| Arc::new(Semaphore::new(self.admitted_max)));
        (Arc::strong_count(semaphore) <= requests_max).then(|| semaphore.clone())
    }
}

/// Identifies a client. IPv6 addresses are reduced to their /64 network, because a host can use any address in it.
pub fn network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
        address => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use std::pin::pin;

    #[tokio::test]
    async fn requests_wait_for_those_of_the_same_client() {
        let queue = FairQueue::new(2);
        let enter = |client: u8| CLIENT.scope([10, 0, 0, client].into(), queue.enter(3));
        let first = enter(1).await;
        let second = enter(1).await;
        let mut third = pin!(enter(1));
        assert!(first.is_some() && second.is_some() && third.as_mut().now_or_never().is_none());
        assert!(enter(1).await.is_none(), "too many wait");
        assert!(enter(2).await.is_some(), "another client does not wait");

        drop(first);
        assert!(third.await.is_some());

        drop(second);
        let _other = enter(2).await;
        assert_eq!(queue.clients.lock().len(), 1, "clients without requests are forgotten");
    }
}
