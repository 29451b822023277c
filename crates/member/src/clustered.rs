//! A member of a cluster: its part in the control group and in the groups of its shards, and its
//! ways to the other members.
//!
//! [`machine`] is the catalog under Raft, [`propose`] changes it from anywhere. [`shards`] keeps the
//! [`replica`]s that the catalog wants here; [`leadership`] looks after each. Points go through a [`sender`] to the
//! leader of their shard; [`backfill`] sends those that the member took alone. [`checkpoint`] is how checkpoints travel. [`join`] joins, [`bootstrap`] founds; [`placement`] says who
//! keeps what, on the control group's leader. [`serve`] answers other members, [`gather`] asks them.

mod admin;
mod backfill;
mod bootstrap;
mod checkpoint;
#[cfg(test)]
mod checkpoint_tests;
pub mod gather;
#[cfg(test)]
pub(crate) mod golden;
mod join;
mod leadership;
mod machine;
mod membership;
mod placement;
mod propose;
mod refusals;
pub mod replica;
mod sender;
mod serve;
mod shards;
mod unsent;

pub use machine::is_clustered;

use crate::error::Error;
use crate::host::Host;
use crate::membership::{Membership, WriteTarget};
use crate::options::ClusterOptions;
use crate::replicated::ReplicatedState;
use crate::wire::Settled;
use bootstrap::Promise;
use cluster::gossip::{self, Gossip};
use cluster::network::{Network, Sockets};
use cluster::raft::{self, Group, Groups};
use cluster::rpc::{Identity, Link, LinkOptions, Names, Security};
use cluster::{Carrier, MemberId};
use machine::ControlMachine;
use parking_lot::{Mutex, RwLock};
use refusals::Refusals;
use replica::GroupReplica;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;
use tokio::sync::watch;
use unsent::Sender;

/// Longest wait of a stopping member until the others have applied its last reports.
const CONFIRMATION_MAX: Duration = Duration::from_secs(2);

pub struct Member {
    host: Arc<Host>,
    options: ClusterOptions,
    uuid: String,
    started: Instant,
    gossip_refusals: Refusals,
    rpc_refusals: Refusals,
    control: Group,
    groups: Groups,
    identity: Identity,
    promise: Promise,
    network: Arc<dyn Network>,
    carrier: Arc<dyn Carrier>,
    replicas: RwLock<BTreeMap<u32, Arc<GroupReplica>>>,
    senders: Vec<Arc<Sender>>,
    /// It knows what is agreed on.
    current: watch::Sender<bool>,
    /// It has known that at some time since its start.
    caught_up: AtomicBool,
    /// Since when it hears no majority of its cluster.
    lost: Mutex<Option<Instant>>,
    /// No other member has to bring points first.
    in_order: watch::Sender<bool>,
    /// Where its writes go.
    write_target: watch::Sender<WriteTarget>,
    /// It leads no shard, and publishes no events.
    isolated: watch::Sender<bool>,
    /// Why the member must not go on.
    ended: watch::Sender<Option<String>>,
    stopping: AtomicBool,
    /// Runs the groups and the traffic with other members.
    runtime: Mutex<Option<Runtime>>,
}

/// The number of a member, from the id in its data directory.
pub fn member_id(uuid: &str) -> Result<MemberId, Error> {
    let parsed = uuid::Uuid::parse_str(uuid.trim()).map_err(|error| {
        Error::Cluster(format!("the file server.id of the data directory holds {uuid:?}, which is not a UUID ({error}); remove it to get a new one"))
    })?;
    let (high, low) = parsed.as_u64_pair();
    Ok(high ^ low)
}

/// The address that connections to other members are made from: that of the peer port, where it is
/// bound to one.
fn local_ip(bind: &str) -> Option<IpAddr> {
    let host = bind.rsplit_once(':').map_or(bind, |(host, _)| host);
    let ip: IpAddr = host.trim_start_matches('[').trim_end_matches(']').parse().ok()?;
    (!ip.is_unspecified()).then_some(ip)
}

impl Member {
    /// Opens the peer ports and the control group. What the member had alone becomes the beginning of the cluster.
    pub fn open(
        host: &Arc<Host>,
        mut options: ClusterOptions,
        runtime: Runtime,
    ) -> Result<Arc<Member>, Error> {
        if options.is_witness() {
            // The others are asked for votes first.
            let election = options.raft.election.clone();
            options.raft.election = election.end..election.end * 2;
        }
        machine::adopt(host)?;
        let member = runtime.block_on(Member::connect(host.clone(), options))?;
        *member.runtime.lock() = Some(runtime);
        Ok(member)
    }

    async fn connect(host: Arc<Host>, options: ClusterOptions) -> Result<Arc<Member>, Error> {
        let fail = |error: &dyn std::fmt::Display| Error::Cluster(error.to_string());
        let (me, uuid) = (host.replicated.me, host.options.server.server_id.clone());
        let cluster = host.replicated.catalog.read_recursive().cluster().map(|cluster| cluster.id.clone());
        let cluster = cluster.unwrap_or_default();
        let name = options.rpc_advertise.rsplit_once(':').map_or("", |(host, _)| host).to_owned();
        let identity = Identity::new(me, name, cluster.clone());
        let network = match &options.network {
            Some(network) => network.clone(),
            None => open_sockets(&options, &identity, &uuid, &cluster)?,
        };
        let carrier = network.carrier();
        let group = raft::Options {
            me,
            group: 0,
            timing: options.raft.clone(),
            sync: true,
            spool: spool(&host),
            joins: false,
        };
        let (log, state) = (host.recovery.log.clone(), host.recovery.state.clone());
        let promise = Promise::open(state.clone())?;
        let machine = ControlMachine::open(host.replicated.clone(), &state)?;
        let control =
            Group::start(group, log, state, carrier.clone(), machine).await.map_err(|e| fail(&e))?;
        let groups = Groups::new();
        groups.add(&control);
        let sender = uuid::Uuid::new_v4().as_u64_pair().0;
        let directories = host.router.directories.iter().enumerate();
        let senders = directories.map(|(shard, d)| Arc::new(Sender::new(shard as u32, sender, d.clone())));
        let member = Arc::new(Member {
            senders: senders.collect(),
            host,
            options,
            uuid,
            started: Instant::now(),
            gossip_refusals: Refusals::default(),
            rpc_refusals: Refusals::default(),
            control,
            groups,
            identity,
            promise,
            network,
            carrier,
            replicas: RwLock::default(),
            current: watch::Sender::new(false),
            caught_up: AtomicBool::new(false),
            lost: Mutex::default(),
            in_order: watch::Sender::new(true),
            write_target: watch::Sender::default(),
            isolated: watch::Sender::default(),
            ended: watch::Sender::new(None),
            stopping: AtomicBool::new(false),
            runtime: Mutex::default(),
        });
        member.listen().await?;
        Ok(member)
    }

    async fn listen(self: &Arc<Self>) -> Result<(), Error> {
        gather::serve(self);
        let names = Arc::downgrade(self);
        let names = Names::new(move |id| names.upgrade().and_then(|member| member.host_of(id)));
        let receiver = Arc::new(serve::Service(Arc::downgrade(self)));
        self.network.listen(receiver, names).await.map_err(|error| Error::Cluster(error.to_string()))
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

    fn control(&self) -> &Group {
        &self.control
    }

    /// The way to other members.
    fn carrier(&self) -> &(impl Carrier + ?Sized) {
        &*self.carrier
    }

    fn network(&self) -> &dyn Network {
        &*self.network
    }

    /// Since the process started.
    fn age(&self) -> Duration {
        self.started.elapsed()
    }

    /// Folder for snapshots on their way.
    fn spool(&self) -> PathBuf {
        spool(&self.host)
    }

    fn replica(&self, shard: u32) -> Option<Arc<GroupReplica>> {
        self.replicas.read().get(&shard).cloned()
    }

    fn is_stopping(&self) -> bool {
        self.stopping.load(Relaxed)
    }

    /// Has the server stop, because the member has no part in the cluster any more. What it took it
    /// still brings to where it belongs.
    fn end(&self, why: String) {
        self.ended.send_if_modified(|ended| ended.is_none() && ended.replace(why).is_none());
    }

    /// Hands over all that this member leads, says farewell, and takes part no more.
    async fn transfer_all_leadership(&self, limit: Duration) {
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
            let _ = tokio::time::timeout(CONFIRMATION_MAX, self.settle_all(applied, Settled::InForce)).await;
        }
        let all = self.groups.all();
        let handed = futures::future::join_all(all.iter().map(|group| self.transfer_leadership(group)));
        if tokio::time::timeout(limit, handed).await.is_err() {
            tracing::warn!(
                "leadership was not transferred in time; the other members will elect new leaders"
            );
        }
        let _ = tokio::time::timeout(Duration::from_secs(1), self.network.leave()).await;
        tracing::info!(took = ?begun.elapsed(), "transferred leadership");
    }

    /// Lets another member lead a group if this one is a witness. It led only because it had the most of the log.
    async fn rest(&self, group: &Group) {
        if self.options.is_witness() {
            self.transfer_leadership(group).await;
        }
    }

    /// Hands a group over to the first of its voters that is there.
    async fn transfer_leadership(&self, group: &Group) {
        let status = group.status();
        if !status.leads() {
            return;
        }
        let behind = |id: &MemberId| std::cmp::Reverse(status.followers.get(id).copied().flatten());
        let can_lead = |id: &MemberId| {
            let catalog = self.replicated().catalog.read_recursive();
            *id != self.me() && self.is_seen(*id) && catalog.member(*id).is_none_or(|one| !one.is_witness())
        };
        let mut others: Vec<MemberId> = status.voters.iter().copied().filter(can_lead).collect();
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

fn spool(host: &Host) -> PathBuf {
    host.options.data_dir.join("snapshots")
}

/// Starts gossip and the connections of a real member.
fn open_sockets(
    options: &ClusterOptions,
    identity: &Identity,
    uuid: &str,
    cluster: &str,
) -> Result<Arc<dyn Network>, Error> {
    let security = Security::new(Some(&options.secret), options.tls.clone());
    let security = security.map_err(|error| Error::Cluster(error.to_string()))?;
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
    let told = gossip::Options {
        bind: options.gossip_bind.clone(),
        advertise: options.gossip_advertise.clone(),
        peers: options.peers.clone(),
        secret: options.secret.clone(),
        cluster: cluster.to_owned(),
        ..gossip::Options::default()
    };
    Gossip::start(told, about).map_err(|error| Error::Cluster(error.to_string()))
}
