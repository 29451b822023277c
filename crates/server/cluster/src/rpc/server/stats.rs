//! Counters of the peer port. Refused peers are also logged, at a limited rate for each reason.

use limits::LogThrottle;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Instant;

/// Counted since the server started, except `connections`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ServerStats {
    /// Open now, past their handshake.
    pub connections: u64,
    pub admitted: u64,
    pub requests: u64,
    /// Requests in which the receiver panicked.
    pub panics: u64,
    /// The secret was missing or different.
    pub rejected_secret: u64,
    /// The certificate was missing, not trusted, or for another member.
    pub rejected_certificate: u64,
    pub rejected_cluster: u64,
    pub rejected_version: u64,
    /// The peer does not speak the protocol, is too slow, exceeds a limit, or dialed just an address and asks
    /// for more than to join.
    pub rejected_other: u64,
}

/// See the `rejected_` fields of [`ServerStats`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RejectReason {
    Secret,
    Certificate,
    Cluster,
    Version,
    Other,
}

#[derive(Debug, Default)]
pub struct Counters {
    pub connections: AtomicU64,
    pub admitted: AtomicU64,
    pub requests: AtomicU64,
    pub panics: AtomicU64,
    rejected: [AtomicU64; 5],
    logged: Mutex<[LogThrottle; 5]>,
}

impl Counters {
    /// Counts a refused peer, and logs it if the rate allows.
    pub fn reject(&self, rejected: RejectReason, peer: &dyn std::fmt::Display, why: &str) {
        let index = rejected as usize;
        if let Some(counter) = self.rejected.get(index) {
            counter.fetch_add(1, Relaxed);
        }
        let due = self.logged.lock().get_mut(index).and_then(|line| line.due(Instant::now()));
        let Some(suppressed) = due else { return };
        tracing::warn!(%peer, reason = ?rejected, why, suppressed, "refused a peer");
    }

    pub fn read(&self) -> ServerStats {
        let [secret, certificate, cluster, version, other] = &self.rejected;
        ServerStats {
            connections: self.connections.load(Relaxed),
            admitted: self.admitted.load(Relaxed),
            requests: self.requests.load(Relaxed),
            panics: self.panics.load(Relaxed),
            rejected_secret: secret.load(Relaxed),
            rejected_certificate: certificate.load(Relaxed),
            rejected_cluster: cluster.load(Relaxed),
            rejected_version: version.load(Relaxed),
            rejected_other: other.load(Relaxed),
        }
    }
}
