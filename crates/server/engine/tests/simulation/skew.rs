//! One member's wrong clock decides nothing, and a clock that was far ahead does no lasting harm.

use super::cost::open;
use super::freshness::{fire, pages, with_timers};
use super::member::Client;
use super::stage::Scene;
use catalog::received::RECEIVED;
use engine::clock::wall;
use model::units::{HOUR, SECOND};
use model::{Level, Time};
use std::time::Duration;
use test_engine::receivers::{CRITICAL, OK, group_id, prometheus_alert, silence};
use test_support::until_async;
use tokio::time::sleep;

/// By how many hours the time that a member uses is ahead, rounded.
async fn hours_ahead(scene: &Scene, member: u64) -> i64 {
    let ahead = scene.on(member, async |engine| engine.options().clock.wall() - wall()).await;
    (ahead + HOUR / 2).div_euclid(HOUR)
}

#[test]
fn a_summary_does_not_wait_for_the_time_of_a_wrong_clock() {
    super::scene(async || {
        let mut scene = Scene::open(1).await;
        for (offset, level) in [(HOUR, CRITICAL), (0, OK)] {
            scene.story.members[0].set_clock(offset);
            scene.write(1, &["a"], level).await;
            scene.story.receivers.wait_for("grouped", &group_id("a"), level).await;
        }
        scene.story.close().await;
    });
}

#[test]
fn a_pending_escalation_does_not_wait_for_a_clock_that_was_set_back() {
    super::scene(async || {
        let mut scene = with_timers().await;
        for member in &mut scene.story.members {
            member.set_clock(HOUR);
        }
        for member in 1..=3 {
            until_async("the time of all machines", async || hours_ahead(&scene, member).await == 1).await;
        }
        fire(&scene, 1, &["a"]).await;
        assert!(scene.story.receivers.levels("later", "a").is_empty());

        scene.story.synchronise_clocks();
        scene.story.receivers.wait_for("later", "a", CRITICAL).await;
        scene.story.close().await;
    });
}

#[test]
fn a_step_of_one_members_clock_ends_no_silence_and_fires_no_timer() {
    super::scene(async || {
        let mut scene = with_timers().await;
        scene.on(1, async |engine| engine.put_silence(silence("quiet"), None).await).await.unwrap();
        scene.write(1, &["quiet"], CRITICAL).await;
        fire(&scene, 1, &["a"]).await;

        for member in 1..=3 {
            scene.story.members[member as usize - 1].set_clock(2 * HOUR);
            assert_eq!(hours_ahead(&scene, member).await, 0);
            sleep(Duration::from_millis(1500)).await;
            assert!(scene.problems(member).await.contains("clocks differ"));

            scene.story.synchronise_clocks();
            sleep(Duration::from_millis(500)).await;
        }

        assert_eq!(pages(&scene, "quiet"), [0, 0, 0]);
        assert_eq!(pages(&scene, "a"), [1, 0, 1]);
        scene.story.close().await;
    });
}

/// The member that bootstraps a cluster has nobody to compare its clock with at first.
async fn wait_for_comparison(scene: &Scene, member: u64) {
    let is_fixed =
        async || scene.on(member, async |engine| engine.options().clock.wall.read().is_fixed).await;
    until_async("a comparison of clocks", is_fixed).await;
}

#[test]
fn a_member_that_boots_with_a_wrong_clock_takes_the_time_of_the_others() {
    super::scene(async || {
        for (members, error) in [(2, 2 * HOUR), (3, 2 * HOUR), (3, -2 * HOUR)] {
            let mut scene = Scene::open_with(members, None).await;
            scene.on(1, async |engine| engine.put_silence(silence("quiet"), None).await).await.unwrap();
            scene.write(1, &["quiet"], CRITICAL).await;

            wait_for_comparison(&scene, 1).await;
            scene.kill(2).await;
            scene.story.members[1].set_clock(error);
            scene.start(2).await;
            scene.write(2, &["quiet", "a"], CRITICAL).await;
            scene.wait_for(&["a"], CRITICAL).await;
            sleep(Duration::from_secs(15)).await;

            for member in 1..=members {
                let next_entry = scene.on(member, async |engine| engine.options().clock.now()).await;
                assert!((next_entry - wall()).abs() < HOUR, "member {member} of {members}");
            }
            assert!(scene.story.receivers.levels("topic", "quiet").is_empty());
            scene.story.close().await;
        }
    });
}

#[test]
fn an_isolated_member_follows_only_a_step_that_lasts() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        wait_for_comparison(&scene, 3).await;
        scene.kill_majority().await;
        scene
            .on(3, async |engine| engine.isolated_engine().unwrap().put_silence(silence("quiet"), None).await)
            .await
            .unwrap();

        scene.story.members[2].set_clock(2 * HOUR);
        scene.write(3, &["quiet", "a"], CRITICAL).await;
        scene.wait_for(&["a"], CRITICAL).await;
        sleep(Duration::from_secs(15)).await;
        assert_eq!(hours_ahead(&scene, 3).await, 0);
        assert!(scene.story.receivers.levels("script", "quiet").is_empty());

        sleep(Duration::from_mins(5)).await;
        assert_eq!(hours_ahead(&scene, 3).await, 2);
        scene.story.close().await;
    });
}

/// Reports the alert `Down` as the API does. `start` is a whole number of seconds before `end`.
async fn report(server: &Client, start: Time, end: Time) {
    let reported = server.ask(async move |engine| {
        let seconds = (end - start) / SECOND;
        let alerts = if engine.is_recovery("Down", Some(start), end) {
            prometheus_alert(end, -seconds, 0)
        } else {
            prometheus_alert(start, 0, seconds)
        };
        engine.receive_alerts(alerts).await
    });
    reported.await.unwrap().unwrap();
}

async fn fires_after(server: &Client, seconds: u64) -> bool {
    sleep(Duration::from_secs(seconds)).await;
    let level = server.ask(async |engine| engine.catalog().alerting().topics.level(RECEIVED, "Down"));
    level.await.unwrap() != Level::Ok
}

#[test]
fn only_its_sender_resolves_a_received_alert_while_the_clock_is_ahead() {
    super::scene(async || {
        let (mut story, servers) = open(1, |_| ()).await;
        let server = &servers[0];
        // The grace period after the start.
        sleep(Duration::from_mins(5)).await;

        for step in [90 * SECOND, 2 * HOUR] {
            let start = wall();
            report(server, start, start + 60 * SECOND).await;
            story.members[0].set_clock(step);
            assert!(fires_after(server, 5).await, "no expiry");
            report(server, start, start + 65 * SECOND).await;
            assert!(fires_after(server, 5).await, "a renewal");
            report(server, start, start + 9 * SECOND).await;
            assert!(!fires_after(server, 1).await, "a recovery");

            report(server, start + 11 * SECOND, start + 71 * SECOND).await;
            story.synchronise_clocks();
            assert!(fires_after(server, 50).await, "the next occurrence");
            assert!(!fires_after(server, 20).await, "its expiry");
        }
        story.close().await;
    });
}

#[test]
fn a_server_that_boots_with_its_clock_ahead_recognizes_renewals() {
    super::scene(async || {
        let (mut story, servers) = open(1, |_| ()).await;
        let start = wall();
        report(&servers[0], start, start + 240 * SECOND).await;
        story.members[0].stop().await;
        story.members[0].set_clock(2 * HOUR);
        story.restart_all().await.unwrap();

        let server = story.members[0].client().unwrap();
        report(&server, start, start + 245 * SECOND).await;
        assert!(fires_after(&server, 10).await);
        report(&server, start, start + 10 * SECOND).await;
        assert!(!fires_after(&server, 1).await);
        story.close().await;
    });
}

#[test]
fn an_alert_that_was_resolved_at_a_wrong_time_fires_again() {
    super::scene(async || {
        let (mut story, servers) = open(1, |_| ()).await;
        let server = &servers[0];
        let start = wall();
        report(server, start, start + 240 * SECOND).await;

        // The sender runs on the same machine.
        story.members[0].set_clock(2 * HOUR);
        report(server, start, start + 2 * HOUR - SECOND).await;
        assert!(!fires_after(server, 10).await);

        story.synchronise_clocks();
        report(server, start + 10 * SECOND, start + 250 * SECOND).await;
        assert!(fires_after(server, 1).await);
        story.close().await;
    });
}

#[test]
fn downtime_does_not_count_toward_the_expiry_of_a_received_alert() {
    super::scene(async || {
        let (mut story, servers) = open(1, |_| ()).await;
        let start = wall();
        report(&servers[0], start, start + 400 * SECOND).await;
        story.members[0].stop().await;

        // To the server, this is a night of downtime.
        story.members[0].set_clock(8 * HOUR);
        story.restart_all().await.unwrap();
        let server = story.members[0].client().unwrap();
        assert!(fires_after(&server, 360).await);
        assert!(!fires_after(&server, 60).await);
        story.close().await;
    });
}

#[test]
fn a_clock_that_is_weeks_ahead_deletes_no_silence() {
    super::scene(async || {
        let mut scene = Scene::open(1).await;
        scene.on(1, async |engine| engine.put_silence(silence("quiet"), None).await).await.unwrap();

        scene.story.members[0].set_clock(1000 * HOUR);
        let end = wall() + 2000 * HOUR;
        let other = alert_types::SilenceSpec { end, until: end, ..silence("other") };
        scene.on(1, async move |engine| engine.put_silence(other, None).await).await.unwrap();

        assert!(scene.on(1, async |engine| engine.catalog().silences().get("quiet").is_some()).await);
        scene.story.close().await;
    });
}
