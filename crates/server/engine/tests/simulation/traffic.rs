//! Measures the messages between members while a fleet of agents writes to all of them in turn.

use super::story::Story;
use super::writers::write_unkeyed;
use super::{print, scenes, simulate};
use engine::Options;
use simulator::{Outcome, Test};
use std::time::Duration;
use test_support::chance::Chance;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

const HOSTS: u64 = 1000;
const LINES: u64 = 25;
const WRITES_PER_SECOND: u64 = 1000;
const SECONDS: u64 = 3;

/// Virtual time for the replicas and leaders to reach their members.
const PLACEMENT_TIME: Duration = Duration::from_mins(1);

const SCRIPT: &str = "stream|from().measurement('cpu').groupBy('host', 'cpu')|alert().crit(lambda: \"user\" > 100.0).topic('t')";

/// The default timing and number of shards.
fn tune(options: &mut Options) {
    let cluster = options.cluster.as_mut().expect("a cluster");
    cluster.raft = cluster::raft::Timing::default();
    options.shards = cluster.bootstrap_expect as u32;
}

async fn write_for_a_while(story: &Story) {
    let clients = story.clients.lock().clone();
    let begun = Instant::now();
    let mut writes = JoinSet::new();
    for number in 0..WRITES_PER_SECOND * SECONDS {
        sleep_until(begun + Duration::from_micros(number * 1_000_000 / WRITES_PER_SECOND)).await;
        // Each host keeps its member, as with a persistent connection.
        let host = number % HOSTS;
        let client = clients[host as usize % clients.len()].clone();
        let line =
            |cpu| format!("cpu,cpu=cpu{cpu},host=h{host} user={}.25,system=1.5,idle=80.75\n", number % 90);
        let lines: String = (0..LINES).map(line).collect();

        writes.spawn(async move {
            write_unkeyed(&client, engine::Client::new(host, None), lines)
                .await
                .expect("the write is accepted");
        });
    }
    writes.join_all().await;
}

async fn measure(members: u64) {
    let mut cluster = scenes::cluster(members, None);
    cluster.checkpoint_interval = Duration::from_hours(1);
    cluster.tune = tune;
    let story = Story::open(cluster, Chance::new(1), Chance::new(2)).await.unwrap();
    story.define_task("t", SCRIPT).await.unwrap();
    sleep(PLACEMENT_TIME).await;

    // Defines the series, and lets the commit window grow.
    write_for_a_while(&story).await;
    let before = story.cluster.net.traffic();
    write_for_a_while(&story).await;

    let busy = story.cluster.net.traffic();
    sleep(Duration::from_secs(SECONDS)).await;
    let idle = (story.cluster.net.traffic().0 - busy.0) / SECONDS;
    let points = (WRITES_PER_SECOND * SECONDS * LINES) as f64;
    let messages = (busy.0 - before.0) as f64 / points;
    let bytes = (busy.1 - before.1) as f64 / points;
    print(&format!(
        "{members} members: {messages:.3} messages and {bytes:.0} bytes per point, {idle} messages a second when idle"
    ));
    story.close().await;
}

#[test]
#[ignore = "a benchmark"]
fn traffic_between_members() {
    for members in [3, 9, 25] {
        let Outcome { has_passed, output, .. } =
            Test::new(|members, _| simulate(measure(members))).run(members, "");
        assert!(has_passed, "{output}");
        print(&output);
    }
}
