//! Limits the connections, requests and memory of each client address, so that one cannot starve the others.

pub mod header_memory;

use crate::reply::Reply;
use header_memory::HeaderMemory;
use http::StatusCode;
use limits::MemoryBudget;
use limits::fair_queue::network;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Instant;

const SECOND: u64 = 1_000_000_000;

/// Idle addresses are not evicted while fewer than this many are tracked.
const KEPT_MIN: usize = 1024;

/// Limits for one address; 0 for none.
#[derive(Clone, Copy, Debug, Default)]
pub struct ClientLimits {
    /// Concurrent connections.
    pub connections: usize,
    /// Requests per second.
    pub requests: u64,
}

pub struct Clients {
    pub limits: ClientLimits,
    /// The memory for the headers of all requests.
    pub header_memory: Arc<MemoryBudget>,
    begun: Instant,
    addresses: Mutex<AddressTable>,
    pub connections_refused: AtomicU64,
    pub requests_refused: AtomicU64,
    pub headers_refused: AtomicU64,
}

#[derive(Default)]
struct AddressTable {
    by_address: HashMap<IpAddr, Arc<Client>>,
    /// The number of addresses at which the idle ones are evicted.
    kept_max: usize,
}

/// The clients of one address. Each connection has a clone.
pub struct Client {
    /// The time up to which its requests have used the rate limit, in nanoseconds since the server started.
    paid_until: AtomicU64,
    /// Its memory for request headers: half of the server's.
    header_memory: Arc<MemoryBudget>,
}

impl Clients {
    /// `header_bytes_max` is the memory for the headers of all requests.
    pub fn new(limits: ClientLimits, header_bytes_max: u64) -> Clients {
        Clients {
            limits,
            header_memory: MemoryBudget::new(header_bytes_max),
            begun: Instant::now(),
            addresses: Mutex::default(),
            connections_refused: AtomicU64::default(),
            requests_refused: AtomicU64::default(),
            headers_refused: AtomicU64::default(),
        }
    }

    /// Admits a connection, which ends when the client is dropped. `None` if there are too many.
    pub fn connect(&self, address: IpAddr) -> Option<Arc<Client>> {
        let mut addresses = self.addresses.lock();
        if addresses.by_address.len() >= addresses.kept_max.max(KEPT_MIN) {
            let now = self.now();
            addresses
                .by_address
                .retain(|_, client| Arc::strong_count(client) > 1 || client.paid_until.load(Relaxed) > now);
            addresses.kept_max = addresses.by_address.len() * 2;
        }

        let client = addresses.by_address.entry(network(address)).or_insert_with(|| {
            let header_memory = MemoryBudget::new(self.header_memory.bytes_max() / 2);
            Arc::new(Client { paid_until: AtomicU64::default(), header_memory })
        });

        if self.limits.connections > 0 && Arc::strong_count(client) > self.limits.connections {
            self.connections_refused.fetch_add(1, Relaxed);
            return None;
        }
        Some(client.clone())
    }

    /// Counts a request, and returns a 429 if it exceeds the rate limit.
    pub fn refuse(&self, client: &Client) -> Option<Reply> {
        if self.admit(client) {
            return None;
        }

        let max = self.limits.requests;
        let text = format!(
            "more than {max} requests per second from your address: send larger batches, or raise [http] max-requests-per-client"
        );
        Some(Reply::error(StatusCode::TOO_MANY_REQUESTS, &text).retry_after(1))
    }

    /// Admits a request within the rate limit, allowing a burst of one second's requests.
    fn admit(&self, client: &Client) -> bool {
        if self.limits.requests == 0 {
            return true;
        }

        let now = self.now();
        let paid = client.paid_until.try_update(Relaxed, Relaxed, |until| {
            let until = until.max(now);
            (until < now + SECOND).then_some(until + SECOND / self.limits.requests)
        });

        if paid.is_err() {
            self.requests_refused.fetch_add(1, Relaxed);
        }
        paid.is_ok()
    }

    /// The memory for the request headers of a connection.
    pub fn header_memory(&self, client: &Client) -> HeaderMemory {
        HeaderMemory::new(&client.header_memory, &self.header_memory)
    }

    fn now(&self) -> u64 {
        u64::try_from(self.begun.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> IpAddr {
        text.parse().expect("an address")
    }

    #[test]
    fn connections_count_by_host() {
        let clients = Clients::new(ClientLimits { connections: 2, requests: 0 }, 0);
        let connect = |text: &str| clients.connect(address(text));
        let first = connect("10.0.0.1");
        let second = connect("::ffff:10.0.0.1");
        assert!(first.is_some() && second.is_some() && connect("10.0.0.1").is_none());
        assert!(connect("10.0.0.2").is_some(), "others have their own");

        drop(first);
        assert!(connect("10.0.0.1").is_some());

        let _two = (connect("2001:db8::1"), connect("2001:db8::2"));
        assert!(connect("2001:db8::3").is_none() && connect("2001:db8:0:1::3").is_some());
        assert_eq!(clients.connections_refused.load(Relaxed), 2);
    }

    #[test]
    fn the_rate_limit_outlives_a_connection() {
        let clients = Clients::new(ClientLimits { connections: 0, requests: 1 }, 0);
        let client = clients.connect(address("10.0.0.1")).expect("no limit");
        let admitted = (0..100).filter(|_| clients.admit(&client)).count();
        assert!((1..10).contains(&admitted), "{admitted}");
        drop(client);
        let again = clients.connect(address("10.0.0.1")).expect("no limit");
        assert!(!clients.admit(&again), "a new connection does not help");
        again.paid_until.store(0, Relaxed);
        assert!(clients.admit(&again));
    }

    #[test]
    fn addresses_are_forgotten() {
        let clients = Clients::new(ClientLimits { connections: 1, requests: 1 }, 0);
        let kept = clients.connect(address("10.0.0.1"));
        for number in 0..100_000u32 {
            clients.connect(std::net::Ipv4Addr::from_bits(number).into());
        }
        assert!(clients.addresses.lock().by_address.len() <= KEPT_MIN);
        assert!(kept.is_some() && clients.connect(address("10.0.0.1")).is_none());
    }
}
