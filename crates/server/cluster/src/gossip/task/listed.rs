//! Counts the other members that `peers` lists, whether they run or not. A new cluster waits for them.

use super::{Instant, SocketAddr, Task, address};
use std::collections::HashSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};
use std::sync::atomic::Ordering::Relaxed;

impl Task {
    /// Each address of a peer stands for one member, and so does a name that has no address yet.
    pub(super) fn count_listed_peers(&mut self, now: Instant) {
        if self.peers.is_empty() || !self.side.own().is_empty() {
            return;
        }

        let mut unresolved = HashSet::new();
        let mut addresses = HashSet::new();
        for peer in self.peers.iter().filter(|peer| **peer != self.about.gossip) {
            let found = self.names.find(peer, now);
            if found.is_empty() {
                unresolved.insert(peer);
            }

            // A member with an address of each family must not count twice.
            let has_ipv4 = found.iter().any(SocketAddr::is_ipv4);
            addresses
                .extend(found.iter().filter(|at| at.is_ipv4() == has_ipv4).map(|at| address::canonical(*at)));
        }

        let advertised = self.names.find(&self.about.gossip, now);
        addresses.retain(|at| !advertised.contains(at) && !listens_on(self.local, *at));
        self.shared.counters.peers_listed.store((unresolved.len() + addresses.len()) as u64, Relaxed);
    }
}

/// Whether a socket that is bound to `bound` receives what is sent to `address`.
fn listens_on(bound: SocketAddr, address: SocketAddr) -> bool {
    if bound.ip().is_unspecified() {
        bound.port() == address.port() && is_on_this_machine(address)
    } else {
        bound == address
    }
}

/// The system chooses one of its own addresses as the source for itself. Connecting a UDP socket sends nothing.
fn is_on_this_machine(address: SocketAddr) -> bool {
    let any: IpAddr =
        if address.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let source = || {
        let socket = UdpSocket::bind((any, 0))?;
        socket.connect(address)?;
        socket.local_addr()
    };
    address.ip().is_loopback() || source().is_ok_and(|source| source.ip() == address.ip())
}
