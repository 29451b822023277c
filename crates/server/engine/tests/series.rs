//! Series are freed when no group needs them, and refused with a warning when there is no memory for more.

use engine::Options;
use engine::unread::Reason;
use member::freeing::Collector;
use std::ops::Range;
use test_engine::{Member, until};

const COUNT: &str = "stream|from().measurement('m').groupBy('host')|stateCount(lambda: TRUE)|httpOut('n')";

fn lines(tag: &str, values: Range<u32>) -> String {
    values.map(|value| format!("m,{tag}=v{value} v=1 1\n")).collect()
}

/// The number of points that were refused.
async fn refused(member: &Member, lines: &str) -> u64 {
    let mut write = member.engine.write("db", "rp", line::Precision::Second);
    write.feed(lines.as_bytes());
    write.finish().await.expect("written").refused
}

/// The series of the router, and of the shards that the member leads.
fn series(member: &Member) -> (u32, u64) {
    let host = &member.engine.host;
    let logged = host.led().into_iter().map(|shard| host.statuses.series_use(shard).series);
    (host.router.series().iter().sum(), logged.sum())
}

fn little_memory(options: &mut Options) {
    options.memory.set(limits::Share::Series, 1000);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_series_are_refused_with_a_warning_while_groups_need_the_others() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open_with(dir.path(), little_memory).await;
    member.define("t", COUNT).await;
    assert!(member.engine.health().warnings.is_empty());
    let mut left_out = 0;
    for host in 0..100 {
        left_out += refused(&member, &lines("host", host..host + 1)).await;
    }
    let known = series(&member).0;
    assert!((2..10).contains(&known) && left_out == u64::from(100 - known), "{known} and {left_out}");
    assert_eq!(member.engine.stats().unread, [("db".into(), Reason::TooManySeries, left_out)]);
    assert!(member.engine.health().warnings[0].contains("refuses new series of database db"));
    assert!(
        member
            .engine
            .cluster_status()
            .await
            .problems
            .iter()
            .any(|problem| problem.advice.contains("groupTTL"))
    );
    assert_eq!(
        refused(&member, "m,host=v0 v=2 2\nother v=1 2\n").await,
        0,
        "known and unread series are fine"
    );
    member.stop().await;

    let member = Member::open_with(dir.path(), little_memory).await;
    assert_eq!(refused(&member, "m,host=v0 v=1 3\nm,host=v99 v=1 3\n").await, 1, "the names are still there");
    member.engine.delete_task("t").await.expect("deleted");
    until("the series to be freed", || series(&member).0 == 0).await;
    member.define("t", COUNT).await;
    assert_eq!(refused(&member, "m,host=v99 v=1 4\n").await, 0);
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_poll_between_parsing_and_logging_does_not_raise_the_limit() {
    // Below the limit, and beyond it.
    for parsed in [2, 50] {
        let dir = tempfile::tempdir().expect("a directory");
        let member = Member::open_with(dir.path(), little_memory).await;
        member.define("t", COUNT).await;

        let mut write = member.engine.write("db", "rp", line::Precision::Second);
        write.feed(lines("host", 0..parsed).as_bytes());
        assert_eq!(series(&member), (parsed.min(8), 0));

        Collector::default().poll(&member.engine.host).await;
        write.feed(lines("host", parsed..100).as_bytes());
        assert_eq!(write.finish().await.expect("written").refused, 92, "a poll after {parsed} lines");
        assert_eq!(series(&member).0, 8);
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_series_of_an_abandoned_write_are_freed_while_another_is_in_progress() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open_with(dir.path(), little_memory).await;
    member.define("t", COUNT).await;

    let begin = || member.engine.write("db", "rp", line::Precision::Second);
    let mut slow = begin();
    slow.feed(lines("host", 0..1).as_bytes());

    let mut abandoned = begin();
    abandoned.feed(lines("host", 1..100).as_bytes());
    assert_eq!(series(&member).0, 8);

    drop(abandoned);
    Collector::default().poll(&member.engine.host).await;
    assert_eq!(series(&member).0, 0);
    assert_eq!(slow.finish().await.expect("written").refused, 0);
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn series_that_no_task_groups_by_never_reach_the_limit() {
    let dir = tempfile::tempdir().expect("a directory");
    let member =
        Member::open_with(dir.path(), |options| options.memory.set(limits::Share::Series, 100_000)).await;
    member.define("t", COUNT).await;

    let memory = &member.engine.host.router.memory;
    for round in 0..20 {
        assert_eq!(refused(&member, &lines("pod", round * 200..(round + 1) * 200)).await, 0);
        until("capacity for another round", || memory.series.is_reclaimable() || series(&member).0 == 0)
            .await;
        until("the series to be freed", || !memory.series.is_at_limit()).await;
    }

    member.crash().await;
    let member = Member::open(dir.path()).await;
    member.engine.settle().await;
    assert!(series(&member).1 < 1000, "{:?}", series(&member));

    let rows = member.rows("t", "n").await;
    assert!(rows[0].contains(",4000,"), "every point has counted once: {rows:?}");
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_members_free_the_series_of_expired_groups_and_results_are_unchanged() {
    let dirs = [(); 3].map(|()| tempfile::tempdir().expect("a directory"));
    let members = test_engine::three(&dirs, |_| {}).await;
    members[0]
        .define("pods", "stream|from().measurement('m').groupBy('pod').groupTTL(1s)|httpOut('n')")
        .await;
    members[0].define("t", &COUNT.replace("'m'", "'hosts'")).await;

    for (round, member) in (0..).zip(&members) {
        member.write("hosts,host=a v=1 1\nhosts,host=b v=1 1\n").await;
        member.write(&lines("pod", round * 6000..(round + 1) * 6000)).await;
    }

    for member in &members {
        member.engine.settle().await;
    }
    for member in &members {
        until("the series to be freed", || series(member).1 < 1024).await;
    }
    for member in &members {
        member.write("hosts,host=c v=1 2\nhosts,host=b v=1 2\n").await;
    }

    futures::future::join_all(members.iter().map(|member| member.engine.settle())).await;
    let mut rows = members[1].rows("t", "n").await;
    rows.sort();

    let counts: Vec<bool> =
        rows.iter().zip([",3,", ",6,", ",3,"]).map(|(row, count)| row.contains(count)).collect();
    assert_eq!(counts, [true; 3], "{rows:?}");
    futures::future::join_all(members.into_iter().map(Member::stop)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_write_in_progress_keeps_its_series_when_they_are_freed() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open_with(dir.path(), |options| options.shards = 1).await;
    member.define("t", COUNT).await;

    let mut write = member.engine.write("db", "rp", line::Precision::Second);
    write.feed(b"m,host=first v=1 1\n");
    member.engine.host.router.free_series();
    member.engine.host.free_series(0).await;
    member.write("m,host=other v=1 1\n").await;
    write.feed(b"m,host=last v=1 1\n");
    write.finish().await.expect("written");
    member.engine.settle().await;

    let rows = member.rows("t", "n").await.join(" ");
    assert!(["first", "other", "last"].iter().all(|host| rows.contains(host)), "{rows}");
    assert_eq!(member.engine.host.ingress()[0].points, 3);
    member.stop().await;
}
