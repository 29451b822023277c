//! A cluster member: its part in the control group and the shard groups, and its connections to other members.
//!
//! [`machine`] replicates the catalog and [`propose`] changes it. [`shards`] runs the [`replica`]s assigned to this member,
//! [`leadership`] supervises each, and [`checkpoint`] replicates their checkpoints. A [`sender`] forwards points to the
//! shard leader; [`backfill`] sends those accepted while isolated. [`bootstrap`] and [`join`] form the cluster,
//! [`placement`] assigns replicas, and [`admin`] serves operators. [`serve`] handles peer requests; [`gather`] queries
//! peers. [`peers`] probes them and finds relays, [`health`] draws conclusions, and [`recovery`] restarts a lost shard.
//! [`leases`] finds the members that make no progress, and [`duties`] gives their work to others.
//! [`outdated`] deals with a cluster that is too old for a rolling upgrade. [`deliveries`] fails deliveries over to peers,
//! [`late`] corrects those of a member that has vanished, [`repair`] replaces damaged replicas, and [`compaction`] purges the log.
//! [`clocks`] keeps this member at the majority's time, [`namesakes`] finds members with the same name, and [`clear_text`]
//! limits unencrypted connections to a rolling upgrade.

mod admin;
mod backfill;
mod bootstrap;
mod checkpoint;
#[cfg(test)]
mod checkpoint_tests;
mod clear_text;
pub(crate) mod clocks;
mod compaction;
pub(crate) mod conversion;
pub(crate) mod deliveries;
mod duties;
mod frames;
pub mod gather;
#[cfg(test)]
pub(crate) mod golden;
mod handover;
mod health;
mod join;
mod late;
mod leadership;
mod leases;
mod machine;
mod membership;
mod namesakes;
mod outdated;
pub(crate) mod peers;
mod placement;
mod propose;
pub(crate) mod recovery;
mod refusals;
mod repair;
mod repeats;
pub mod replica;
mod sender;
mod serve;
mod shards;
pub(crate) mod store_relays;
mod unsent;
mod voters;

pub use join::wait_for_backfill;
pub use machine::is_clustered;

use crate::catalog_lock::CatalogGuard;
use crate::error::Error;
use crate::held_reports::HeldReports;
use crate::host::Host;
use crate::membership::{Membership, WriteTarget};
use crate::options::ClusterOptions;
use crate::replicated::ReplicatedState;
use crate::wire::SettleStage;
use bootstrap::Promise;
use cluster::gossip::{self, Gossip};
use cluster::network::{Network, Sockets};
use cluster::raft::{self, Group, Groups};
use cluster::relay::Relay;
use cluster::rpc::{ClearText, Identity, Link, LinkOptions, Names, Security};
use cluster::{Carrier, MemberId, Topic};
use limits::Failure;
use machine::ControlMachine;
use parking_lot::{Mutex, RwLock};
use refusals::Refusals;
use replica::GroupReplica;
use serde::Serialize;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;
use tokio::sync::{OnceCell, watch};
use unsent::Sender;

/// How long a stopping member waits for the others to apply its last reports.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(2);

pub struct Member {
    host: Arc<Host>,
    options: ClusterOptions,
    /// Whether the configuration leaves the number of shards to the cluster.
    adopts_shard_count: bool,
    uuid: String,
    started: Instant,
    gossip_refusals: Refusals,
    rpc_refusals: Refusals,
    control: Group,
    held_reports: HeldReports<propose::QueuedProposal>,
    recent_proposals: repeats::RecentProposals,
    groups: Groups,
    identity: Identity,
    promise: Promise,
    namesakes: Mutex<namesakes::Namesakes>,
    network: Arc<dyn Network>,
    clear_text: ClearText,
    carrier: Arc<Relay>,
    observations: Mutex<health::Observations>,
    duty_leases: Mutex<leases::DutyLeases>,
    /// The result of the comparison of clocks that startup waits for.
    first_comparison: OnceCell<usize>,
    replicas: RwLock<BTreeMap<u32, Arc<GroupReplica>>>,
    senders: Vec<Arc<Sender>>,
    /// For the points that tasks write back, which always go to the cluster. Those of an isolated engine are not backfilled.
    loopback_senders: Vec<Arc<Sender>>,
    /// Whether the local catalog is up to date.
    current: watch::Sender<bool>,
    /// When `current` was last set.
    current_since: Mutex<Instant>,
    /// Whether it has been up to date at any time since startup.
    caught_up: AtomicBool,
    /// When quorum was lost.
    lost: Mutex<Option<Instant>>,
    /// When the disk was last seen failing, or else the start.
    writable_since: Mutex<Instant>,
    /// False while writes must wait for another member's backfill.
    backfill_done: watch::Sender<bool>,
    write_target: watch::Sender<WriteTarget>,
    /// While set, this member leads no shard, publishes no events and reports no results of plans.
    isolated: watch::Sender<bool>,
    /// The reason why the member must shut down.
    ended: watch::Sender<Option<String>>,
    stopping: AtomicBool,
    /// Runs the Raft groups and peer traffic.
    runtime: Mutex<Option<Runtime>>,
}

/// Derives the member ID from the UUID in the data directory.
pub fn member_id(uuid: &str) -> Result<MemberId, Error> {
    let parsed = uuid::Uuid::parse_str(uuid.trim()).map_err(|error| {
        Error::Cluster(format!("the file server.id of the data directory holds {uuid:?}, which is not a UUID ({error}); remove it to get a new one"))
    })?;
    let (high, low) = parsed.as_u64_pair();
    Ok(high ^ low)
}

/// The source address for peer connections: that of the peer port, if it is bound to a specific one.
fn local_ip(bind: &str) -> Option<IpAddr> {
    let ip: IpAddr = shards::host(bind).parse().ok()?;
    (!ip.is_unspecified()).then_some(ip)
}

impl Member {
    /// Opens the peer ports and the control group. Existing standalone data becomes the cluster's initial state.
    pub fn open(
        host: &Arc<Host>,
        mut options: ClusterOptions,
        adopts_shard_count: bool,
        runtime: Runtime,
    ) -> Result<Arc<Member>, Error> {
        if options.is_witness() {
            // A longer election timeout lets the other members campaign first.
            let election = options.raft.election.clone();
            options.raft.election = election.end..election.end * 2;
        }
        machine::adopt(host)?;
        let member = runtime.block_on(Member::connect(host.clone(), options, adopts_shard_count))?;
        *member.runtime.lock() = Some(runtime);
        Ok(member)
    }

    async fn connect(
        host: Arc<Host>,
        options: ClusterOptions,
        adopts_shard_count: bool,
    ) -> Result<Arc<Member>, Error> {
        let me = host.replicated.me;
        let uuid = host.options.server.server_id.clone();
        let cluster = host.catalog().cluster().map_or_default(|cluster| cluster.id.clone());
        let name = options.rpc_advertise.rsplit_once(':').map_or("", |(host, _)| host).to_owned();
        let identity = Identity::new(me, name, cluster.clone());
        let clear_text = ClearText::default();
        let network = match &options.network {
            Some(network) => network.clone(),
            None => open_sockets(&options, &identity, &uuid, &cluster, clear_text.clone())?,
        };
        let carrier = Arc::new(Relay::new(me, network.carrier()));

        let group =
            raft::Options { me, group: 0, timing: options.raft.clone(), spool: spool(&host), joins: false };

        let log = host.recovery.log.clone();
        let state = host.recovery.state.clone();
        let promise = Promise::open(state.clone())?;
        let machine = ControlMachine::new(host.replicated.clone());
        let control =
            Group::start(group, log, state, carrier.clone(), machine).await.map_err(Error::cluster)?;
        let groups = Groups::new();
        groups.add(&control);

        let sender = uuid::Uuid::new_v4().as_u64_pair().0;
        let senders = || (0..host.options.shards).map(|shard| Arc::new(Sender::new(shard, sender))).collect();
        let member = Arc::new(Member {
            senders: senders(),
            loopback_senders: senders(),
            host,
            options,
            adopts_shard_count,
            uuid,
            started: Instant::now(),
            gossip_refusals: Refusals::default(),
            rpc_refusals: Refusals::default(),
            control,
            held_reports: HeldReports::default(),
            recent_proposals: Default::default(),
            groups,
            identity,
            promise,
            namesakes: Mutex::default(),
            network,
            clear_text,
            carrier,
            observations: Mutex::default(),
            duty_leases: Mutex::default(),
            first_comparison: OnceCell::new(),
            replicas: RwLock::default(),
            current: watch::Sender::new(false),
            current_since: Mutex::new(Instant::now()),
            caught_up: AtomicBool::new(false),
            lost: Mutex::default(),
            writable_since: Mutex::new(Instant::now()),
            backfill_done: watch::Sender::new(true),
            write_target: watch::Sender::default(),
            isolated: watch::Sender::default(),
            ended: watch::Sender::new(None),
            stopping: AtomicBool::new(false),
            runtime: Mutex::default(),
        });
        member.limit_clear_text();
        member.listen().await?;
        Ok(member)
    }

    async fn listen(self: &Arc<Self>) -> Result<(), Error> {
        gather::serve(self);
        clocks::serve(self);
        conversion::serve(self);
        recovery::serve(self);
        deliveries::serve(self);
        store_relays::serve(self);
        self.host.calls.serve(self, |member, peers::GetReport| async move { member.report() });

        let names = Arc::downgrade(self);
        let names = Names::new(move |id| names.upgrade().and_then(|member| member.host_of(id)));
        let member = Arc::downgrade(self);
        let receiver = self.carrier.serve(Arc::new(serve::Service(member.clone())), move |id| {
            let topic = Topic { kind: cluster::carrier::kind::RELAY, group: 0 };
            member.upgrade().is_some_and(|member| member.check_membership(id, topic).is_ok())
        });
        self.network.listen(receiver, names).await.map_err(Error::cluster)
    }

    fn membership(&self) -> &dyn Membership {
        self
    }

    fn me(&self) -> MemberId {
        self.host.replicated.me
    }

    fn replicated(&self) -> &Arc<ReplicatedState> {
        &self.host.replicated
    }

    fn catalog(&self) -> CatalogGuard<'_> {
        self.host.catalog()
    }

    fn age(&self) -> Duration {
        self.started.elapsed()
    }

    fn replica(&self, shard: u32) -> Option<Arc<GroupReplica>> {
        self.replicas.read().get(&shard).cloned()
    }

    fn is_stopping(&self) -> bool {
        self.stopping.load(Relaxed)
    }

    /// Requests a shutdown because the member has left the cluster. Accepted writes are still forwarded.
    fn shut_down(&self, why: String) {
        self.ended.send_if_modified(|ended| {
            let is_first = ended.is_none();
            if is_first {
                *ended = Some(why);
            }
            is_first
        });
    }

    /// Resolves with the reason when this member must shut down.
    pub async fn ended(&self) -> String {
        let mut ended = self.ended.subscribe();
        ended.wait_for(Option::is_some).await.ok().and_then(|why| why.clone()).unwrap_or_default()
    }

    /// Whether `locality-tag = "auto"` selects a tag. A cluster from before version 4 with fewer than 16 shards, or a configured
    /// number, may have been sized for an even spread.
    pub fn has_default_locality(&self) -> bool {
        self.catalog().prefers_locality() || (self.adopts_shard_count && self.host.options.shards >= 16)
    }

    /// Reloads the peer port's certificates.
    pub fn reload(&self) -> Result<(), Failure> {
        self.network.reload().map_err(Failure::permanent)
    }

    /// Sends a message to a peer. The response is still encoded.
    async fn request(
        &self,
        to: MemberId,
        topic: Topic,
        message: &impl Serialize,
        limit: Duration,
    ) -> Result<bytes::Bytes, Failure> {
        self.carrier.call(to, topic, crate::wire::encode(message), limit).await.map_err(Failure::transient)
    }

    /// Transfers leadership of all groups, then leaves gossip.
    pub async fn leave(&self, limit: Duration) {
        self.stopping.store(true, Relaxed);
        let begun = Instant::now();

        // The next owner of its topics must find the deliveries that this member has made in the notification log.
        self.replicated().finish_deliveries(limit).await;
        let deadline = Instant::now() + limit;
        while !self.replicated().deliverer.unreported().is_empty()
            && self.no_quorum().is_none()
            && Instant::now() < deadline
        {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }

        if self.no_quorum().is_none() {
            // The other member of a pair continues in isolation from what it has applied.
            let applied = *self.replicated().applied.borrow();
            let _ =
                tokio::time::timeout(CONFIRMATION_TIMEOUT, self.settle_all(applied, SettleStage::InForce))
                    .await;
            let replicas: Vec<_> = self.replicas.read().values().cloned().collect();
            futures::future::join_all(replicas.iter().map(|replica| self.checkpoint_posts(replica))).await;
        }

        let all = self.groups.all();
        let transfers = futures::future::join_all(all.iter().map(|group| self.transfer_leadership(group)));
        if tokio::time::timeout(limit, transfers).await.is_err() {
            tracing::warn!(
                "leadership was not transferred in time; the other members will elect new leaders"
            );
        }

        let _ = tokio::time::timeout(Duration::from_secs(1), self.network.leave()).await;
        tracing::info!(took = ?begun.elapsed(), "transferred leadership");
    }

    /// Transfers leadership if this member is a witness, which is only elected for having the longest log.
    async fn yield_if_witness(&self, group: &Group) {
        if self.options.is_witness() {
            self.transfer_leadership(group).await;
        }
    }

    /// Transfers leadership to the most up-to-date reachable voter that accepts it.
    async fn transfer_leadership(&self, group: &Group) {
        let status = group.status();
        if !status.leads() {
            return;
        }

        let behind = |id: &MemberId| std::cmp::Reverse(status.followers.get(id).copied().flatten());
        let is_candidate =
            |id: &MemberId| *id != self.me() && self.is_seen(*id) && self.would_keep_leading(*id);
        let mut others: Vec<MemberId> = status.voters.iter().copied().filter(is_candidate).collect();
        others.sort_by_key(behind);

        for to in others {
            match group.hand_over(to, Duration::from_secs(2)).await {
                Ok(()) => return,
                Err(error) => {
                    tracing::info!(group = group.number(), to = self.name_of(to), %error, "the member did not accept leadership")
                }
            }
        }
    }
}

/// Directory for snapshots in transit.
fn spool(host: &Host) -> PathBuf {
    host.options.data_dir.join("snapshots")
}

/// Starts gossip and peer connections on real sockets.
fn open_sockets(
    options: &ClusterOptions,
    identity: &Identity,
    uuid: &str,
    cluster: &str,
    clear_text: ClearText,
) -> Result<Arc<dyn Network>, Error> {
    let security = Security::new(Some(&options.secret), options.tls.clone()).map_err(Error::cluster)?;
    let security = security.with_clear_text(clear_text);
    let link_options = LinkOptions { local_ip: local_ip(&options.rpc_bind), ..LinkOptions::default() };
    let link = Link::new(identity.clone(), security.clone(), link_options);
    let gossip = start_gossip(options, identity.me, uuid, cluster)?;
    Ok(Arc::new(Sockets::new(gossip, link, options.rpc_bind.clone(), identity.clone(), security)))
}

fn start_gossip(options: &ClusterOptions, me: MemberId, uuid: &str, cluster: &str) -> Result<Gossip, Error> {
    let about = gossip::About {
        id: me,
        name: options.name.clone(),
        gossip: options.gossip_advertise.clone(),
        rpc: options.rpc_advertise.clone(),
        api: options.api_advertise.clone(),
        uuid: uuid.to_owned(),
        version: catalog::version::advertise(&options.version),
        started: shard::clock::wall() / 1_000_000,
    };

    let gossip_options = gossip::Options {
        bind: options.gossip_bind.clone(),
        advertise: options.gossip_advertise.clone(),
        peers: options.peers.clone(),
        secret: options.secret.clone(),
        cluster: cluster.to_owned(),
        ..gossip::Options::default()
    };
    Gossip::start(gossip_options, about).map_err(Error::cluster)
}
