//! Small writes of independent clients share log entries, and their points keep their order.

use futures::stream::{FuturesUnordered, StreamExt};
use std::time::Duration;
use test_engine::Member;

/// The sum is the last square less the first only if no point is lost or overtaken.
const SUM_OF_STEPS: &str = "stream|from().measurement('m').groupBy('host')|derivative('square').nonNegative().as('step')\
                            |cumulativeSum('step').as('sum')|httpOut('sum')";

const HOSTS: usize = 8;

fn entries(members: &[Member]) -> u64 {
    members[0].engine.host.replicas().iter().map(|replica| replica.feed.committed()).sum()
}

/// Writes without waiting for responses until most writes have shared an entry, then checks the results.
async fn write_as_a_fleet(members: Vec<Member>) {
    members[0].define("t", SUM_OF_STEPS).await;
    let mut pending = FuturesUnordered::new();
    let mut time = 0u64;
    let rounds = async {
        loop {
            let before = entries(&members);
            for _ in 0..200 {
                time += 1;
                let lines: String = (0..HOSTS)
                    .map(|host| format!("m,host=h{host} square={} {time}\n", time * time))
                    .collect();

                let mut write = members[0].engine.write("db", "rp", line::Precision::Second);
                // The others do not wait for the window, and must not overtake those that do.
                if !time.is_multiple_of(50) {
                    write.set_client(engine::Client::new(time, None));
                }

                write.feed(lines.as_bytes());
                let mut write = Box::pin(async move { write.finish().await.expect("the write is accepted") });

                // The first poll submits it.
                if futures::poll!(tokio::task::unconstrained(&mut write)).is_pending() {
                    pending.push(write);
                }

                // In bursts, so that the rate opens the window even if a busy machine stretches each pause.
                if time.is_multiple_of(20) {
                    tokio::time::sleep(Duration::from_millis(1)).await;
                }
            }

            while pending.next().await.is_some() {}
            // Without batching, each write would have an entry in several shards.
            if entries(&members) - before < 200 {
                break;
            }
        }
    };
    tokio::time::timeout(test_engine::LIMIT, rounds).await.expect("writes share entries");
    drop(pending);
    futures::future::join_all(members.iter().map(|member| member.engine.settle())).await;

    let rows = members[0].rows("t", "sum").await;
    let sum = format!(",{}]", time * time - 1);
    assert!(rows.len() == HOSTS && rows.iter().all(|row| row.contains(&sum)), "{sum}: {rows:?}");
    futures::future::join_all(members.into_iter().map(Member::stop)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn on_a_single_server() {
    let dir = tempfile::tempdir().expect("a directory");
    write_as_a_fleet(vec![Member::open(dir.path()).await]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn in_a_cluster() {
    let dirs = [(); 3].map(|()| tempfile::tempdir().expect("a directory"));
    write_as_a_fleet(test_engine::three(&dirs, |_| {}).await).await;
}
