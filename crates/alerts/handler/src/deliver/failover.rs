//! Chooses the member that makes a lane's next attempt. While the receiver is unreachable, the members take turns, so that it
//! gets no more attempts than from a single server. The first one that reaches it continues until this member can connect again.

use super::attempt::{Outcome, observed_attempt};
use super::remote::{RemoteAttempt, RemoteResult, integration_digest};
use super::{Deliverer, LaneName, Shared};
use crate::{FailureCause, ReceiverClient, Retry};
use alert_types::Delivery;
use http_client::reachability;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

const PROBE_INTERVAL: Duration = Duration::from_secs(5);

/// An attempt to make.
pub(super) struct Job {
    pub delivery: Delivery,
    pub handler: Arc<dyn ReceiverClient>,
    pub retry: Retry,
    pub failover: Arc<Mutex<Failover>>,
}

/// Which member makes a lane's attempts.
#[derive(Clone, Default)]
pub(super) struct Failover {
    /// `None` is this member.
    via: Option<u64>,
    /// The number of consecutive members that have failed to reach the receiver.
    failures: usize,
    /// The refusals that other members have got since this one last reached the receiver.
    refusals: usize,
    /// The address that this member has last failed to reach.
    address: String,
    /// Set while `via` reaches the receiver.
    probe: Option<Arc<Probe>>,
}

/// Whether this member can connect to an address, once that is known. Probing ends with the first success.
#[derive(Default)]
pub(super) struct Probe(Mutex<Option<bool>>);

/// By address. Lanes with the same receiver share a probe.
#[derive(Default)]
pub(super) struct Probes(Mutex<BTreeMap<String, Weak<Probe>>>);

impl Probes {
    fn start(&self, address: &str) -> Arc<Probe> {
        let mut probes = self.0.lock();
        probes.retain(|_, probe| probe.upgrade().is_some_and(|probe| *probe.0.lock() != Some(true)));
        if let Some(probe) = probes.get(address).and_then(Weak::upgrade) {
            return probe;
        }

        let probe = Arc::default();
        probes.insert(address.to_owned(), Arc::downgrade(&probe));
        tokio::spawn(run_probe(address.to_owned(), Arc::downgrade(&probe)));
        probe
    }
}

async fn run_probe(address: String, probe: Weak<Probe>) {
    loop {
        // Waiting first lets the other member drain a backlog, even if only TLS fails here.
        tokio::time::sleep(PROBE_INTERVAL).await;
        let Some(probe) = probe.upgrade() else { return };
        let is_reachable = reachability::is_reachable(&address).await;
        *probe.0.lock() = Some(is_reachable);
        if is_reachable {
            return;
        }
    }
}

impl Failover {
    fn is_reachable_from_here(&self) -> Option<bool> {
        *self.probe.as_ref()?.0.lock()
    }

    /// Returns the member for the next attempt, and its timeout for connecting.
    fn choose(&mut self, peers: &[u64]) -> (Option<u64>, Option<Duration>) {
        if self.is_reachable_from_here() == Some(true) {
            *self = Failover::default();
        }
        if self.via.is_some_and(|via| !peers.contains(&via)) {
            self.advance(peers);
        }

        // Once every member has failed, failing over quickly gains nothing, so the normal timeout applies.
        let has_alternative = !peers.is_empty() && self.failures <= peers.len();
        (self.via, has_alternative.then_some(reachability::TIMEOUT))
    }

    /// Passes the turn to the peer with the next ID, or after the last one back to this member.
    fn advance(&mut self, peers: &[u64]) {
        self.via = peers.iter().copied().find(|peer| Some(*peer) > self.via);
        self.failures += 1;
        self.probe = None;
    }

    /// A receiver may admit only some members, so a refusal is final only after each has had its turn.
    fn reconsider(&mut self, member: u64, result: RemoteResult, peers: &[u64]) -> RemoteResult {
        match result {
            RemoteResult::Failed { error, retryable: false, cause: FailureCause::Other, reached, .. }
                if reached.is_empty() && self.probe.is_none() && self.refusals < peers.len() =>
            {
                self.refusals += usize::from(self.via == Some(member));
                RemoteResult::Unreachable { error, cause: FailureCause::Other }
            }
            result => result,
        }
    }

    fn record_reached(&mut self, elapsed: Duration, probes: &Probes) {
        // Slow name resolution would fail again with the short timeout.
        if elapsed < reachability::TIMEOUT {
            self.failures = 0;
        }
        if self.via.is_some() {
            self.probe.get_or_insert_with(|| probes.start(&self.address));
        } else {
            self.refusals = 0;
        }
    }
}

/// Makes an attempt on the member whose turn it is.
pub(super) async fn attempt(shared: &Shared, job: Job) -> Outcome {
    let Job { delivery, handler, mut retry, failover } = job;
    if shared.gate.withholds_delivery(&delivery) {
        return (Ok(()), retry);
    }

    let available = shared.peers.get().map_or_default(|peers| peers.available());
    let (via, connect_timeout) = failover.lock().choose(&available);

    let started = Instant::now();
    let (is_unreachable, outcome) = if let Some((member, peers)) = via.zip(shared.peers.get()) {
        let integration = integration_digest(&shared.handlers.load(), &delivery);
        let attempt = RemoteAttempt { delivery, retry: retry.clone(), connect_timeout, integration };
        // Twice the timeout, because a refused notification is followed by the minimal one.
        let result = peers.clone().attempt(member, attempt, handler.limits().timeout.saturating_mul(2)).await;
        let result = failover.lock().reconsider(member, result, &available);
        (matches!(result, RemoteResult::Unreachable { .. }), result.into_outcome(retry))
    } else {
        let (result, unreachable) = observed_attempt(&delivery, &*handler, &mut retry, connect_timeout).await;
        if let Some(address) = &unreachable {
            failover.lock().address.clone_from(address);
        }
        (unreachable.is_some(), (result, retry))
    };

    let mut failover = failover.lock();
    // Ignore the result if a concurrent attempt has already passed the turn on, so that no member is skipped.
    if failover.via == via {
        if is_unreachable {
            failover.advance(&available);
        } else {
            failover.record_reached(started.elapsed(), &shared.probes);
        }
    }
    outcome
}

impl Deliverer {
    /// The addresses that other members reach for this one, each with its topics and handlers.
    pub fn unreachable(&self) -> BTreeMap<String, Vec<LaneName>> {
        let mut found: BTreeMap<String, Vec<LaneName>> = BTreeMap::new();
        for (name, lane) in &*self.shared.lanes.lock() {
            let failover = lane.failover();
            if failover.is_reachable_from_here() == Some(false) {
                found.entry(failover.address).or_default().push(name.clone());
            }
        }
        found
    }
}
