//! Limits what the clients of one address may take together, so that others get their share.

pub mod heads;

use crate::reply::Reply;
use heads::HeadMemory;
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

/// Addresses that are kept before those are looked for that can be forgotten.
const KEPT_MIN: usize = 1024;

/// Limits for one address; 0 for none.
#[derive(Clone, Copy, Debug, Default)]
pub struct ClientLimits {
    /// At the same time.
    pub connections: usize,
    /// In a second.
    pub requests: u64,
}

pub struct Clients {
    pub limits: ClientLimits,
    /// The memory for the heads of all requests.
    pub heads: Arc<MemoryBudget>,
    begun: Instant,
    known: Mutex<Known>,
    pub connections_refused: AtomicU64,
    pub requests_refused: AtomicU64,
    pub heads_refused: AtomicU64,
}

#[derive(Default)]
struct Known {
    by_address: HashMap<IpAddr, Arc<Client>>,
    /// Number of addresses at which the idle ones are forgotten.
    kept_max: usize,
}

/// The clients of one address. Each connection has a clone.
pub struct Client {
    /// When its requests so far fit the limit, in nanoseconds since the server began.
    paid_until: AtomicU64,
    /// Half of that for all.
    heads: Arc<MemoryBudget>,
}

impl Clients {
    /// `head_bytes_max` is the memory for the heads of all requests.
    pub fn new(limits: ClientLimits, head_bytes_max: u64) -> Clients {
        Clients {
            limits,
            heads: MemoryBudget::new(head_bytes_max),
            begun: Instant::now(),
            known: Mutex::default(),
            connections_refused: AtomicU64::default(),
            requests_refused: AtomicU64::default(),
            heads_refused: AtomicU64::default(),
        }
    }

    /// Admits a connection, which ends when the client is dropped. `None` if there are too many.
    pub fn connect(&self, address: IpAddr) -> Option<Arc<Client>> {
        let mut known = self.known.lock();
        if known.by_address.len() >= known.kept_max.max(KEPT_MIN) {
            let now = self.now();
            known
                .by_address
                .retain(|_, client| Arc::strong_count(client) > 1 || client.paid_until.load(Relaxed) > now);
            known.kept_max = known.by_address.len() * 2;
        }

        let client = known.by_address.entry(network(address)).or_insert_with(|| {
            let heads = MemoryBudget::new(self.heads.bytes_max() / 2);
            Arc::new(Client { paid_until: AtomicU64::default(), heads })
        });

        if self.limits.connections > 0 && Arc::strong_count(client) > self.limits.connections {
            self.connections_refused.fetch_add(1, Relaxed);
            return None;
        }
        Some(client.clone())
    }

    /// The answer to a request beyond the limit.
    pub fn refuse(&self, client: &Client) -> Option<Reply> {
        let text = || {
            let max = self.limits.requests;
            format!(
                "more than {max} requests per second from your address: send larger batches, or raise [http] max-requests-per-client"
            )
        };
        (!self.admit(client)).then(|| Reply::error(StatusCode::TOO_MANY_REQUESTS, &text()).retry_after(1))
    }

    /// Admits a request. Those that were left out for up to a second may follow at once.
    fn admit(&self, client: &Client) -> bool {
        if self.limits.requests == 0 {
            return true;
        }

        let now = self.now();
        let paid = client.paid_until.fetch_update(Relaxed, Relaxed, |until| {
            let until = until.max(now);
            (until < now + SECOND).then_some(until + SECOND / self.limits.requests)
        });

        if paid.is_err() {
            self.requests_refused.fetch_add(1, Relaxed);
        }
        paid.is_ok()
    }

    /// The memory for the heads of a connection.
    pub fn heads(&self, client: &Client) -> HeadMemory {
        HeadMemory::new(&client.heads, &self.heads)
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
        let one = connect("10.0.0.1");
        let other = connect("::ffff:10.0.0.1");
        assert!(one.is_some() && other.is_some() && connect("10.0.0.1").is_none());
        assert!(connect("10.0.0.2").is_some(), "others have their own");

        drop(one);
        assert!(connect("10.0.0.1").is_some());

        let _two = (connect("2001:db8::1"), connect("2001:db8::2"));
        assert!(connect("2001:db8::3").is_none() && connect("2001:db8:0:1::3").is_some());
        assert_eq!(clients.connections_refused.load(Relaxed), 2);
    }

    #[test]
    fn requests_are_paid_for_by_time() {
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
        assert!(clients.known.lock().by_address.len() <= KEPT_MIN);
        assert!(kept.is_some() && clients.connect(address("10.0.0.1")).is_none());
    }
}
