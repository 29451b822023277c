//! A caller that knows the secret of a cluster but is no member of it may ask to join, and nothing else.

use bytes::Bytes;
use cluster::carrier::kind;
use cluster::rpc::{Address, Identity, Link, LinkOptions, Security};
use cluster::{Carrier, CarryError, Topic};
use engine::ClusterOptions;
use futures::StreamExt;
use futures::stream;
use std::assert_matches;
use std::collections::BTreeMap;
use std::time::Duration;
use test_engine::{LIMIT, Member, until};

const SECRET: &str = "of this test, 1f6a0c4e9b7d2358";
const CLUSTER: &str = "80b451da-7ca8-48f7-9d49-54839aec9dda";

/// A cluster of one member, and the address of its peer port.
async fn member(dir: &std::path::Path) -> (Member, String) {
    let rpc = format!("127.88.0.1:{}", test_support::free_port());
    let bind = rpc.clone();
    let member = Member::open_with(dir, |options| {
        options.server.server_id = "1e7b4d64-ac62-4e97-9e1f-aa0b6cfb37a8".into();
        options.server.cluster_id = CLUSTER.into();
        options.cluster = Some(ClusterOptions {
            name: "m1".into(),
            version: "test".into(),
            gossip_bind: "127.88.0.1:0".into(),
            gossip_advertise: "127.88.0.1".into(),
            peers: Vec::new(),
            bootstrap_expect: 1,
            secret: SECRET.into(),
            replication: 3,
            rpc_bind: bind.clone(),
            rpc_advertise: bind,
            tls: None,
            api_advertise: "127.88.0.1:0".into(),
            roles: Vec::new(),
            replace_after: Duration::from_mins(5),
            raft: cluster::raft::Timing::default(),
            network: None,
        });
    })
    .await;
    member.engine.ready().await.expect("it founds its cluster");

    let led =
        || member.engine.local_status().shards.iter().filter(|shard| shard.group.leader.is_some()).count();
    until("the shards to have leaders", || led() == 4).await;
    (member, rpc)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_non_member_may_only_ask_to_join() {
    let dir = tempfile::tempdir().expect("a directory");
    let (member, rpc) = member(dir.path()).await;
    let me = engine::member_id(&member.engine.options().server.server_id).expect("an id");
    let security = Security::new(Some(SECRET), None).expect("a secret");
    let stranger = Link::new(Identity::new(77, "stranger", CLUSTER), security, LinkOptions::default());
    stranger.set_addresses(BTreeMap::from([(me, Address { name: "127.88.0.1".into(), rpc })]));

    let refused = |what: &str, result: Result<(), CarryError>| match result {
        Err(CarryError::Refused(why)) if why == "you are not a member of this cluster" => {}
        other => panic!("{what}: {other:?}"),
    };

    for group in [0, 1] {
        for kind in [kind::VOTE, kind::PRE_VOTE, kind::TRANSFER, kind::PROPOSE, kind::GATHER, kind::ORDER] {
            let response = stranger.call(me, Topic { kind, group }, Bytes::new(), LIMIT).await;
            refused(&format!("call {kind}"), response.map(drop));
        }

        for kind in [kind::APPEND, kind::INGEST] {
            let opened = stranger.stream(me, Topic { kind, group }, stream::pending().boxed()).await;
            refused(&format!("stream {kind}"), opened.map(drop));
        }

        let topic = Topic { kind: kind::SNAPSHOT, group };
        let frames = stream::iter([Bytes::from_static(b"x")]).boxed();
        refused("upload", stranger.upload(me, topic, frames).await.map(drop));
    }

    // This one gets as far as being read.
    let response = stranger.call(me, Topic { kind: kind::JOIN, group: 0 }, Bytes::new(), LIMIT).await;
    assert_matches!(&response, Err(CarryError::Refused(why)) if why.contains("is empty"));
    member.stop().await;
}
