//! Faults in a fixed order.

use super::ending::rows;
use super::member::{Client, Cluster, SHARDS, name};
use super::network::Cards;
use super::oracle::Reference;
use super::points::VISITORS;
use super::story::Story;
use super::writers::write;
use catalog::{Command, ShardPlace};
use cluster::carrier::kind;
use cluster::{MemberId, Topic};
use engine::Engine;
use engine::status::{ClusterStatus, Role};
use std::sync::Arc;
use std::time::{Duration, Instant};
use test_cluster::net::Net;
use test_engine::receivers::silence;
use test_support::chance::Chance;
use test_support::{LIMIT, until_async};

/// Time in which something must not happen.
const WATCH_TIME: Duration = Duration::from_millis(500);

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Time of a flush that does not end before the power fails.
const FLUSH_TIME: Duration = Duration::from_secs(5);

async fn open(initial_members: u64) -> Story {
    open_with(initial_members, None).await
}

pub async fn open_with(initial_members: u64, isolate_after: Option<Duration>) -> Story {
    Story::open(cluster(initial_members, isolate_after), Chance::new(initial_members), Chance::new(0))
        .await
        .unwrap()
}

pub fn cluster(initial_members: u64, isolate_after: Option<Duration>) -> Cluster {
    Cluster {
        net: Net::new(initial_members, Duration::ZERO),
        cards: Cards::default(),
        tune: |_| {},
        senders: Default::default(),
        version: catalog::version::SUPPORTED,
        flush_time: Duration::ZERO,
        initial_members,
        replication: 3,
        replace_after: Duration::from_mins(5),
        checkpoint_interval: Duration::from_millis(100),
        isolate_after,
    }
}

pub async fn end(mut story: Story) {
    let wrong = story.end(&Reference::new().await).await;
    let timeline = story.log.text();
    story.close().await;
    assert!(wrong.is_empty(), "{timeline}\nWhat is wrong:\n{}", wrong.join("\n"));
}

/// The catalog is flushed before a definition's response, but a single server does not wait for the start in the shard's log.
#[test]
fn no_points_are_missing_in_tasks_whose_start_was_lost_in_a_power_failure() {
    super::scene(async || {
        let mut story = open(1).await;
        let client = story.members[0].client().expect("it runs");
        client.with_disk(|log, _| log.slow_down(FLUSH_TIME));
        story.define_tasks().await.unwrap();
        client.with_disk(|log, _| assert!(log.stats().pending_bytes > 0));

        story.black_out().await.unwrap();
        story.write_all();
        end(story).await;
    });
}

/// Otherwise a notification could be planned for a change that a power failure takes back.
#[test]
fn a_single_server_applies_no_change_before_it_is_durable() {
    super::scene(async || {
        let story = open(1).await;
        let client = story.members[0].client().unwrap();
        let is_applied =
            async || client.ask(async |engine| engine.catalog().silences().get("s").is_some()).await;
        client.set_disk_full(true);

        let silenced = client.ask(async |engine| engine.put_silence(silence("s"), None).await);
        let (silenced, ()) = tokio::join!(silenced, async {
            tokio::time::sleep(WATCH_TIME).await;
            assert_eq!(is_applied().await, Some(false));
            client.set_disk_full(false);
        });
        silenced.unwrap().unwrap();
        assert_eq!(is_applied().await, Some(true));
        story.close().await;
    });
}

/// Four members, of which three keep the shard.
struct Parts {
    shard: u32,
    leader: Client,
    /// Is to give the shard to `next`.
    voter: Client,
    follower: Client,
    next: Client,
}

async fn status(client: &Client) -> ClusterStatus {
    client.ask(|engine| async move { engine.local_status() }).await.expect("the member runs")
}

async fn places(client: &Client) -> (u64, Vec<ShardPlace>) {
    let request = client.ask(|engine| async move {
        let catalog = engine.catalog();
        let epoch = catalog.cluster().map_or(0, |cluster| cluster.epoch);
        (epoch, catalog.places().map(|(_, place)| place.clone()).collect())
    });
    request.await.expect("the member runs")
}

/// Waits until all is in its place. The voter keeps all shards, so that the load is as even without one of them.
async fn cast(story: &Story) -> Parts {
    let clients = story.clients.lock().clone();
    let client = |id: MemberId| clients.iter().find(|client| client.id == id).cloned();
    let cast = async || {
        let (_, places) = places(&clients[0]).await;
        let is_busy = |id: &MemberId| places.iter().all(|place| place.replicas.contains(id));
        let is_placed = places.len() == SHARDS as usize
            && places.iter().all(|place| place.voters == place.replicas && place.voters.len() == 3)
            && clients.iter().all(|client| places.iter().any(|place| place.voters.contains(&client.id)));
        let place = places.first().filter(|_| is_placed)?;
        let leader = client(place.leader)?;
        let role = status(&leader).await.shards[0].group.role;

        let mut others = place.replicas.iter().copied().filter(|id| *id != place.leader);
        let voter = others.clone().find(is_busy).filter(|_| role == Role::Leader)?;
        let follower = client(others.find(|id| *id != voter)?)?;
        let next = clients.iter().find(|client| !place.replicas.contains(&client.id)).cloned()?;
        Some(Parts { shard: 0, leader, voter: client(voter)?, follower, next })
    };
    until_async("the placement", cast).await
}

async fn lead_control_group(member: &Client) {
    until_async("the new leader of the control group", async || {
        let to = name(member.id);
        member.ask(|engine| async move { engine.hand_over(None, Some(to)).await }).await?.ok()?;
        (status(member).await.control.role == Role::Leader).then_some(())
    })
    .await;
}

pub async fn propose(story: &Story, from: &Client, leader: &Client, command: Command) {
    let topic = Topic { kind: kind::PROPOSE, group: 0 };
    story
        .cluster
        .net
        .carrier(from.id)
        .call(leader.id, topic, command.encode(catalog::Encoding::Current).into(), LIMIT)
        .await
        .unwrap();
}

/// The catalog moves a shard before it has recorded that a member has become a voter of the shard's group.
#[test]
fn a_voter_that_the_catalog_does_not_know_keeps_its_copy() {
    super::scene(async || {
        let mut story = open(3).await;
        story.define_tasks().await.unwrap();
        story.join().await.unwrap();
        let Parts { shard, leader, voter, follower, next } = cast(&story).await;
        until_async("a write", async || write(&voter, 0, 0).await.ok()).await;
        // From now on, the leader receives no catalog changes.
        lead_control_group(&next).await;
        let net = story.cluster.net.clone();
        net.cut(next.id, leader.id, true);
        // Only the leader and the voter have what is written now.
        net.cut(leader.id, follower.id, true);
        net.cut(follower.id, leader.id, true);
        until_async("a write", async || write(&voter, 0, 1).await.ok()).await;

        let replicas = vec![leader.id, follower.id, next.id];
        let (epoch, places_before) = places(&next).await;
        let mut shards: Vec<_> =
            places_before.into_iter().map(|place| (place.replicas, place.leader)).collect();
        shards[shard as usize] = (replicas, leader.id);
        let voters = vec![leader.id, follower.id];
        for command in [Command::ShardVoters { shard, voters }, Command::Place { epoch, shards }] {
            propose(&story, &voter, &next, command).await;
        }
        until_async("the new placement", async || {
            let (_, places) = places(&voter).await;
            let place = &places[shard as usize];
            (!place.replicas.contains(&voter.id) && !place.voters.contains(&voter.id)).then_some(())
        })
        .await;
        let begun = Instant::now();
        while begun.elapsed() < WATCH_TIME {
            let group = status(&voter).await.shards[shard as usize].group.clone();
            assert_ne!(group.role, Role::None, "it has dropped a replica that the group counts on");
            tokio::time::sleep(POLL_INTERVAL).await;
        }

        // Without the leader it is the last one that has the write.
        let at = story.members.iter().position(|member| member.id == leader.id).unwrap();
        story.members[at].kill(false).await;
        story.list_clients();
        net.heal();
        until_async("the return of what was written", async || {
            let rows = rows(&voter).await.ok()?;
            (rows["visits"].len() == 2 * VISITORS as usize).then_some(())
        })
        .await;
        story.write_all();
        end(story).await;
    });
}

#[test]
fn a_leader_that_has_missed_its_removal_loses_its_shard() {
    super::scene(async || {
        let mut story = open(3).await;
        story.define_tasks().await.unwrap();
        story.join().await.unwrap();

        let Parts { shard, leader, voter, next, .. } = cast(&story).await;
        lead_control_group(&next).await;
        story.cluster.net.block_groups(0..=0, [leader.id]);
        propose(&story, &voter, &next, Command::RemoveMember { id: leader.id, now: 0 }).await;
        until_async("other voters", async || {
            !places(&next).await.1[shard as usize].voters.contains(&leader.id)
        })
        .await;
        until_async("a write", async || write(&voter, 0, 0).await.ok()).await;
        story.close().await;
    });
}

/// The bootstrapping member is killed just as the others learn of the cluster. They must not bootstrap a second one.
#[test]
fn members_wait_for_a_bootstrapping_member_that_has_crashed() {
    super::scene(async || {
        let mut story = open(3).await;
        let clients = story.clients.lock().clone();
        let bootstrapped = until_async("the bootstrap", async || cluster_id(&clients[0]).await).await;
        story.members[0].kill(false).await;
        story.list_clients();
        story.join().await.unwrap();

        let begun = Instant::now();
        while begun.elapsed() < WATCH_TIME * 4 {
            for client in &clients[1..] {
                let id = cluster_id(client).await;
                assert!(id.is_none_or(|id| id == bootstrapped), "there are two clusters");
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }

        story.restart_all().await.unwrap();
        story.define_tasks().await.unwrap();
        story.write_all();
        end(story).await;
    });
}

async fn cluster_id(client: &Client) -> Option<String> {
    let request =
        client.ask(|engine| async move { engine.catalog().cluster().map(|cluster| cluster.id.clone()) });
    request.await.expect("the member runs")
}

/// Returns the member that leads the control group, or a shard.
pub async fn leader(clients: &[Client], shard: Option<usize>) -> Option<Client> {
    for client in clients {
        let status = status(client).await;
        let group = shard.map_or(&status.control, |shard| &status.shards[shard].group);
        if group.role == Role::Leader {
            return Some(client.clone());
        }
    }
    None
}

pub async fn lead_all_shards(client: &Client) {
    for shard in 0..SHARDS {
        until_async("the transfer of leadership", async || {
            let to = name(client.id);
            client.ask(move |engine| async move { engine.hand_over(Some(shard), Some(to)).await }).await;
            leader(std::slice::from_ref(client), Some(shard as usize)).await
        })
        .await;
    }
}

/// A member with points from an isolation is restarted, and is cut off again before it can backfill them.
#[test]
fn new_points_do_not_overtake_those_that_a_member_accepted_in_isolation() {
    super::scene(async || {
        let mut story = open_with(3, Some(Duration::from_millis(300))).await;
        story.define_tasks().await.unwrap();
        story.prepare().await.unwrap();
        let net = story.cluster.net.clone();
        let clients = story.clients.lock().clone();
        let [member, others @ ..] = &clients[..] else { panic!("no member runs") };
        let cut = |other: &Client| {
            net.cut(member.id, other.id, true);
            net.cut(other.id, member.id, true);
        };
        for other in others.iter() {
            cut(other);
        }
        let is_isolated =
            async || member.ask(|engine| async move { engine.is_isolated() }).await?.then_some(());
        until_async("the isolation", is_isolated).await;
        for number in 0..20 {
            until_async("a write", async || write(member, 0, number).await.ok()).await;
        }
        story.members[0].kill(false).await;

        // The member reaches a majority, but not the leader of a shard.
        let cut_off = until_async("the leader of a shard", async || leader(others, Some(0)).await).await;
        let reachable = others.iter().find(|other| other.id != cut_off.id).expect("there are two");
        until_async("the leader of the control group", async || {
            let leads = leader(others, None).await?;
            let to = name(reachable.id);
            if leads.id != reachable.id {
                leads.ask(|engine| async move { engine.hand_over(None, Some(to)).await }).await?.ok()?;
            }
            Some(())
        })
        .await;
        net.heal();
        cut(&cut_off);
        // Time to find the majority after the start, before it would isolate itself again.
        story.members[0].set_isolate_after(Duration::from_secs(3));
        story.members[0].start().await.unwrap();
        story.list_clients();
        until_async("the attempt to bring the points", async || {
            story.members[0].uses_isolation_dir().then_some(())
        })
        .await;
        cut(reachable);
        let member = story.members[0].client().expect("it runs");
        let is_isolated =
            async || member.ask(|engine| async move { engine.is_isolated() }).await == Some(true);
        until_async("its end", async || {
            (!story.members[0].uses_isolation_dir() || is_isolated().await).then_some(())
        })
        .await;
        net.heal();
        until_async("a write", async || write(&member, 0, 20).await.ok()).await;
        story.write_all();
        end(story).await;
    });
}

/// One member has logged a write that never reached the others, and is isolated when that is written again.
#[test]
fn points_that_are_written_again_to_a_member_that_kept_more_are_not_lost() {
    super::scene(async || {
        // The first write must go through Raft, so no member may become isolated yet.
        let mut story = open_with(3, Some(LIMIT)).await;
        story.define_tasks().await.unwrap();
        story.prepare().await.unwrap();
        let clients = story.clients.lock().clone();
        let [member, others @ ..] = &clients[..] else { panic!("no member runs") };
        lead_all_shards(member).await;
        tokio::time::sleep(WATCH_TIME).await;

        let logged = || member.peek(|engine| engine.disk().0.stats().records);
        let before = logged();
        for other in &mut story.members[1..] {
            other.kill(false).await;
        }
        assert!(tokio::time::timeout(WATCH_TIME, write(member, 0, 0)).await.is_err());
        assert!(logged() > before, "the write has not reached the log");
        story.members[0].kill(false).await;

        for member in story.members.iter_mut() {
            member.set_isolate_after(Duration::from_millis(300));
        }
        story.members[0].start().await.unwrap();
        let member = story.members[0].client().expect("it runs");
        for number in 0..21 {
            until_async("a write", async || write(&member, 0, number).await.ok()).await;
        }
        let net = story.cluster.net.clone();
        for other in others {
            net.cut(member.id, other.id, true);
            net.cut(other.id, member.id, true);
        }
        story.restart_all().await.unwrap();
        // The others may continue in isolation as well, without the points.
        let others = story.clients.lock()[1..].to_vec();
        for shard in 0..SHARDS as usize {
            until_async("a leader without that member", async || leader(&others, Some(shard)).await).await;
        }
        net.heal();
        until_async("the return of what was written", async || {
            let rows = rows(&member).await.ok()?;
            (rows["visits"].len() == 21 * VISITORS as usize).then_some(())
        })
        .await;
        story.write_all();
        end(story).await;
    });
}

/// A client times out during a slow flush, and retries under the same key.
#[test]
fn a_retried_write_is_not_acknowledged_before_its_original_is_flushed() {
    super::scene(async || {
        let mut story = open(1).await;
        story.define_tasks().await.unwrap();
        let client = story.members[0].client().expect("it runs");
        client.with_disk(|log, _| log.slow_down(FLUSH_TIME));
        assert!(tokio::time::timeout(WATCH_TIME, write(&client, 0, 0)).await.is_err());

        write(&client, 0, 0).await.unwrap();
        story.black_out().await.unwrap();
        let client = story.members[0].client().expect("it runs");
        until_async("the acknowledged points", async || {
            (rows(&client).await.ok()?["visits"].len() == VISITORS as usize).then_some(())
        })
        .await;
        story.close().await;
    });
}

/// The log of the control group does not say which of its entries are committed.
#[test]
fn a_member_that_restarts_in_isolation_after_a_power_failure_has_all_tasks() {
    super::scene(async || {
        let mut story = open_with(3, Some(Duration::from_millis(300))).await;
        story.prepare().await.unwrap();
        story.define_tasks().await.unwrap();
        for id in 1..=3 {
            story.cut_off(id);
        }

        story.black_out().await.unwrap();
        let clients = story.clients.lock().clone();
        for client in clients {
            client.until_isolated().await;
            assert_eq!(client.ask(|engine| async move { engine.catalog().tasks().count() }).await, Some(3));
        }
        story.close().await;
    });
}

/// It has none of the tasks, so it would acknowledge their points and drop them.
#[test]
fn a_new_member_that_lacks_its_own_admission_is_not_isolated() {
    /// More than a leader can have in flight to one follower: `IN_FLIGHT_MAX` messages of `MESSAGE_ENTRIES_MAX` entries.
    const CONTROL_ENTRIES: usize = 4500;

    super::scene(async || {
        let after = Duration::from_millis(300);
        let mut story = open_with(3, Some(after)).await;

        let fill = |engine: Arc<Engine>| async move {
            let puts = (0..CONTROL_ENTRIES).map(|_| engine.put_silence(silence("h"), None));
            futures::future::try_join_all(puts).await.map(drop)
        };
        story.change(fill).await.unwrap();
        story.define_tasks().await.unwrap();

        story.cluster.net.set_latency(Duration::from_millis(100));
        story.join().await.unwrap();
        let newcomer = story.members[3].client().expect("it runs");
        until_async("the cluster's id", async || cluster_id(&newcomer).await).await;
        story.cut_off(4);
        assert_eq!(newcomer.peek(|engine| engine.catalog().tasks().count()), Some(0));

        until_async("the loss of quorum", async || {
            newcomer.peek(|engine| engine.membership.lost()).flatten() > Some(after + WATCH_TIME * 4)
        })
        .await;
        assert!(!newcomer.is_isolated().await);
        story.close().await;
    });
}

#[test]
fn a_member_joins_although_the_first_one_that_it_sees_cannot_admit_it() {
    super::scene(async || {
        let mut story = open(3).await;
        story.define_tasks().await.unwrap();
        assert!(story.catch_up().await);
        // Gossip reaches it through the others, but requests do not.
        story.cluster.net.cut(4, 1, true);
        story.join().await.unwrap();
        let newcomer = story.members[3].client().expect("it runs");
        until_async("the cluster's id", async || cluster_id(&newcomer).await).await;
        story.close().await;
    });
}
