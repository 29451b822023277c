//! Group commit batches the writes of agents, and does not delay clients that wait for each response. Disks and links take no
//! virtual time here, so a write takes time only if it waits for a timer.

use super::member::Client;
use super::story::Story;
use super::writers::write_unkeyed;
use super::{scenes, unkeyed};
use engine::Connection;
use futures::future::join_all;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};
use test_support::chance::Chance;
use tokio::task::JoinSet;
use tokio::time::{interval_at, sleep};

const AGENTS_PER_MEMBER: u32 = 100;
const FLUSH_INTERVAL: Duration = Duration::from_secs(1);
const SHARED_ADDRESS: u32 = 0;

/// The resolution of timers.
const TICK: Duration = Duration::from_millis(1);

#[derive(Clone, Copy, Debug)]
enum ConnectionMode {
    Once,
    ForEachWrite,
}

/// Makes the identities of one client's writes.
fn identities(address: u32, connects: ConnectionMode) -> impl Fn() -> engine::Client {
    let kept = Connection::default();
    move || match connects {
        ConnectionMode::Once => engine::Client::new(address, Some(kept.clone())),
        ConnectionMode::ForEachWrite => engine::Client::new(address, Some(Connection::default())),
    }
}

/// Returns the time until the response.
async fn write(member: &Client, sender: engine::Client, host: u32) -> Duration {
    let begun = Instant::now();
    write_unkeyed(member, sender, format!("unkeyed,host=h{host} value=1 1")).await.unwrap();
    begun.elapsed()
}

async fn open(members: u64) -> (Story, Vec<Client>) {
    let mut cluster = scenes::cluster(members, None);
    cluster.checkpoint_interval = Duration::from_hours(1);
    let story = Story::open(cluster, Chance::new(1), Chance::new(2)).await.unwrap();
    story.define_task(unkeyed::TASK, unkeyed::SCRIPT).await.unwrap();
    // Leaders move to their places.
    sleep(Duration::from_secs(20)).await;
    let members = story.clients.lock().clone();
    (story, members)
}

async fn entries(member: &Client) -> u64 {
    member.ask(|engine| async move { engine.stats().next_index.iter().sum() }).await.unwrap()
}

/// Half of the agents share an address and keep their connections. The others have their own, and reconnect.
fn start_fleet(members: &[Client], writes: &Arc<AtomicU64>) -> JoinSet<()> {
    let mut fleet = JoinSet::new();
    for (member, agent) in members.iter().flat_map(|member| (0..AGENTS_PER_MEMBER).map(move |n| (member, n)))
    {
        let member = member.clone();
        let writes = writes.clone();
        let identity = match agent % 2 {
            0 => identities(SHARED_ADDRESS, ConnectionMode::Once),
            _ => identities(agent, ConnectionMode::ForEachWrite),
        };
        let first = tokio::time::Instant::now() + FLUSH_INTERVAL * agent / AGENTS_PER_MEMBER;

        fleet.spawn(async move {
            let mut flushes = interval_at(first, FLUSH_INTERVAL);
            loop {
                flushes.tick().await;
                write(&member, identity(), agent).await;
                writes.fetch_add(1, Relaxed);
            }
        });
    }
    fleet
}

/// Writes a different series each time, as an import does, and returns the longest response time.
async fn import(member: &Client, connects: ConnectionMode, round_trip: Duration) -> Duration {
    let identity = identities(SHARED_ADDRESS, connects);
    let mut longest = Duration::ZERO;
    for host in 0..8 {
        longest = longest.max(write(member, identity(), host).await);
        sleep(round_trip).await;
    }
    longest
}

#[test]
fn agents_are_batched_and_waiting_clients_beside_them_are_not_delayed() {
    super::scene(async || {
        for size in [1, 3] {
            let (story, members) = open(size).await;
            let member = &members[0];
            let writes = Arc::default();
            let mut fleet = start_fleet(&members, &writes);

            let assert_batched = async || {
                let before = entries(member).await;
                writes.store(0, Relaxed);
                sleep(FLUSH_INTERVAL).await;
                let entries = entries(member).await - before;
                let writes = writes.load(Relaxed);
                assert!(entries * 2 < writes, "{size} members: {entries} entries for {writes} writes");
            };

            sleep(FLUSH_INTERVAL).await;
            assert_batched().await;

            for connects in [ConnectionMode::Once, ConnectionMode::ForEachWrite] {
                for (clients, round_trip) in [(1, 0), (1, 7), (1, 130), (8, 0), (8, 20)] {
                    let imports = (0..clients).map(|_| import(member, connects, TICK * round_trip));
                    let longest = join_all(imports).await.into_iter().max().unwrap();
                    assert!(
                        longest < TICK,
                        "{size} members, {clients} × {connects:?}, {round_trip} ms: {longest:?}"
                    );
                }
            }

            // A waiting client ends only the windows in which it writes.
            tokio::join!(assert_batched(), import(member, ConnectionMode::Once, TICK * 130));
            fleet.shutdown().await;
            story.close().await;
        }
    });
}

#[test]
fn waiting_clients_queue_behind_each_other_only_under_overload() {
    super::scene(async || {
        let (story, members) = open(3).await;
        for member in members.iter() {
            member.with_disk(|log, _| log.slow_down(TICK * 5));
        }

        let member = &members[0];
        for (clients, expected) in [(8, 8), (40, 9)] {
            let identity = identities(SHARED_ADDRESS, ConnectionMode::ForEachWrite);
            write(member, identity(), 0).await;
            sleep(TICK * 100).await;
            let before = entries(member).await;
            join_all((0..clients).map(|_| write(member, identity(), 0))).await;
            sleep(TICK * 100).await;
            assert_eq!(entries(member).await - before, expected, "entries for {clients} clients");
        }
        story.close().await;
    });
}

#[test]
fn a_shard_has_one_entry_for_each_window_however_many_members_receive_writes() {
    super::scene(async || {
        let (story, members) = open(3).await;
        let mut counts = Vec::new();
        for receivers in [&members[..1], &members[..]] {
            let mut fleet = start_fleet(receivers, &Arc::default());
            sleep(FLUSH_INTERVAL * 2).await;

            let before = entries(&members[0]).await;
            sleep(FLUSH_INTERVAL).await;
            counts.push(entries(&members[0]).await - before);
            fleet.shutdown().await;
        }

        assert!(
            counts[0] > 0 && counts[1] * 2 < counts[0] * 3,
            "entries for one and three members: {counts:?}"
        );
        story.close().await;
    });
}
