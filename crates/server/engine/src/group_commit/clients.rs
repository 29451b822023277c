//! Distinguishes agents, which write on a schedule, from clients that write again as soon as they have a response. A delay costs
//! the former nothing and throttles the latter. The evidence is the pause between a client's last response and its next write.

use parking_lot::Mutex;
use std::collections::HashMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Remembers when the last write on one network connection ended.
#[derive(Clone, Default)]
pub struct Connection(Arc<Mutex<Option<Instant>>>);

/// The sender of a write.
#[derive(Clone)]
pub struct Client {
    address: u64,
    connection: Option<Connection>,
}

impl Client {
    /// Several clients may share an `address`. A `connection` distinguishes them from its second write on.
    pub fn new(address: impl Hash, connection: Option<Connection>) -> Client {
        Client { address: BuildHasherDefault::<DefaultHasher>::new().hash_one(address), connection }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pace {
    /// The client has paused since its last response.
    Scheduled,
    /// The client's next write may depend on the response to this one.
    Waiting,
}

pub struct Clients {
    pause_min: Duration,
    /// By address. Those older than `pause_min` are pruned, so the write rate bounds the size.
    last_responses: HashMap<u64, Instant>,
    pruned: Instant,
}

impl Clients {
    pub fn new(pause_min: Duration, now: Instant) -> Clients {
        Clients { pause_min, last_responses: HashMap::new(), pruned: now }
    }

    /// Classifies a write that begins now.
    pub fn pace(&self, client: &Client, now: Instant) -> Pace {
        let on_connection = client.connection.as_ref().and_then(|connection| *connection.0.lock());
        // A new connection may be the successor of any other from its address.
        let last_response = on_connection.or_else(|| self.last_responses.get(&client.address).copied());
        let is_recent = last_response.is_some_and(|last| now - last < self.pause_min);
        if is_recent { Pace::Waiting } else { Pace::Scheduled }
    }

    pub fn on_response(&mut self, client: &Client, now: Instant) {
        if let Some(connection) = &client.connection {
            *connection.0.lock() = Some(now);
        }
        self.last_responses.insert(client.address, now);
        if now - self.pruned >= self.pause_min.max(Duration::from_secs(1)) {
            self.last_responses.retain(|_, last| now - *last < self.pause_min);
            self.pruned = now;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_forgotten_once_they_have_paused() {
        let start = Instant::now();
        let mut clients = Clients::new(Duration::from_secs(1), start);
        for address in 0..10_000u64 {
            let now = start + Duration::from_millis(10 * address);
            clients.on_response(&Client::new(address, None), now);
            assert_eq!(clients.pace(&Client::new(address.saturating_sub(99), None), now), Pace::Waiting);
            assert!(clients.last_responses.len() <= 200);
        }
    }
}
