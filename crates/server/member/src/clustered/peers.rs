//! Probes each peer. A probe fetches the peer's health [`Report`], and one that gets no response starts a search for a
//! relay. Gossip cannot do this job: it reports a member as alive as long as any other member reaches it.

use super::Member;
use crate::calls::{self, Call, decode_response, encode_request};
pub use crate::health_report::Report;
use cluster::relay::Path;
use cluster::{Carrier, MemberId, carrier::kind};
use futures::future::join_all;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::task::{AbortHandle, JoinSet};

pub(super) const PROBE_INTERVAL: Duration = Duration::from_millis(500);

pub(super) const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// Relays that are tried at a time. Successive probes try the others.
const RELAYS_MAX: usize = 3;

/// Consecutive direct responses before a relay is dropped, so that a lossy link does not flap.
const DIRECT_RESPONSES_MIN: u32 = 5;

#[derive(Serialize, Deserialize)]
pub struct GetReport;

impl Call for GetReport {
    type Response = Report;
    const KIND: u32 = kind::HEALTH;
}

/// Keeps one probe running for each peer, and takes this member's own report.
pub async fn probe_all(member: Arc<Member>) {
    let mut tasks = JoinSet::new();
    let mut probes: BTreeMap<MemberId, AbortHandle> = BTreeMap::new();
    let mut seen = member.network.changes();
    loop {
        let peers = member.probed_peers();
        for (id, probe) in probes.extract_if(.., |id, _| !peers.contains(id)) {
            probe.abort();
            member.carrier.set_route(id, None);
            member.record_report(id, Instant::now(), None);
        }

        while tasks.try_join_next().is_some() {}
        for id in peers {
            probes.entry(id).or_insert_with(|| tasks.spawn(probe(member.clone(), id)));
        }

        member.assess();
        member.renew_leases();
        if seen.borrow_and_update().has_changed() {
            member.replicated().members_changed.send_replace(());
        }
        limits::pulse(PROBE_INTERVAL).await;
    }
}

async fn probe(member: Arc<Member>, id: MemberId) {
    let mut direct_responses = 0;
    for round in 0..usize::MAX {
        let current = member.carrier.via(id);
        if !member.fetch_report(id).await || current.is_some() {
            let mut relays: Vec<MemberId> = member.probed_peers().into_iter().collect();
            relays.retain(|relay| {
                *relay != id && Some(*relay) != current && member.carrier.via(*relay).is_none()
            });

            let skipped = round * RELAYS_MAX % relays.len().max(1);
            relays.rotate_left(skipped);
            let relays: Vec<MemberId> = current.into_iter().chain(relays).take(RELAYS_MAX).collect();
            let path = member.carrier.explore(id, &relays).await;
            direct_responses = if path == Path::Direct { direct_responses + 1 } else { 0 };

            let next = match path {
                Path::Via(relay) => Some(relay),
                Path::Direct if direct_responses < DIRECT_RESPONSES_MIN && member.fetch_report(id).await => {
                    current
                }
                Path::Direct | Path::None => None,
            };

            if next != current {
                member.reroute(id, next);
            }
        }

        limits::pulse(PROBE_INTERVAL).await;
    }
}

impl Member {
    /// The members and the joining servers, except this one.
    pub(super) fn probed_peers(&self) -> BTreeSet<MemberId> {
        let catalog = self.catalog();
        let mut peers: BTreeSet<MemberId> = catalog.members().map(|member| member.id).collect();
        peers.extend(self.network.seen().iter().filter(|seen| seen.alive).map(|seen| seen.about.id));
        peers.retain(|id| *id != self.me() && catalog.removed(*id).is_none());
        peers
    }

    /// Returns false if the peer did not respond at all.
    async fn fetch_report(&self, id: MemberId) -> bool {
        let requested = Instant::now();
        let encoding = self.catalog().encoding();
        let request = encode_request(&GetReport, encoding);
        let response =
            self.carrier.call(id, calls::topic::<GetReport>(encoding), request, PROBE_TIMEOUT).await;
        self.record_report(
            id,
            requested,
            response.as_ref().ok().and_then(|bytes| decode_response::<GetReport>(bytes).ok()),
        );
        !response.is_err_and(|error| error.is_silence())
    }

    /// Fetches all reports now, for decisions that must not rest on old ones.
    pub(super) async fn refresh_reports(&self) {
        let seen = self.probed_peers().into_iter().filter(|id| self.is_seen(*id));
        join_all(seen.map(|id| self.fetch_report(id))).await;
        self.assess();
    }

    fn reroute(&self, id: MemberId, via: Option<MemberId>) {
        self.carrier.set_route(id, via);
        self.replicated().members_changed.send_replace(());
        let member = self.name_of(id);
        match via {
            Some(via) => {
                tracing::warn!(
                    member,
                    relay = self.name_of(via),
                    "the link to a member is down; using a relay"
                );
            }
            None => tracing::info!(member, "no longer using a relay for a member"),
        }
    }
}
