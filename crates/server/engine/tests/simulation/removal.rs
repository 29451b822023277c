//! The removal of a running member completes, and costs no quorum.

use super::member::{Client, name};
use super::scenes::{cluster, propose};
use super::stage::{HOSTS, Scene};
use super::story::Story;
use catalog::{Command, MemberStatus};
use std::time::Duration;
use store::Sync;
use test_engine::receivers::CRITICAL;
use test_support::chance::Chance;
use test_support::until;
use tokio::time::sleep;

/// Simulated time in which nothing must go wrong. Voters would change in it, and a member without a leader asks its peers.
const WATCH_TIME: Duration = Duration::from_secs(10);

/// The entry of the member `id` in the catalog of `client`.
fn entry(client: &Client, id: u64) -> catalog::Member {
    client.peek(|engine| engine.catalog().member(id).cloned()).flatten().expect("a member")
}

async fn until_leaving(client: &Client, id: u64) {
    until("the status", || entry(client, id).status == MemberStatus::Leaving).await;
}

#[test]
fn a_peer_with_a_stale_catalog_does_not_cancel_a_removal() {
    super::scene(async || {
        let (leader, stale, leaving) = (1, 4, 5);
        let scene = Scene::open_with(5, None).await;
        scene.hand_over(None, leader).await;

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
        let scene = Scene::open_with(3, None).await;
        scene.hand_over(None, 1).await;
        let (leader, leaving) = (scene.client(1), scene.client(3));

        let announce = async {
            until_leaving(&leader, leaving.id).await;
            let member = catalog::Member { api: "moved:1".into(), ..entry(&leader, leaving.id) };
            propose(&scene.story, &leaving, &leader, Command::PutMember { member, now: 0 }).await;
        };

        let (removed, ()) = tokio::join!(leader.remove_member(leaving.id), announce);
        removed.expect("it runs").expect("the removal completes");
        scene.story.close().await;
    });
}

#[test]
fn a_member_keeps_its_votes_while_the_others_need_them() {
    super::scene(async || {
        for leader in [1, 2] {
            let (staying, leaving, down) = (1, 2, 3);
            let mut scene = Scene::open_with(3, None).await;
            scene.hand_over(None, leader).await;
            scene.kill(down).await;

            let client = scene.client(staying);
            until("the failure", || entry(&client, down).status == MemberStatus::Down).await;
            let watch = async {
                sleep(WATCH_TIME).await;
                scene.write(staying, &HOSTS, CRITICAL).await;
                scene.wait_for(&HOSTS, CRITICAL).await;
                scene.start(down).await;
            };

            let (removed, ()) = tokio::join!(client.remove_member(leaving), watch);
            removed.expect("it runs").expect("the removal completes");
            scene.story.close().await;
        }
    });
}

#[test]
fn the_last_worker_is_not_removed() {
    super::scene(async || {
        let mut cluster = cluster(2, Sync::Always, None);
        cluster.tune = |options| {
            if let Some(witness) = options.cluster.as_mut().filter(|member| member.name == name(2)) {
                witness.roles = vec![catalog::WITNESS.to_owned()];
            }
        };

        let story = Story::open(cluster, Chance::new(2), Chance::new(0)).await.unwrap();
        let worker = story.members[0].client().unwrap();
        until("both members", || worker.peek(|engine| engine.catalog().members().count()) == Some(2)).await;

        let refusal =
            worker.ask(async |engine| engine.remove_member(name(1)).await).await.unwrap().unwrap_err();
        assert!(refusal.to_string().contains("add another worker"), "{refusal}");
        assert_eq!(entry(&worker, 1).status, MemberStatus::Alive);
        story.close().await;
    });
}
