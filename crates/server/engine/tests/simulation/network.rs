//! The network of a simulated member: requests travel through [`Net`], and discovery follows its cuts.

use super::coverage::Path;
use bytes::Bytes;
use cluster::carrier::kind;
use cluster::gossip::{self, About, DiscoveredMember};
use cluster::rpc::{self, Address, Names, ServerStats};
use cluster::{Carrier, CarryError, Frames, MemberId, Network, Receiver, Topic};
use futures::FutureExt;
use futures::future::BoxFuture;
use futures::stream::{BoxStream, StreamExt};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;
use test_cluster::net::Net;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, watch};
use tokio_stream::wrappers::ReceiverStream;

/// Interval at which a member probes all others.
const PROBE_INTERVAL: Duration = Duration::from_millis(40);

/// Failed probes in a row after which a member is taken for down.
const FAILURES_MAX: u32 = 6;

/// Frames that wait to be sent back.
const FRAMES_MAX: usize = 16;

/// The descriptions that all members of a simulation have published, and the cluster that each belongs to.
#[derive(Clone, Debug, Default)]
pub struct Cards(Arc<Mutex<BTreeMap<MemberId, (About, String)>>>);

impl Cards {
    pub fn set_cluster(&self, member: MemberId, id: &str) {
        if let Some((_, cluster)) = self.0.lock().get_mut(&member) {
            id.clone_into(cluster);
        }
    }
}

pub struct SimNetwork {
    weak: Weak<SimNetwork>,
    net: Net,
    cards: Cards,
    me: MemberId,
    seen: Mutex<Vec<DiscoveredMember>>,
    /// Removed members, with the start times of their processes.
    forgotten: Mutex<BTreeSet<(MemberId, i64)>>,
    changes: watch::Sender<u64>,
}

impl std::fmt::Debug for SimNetwork {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SimNetwork").field("me", &self.me).finish_non_exhaustive()
    }
}

impl Cards {
    /// Gossip forgets a member when another one takes its address.
    pub fn forget(&self, id: MemberId) {
        self.0.lock().remove(&id);
    }
}

impl SimNetwork {
    pub fn new(net: Net, cards: Cards, about: About) -> Arc<SimNetwork> {
        let me = about.id;
        {
            // A restarted member belongs to its cluster until it says otherwise.
            let mut known = cards.0.lock();
            let cluster = known.remove(&me).map_or_default(|(_, cluster)| cluster);
            known.insert(me, (about, cluster));
        }

        let seen = Mutex::default();
        let forgotten = Mutex::default();
        let changes = watch::Sender::new(0);
        Arc::new_cyclic(|weak| SimNetwork { weak: weak.clone(), net, cards, me, seen, forgotten, changes })
    }

    /// Probes all others once.
    fn probe(&self, failures: &mut BTreeMap<MemberId, u32>) {
        let mut seen = self.seen.lock();
        let mut now = Vec::new();
        let cards = self.cards.0.lock();

        let is_linked = |from, to| self.net.reaches(from, to) && self.net.reaches(to, from);
        for (id, (about, cluster)) in cards.iter().filter(|(id, _)| **id != self.me) {
            if self.forgotten.lock().contains(&(*id, about.started)) {
                continue;
            }

            let failed = failures.entry(*id).or_insert(FAILURES_MAX);
            // Like gossip, it also probes through the others.
            let reached = cards.keys().any(|via| is_linked(self.me, *via) && is_linked(*via, *id));
            *failed = if reached { 0 } else { *failed + 1 };

            let alive = *failed < FAILURES_MAX;
            let before = seen.iter().find(|seen| seen.about.id == *id);
            let since =
                before.filter(|before| before.alive == alive).map_or(about.started, |seen| seen.since);

            if alive || before.is_some() {
                let about = about.clone();
                let cluster = cluster.clone();
                now.push(DiscoveredMember { about, cluster, alive, left: false, since });
            }
        }

        if *seen != now {
            *seen = now;
            self.changes.send_modify(|changes| *changes += 1);
        }
    }
}

async fn probe_regularly(network: Weak<SimNetwork>) {
    let mut failures = BTreeMap::new();
    while let Some(network) = network.upgrade() {
        network.probe(&mut failures);
        drop(network);
        tokio::time::sleep(PROBE_INTERVAL).await;
    }
}

impl Network for SimNetwork {
    fn listen(&self, receiver: Arc<dyn Receiver>, _: Names) -> BoxFuture<'_, Result<(), rpc::Error>> {
        let runtime = Handle::current();
        self.net.join(self.me, Arc::new(Server { receiver, runtime }));
        tokio::spawn(probe_regularly(self.weak.clone()));
        async { Ok(()) }.boxed()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.net.leave(self.me);
        async {}.boxed()
    }

    fn carrier(&self) -> Arc<dyn Carrier> {
        self.net.carrier(self.me)
    }

    fn call_address(
        &self,
        address: &str,
        topic: Topic,
        body: Bytes,
        limit: Duration,
    ) -> BoxFuture<'static, Result<Bytes, CarryError>> {
        let id = self.cards.0.lock().values().find(|(about, _)| about.rpc == address).map(|card| card.0.id);
        self.carrier().call(id.unwrap_or_default(), topic, body, limit)
    }

    fn set_addresses(&self, _: BTreeMap<MemberId, Address>) {}

    fn retry_now(&self, _: MemberId) {}

    fn is_refusing(&self, member: MemberId) -> bool {
        self.net.refuses(self.me, member)
    }

    fn seen(&self) -> Vec<DiscoveredMember> {
        self.seen.lock().clone()
    }

    fn changes(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }

    fn set_cluster(&self, id: &str) -> Result<(), gossip::Error> {
        self.cards.set_cluster(self.me, id);
        Ok(())
    }

    fn set_members(&self, _: Vec<String>) {}

    fn forget(&self, member: MemberId) {
        if let Some((about, _)) = self.cards.0.lock().get(&member) {
            self.forgotten.lock().insert((member, about.started));
        }
    }

    fn leave(&self) -> BoxFuture<'_, ()> {
        async {}.boxed()
    }

    fn reload(&self) -> Result<(), rpc::Error> {
        Ok(())
    }

    fn gossip_stats(&self) -> gossip::Stats {
        gossip::Stats::default()
    }

    fn server_stats(&self) -> ServerStats {
        ServerStats::default()
    }
}

/// Handles requests on the member's runtime, so that they are aborted when it is killed.
struct Server {
    receiver: Arc<dyn Receiver>,
    runtime: Handle,
}

impl Server {
    fn run<T: Send + 'static>(
        &self,
        response: BoxFuture<'static, Result<T, String>>,
    ) -> BoxFuture<'static, Result<T, String>> {
        let response = self.runtime.spawn(response);
        async { response.await.unwrap_or_else(|_| Err("the member has stopped".to_owned())) }.boxed()
    }
}

fn count_request(topic: Topic) {
    match topic.kind {
        kind::INGEST => Path::ForwardedToLeader.count(),
        kind::RELAY => Path::Relayed.count(),
        kind::SNAPSHOT => Path::SnapshotSent.count(),
        _ => {}
    }
}

impl Receiver for Server {
    fn call(&self, from: MemberId, topic: Topic, body: Bytes) -> BoxFuture<'static, Result<Bytes, String>> {
        count_request(topic);
        self.run(self.receiver.call(from, topic, body))
    }

    fn stream(
        &self,
        from: MemberId,
        topic: Topic,
        received: Frames,
    ) -> BoxFuture<'static, Result<BoxStream<'static, Bytes>, String>> {
        count_request(topic);
        let accepted = self.receiver.stream(from, topic, received);
        self.run(
            async move {
                let (sent, frames) = mpsc::channel(FRAMES_MAX);
                tokio::spawn(send_back(accepted.await?, sent));
                Ok(ReceiverStream::new(frames).boxed())
            }
            .boxed(),
        )
    }

    fn upload(
        &self,
        from: MemberId,
        topic: Topic,
        received: Frames,
    ) -> BoxFuture<'static, Result<Bytes, String>> {
        count_request(topic);
        self.run(self.receiver.upload(from, topic, received))
    }
}

/// Ends when either side does.
async fn send_back(mut frames: BoxStream<'static, Bytes>, sent: mpsc::Sender<Bytes>) {
    loop {
        let frame = tokio::select! {
            frame = frames.next() => frame,
            () = sent.closed() => None,
        };
        let Some(frame) = frame else { return };
        if sent.send(frame).await.is_err() {
            return;
        }
    }
}
