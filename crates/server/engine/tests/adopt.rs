//! A single server becomes the first member of a cluster and keeps all its data. It cannot become standalone
//! again, because the cluster may have moved on.

use engine::{ClusterOptions, Options};
use std::ops::Range;
use std::path::Path;
use std::time::Duration;
use store::{DataDir, Family, Log, State};
use test_engine::receivers::{CRITICAL, Receivers, alert_script, point};
use test_engine::{Member, until};
use test_support::until_async;

const COUNT: &str = "stream|from().measurement('cpu').groupBy('host')
    |window().period(100s).every(10s)|count('v').as('n')|httpOut('n')";

/// A point a second of each of three hosts.
fn points(seconds: Range<u32>) -> String {
    seconds.flat_map(|t| (0..3).map(move |host| format!("cpu,host=h{host} v={t} {t}\n"))).collect()
}

const SERVER_ID: &str = "1e7b4d64-ac62-4e97-9e1f-aa0b6cfb37a8";

fn identity(options: &mut Options) {
    options.server.server_id = SERVER_ID.into();
    options.server.cluster_id = "80b451da-7ca8-48f7-9d49-54839aec9dda".into();
}

fn clustered(options: &mut Options) {
    identity(options);
    options.cluster = Some(ClusterOptions {
        name: "m1".into(),
        version: "test".into(),
        gossip_bind: "127.0.0.1:0".into(),
        gossip_advertise: "127.0.0.1".into(),
        peers: Vec::new(),
        bootstrap_expect: 1,
        secret: "of a test".into(),
        replication: 3,
        rpc_bind: "127.0.0.1:0".into(),
        rpc_advertise: "127.0.0.1:0".into(),
        tls: None,
        api_advertise: "127.0.0.1:0".into(),
        roles: Vec::new(),
        replace_after: Duration::from_mins(5),
        raft: cluster::raft::Timing::default(),
        network: None,
    });
}

/// Opens as a member of a cluster, and waits until its shards accept writes and the task runs.
async fn open_clustered(dir: &Path) -> Member {
    let member = Member::open_with(dir, clustered).await;
    until_async("the cluster to run the task", async || {
        member.engine.ready().await.expect("it founds its cluster");
        let status = member.engine.local_status();
        let led = status.shards.len() == 4 && status.shards.iter().all(|shard| shard.group.leader.is_some());
        let runs = member.engine.task("t").await.is_some_and(|view| view.executing());
        (led && runs).then_some(()).ok_or(status)
    })
    .await;

    member.engine.settle().await;
    member
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_server_keeps_its_data_when_it_becomes_a_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let whole = tempfile::tempdir().unwrap();
    let never = Member::open(whole.path()).await;
    never.define("t", COUNT).await;

    let standalone = Member::open_with(dir.path(), identity).await;
    standalone.define("t", COUNT).await;

    // Some of it in a checkpoint, some only in the log.
    for (from, checkpoint) in [(0, true), (12, false)] {
        for member in [&standalone, &never] {
            member.write(&points(from..from + 12)).await;
        }
        if checkpoint {
            standalone.checkpoint().await;
        }
    }

    standalone.crash().await;
    for from in [24, 48] {
        // The first start converts the data, and the second finds it converted.
        let member = open_clustered(dir.path()).await;
        for member in [&member, &never] {
            member.write(&points(from..from + 24)).await;
            member.engine.settle().await;
        }
        assert_eq!(member.rows("t", "n").await, never.rows("t", "n").await);
        member.stop().await;
    }

    let refused = Member::try_open(dir.path(), identity).await.err().expect("it belongs to a cluster");
    assert!(refused.contains("[cluster] enabled = true"), "{refused}");
}

/// Restores a backup of a member into an empty directory.
async fn restore(member: &Member, dir: &Path) {
    let mut backup = member.engine.backup().await.expect("it is the only one");
    assert!(backup.missing.is_empty(), "{:?}", backup.missing);

    let mut bytes = Vec::new();
    while let Some(chunk) = backup.chunks.recv().await {
        bytes.extend(chunk.expect("all of it"));
    }

    let restored = tokio::task::block_in_place(|| {
        let data_dir = DataDir::open(dir).expect("an empty directory");
        engine::backup::restore(&data_dir, SERVER_ID, 0, &*bytes)
    });
    restored.expect("a good backup");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_backup_has_the_shards_that_other_members_lead() {
    let dirs = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let members = test_engine::three(&dirs, |_| {}).await;
    // The first member has all shards at first. A backup lacks those of which its member has no replica yet.
    for member in &members {
        let placed =
            || member.engine.local_status().shards.iter().filter(|s| s.group.voters.len() == 3).count();
        until("each shard to have its replicas", || {
            placed() == 4 && member.engine.local_status().shards.iter().all(|s| s.group.applied > 0)
        })
        .await;
    }
    members[0].define("t", COUNT).await;
    members[0].write(&points(0..24)).await;
    for member in &members {
        member.engine.settle().await;
    }
    let leader = members[0].engine.local_status().shards[0].group.leader.clone();
    let follower = members.iter().find(|member| Some(member.engine.local_status().member_id) != leader);
    let restored = tempfile::tempdir().unwrap();
    restore(follower.expect("one leads"), restored.path()).await;

    let member = open_clustered(restored.path()).await;
    let sorted = async |member: &Member| {
        let mut rows = member.rows("t", "n").await;
        rows.sort();
        rows
    };
    // A shard shows no rows while a new leader restores it.
    until_async("the restored member to have the rows of the cluster", async || {
        let rows = sorted(&member).await;
        let expected = sorted(&members[0]).await;
        if rows.len() == 3 && rows == expected { Ok(()) } else { Err((rows, expected)) }
    })
    .await;
    member.stop().await;
    for member in members {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn shards_without_a_checkpoint_have_a_voter_after_a_restore() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let member = Member::open_with(dirs[0].path(), identity).await;
    restore(&member, dirs[1].path()).await;
    member.stop().await;

    {
        let data_dir = DataDir::open(dirs[1].path()).unwrap();
        let state = State::open(data_dir.state_dir()).unwrap();
        state.delete_prefix(Family::Checkpoints, &2u32.to_be_bytes(), true).unwrap();
        let (log, _) = Log::open(data_dir.log_dir(), store::log::Options::default()).unwrap();
        // The group of shard 2.
        log.forget(3).unwrap();
    }

    let member = open_clustered_without_tasks(dirs[1].path()).await;
    member.define("t", COUNT).await;
    member.write(&points(0..12)).await;
    member.stop().await;
}

/// Opens as a member of a cluster, and waits until it is the voter of each shard.
async fn open_clustered_without_tasks(dir: &Path) -> Member {
    let member = Member::open_with(dir, clustered).await;
    member.engine.ready().await.expect("it founds its cluster");
    let voters = || member.engine.local_status().shards.iter().filter(|s| s.group.voters.len() == 1).count();
    until("each shard to have its voter", || voters() == 4).await;
    member
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_is_restored_as_a_cluster_and_as_a_single_server() {
    let dirs = [(); 4].map(|()| tempfile::tempdir().unwrap());
    let never = Member::open(dirs[0].path()).await;
    let mut member = Member::open_with(dirs[1].path(), identity).await;
    for member in [&member, &never] {
        member.define("t", COUNT).await;
    }

    for step in 0..3 {
        for member in [&member, &never] {
            member.write(&points(step * 24..(step + 1) * 24)).await;
            member.engine.settle().await;
        }

        assert_eq!(member.rows("t", "n").await, never.rows("t", "n").await, "{step}");
        let Some(next) = dirs.get(step as usize + 2) else { break };
        restore(&member, next.path()).await;
        member.stop().await;
        member = match step {
            0 => open_clustered(next.path()).await,
            _ => Member::open_with(next.path(), identity).await,
        };
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_joining_member_takes_the_number_of_shards_unless_it_is_configured() {
    let dirs = [(); 3].map(|()| tempfile::tempdir().expect("a directory"));
    let addresses = test_engine::cluster::three();
    let open = |number: usize, shards: u32| {
        let addresses = &addresses;
        Member::open_with(dirs[number - 1].path(), move |options| {
            test_engine::cluster::clustered(options, number, addresses);
            let cluster = options.cluster.as_mut().expect("set above");
            cluster.bootstrap_expect = usize::from(number == 1);
            cluster.peers.truncate(1);
            options.shards = shards;
        })
    };
    let first = open(1, 4).await;
    test_engine::formed(std::slice::from_ref(&first)).await;

    let configured = open(3, 5).await;
    let why =
        tokio::time::timeout(test_engine::LIMIT, configured.engine.ended()).await.expect("it is refused");
    assert!(why.starts_with("the cluster has 4 shards, this member's data directory 5"), "{why}");
    configured.stop().await;

    let second = open(2, 0).await;
    tokio::time::timeout(test_engine::LIMIT, second.engine.restart()).await.expect("it asks for a restart");
    second.stop().await;
    let members = [first, open(2, 0).await];
    assert_eq!(members[1].engine.options().shards, 4);
    until_async("the member to accept writes", async || members[1].engine.ready().await).await;
    futures::future::join_all(members.map(Member::stop)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_page_that_was_pending_in_a_backup_is_sent_after_the_restore() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let receivers = Receivers::start();
    let member = Member::open_with(dirs[0].path(), identity).await;
    receivers.set_down(true);
    member.define("t", &format!("{}.post('{}')", alert_script("m", ""), receivers.url("script"))).await;
    member.write(&point("m", "a", CRITICAL, 1)).await;
    until("the queued page", || member.engine.catalog().deliveries().count() == 1).await;
    restore(&member, dirs[1].path()).await;
    member.crash().await;

    let member = Member::open_with(dirs[1].path(), identity).await;
    receivers.set_down(false);
    receivers.wait_for("script", "a", CRITICAL).await;
    member.stop().await;
}
