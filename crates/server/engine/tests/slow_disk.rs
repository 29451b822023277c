//! Writes whose senders cannot wait return before a slow flush, and a single server reports the state of its disk.

use engine::status::{Severity, Subject};
use engine::{Options, WriteError};
use limits::MemoryBudget;
use serde_json::Value;
use std::assert_matches;
use std::time::Duration;
use test_engine::{Member, until};
use test_support::until_async;

/// The sum is the last square less the first only if no point is lost or overtaken.
const SUM_OF_STEPS: &str = "stream|from().measurement('m')|derivative('square').nonNegative().as('step')\
                            |cumulativeSum('step').as('sum')|httpOut('sum')";

const FLUSH: Duration = Duration::from_millis(200);

fn slow_down(member: &Member, flush: Duration) {
    member.engine.disk().0.slow_down(flush);
}

/// Slows the disk down, and writes `lines` until the member has noticed.
async fn become_slow(member: &Member, lines: &str) {
    slow_down(member, FLUSH);
    until_async("a slow flush", async || {
        let _ = member.try_write(lines).await;
        member.engine.disk().0.flushes().latest() >= FLUSH
    })
    .await;
}

async fn write_without_waiting(member: &Member, lines: &str) -> Result<(), WriteError> {
    let mut write = member.engine.write("db", "rp", line::Precision::Second);
    write.skip_slow_flush();
    write.feed(lines.as_bytes());
    write.finish().await.map(drop)
}

/// Writes the squares up to that of `last`, each after the previous write has returned. Returns the number of flushes that the
/// busiest of the `slow` members has made meanwhile.
async fn write_squares(member: &Member, last: u64, slow: &[Member]) -> u64 {
    let flushes = |member: &Member| member.engine.disk().0.stats().syncs;
    let before: Vec<u64> = slow.iter().map(flushes).collect();
    for number in 0..=last {
        let line = format!("m square={} {}\n", number * number, number + 1);
        write_without_waiting(member, &line).await.expect("the write is accepted");
    }
    slow.iter().zip(before).map(|(member, before)| flushes(member) - before).max().expect("a slow member")
}

async fn expect_squares(member: &Member, last: u64) {
    until_async("all points, in their order", async || {
        let rows = member.rows("t", "sum").await;
        let sum = rows.first().and_then(|row| {
            let row: Value = serde_json::from_str(row).expect("JSON");
            row["values"][0][1].as_f64()
        });
        (sum == Some((last * last) as f64)).then_some(()).ok_or(rows)
    })
    .await;
}

async fn cluster(dirs: &[tempfile::TempDir; 3], change: impl Fn(&mut Options)) -> Vec<Member> {
    let members = test_engine::three(dirs, change).await;
    members[0].define("t", SUM_OF_STEPS).await;
    for member in &members {
        until("the member to have its replicas", || member.engine.unready().is_empty()).await;
    }
    members
}

fn directories() -> [tempfile::TempDir; 3] {
    [(); 3].map(|()| tempfile::tempdir().expect("a directory"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_server_flushes_early_writes_before_it_stops() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    member.define("t", SUM_OF_STEPS).await;
    slow_down(&member, FLUSH);

    let flushes = write_squares(&member, 200, std::slice::from_ref(&member)).await;
    assert!(flushes < 100, "{flushes} flushes");

    member.engine.stop(test_engine::LIMIT).await;
    member.engine.disk().0.power_off();
    member.crash().await;
    expect_squares(&Member::open(dir.path()).await, 200).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_member_commits_early_writes_before_it_stops_whichever_disks_are_slow() {
    for first_slow in [0, 1] {
        let dirs = directories();
        let mut members = cluster(&dirs, |_| {}).await;
        for member in &members[first_slow..] {
            slow_down(member, FLUSH);
        }

        // More writes than a member sends to a leader at a time.
        let flushes = write_squares(&members[0], 1000, &members[first_slow..]).await;
        assert!(flushes < 100, "{flushes} flushes");

        members.remove(0).stop().await;
        expect_squares(&members[0], 1000).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn without_memory_for_the_queue_each_write_waits_for_its_flush() {
    let dirs = directories();
    let members = cluster(&dirs, |options| options.incoming_memory = MemoryBudget::new(100)).await;
    for member in &members {
        slow_down(member, FLUSH);
    }

    let flushes = write_squares(&members[0], 8, &members).await;
    assert!(flushes >= 6, "{flushes} flushes");
    expect_squares(&members[0], 8).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_slow_member_without_quorum_returns_an_error() {
    let dirs = directories();
    let mut members = cluster(&dirs, |options| options.write_timeout = Duration::from_secs(3)).await;
    become_slow(&members[0], "m square=0 1").await;

    for member in members.split_off(1) {
        member.crash().await;
    }
    until("the loss of quorum", || members[0].engine.membership.lost().is_some()).await;
    let result = write_without_waiting(&members[0], "m square=1 2").await;
    assert_matches!(result, Err(WriteError::Unconfirmed(..)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_slow_member_returns_an_error_for_a_shard_without_a_leader() {
    let dirs = directories();
    let addresses = test_engine::cluster::three();
    let open = async |number: usize| {
        let configure = |options: &mut Options| {
            test_engine::cluster::clustered(options, number, &addresses);
            options.write_timeout = Duration::from_secs(3);
            options.cluster.as_mut().expect("a cluster").replication = 1;
        };
        Member::open_with(dirs[number - 1].path(), configure).await
    };
    let mut members = futures::future::join_all([open(1), open(2), open(3)]).await;

    // A member knows only the leaders of its own replicas, so this needs the merged status.
    until_async("every member to vote and to lead a shard", async || {
        let status = members[0].engine.cluster_status().await;
        let leaders = status.members.iter().filter(|member| member.voter && member.leads > 0).count();
        let is_ready = members.iter().all(|member| member.engine.unready().is_empty());
        (leaders == members.len() && is_ready).then_some(()).ok_or(status.members)
    })
    .await;
    members[0].define("t", "stream|from().groupBy('host')|httpOut('last')").await;

    // Enough hosts for every shard.
    let lines: String = (0..100).map(|host| format!("m,host=h{host} v=1 1\n")).collect();
    become_slow(&members[0], &lines).await;

    members.pop().expect("three members").crash().await;
    until("quorum without a shard", || {
        let engine = &members[0].engine;
        engine.no_quorum().is_none() && engine.health().warnings.iter().any(|why| why.contains("no leader"))
    })
    .await;
    let result = write_without_waiting(&members[0], &lines).await;
    assert!(result.is_err(), "{result:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_server_refuses_early_writes_and_is_unhealthy_while_its_disk_is_full() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open_with(dir.path(), |options| options.log_segment_bytes = 64 << 10).await;
    member.define("t", "stream|from()|httpOut('last')").await;
    slow_down(&member, Duration::from_millis(20));
    member.engine.disk().0.set_disk_full(true);

    let line = format!("m text=\"{}\" 1", "x".repeat(3000));
    until_async("a refusal", async || {
        matches!(
            write_without_waiting(&member, &line).await,
            Err(WriteError::Log(store::Error::DiskFull { .. }))
        )
    })
    .await;

    let status = member.engine.cluster_status().await;
    let problem = &status.problems[0];
    assert!(!status.healthy && problem.severity == Severity::Critical, "{problem:?}");
    assert_eq!(problem.subject, Some(Subject::DiskFailure(status.name(&status.member_id).to_owned())));

    // No write is needed to notice the space.
    member.engine.disk().0.set_disk_full(false);
    assert!(member.engine.cluster_status().await.healthy);
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_status_names_a_slow_disk_until_it_is_fast_again() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    member.define("t", SUM_OF_STEPS).await;

    for (flush, is_reported) in [(Duration::from_millis(500), true), (Duration::ZERO, false)] {
        slow_down(&member, flush);
        until_async("the status to follow the disk", async || {
            member.write("m square=0 1").await;
            let problems = member.engine.cluster_status().await.problems;
            problems.iter().any(|problem| problem.what.contains("has a slow disk")) == is_reported
        })
        .await;
    }
    member.stop().await;
}
