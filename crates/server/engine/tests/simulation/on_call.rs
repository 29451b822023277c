//! Silences and acknowledgements on an isolated member.

use super::freshness::{DELAY, fire, pages, with_timers};
use super::stage::Scene;
use alerting::record::SelectedAlert;
use alerting::view::UNCONTRADICTED_AFTER;
use catalog::{Permission, User};
use model::Level;
use std::time::Duration;
use test_engine::receivers::{CRITICAL, OK, TOPIC, group_id, silence};
use tokio::time::sleep;

async fn acknowledge(scene: &Scene, host: &str) {
    let alerts =
        vec![SelectedAlert { topic: TOPIC.into(), id: host.into(), task: None, level: Level::Critical }];
    scene
        .on(3, async |engine| {
            engine.isolated_engine().unwrap().acknowledge(alerts, "ann".into(), String::new(), None).await
        })
        .await
        .unwrap();
}

#[test]
fn they_hold_alerts_through_a_restart_and_the_rejoin() {
    super::scene(async || {
        let mut scene = with_timers().await;
        fire(&scene, 1, &["old", "silenced"]).await;
        scene.kill_majority().await;
        fire(&scene, 3, &["new", "unattended"]).await;
        acknowledge(&scene, "old").await;
        acknowledge(&scene, "new").await;
        scene
            .on(3, async |engine| {
                engine.isolated_engine().unwrap().put_silence(silence("silenced"), None).await
            })
            .await
            .unwrap();
        scene.kill(3).await;
        scene.start(3).await;
        scene.write(3, &["old", "silenced", "new"], CRITICAL).await;

        // After a restart, the timers of an alert without a new point wait for so long.
        sleep(Duration::from_nanos(UNCONTRADICTED_AFTER as u64)).await;
        scene.story.receivers.wait_for("later", "unattended", CRITICAL).await;
        scene.rejoin().await;
        sleep(DELAY).await;

        for host in ["old", "silenced", "new"] {
            assert_eq!(pages(&scene, host), [1, 0, 1], "{host}");
        }
        scene.story.close().await;
    });
}

/// Whether member 3 accepts a direct and a proxied request that arrive together.
pub async fn accepts_direct_and_proxied(scene: &Scene) -> [bool; 2] {
    let results = scene
        .on(3, async |engine| tokio::join!(engine.ready_for_on_call(false), engine.ready_for_on_call(true)));
    let (direct, proxied) = results.await;
    [direct.is_ok(), proxied.is_ok()]
}

#[test]
fn the_last_survivor_accepts_the_requests_that_waited_for_its_isolation() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        scene.kill(1).await;
        scene.kill(2).await;
        assert!(!scene.client(3).is_isolated().await);
        assert_eq!(accepts_direct_and_proxied(&scene).await, [true, true]);
        scene.story.close().await;
    });
}

#[test]
fn the_merge_discards_those_of_a_deleted_user_and_of_a_level_that_has_ended() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        let user = |name: &str| User {
            name: name.into(),
            hash: "x".into(),
            admin: false,
            permissions: [Permission::OnCall].into(),
        };

        for name in ["kept", "deleted"] {
            scene.on(3, async move |engine| engine.create_user(user(name)).await).await.unwrap();
        }

        scene.story.isolate(3).await;
        scene.on(1, async |engine| engine.delete_user("deleted").await).await.unwrap();
        for name in ["kept", "deleted"] {
            scene
                .on(3, async move |engine| {
                    engine.isolated_engine().unwrap().put_silence(silence(name), Some(&user(name))).await
                })
                .await
                .unwrap();
        }

        scene.write(3, &["a"], CRITICAL).await;
        scene.wait_for(&["a"], CRITICAL).await;
        acknowledge(&scene, "a").await;
        for level in [OK, CRITICAL] {
            scene.write(3, &["a"], level).await;
        }

        scene.settle().await;
        let catalog = scene.on(1, async |engine| engine.catalog().clone()).await;
        assert_eq!(Vec::from_iter(catalog.silences().iter().map(|silence| &*silence.spec.id)), ["kept"]);
        assert_eq!(catalog.alerting().topics.latest(TOPIC, "a").unwrap().ack, None);
        scene.story.close().await;
    });
}

#[test]
fn a_silenced_alert_whose_sender_crashes_before_recording_it_gets_its_recovery() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        let sender = scene.owner(1, "receiver routed").await;
        let other = sender % 3 + 1;
        scene.story.receivers.set_delay(Duration::from_secs(5));
        scene.write(other, &["a"], CRITICAL).await;
        scene.story.receivers.wait_for("routed", &group_id("a"), CRITICAL).await;
        scene.on(other, async |engine| engine.put_silence(silence("a"), None).await).await.unwrap();
        scene.kill(sender).await;
        scene.story.receivers.set_delay(Duration::ZERO);
        sleep(Duration::from_secs(6)).await;
        scene.write(other, &["a"], OK).await;
        scene.story.receivers.wait_for("routed", &group_id("a"), OK).await;
        scene.story.close().await;
    });
}

#[test]
fn an_acknowledgement_does_not_hold_a_later_occurrence_whose_points_lag_behind_the_clock() {
    super::scene(async || {
        let mut scene = with_timers().await;
        fire(&scene, 1, &["a"]).await;
        scene.story.isolate(3).await;
        acknowledge(&scene, "a").await;

        // Each point is a second later.
        for level in [OK; 60].into_iter().chain([CRITICAL]) {
            scene.write(1, &["a"], level).await;
        }

        scene.rejoin().await;
        sleep(DELAY).await;
        let catalog = scene.on(1, async |engine| engine.catalog().clone()).await;
        let alert = catalog.alerting().topics.latest(TOPIC, "a").unwrap();
        assert_eq!((alert.level(), &alert.ack), (Level::Critical, &None));
        scene.story.close().await;
    });
}
