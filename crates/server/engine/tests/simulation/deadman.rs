//! Deadmen and other timers judge only the time and the hosts that they have observed.

use super::stage::{HOSTS, Scene};
use super::writers::write_lines;
use catalog::Status;
use engine::TaskChange;
use engine::clock::wall;
use std::time::Duration;
use test_engine::receivers::{CRITICAL, OK, alert_script, point};
use test_support::until_async;
use tokio::time::sleep;

const INTERVAL: Duration = Duration::from_secs(4);

/// Two hours, and a part of an interval.
const CLOCK_ERROR: i64 = 7_201_000_000_000;

async fn open(members: u64) -> Scene {
    open_with(members, INTERVAL).await
}

async fn open_with(members: u64, interval: Duration) -> Scene {
    let scene = Scene::open(members).await;
    let id = r#"{{ index .Tags "host" }}"#;
    let url = scene.story.receivers.url("deadman");
    let script = format!(
        "stream|from().measurement('beat').groupBy('host')|deadman(0.0, {interval:?}).id('{id}').stateChangesOnly().post('{url}')"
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
fn a_member_that_starts_without_quorum_reports_the_host_that_died_meanwhile() {
    super::scene(async || {
        let mut scene = open(3).await;
        scene.story.prepare().await.unwrap();
        beat(&scene, &["dies"], &[]).await;
        for member in 1..=3 {
            scene.kill(member).await;
        }

        scene.start(3).await;
        scene.client(3).until_isolated().await;
        beat(&scene, &[], &[]).await;
        assert_eq!(notified(&scene), ["dies CRITICAL"]);
        scene.story.close().await;
    });
}

#[test]
fn a_member_that_is_cut_off_again_and_again_does_not_postpone_the_deadman_of_the_majority() {
    super::scene(async || {
        let mut scene = open_with(3, Duration::from_secs(30)).await;
        scene.story.prepare().await.unwrap();
        scene.write_to(1, "beat", &["dies"], OK).await;

        for phase in 0..12 {
            if phase % 2 == 0 {
                scene.story.cut_off(3)
            } else {
                scene.story.renew_hardware()
            }
            for _ in 0..10 {
                scene.write_to(3, "beat", &["pinned"], OK).await;
                sleep(Duration::from_secs(1)).await;
            }
        }
        assert_eq!(notified(&scene), ["dies CRITICAL"]);
        scene.story.close().await;
    });
}

#[test]
fn a_quick_restart_does_not_postpone_a_long_deadman_without_traffic() {
    super::scene(async || {
        let mut cluster = super::scenes::cluster(1, None);
        cluster.checkpoint_interval = Duration::from_mins(1);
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

fn set_clocks(scene: &mut Scene, offset: i64) {
    for member in &mut scene.story.members {
        member.set_clock(offset);
    }
}

/// Adds a task whose alerts fire until their hosts have been silent for two intervals.
async fn define_expiring(scene: &Scene) {
    let id = r#"{{ index .Tags "host" }}"#;
    let url = scene.story.receivers.url("expiring");
    let script = format!(
        "stream|from().measurement('beat').groupBy('host').groupTTL(8s)\
         |alert().crit(lambda: TRUE).resolveOnExpiry().id('{id}').stateChangesOnly().post('{url}')"
    );
    scene.story.define_task("expiring", &script).await.unwrap();
}

/// Checks that the host `dies` is reported and expires when it falls silent now, and that nothing else has happened.
async fn assert_timers_work(scene: &Scene) {
    assert_eq!(notified(scene), [""; 0]);
    beat(scene, &[], &[]).await;
    assert_eq!(notified(scene), ["dies CRITICAL"]);
    assert_eq!(scene.story.receivers.changes("expiring", "dies"), [CRITICAL, OK]);
    assert_eq!(scene.story.receivers.changes("expiring", HOSTS[0]), [CRITICAL]);
}

#[test]
fn a_step_of_the_clock_neither_fires_nor_blinds_a_timer() {
    super::scene(async || {
        for (members, error) in [(1, CLOCK_ERROR), (1, -CLOCK_ERROR), (3, CLOCK_ERROR)] {
            let mut scene = open(members).await;
            define_expiring(&scene).await;
            for offset in [0, error, 0] {
                set_clocks(&mut scene, offset);
                beat(&scene, &["dies"], &[]).await;
            }
            assert_timers_work(&scene).await;
            scene.story.close().await;
        }
    });
}

#[test]
fn downtime_and_a_boot_with_a_wrong_clock_count_toward_no_timer() {
    super::scene(async || {
        let mut scene = open(1).await;
        define_expiring(&scene).await;
        beat(&scene, &["dies"], &[]).await;
        for offset in [0, CLOCK_ERROR, 0] {
            scene.kill(1).await;
            sleep(INTERVAL * 4).await;
            set_clocks(&mut scene, offset);
            scene.start(1).await;
            beat(&scene, &["dies"], &[]).await;
        }
        assert_timers_work(&scene).await;
        scene.story.close().await;
    });
}

/// Writes a critical point with the current time, and returns its timestamp.
async fn write_overload(scene: &Scene) -> i64 {
    let client = scene.client(1);
    let seconds = wall() / 1_000_000_000;
    let line = point("load", "new", CRITICAL, seconds as u64);
    until_async("a write", async || write_lines(&client, seconds.to_string(), line.clone()).await).await;
    seconds * 1_000_000_000
}

#[test]
fn downtime_completes_no_pending_period_on_a_server_without_ticks() {
    super::scene(async || {
        let mut scene = Scene::open(1).await;
        let url = scene.story.receivers.url("pending");
        let script = format!("{}.for(10s).post('{url}')", alert_script("load", ""));
        scene.story.define_task("pending", &script).await.unwrap();
        write_overload(&scene).await;

        scene.kill(1).await;
        sleep(Duration::from_secs(400)).await;
        scene.start(1).await;
        write_overload(&scene).await;

        sleep(Duration::from_secs(11)).await;
        let completed_at = write_overload(&scene).await;
        scene.story.receivers.wait_for("pending", "new", CRITICAL).await;
        assert_eq!(scene.story.receivers.accepted("pending")[0].time, completed_at);
        scene.story.close().await;
    });
}

async fn set_status(scene: &Scene, status: Status) {
    let change = TaskChange { status: Some(status), ..TaskChange::default() };
    let changed =
        scene.on(1, move |engine| async move { engine.update_task("deadman", change).await.is_ok() });
    assert!(changed.await);
}

#[test]
fn a_task_that_is_enabled_within_a_minute_reports_the_hosts_that_stopped_meanwhile() {
    super::scene(async || {
        let cases: [(u64, &[&str]); 2] = [(50, &["dies CRITICAL"]), (70, &[])];
        for (seconds, expected) in cases {
            let mut scene = open(1).await;
            beat(&scene, &["dies"], &[]).await;
            set_status(&scene, Status::Disabled).await;
            scene.story.members[0].stop().await;
            scene.start(1).await;

            sleep(Duration::from_secs(seconds)).await;
            set_status(&scene, Status::Enabled).await;
            beat(&scene, &[], &[]).await;
            assert_eq!(notified(&scene), expected);
            scene.story.close().await;
        }
    });
}

#[test]
fn a_reset_forgets_the_watched_hosts() {
    super::scene(async || {
        let scene = open(1).await;
        beat(&scene, &["dies"], &[]).await;
        assert!(scene.on(1, async |engine| engine.reload_task("deadman", true).await.is_ok()).await);
        beat(&scene, &[], &[]).await;
        assert_eq!(notified(&scene), [""; 0]);
        scene.story.close().await;
    });
}
