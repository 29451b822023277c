//! The cluster settings of a member.

use cluster::Network;
use cluster::raft::Timing;
use cluster::rpc::TlsFiles;
use std::sync::Arc;
use std::time::Duration;

#[derive(Clone, Debug)]
pub struct ClusterOptions {
    /// Host name. Other members know this one by it, even when its address changes.
    pub name: String,
    pub version: String,
    /// UDP address to listen on for gossip, `host:port`.
    pub gossip_bind: String,
    /// The gossip address that other members use.
    pub gossip_advertise: String,
    /// Gossip addresses of seed members, `host:port`.
    pub peers: Vec<String>,
    /// Members that must see each other before bootstrapping. 1 means all that `peers` lists, and 0 never bootstraps.
    pub bootstrap_expect: usize,
    /// Secret that all members share.
    pub secret: String,
    /// Replicas of each shard.
    pub replication: u32,
    /// TCP address to listen on for other members, `host:port`.
    pub rpc_bind: String,
    /// The RPC address that other members use.
    pub rpc_advertise: String,
    /// Certificates for mutual TLS.
    pub tls: Option<TlsFiles>,
    /// Address at which clients reach the API. Other members only show it.
    pub api_advertise: String,
    /// Roles of the member. Other members only show them.
    pub roles: Vec<String>,
    /// Time that a member may be down before its shards get replicas elsewhere.
    pub replace_after: Duration,
    /// Heartbeat intervals and election timeouts of all Raft groups.
    pub raft: Timing,
    /// Replaces sockets and gossip, for simulations. `None` opens real ones by the options above.
    pub network: Option<Arc<dyn Network>>,
}

impl ClusterOptions {
    /// A witness votes and stores logs, but runs no tasks.
    pub fn is_witness(&self) -> bool {
        self.roles.iter().any(|role| role == catalog::WITNESS)
    }
}
