//! A deadman judges only the time and the hosts that it has observed.

use super::stage::{HOSTS, Scene};
use engine::clock::wall;
use std::time::Duration;
use test_engine::receivers::{CRITICAL, OK};
use tokio::time::sleep;

const INTERVAL: Duration = Duration::from_secs(4);

async fn open(members: u64) -> Scene {
    let scene = Scene::open(members).await;
    let id = r#"{{ index .Tags "host" }}"#;
    let url = scene.story.receivers.url("deadman");
    let script = format!(
        "stream|from().measurement('beat').groupBy('host')|deadman(0.0, {INTERVAL:?}).id('{id}').stateChangesOnly().post('{url}')"
    );
    scene.story.define_task("deadman", &script).await.unwrap();
    scene
}

/// For three intervals, [`HOSTS`] and `more` write to the last member, and `elsewhere` to the first.
async fn beat(scene: &Scene, more: &[&str], elsewhere: &[&str]) {
    for _ in 0..12 {
        sleep(INTERVAL / 4).await;
        scene.write_to(scene.story.members.len() as u64, "beat", &[&HOSTS, more].concat(), OK).await;
        if !elsewhere.is_empty() {
            scene.write_to(1, "beat", elsewhere, OK).await;
        }
    }
}

fn notified(scene: &Scene) -> Vec<String> {
    let mut all = scene.story.receivers.accepted("deadman");
    all.sort_by_key(|notification| notification.id.clone());
    all.into_iter().map(|notification| format!("{} {}", notification.id, notification.level)).collect()
}

#[test]
fn after_downtime_only_the_host_that_died_is_reported() {
    super::scene(async || {
        for members in [1, 3] {
            let mut scene = open(members).await;
            beat(&scene, &["dies"], &[]).await;
            for member in 1..=members {
                scene.kill(member).await;
            }

            // The start falls shortly before a count.
            let phase = Duration::from_nanos(wall() as u64 % INTERVAL.as_nanos() as u64);
            sleep(INTERVAL * 3 - phase - Duration::from_millis(members * 600)).await;
            scene.story.restart_all().await.unwrap();
            sleep(INTERVAL / 2).await;
            beat(&scene, &[], &[]).await;
            assert_eq!(notified(&scene), ["dies CRITICAL"], "{members} members");
            scene.story.close().await;
        }
    });
}

#[test]
fn a_survivor_judges_its_own_hosts_and_the_cluster_continues_from_its_levels() {
    super::scene(async || {
        let mut scene = open(3).await;
        scene.write_to(3, "beat", &["returns"], OK).await;
        beat(&scene, &["same-rack", "dies-later"], &["elsewhere"]).await;
        scene.kill_majority().await;
        scene.write_to(3, "beat", &["dies-later"], OK).await;
        beat(&scene, &["returns"], &[]).await;

        let expected = ["dies-later CRITICAL", "returns CRITICAL", "returns OK", "same-rack CRITICAL"];
        assert_eq!(notified(&scene), expected);

        scene.story.restart_all().await.unwrap();
        beat(&scene, &["returns"], &["elsewhere"]).await;
        assert_eq!(notified(&scene), expected);

        beat(&scene, &["returns", "same-rack"], &["elsewhere"]).await;
        assert_eq!(notified(&scene), [&expected[..], &["same-rack OK"]].concat());
        scene.story.close().await;
    });
}

#[test]
fn an_isolated_member_that_has_lost_its_traffic_reports_nobody() {
    super::scene(async || {
        let scene = open(3).await;
        beat(&scene, &[], &[]).await;
        scene.story.cut_off(3);
        for _ in 0..20 {
            scene.write_to(1, "beat", &HOSTS, OK).await;
            sleep(INTERVAL / 4).await;
        }

        assert!(scene.client(3).is_isolated().await);
        assert_eq!(notified(&scene), [""; 0]);
        scene.story.close().await;
    });
}

#[test]
fn an_isolated_member_remembers_its_hosts_after_a_restart() {
    super::scene(async || {
        let mut scene = open(3).await;
        scene.story.prepare().await.unwrap();
        scene.kill_majority().await;
        scene.write_to(3, "beat", &["dies"], OK).await;
        scene.story.members[2].stop().await;
        scene.start(3).await;
        scene.story.receivers.wait_for("deadman", "dies", CRITICAL).await;
        scene.story.close().await;
    });
}

#[test]
fn a_quick_restart_does_not_postpone_a_long_deadman_without_traffic() {
    super::scene(async || {
        let mut cluster = super::scenes::cluster(1, store::Sync::Always, None);
        cluster.checkpoint_interval = Duration::from_secs(60);
        let chance = test_support::chance::Chance::new;
        let mut scene =
            Scene::of(super::story::Story::open(cluster, chance(1), chance(2)).await.unwrap()).await;
        let url = scene.story.receivers.url("deadman");

        scene
            .story
            .define_task(
                "job",
                &format!("stream|from().measurement('job')|deadman(0.0, 400s).id('job').post('{url}')"),
            )
            .await
            .unwrap();

        // The counts are at 400 and 800 seconds.
        sleep(Duration::from_secs(700)).await;
        scene.kill(1).await;
        scene.start(1).await;
        assert_eq!(notified(&scene), [""; 0]);

        sleep(Duration::from_secs(110)).await;
        assert_eq!(notified(&scene), ["job CRITICAL"]);
        scene.story.close().await;
    });
}
