//! Retries of writes that have no idempotency key.

use engine::{Arrival, Attempt, CLIENT_TIMEOUT_MIN, WriteError};
use futures::future::join_all;
use line::Precision;
use std::time::{Duration, Instant};
use test_engine::Member;
use test_support::until_async;

const SUM: &str =
    "stream|from().measurement('m').groupBy('host')|cumulativeSum('v').as('sum')|httpOut('sum')";

/// The arrival of a request whose client has waited long enough to time out.
fn arrival() -> Arrival {
    let read = Instant::now();
    let received = read.checked_sub(CLIENT_TIMEOUT_MIN).expect("a time");
    Arrival { read, received, earliest: received, is_closed: false }
}

async fn try_write(member: &Member, arrival: Arrival, lines: &str) -> Result<Attempt, WriteError> {
    let mut attempt = member.engine.attempt(arrival);
    let mut write = member.engine.write("db", "rp", Precision::Second);
    write.deduplicate_retry(&mut attempt);
    write.feed(lines.as_bytes());
    write.finish().await?;
    Ok(attempt)
}

async fn write(member: &Member, lines: &str) -> Attempt {
    try_write(member, arrival(), lines).await.expect("the write is accepted")
}

async fn has_sum(members: &[Member], host: &str, sum: u32) -> bool {
    join_all(members.iter().map(|member| member.engine.settle())).await;
    let rows = members[0].rows("t", "sum").await;
    rows.iter().any(|row| row.contains(host) && row.contains(&format!(",{sum}]")))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_one_identical_body_with_timestamps_is_a_retry() {
    let dir = tempfile::tempdir().expect("a directory");
    let members = [Member::open(dir.path()).await];
    let server = &members[0];
    server.define("t", SUM).await;

    for (host, abandoned, later, sum) in [
        ("retried", "m,host=retried v=1 1", &["m,host=retried v=1 1"][..], 1),
        ("repeated", "m,host=repeated v=1 1", &["m,host=repeated v=1 1"; 3], 3),
        ("changed", "m,host=changed v=1 1", &["m,host=changed v=1 2"], 2),
        ("untimed", "m,host=untimed v=1 1\nx v=1\n", &["m,host=untimed v=1 1\nx v=1\n"], 2),
        ("indented", " m,host=indented v=1", &[" m,host=indented v=1"], 2),
    ] {
        drop(write(server, abandoned).await);
        for lines in later {
            write(server, lines).await.responded();
        }
        assert!(has_sum(&members, host, sum).await, "{host}");
    }

    // The retry is read before its original.
    let lines = "m,host=overtaken v=1 1";
    let original = Arrival { is_closed: true, ..arrival() };
    let retry = Arrival { received: original.received + Duration::from_secs(5), ..arrival() };
    try_write(server, retry, lines).await.expect("accepted").responded();
    assert!(try_write(server, original, lines).await.is_err());
    assert!(has_sum(&members, "overtaken", 1).await);

    // A client that goes without waiting does not retry. The time lies ahead, so that no delay makes it wait.
    for _ in 0..3 {
        let unawaited = Arrival { received: Instant::now() + test_support::LIMIT, ..arrival() };
        drop(try_write(server, unawaited, "m,host=unawaited v=1 1").await);
    }
    assert!(has_sum(&members, "unawaited", 3).await);

    // The original has not logged the points of a task that is defined before the retry.
    let lines = "m,host=rerouted v=1 1\nn,host=rerouted v=1 1";
    drop(write(server, lines).await);
    server.define("later", &SUM.replace("'m'", "'n'")).await;
    write(server, lines).await.responded();
    server.engine.settle().await;
    assert_eq!(server.rows("later", "sum").await.len(), 1);

    join_all(members.map(Member::stop)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_write_that_is_abandoned_in_flight_and_retried_on_another_member_counts_once() {
    let dirs = [(); 3].map(|()| tempfile::tempdir().expect("a directory"));
    let members = test_engine::three(&dirs, |_| {}).await;
    members[0].define("t", SUM).await;

    // On a busy machine, a retry can overtake the announcement of its original.
    let mut round = 0;
    until_async("a retry to count once", async || {
        round += 1;
        let host = format!("h{round}x");
        let lines = format!("m,host={host} v=1 1");
        members[0].engine.note_progress();

        // The first poll submits it.
        let mut original = Box::pin(write(&members[0], &lines));
        drop(futures::poll!(tokio::task::unconstrained(&mut original)));
        drop(original);
        tokio::time::sleep(Duration::from_millis(200)).await;
        if !has_sum(&members, &host, 1).await {
            return false;
        }

        write(&members[1], &lines).await.responded();
        write(&members[1], &format!("m,host={host} v=10 2")).await.responded();
        has_sum(&members, &host, 11).await
    })
    .await;

    join_all(members.into_iter().map(Member::stop)).await;
}
