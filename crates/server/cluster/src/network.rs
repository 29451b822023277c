//! The network of a member: the discovery of other members, and requests in both directions. [`Sockets`] is the
//! real one. Simulations of whole members provide their own.

use crate::carrier::{Carrier, CarryError, MemberId, Receiver, Topic};
use crate::gossip::{self, DiscoveredMember, Gossip};
use crate::rpc::{self, Address, Identity, Link, Names, Security, Server, ServerOptions, ServerStats};
use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::watch;

/// See [`Gossip`] for discovery, [`Link`] for outgoing requests and [`Server`] for incoming ones. Dropping it ends
/// all three, except requests of carriers that are still in use.
pub trait Network: Send + Sync + fmt::Debug {
    /// Passes requests of other members to `receiver` from now on. `names` are checked against certificates.
    fn listen(&self, receiver: Arc<dyn Receiver>, names: Names) -> BoxFuture<'_, Result<(), rpc::Error>>;

    /// Accepts nothing new, and ends the requests of other members.
    fn close(&self) -> BoxFuture<'_, ()>;

    /// Sends to the members whose addresses are set.
    fn carrier(&self) -> Arc<dyn Carrier>;

    /// Calls whichever member is at `host:port`. Only requests to join are accepted this way.
    fn call_address(
        &self,
        address: &str,
        topic: Topic,
        body: Bytes,
        limit: Duration,
    ) -> BoxFuture<'static, Result<Bytes, CarryError>>;

    /// Replaces the addresses of all members.
    fn set_addresses(&self, addresses: BTreeMap<MemberId, Address>);

    /// Forgets failed attempts to reach a member that is back.
    fn retry_now(&self, member: MemberId);

    /// True if the machine of a member has just refused a connection: it is reachable, but the member is not running.
    fn is_refusing(&self, member: MemberId) -> bool;

    /// Returns all other members that gossip has discovered, ordered by id.
    fn seen(&self) -> Vec<DiscoveredMember>;

    /// A counter that is incremented whenever the result of [`Network::seen`] changes.
    fn changes(&self) -> watch::Receiver<u64>;

    /// Announces which cluster this member belongs to.
    fn set_cluster(&self, id: &str) -> Result<(), gossip::Error>;

    /// Sets the gossip addresses of the cluster's members, which are greeted like the configured peers.
    fn set_members(&self, addresses: Vec<String>);

    /// Removes a member from the list until its process restarts.
    fn forget(&self, member: MemberId);

    /// Notifies the other members that this one is leaving.
    fn leave(&self) -> BoxFuture<'_, ()>;

    /// Reads the certificates again.
    fn reload(&self) -> Result<(), rpc::Error>;

    fn gossip_stats(&self) -> gossip::Stats;

    fn server_stats(&self) -> ServerStats;
}

/// The network of a real member: gossip over UDP, requests over TCP.
#[derive(Debug)]
pub struct Sockets {
    gossip: Gossip,
    link: Link,
    /// Set once it listens.
    server: OnceLock<Server>,
    bind: String,
    identity: Identity,
    security: Security,
}

impl Sockets {
    /// `bind` is the address of the peer port, on which it does not listen yet.
    pub fn new(gossip: Gossip, link: Link, bind: String, identity: Identity, security: Security) -> Sockets {
        Sockets { gossip, link, server: OnceLock::new(), bind, identity, security }
    }
}

impl Network for Sockets {
    fn listen(&self, receiver: Arc<dyn Receiver>, names: Names) -> BoxFuture<'_, Result<(), rpc::Error>> {
        async move {
            let options = ServerOptions::new(self.bind.clone(), names);
            let server =
                Server::start(options, self.identity.clone(), self.security.clone(), receiver).await?;
            let _ = self.server.set(server);
            Ok(())
        }
        .boxed()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        async {
            if let Some(server) = self.server.get() {
                server.stop().await;
            }
        }
        .boxed()
    }

    fn carrier(&self) -> Arc<dyn Carrier> {
        Arc::new(self.link.clone())
    }

    fn call_address(
        &self,
        address: &str,
        topic: Topic,
        body: Bytes,
        limit: Duration,
    ) -> BoxFuture<'static, Result<Bytes, CarryError>> {
        self.link.call_address(address, topic, body, limit)
    }

    fn set_addresses(&self, addresses: BTreeMap<MemberId, Address>) {
        self.link.set_addresses(addresses);
    }

    fn retry_now(&self, member: MemberId) {
        self.link.retry_now(member);
    }

    fn is_refusing(&self, member: MemberId) -> bool {
        self.link.is_refusing(member)
    }

    fn seen(&self) -> Vec<DiscoveredMember> {
        self.gossip.seen()
    }

    fn changes(&self) -> watch::Receiver<u64> {
        self.gossip.changes()
    }

    fn set_cluster(&self, id: &str) -> Result<(), gossip::Error> {
        self.gossip.set_cluster(id)
    }

    fn set_members(&self, addresses: Vec<String>) {
        self.gossip.set_members(addresses);
    }

    fn forget(&self, member: MemberId) {
        self.gossip.forget(member);
    }

    fn leave(&self) -> BoxFuture<'_, ()> {
        self.gossip.leave().boxed()
    }

    fn reload(&self) -> Result<(), rpc::Error> {
        self.security.reload()
    }

    fn gossip_stats(&self) -> gossip::Stats {
        self.gossip.stats()
    }

    fn server_stats(&self) -> ServerStats {
        self.server.get().map_or_default(Server::stats)
    }
}
