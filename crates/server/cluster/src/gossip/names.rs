//! Resolves names when something is sent, and keeps the addresses for a few seconds. So a container that
//! comes back under another address is found again by itself.

use super::address::Target;
use std::collections::HashMap;
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::Instant;

/// Limits the addresses that are used of one name.
const ADDRESSES_MAX: usize = 64;
/// Limits the datagrams that wait while a name is looked up for the first time.
const HELD_MAX: usize = 8;
const NAMES_MAX: usize = 4096;
/// When the cache is full, names that were unused for this long are evicted.
const UNUSED_MAX: Duration = Duration::from_mins(1);

pub trait Resolve: Send + Sync + 'static {
    /// Looks up a host. It may block.
    fn resolve(&self, host: &str, port: u16) -> std::io::Result<Vec<SocketAddr>>;
}

/// The system resolver, which covers `/etc/hosts` and Docker's DNS.
pub struct SystemResolver;

impl Resolve for SystemResolver {
    fn resolve(&self, host: &str, port: u16) -> std::io::Result<Vec<SocketAddr>> {
        (host, port).to_socket_addrs().map(Iterator::collect)
    }
}

pub(super) struct LookupResult {
    name: String,
    found: std::io::Result<Vec<SocketAddr>>,
}

struct Name {
    addresses: Vec<SocketAddr>,
    /// When they were looked up last.
    at: Option<Instant>,
    used: Instant,
    is_resolving: bool,
    /// The address that the member last sent from.
    last_source: Option<SocketAddr>,
    held: Vec<Vec<u8>>,
}

pub(super) struct Resolution {
    pub name: String,
    /// Datagrams that waited for the address.
    pub held: Vec<Vec<u8>>,
    /// True if no address was known for this name before.
    pub first: bool,
    pub error: Option<std::io::Error>,
}

pub(super) struct Names {
    resolver: Arc<dyn Resolve>,
    ttl: Duration,
    names: HashMap<String, Name>,
    done: mpsc::UnboundedSender<LookupResult>,
}

impl Names {
    /// The caller must pass what comes out of the receiver to [`Names::resolved`].
    pub fn new(resolver: Arc<dyn Resolve>, ttl: Duration) -> (Self, mpsc::UnboundedReceiver<LookupResult>) {
        let (done, results) = mpsc::unbounded_channel();
        (Self { resolver, ttl, names: HashMap::new(), done }, results)
    }

    /// Returns the known addresses of `host:port`. Old ones are looked up again in the background, and used
    /// until then.
    pub fn find(&mut self, name: &str, now: Instant) -> &[SocketAddr] {
        self.bound(now);
        let entry = self.names.entry(name.to_owned()).or_insert_with(|| Name {
            addresses: Vec::new(),
            at: None,
            used: now,
            is_resolving: false,
            last_source: None,
            held: Vec::new(),
        });
        entry.used = now;

        let stale = entry.at.is_none_or(|at| now.saturating_duration_since(at) >= self.ttl);
        if stale && !entry.is_resolving {
            match Target::parse("peers", name, 0) {
                Ok(target) => match target.numeric() {
                    Some(address) => {
                        entry.addresses = vec![address];
                        entry.at = Some(now);
                    }
                    None => {
                        entry.is_resolving = true;
                        spawn_lookup(self.resolver.clone(), self.done.clone(), name.to_owned(), target);
                    }
                },
                // Only another member can have sent such a name. There is nothing to look up.
                Err(_) => entry.at = Some(now),
            }
        }
        &entry.addresses
    }

    /// Returns the address to use for the member at `host:port`: the one that it last sent from, if the name
    /// still has that.
    pub fn pick(&mut self, name: &str, now: Instant) -> Option<SocketAddr> {
        let first = self.find(name, now).first().copied();
        let entry = self.names.get(name)?;
        entry.last_source.filter(|last_source| entry.addresses.contains(last_source)).or(first)
    }

    /// Records that the member at `host:port` has sent from this address.
    pub fn record_source(&mut self, name: &str, from: SocketAddr) {
        if let Some(entry) = self.names.get_mut(name) {
            entry.last_source = Some(from);
        }
    }

    /// Keeps a datagram until the name is resolved. Returns false if it cannot be kept.
    pub fn hold(&mut self, name: &str, datagram: Vec<u8>) -> bool {
        match self.names.get_mut(name) {
            Some(entry) if entry.is_resolving && entry.held.len() < HELD_MAX => {
                entry.held.push(datagram);
                true
            }
            _ => false,
        }
    }

    /// Looks the name up again next time.
    pub fn expire(&mut self, name: &str) {
        if let Some(entry) = self.names.get_mut(name) {
            entry.at = None;
        }
    }

    /// Records the result of a lookup. The previous addresses are kept if it failed.
    pub fn resolved(&mut self, resolved: LookupResult, now: Instant) -> Option<Resolution> {
        let entry = self.names.get_mut(&resolved.name)?;
        entry.is_resolving = false;
        entry.at = Some(now);

        let held = std::mem::take(&mut entry.held);
        let (first, error) = match resolved.found {
            Ok(mut addresses) if !addresses.is_empty() => {
                addresses.truncate(ADDRESSES_MAX);
                let first = entry.addresses.is_empty();
                entry.addresses = addresses;
                (first, None)
            }
            Ok(_) => (false, Some(std::io::Error::other("no addresses"))),
            Err(error) => (false, Some(error)),
        };
        Some(Resolution { name: resolved.name, held, first, error })
    }

    fn bound(&mut self, now: Instant) {
        if self.names.len() >= NAMES_MAX {
            self.names.retain(|_, entry| now.saturating_duration_since(entry.used) < UNUSED_MAX);
        }
        if self.names.len() >= NAMES_MAX {
            self.names.clear();
        }
    }
}

/// Looks up a name on a thread that may block. The result is dropped if gossip has stopped.
fn spawn_lookup(
    resolver: Arc<dyn Resolve>,
    done: mpsc::UnboundedSender<LookupResult>,
    name: String,
    target: Target,
) {
    tokio::task::spawn_blocking(move || {
        let found = resolver.resolve(&target.host, target.port);
        let _stopped = done.send(LookupResult { name, found });
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use parking_lot::Mutex;

    #[derive(Default)]
    struct Fixed(Mutex<Vec<SocketAddr>>);

    impl Resolve for Fixed {
        fn resolve(&self, _host: &str, _port: u16) -> std::io::Result<Vec<SocketAddr>> {
            Ok(self.0.lock().clone())
        }
    }

    fn address(text: &str) -> SocketAddr {
        text.parse().unwrap()
    }

    #[tokio::test]
    async fn a_name_is_looked_up_again_and_the_old_address_is_used_meanwhile() {
        let resolver = Arc::new(Fixed::default());
        *resolver.0.lock() = vec![address("10.0.0.1:1"), address("10.0.0.2:1")];
        let (mut names, mut results) = Names::new(resolver.clone(), Duration::from_secs(3));
        let start = Instant::now();
        assert_eq!(names.pick("a:1", start), None);
        assert!(names.hold("a:1", vec![1]));
        let found = names.resolved(results.recv().await.unwrap(), start).unwrap();
        assert!(found.first && found.error.is_none());
        assert_eq!((found.name.as_str(), found.held), ("a:1", vec![vec![1]]));
        assert!(!names.hold("a:1", vec![1]));
        assert_eq!(names.pick("a:1", start), Some(address("10.0.0.1:1")));
        names.record_source("a:1", address("10.0.0.2:1"));
        assert_eq!(names.pick("a:1", start), Some(address("10.0.0.2:1")));

        *resolver.0.lock() = vec![address("10.0.0.3:1")];
        let later = start + Duration::from_secs(3);
        assert_eq!(names.pick("a:1", later), Some(address("10.0.0.2:1")));
        assert!(!names.resolved(results.recv().await.unwrap(), later).unwrap().first);
        assert_eq!(names.pick("a:1", later), Some(address("10.0.0.3:1")), "the last source is stale");

        resolver.0.lock().clear();
        names.expire("a:1");
        names.find("a:1", later);
        assert!(names.resolved(results.recv().await.unwrap(), later).unwrap().error.is_some());
        assert_eq!(names.find("a:1", later), [address("10.0.0.3:1")]);
    }

    #[tokio::test]
    async fn numbers_need_no_look_up_and_rubbish_gets_none() {
        let (mut names, mut results) = Names::new(Arc::new(Fixed::default()), Duration::from_secs(3));
        let now = Instant::now();
        assert_eq!(names.find("10.0.0.9:7", now), [address("10.0.0.9:7")]);
        assert_eq!(names.find("[::1]:7", now), [address("[::1]:7")]);
        assert_eq!(names.find("a/b", now), []);
        assert!(results.try_recv().is_err());
    }
}
