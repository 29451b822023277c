//! The removal of a running member completes, and costs no quorum.

use super::member::{Client, Cluster, name};
use super::scenes::{cluster, propose};
use super::stage::{HOSTS, Scene};
use super::story::Story;
use catalog::{Command, MemberStatus};
use engine::Options;
use std::time::Duration;
use test_engine::receivers::{CRITICAL, silence};
use test_support::chance::Chance;
use test_support::{until, until_async};
use tokio::time::sleep;

/// Simulated time in which nothing must go wrong. Voters would change in it, and a member without a leader asks its peers.
const WATCH_TIME: Duration = Duration::from_secs(10);

const WITNESS: u64 = 2;

/// The entry of the member `id` in the catalog of `client`.
fn entry(client: &Client, id: u64) -> catalog::Member {
    client.peek(|engine| engine.catalog().member(id).cloned()).flatten().expect("a member")
}

async fn until_leaving(client: &Client, id: u64) {
    until("the status", || entry(client, id).status == MemberStatus::Leaving).await;
}

/// The number of voters of the control group.
async fn voters(scene: &Scene, member: u64) -> usize {
    scene.on(member, async |engine| engine.cluster_status().await).await.control.voters.len()
}

/// Opens a cluster in which all members vote, and `leader` leads the control group.
async fn open(cluster: Cluster, leader: u64) -> Scene {
    let members = cluster.initial_members;
    let scene = Scene::of(Story::open(cluster, Chance::new(members), Chance::new(0)).await.unwrap()).await;
    until_async("all voters", async || voters(&scene, 1).await == members as usize).await;
    scene.hand_over(None, leader).await;
    scene
}

fn workers(count: u64) -> Cluster {
    cluster(count, None)
}

/// The workers 1 and 3, and a witness. It holds replicas only if each shard has more than two.
fn with_witness(replication: u32) -> Cluster {
    let tune = |options: &mut Options| {
        if let Some(witness) = options.cluster.as_mut().filter(|member| member.name == name(WITNESS)) {
            witness.roles = vec![catalog::WITNESS.to_owned()];
        }
    };
    Cluster { replication, tune, ..workers(3) }
}

#[test]
fn a_peer_with_a_stale_catalog_does_not_cancel_a_removal() {
    super::scene(async || {
        let (leader, stale, leaving) = (1, 4, 5);
        let scene = open(workers(5), leader).await;

        // Only new streams are refused, so the open ones are broken first.
        scene.story.cut_off(stale);
        scene.story.cut_off(leaving);
        scene.story.cluster.net.heal();
        scene.story.cluster.net.block_groups(0..=0, [stale, leaving]);

        // The leaving member hears no leader, so it asks its peers whether it was removed.
        let client = scene.client(leader);
        let watch = async {
            until_leaving(&client, leaving).await;
            let before = entry(&client, leaving);
            sleep(WATCH_TIME).await;

            assert_eq!(entry(&scene.client(stale), leaving).status, MemberStatus::Alive);
            assert_eq!(entry(&client, leaving), before);
            scene.story.cluster.net.heal();
        };

        let (removed, ()) = tokio::join!(client.remove_member(leaving), watch);
        removed.expect("it runs").expect("the removal completes");
        scene.story.close().await;
    });
}

#[test]
fn a_member_that_announces_a_new_address_is_still_removed() {
    super::scene(async || {
        let scene = open(workers(3), 1).await;
        let (leader, leaving) = (scene.client(1), scene.client(3));

        let announce = async {
            until_leaving(&leader, leaving.id).await;
            let member = catalog::Member { api: "moved:1".into(), ..entry(&leader, leaving.id) };
            propose(&scene.story, &leaving, &leader, Command::PutMember { member, now: 0 }).await;
            assert_eq!(entry(&leader, leaving.id).status, MemberStatus::Alive);
        };

        let (removed, ()) = tokio::join!(leader.remove_member(leaving.id), announce);
        removed.expect("it runs").expect("the removal completes");
        scene.story.close().await;
    });
}

/// Removes a member just after another has died. The cluster must keep working until that one returns.
async fn remove_during_failure(mut scene: Scene, leaving: u64, down: u64) {
    let client = scene.client(1);
    scene.kill(down).await;
    sleep(Duration::from_secs(1)).await;

    let watch = async {
        sleep(WATCH_TIME).await;
        assert_eq!(voters(&scene, 1).await, 3);
        scene.on(1, async |engine| engine.put_silence(silence("quiet"), None).await).await.unwrap();

        let problems = scene.problems(1).await;
        assert!(problems.contains(&format!("{} is being removed", name(leaving))), "{problems}");
        scene.start(down).await;
    };

    let removal = client.ask(async move |engine| engine.remove_member(name(leaving)).await);
    let (removed, ()) = tokio::join!(removal, watch);
    removed.expect("it runs").expect("the removal completes");

    scene.write(1, &HOSTS, CRITICAL).await;
    scene.story.close().await;
}

#[test]
fn a_member_keeps_its_votes_while_the_others_need_them() {
    super::scene(async || {
        for leader in [1, 2] {
            remove_during_failure(open(workers(3), leader).await, 2, 3).await;
        }
    });
}

#[test]
fn a_member_without_replicas_keeps_its_vote_while_the_others_need_it() {
    super::scene(async || remove_during_failure(open(with_witness(2), 1).await, WITNESS, 3).await);
}

#[test]
fn shards_accept_writes_while_a_removal_waits() {
    super::scene(async || {
        let mut scene = open(workers(3), 1).await;
        scene.kill(3).await;
        sleep(Duration::from_secs(1)).await;

        let client = scene.client(1);
        let write = async {
            sleep(WATCH_TIME).await;
            scene.write(1, &HOSTS, CRITICAL).await;
            scene.wait_for(&HOSTS, CRITICAL).await;
        };

        tokio::select! {
            removed = client.remove_member(2) => panic!("{removed:?}"),
            () = write => {}
        }
        scene.story.close().await;
    });
}

#[test]
fn a_leaving_leader_hands_over_to_a_member_that_runs() {
    super::scene(async || {
        let (down, staying, leaving) = (1, 2, 5);
        let mut scene = open(workers(5), leaving).await;
        scene.kill(down).await;
        sleep(Duration::from_secs(1)).await;

        let client = scene.client(staying);
        tokio::select! {
            removed = client.remove_member(leaving) => removed.expect("it runs").expect("the removal completes"),
            () = until_async("the loss of its vote", async || voters(&scene, staying).await == 4) => {}
        }
        scene.story.close().await;
    });
}

#[test]
fn a_leaving_leader_hands_over_to_a_worker_instead_of_a_witness() {
    super::scene(async || {
        for replication in [2, 3] {
            let scene = open(with_witness(replication), 1).await;
            let removed = scene.on(3, async |engine| engine.remove_member(name(1)).await).await;
            removed.expect("the removal completes");
            scene.story.close().await;
        }
    });
}

#[test]
fn voters_change_over_the_slowest_supported_links() {
    super::scene(async || {
        let scene = open(workers(3), 1).await;
        scene.story.cluster.net.set_latency(Duration::from_millis(150));
        sleep(WATCH_TIME).await;

        scene.client(2).remove_member(1).await.expect("it runs").expect("the removal completes");
        scene.story.close().await;
    });
}

#[test]
fn the_last_running_worker_is_not_removed() {
    super::scene(async || {
        let mut scene = open(with_witness(2), 1).await;
        scene.kill(3).await;
        let worker = scene.client(1);
        until("the failure", || entry(&worker, 3).status == MemberStatus::Down).await;

        let refusal = scene.on(1, async |engine| engine.remove_member(name(1)).await).await.unwrap_err();
        assert!(refusal.to_string().contains("no other worker runs"), "{refusal}");
        assert_eq!(entry(&worker, 1).status, MemberStatus::Alive);
        scene.story.close().await;
    });
}
