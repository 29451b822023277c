//! The options of members that form a cluster in one process.

use member::options::{ClusterOptions, Options};
use std::time::Duration;

const SECRET: &str = "of this test, 73c1e0a94f6bd258";
const CLUSTER: &str = "a0e0d0a7-6a8e-4d3c-9d57-7f9f6e1c9b11";

/// Addresses for the gossip and the calls of a member.
pub type Address = (String, String);

/// Free addresses for three members.
pub fn three() -> Vec<Address> {
    (1..=3).map(address).collect()
}

fn address(member: usize) -> Address {
    let address = || format!("127.91.0.{member}:{}", test_support::free_port());
    (address(), address())
}

/// Configures member `number`, counted from 1, of the cluster at `addresses`.
pub fn clustered(options: &mut Options, number: usize, addresses: &[Address]) {
    let (gossip, rpc) = addresses[number - 1].clone();
    options.server.server_id = format!("0000000{number}-ac62-4e97-9e1f-aa0b6cfb37a8");
    options.server.cluster_id = CLUSTER.into();
    options.cluster = Some(ClusterOptions {
        name: format!("m{number}"),
        version: "test".into(),
        gossip_bind: gossip.clone(),
        gossip_advertise: gossip,
        peers: addresses.iter().map(|(gossip, _)| gossip.clone()).collect(),
        bootstrap_expect: addresses.len(),
        secret: SECRET.into(),
        replication: 3,
        rpc_bind: rpc.clone(),
        rpc_advertise: rpc,
        tls: None,
        api_advertise: format!("127.91.0.{number}:0"),
        roles: Vec::new(),
        replace_after: Duration::from_mins(5),
        raft: cluster::raft::Timing::default(),
        network: None,
    });
}
