//! Timers and routed groups act only on what a member can know.

use super::stage::Scene;
use super::writers::write_lines;
use catalog::received::RECEIVED;
use engine::Engine;
use engine::clock::wall;
use serde_json::json;
use std::sync::Arc;
use std::time::{Duration, Instant};
use test_engine::receivers::{CRITICAL, OK, TOPIC, group_id, handler, prometheus_alert};
use test_support::http::{Response, Server};
use test_support::{until, until_async};
use tokio::time::sleep;

pub const DELAY: Duration = Duration::from_secs(12);

/// The `group_interval` of the receiver `routed`.
const GROUP_INTERVAL: Duration = Duration::from_millis(500);

/// Three members. After [`DELAY`], the receivers `reminded` and `routed` get reminders, and `later` gets escalations.
pub async fn with_timers() -> Scene {
    let mut scene = Scene::open(3).await;
    let story = &mut scene.story;
    let delay = format!("{DELAY:?}");
    for topic in [TOPIC, RECEIVED] {
        let options = json!({"url": story.receivers.url("reminded"), "repeat-interval": delay});
        story.define_handler(topic, handler("reminded", "post", options)).await.unwrap();
        story
            .define_handler(topic, handler("later", "escalate", json!({"after": delay, "topic": "later"})))
            .await
            .unwrap();
    }

    story.define_handler("later", story.receivers.post("later")).await.unwrap();
    let mut tree = story.receivers.tree();
    tree["route"]["routes"][0]["repeat_interval"] = delay.into();
    scene.on(1, async |engine| engine.set_routes(tree, false).await).await.unwrap();
    scene.story.prepare().await.unwrap();
    scene
}

/// How often `reminded`, `later` and `routed` got a host as firing.
pub fn pages(scene: &Scene, host: &str) -> [usize; 3] {
    ["reminded", "later", "routed"].map(|receiver| {
        scene
            .story
            .receivers
            .accepted(receiver)
            .iter()
            .filter(|notification| {
                (notification.id == host && notification.level != OK) || notification.hosts.contains_key(host)
            })
            .count()
    })
}

/// Waits until the first notifications are sent and recorded.
pub async fn fire(scene: &Scene, member: u64, hosts: &[&str]) {
    scene.write(member, hosts, CRITICAL).await;
    until("the first pages", || hosts.iter().all(|host| pages(scene, host) == [1, 0, 1])).await;
    sleep(Duration::from_millis(500)).await;
}

#[test]
fn an_isolated_member_reminds_and_escalates_only_what_it_can_confirm() {
    super::scene(async || {
        let scene = with_timers().await;
        let now = wall();
        let renew = async || {
            scene
                .on(3, async move |engine| engine.receive_alerts(prometheus_alert(now, -5, 900)).await)
                .await
                .unwrap()
        };
        renew().await;
        fire(&scene, 1, &["resolved", "confirmed", "late"]).await;
        scene.story.isolate(3).await;
        scene.write(1, &["resolved", "confirmed", "late"], OK).await;
        scene
            .on(1, async move |engine| engine.receive_alerts(prometheus_alert(now, -5, 0)).await)
            .await
            .unwrap();
        scene.write(3, &["confirmed"], CRITICAL).await;
        until("the timers", || pages(&scene, "confirmed") == [2, 1, 2]).await;
        sleep(Duration::from_secs(2)).await;
        assert_eq!((pages(&scene, "late"), pages(&scene, "Down")), ([1, 0, 1], [1, 0, 0]));
        assert!(scene.story.receivers.accepted("routed").last().unwrap().provisional);

        scene.write(3, &["late"], CRITICAL).await;
        renew().await;
        sleep(Duration::from_secs(2)).await;
        assert_eq!((pages(&scene, "late"), pages(&scene, "Down")), ([2, 1, 2], [2, 1, 0]));
        assert_eq!(pages(&scene, "resolved"), [1, 0, 1]);
        scene.story.close().await;
    });
}

#[test]
fn a_group_with_hosts_on_both_sides_stays_open() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        let write = async |member, line: &str| {
            let before = scene.story.receivers.accepted("routed").len();
            until_async("a write", async || {
                write_lines(&scene.client(member), line.into(), line.into()).await
            })
            .await;
            until("its notification", || scene.story.receivers.accepted("routed").len() > before).await;
            sleep(Duration::from_secs(1)).await;
        };
        write(3, "m,dc=x,host=minority v=25 1700000001").await;
        scene.story.isolate(3).await;
        write(1, "m,dc=x,host=majority v=25 1700000002").await;
        write(3, "m,dc=x,host=minority v=5 1700000003").await;
        assert!(scene.story.receivers.accepted("routed").last().unwrap().hosts.is_empty());

        scene.settle().await;
        assert_eq!(scene.story.receivers.changes("routed", &group_id("x")), [CRITICAL]);
        scene.story.close().await;
    });
}

#[test]
fn the_rejoin_closes_the_groups_that_recovered_in_isolation_and_pages_nobody() {
    super::scene(async || {
        let mut scene = with_timers().await;
        fire(&scene, 1, &["old"]).await;
        scene.kill_majority().await;
        fire(&scene, 3, &["brief"]).await;
        scene.write(3, &["old", "brief"], OK).await;
        sleep(DELAY).await;
        scene.settle().await;

        for host in ["old", "brief"] {
            assert_eq!(pages(&scene, host), [1, 0, 1], "{host}");
            assert_eq!(scene.story.receivers.levels("routed", &group_id(host)), [CRITICAL, CRITICAL, OK]);
        }
        scene.story.close().await;
    });
}

#[test]
fn a_slow_backfill_does_not_page_again_for_an_alert_that_recovered_in_isolation() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        scene.kill_majority().await;
        // The backfill of these writes takes several round trips.
        for _ in 0..1000 {
            scene.write(3, &["brief"], CRITICAL).await;
        }
        until("the page", || pages(&scene, "brief") == [0, 0, 1]).await;
        scene.write(3, &["brief"], OK).await;
        scene.wait_for(&["brief"], OK).await;

        for (from, to) in [(1, 2), (1, 3), (2, 3)] {
            scene.story.cluster.net.slow_down(from, to, Duration::from_millis(100));
        }
        scene.story.restart_all().await.unwrap();
        until_async("the backfilled failure", async || is_firing(&scene, "brief").await).await;
        sleep(GROUP_INTERVAL).await;
        assert!(is_firing(&scene, "brief").await, "the backfill must outlast a flush of the group");

        scene.settle().await;
        assert_eq!(pages(&scene, "brief"), [0, 0, 1]);
        scene.story.close().await;
    });
}

/// Whether the first member has a host's alert as firing.
async fn is_firing(scene: &Scene, host: &'static str) -> bool {
    let alert = async move |engine: Arc<Engine>| {
        engine.catalog().alerting().topics.alert(TOPIC, host, "t").is_some_and(|alert| alert.is_firing())
    };
    scene.on(1, alert).await
}

#[test]
fn the_timer_of_an_escalation_runs_through_a_rejoin() {
    super::scene(async || {
        let mut scene = with_timers().await;
        scene.kill_majority().await;
        let fired = Instant::now();
        fire(&scene, 3, &["a"]).await;
        sleep(DELAY / 4).await;
        scene.rejoin().await;
        scene.story.receivers.wait_for("later", "a", CRITICAL).await;
        assert_eq!(fired.elapsed().as_secs(), DELAY.as_secs(), "virtual time");
        scene.story.close().await;
    });
}

#[test]
fn a_member_that_dies_while_it_rejoins_delays_no_other_alert() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        scene.story.isolate(3).await;
        scene.write(3, &["disputed"], CRITICAL).await;
        scene.wait_for(&["disputed"], CRITICAL).await;

        for level in [CRITICAL, OK] {
            scene.write(1, &["disputed"], level).await;
        }

        scene.story.renew_hardware();
        until_async("the merge", async || scene.on(1, async |engine| engine.catalog().is_rejoining(3)).await)
            .await;
        scene.kill(3).await;

        for level in [CRITICAL, OK] {
            scene.write(1, &["other"], level).await;
            scene.story.receivers.wait_for("routed", &group_id("other"), level).await;
        }

        assert!(scene.on(1, async |engine| engine.catalog().is_rejoining(3)).await);
        scene.story.close().await;
    });
}

#[test]
fn an_isolated_member_pages_again_for_an_alert_whose_recovery_it_has_withheld() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        let service = Server::start(|_| Response::status(202));
        let mut tree = scene.story.receivers.tree();
        tree["receivers"][0]["pagerduty_configs"] = json!([{"routing_key": "key", "url": service.url()}]);
        scene.story.define_tree(tree).await.unwrap();
        scene.story.prepare().await.unwrap();
        scene.kill_majority().await;

        for level in [CRITICAL, OK, CRITICAL] {
            scene.write(3, &["a"], level).await;
            sleep(Duration::from_secs(2)).await;
        }

        let actions =
            Vec::from_iter(service.requests().iter().map(|request| request.json()["event_action"].clone()));
        assert_eq!(actions, ["trigger", "trigger"]);
        scene.story.close().await;
    });
}

#[test]
fn a_member_that_is_isolated_while_another_rejoins_does_not_retract_its_alerts() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        scene.story.isolate(3).await;
        scene.write(3, &["a"], CRITICAL).await;
        scene.wait_for(&["a"], CRITICAL).await;
        scene.story.cluster.net.set_latency(Duration::from_millis(100));
        scene.story.renew_hardware();
        until_async("the merge", async || scene.on(1, async |engine| engine.catalog().is_rejoining(3)).await)
            .await;
        scene.kill(3).await;
        scene.story.isolate(1).await;
        sleep(Duration::from_secs(1)).await;
        scene.settle().await;
        assert_eq!(scene.story.receivers.changes("script", "a"), [CRITICAL]);
        scene.story.close().await;
    });
}

#[test]
fn a_former_leader_that_is_cut_off_does_not_doubt_the_deliveries_of_a_member_that_has_returned() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        let owner = scene.owner(1, TOPIC).await;
        let leader = owner % 3 + 1;
        scene.hand_over(None, leader).await;

        scene.story.receivers.set_down(true);
        scene.write(leader, &["a"], CRITICAL).await;
        sleep(Duration::from_secs(1)).await;
        scene.story.isolate(owner).await;
        scene.rejoin().await;
        scene.story.receivers.set_down(false);
        scene.write(leader, &["a"], OK).await;
        scene.wait_for(&["a"], OK).await;
        scene.settle().await;
        scene.story.isolate(leader).await;

        let before = scene.story.receivers.levels("topic", "a");
        sleep(Duration::from_secs(40)).await;
        scene.settle().await;
        sleep(Duration::from_secs(2)).await;
        assert_eq!(scene.story.receivers.levels("topic", "a"), before);
        scene.story.close().await;
    });
}

#[test]
fn a_reminder_is_corrected_after_an_isolated_member_crashed_while_it_sent_the_recovery() {
    super::scene(async || {
        let mut scene = with_timers().await;
        fire(&scene, 1, &["a"]).await;
        scene.story.isolate(3).await;
        scene.story.receivers.set_delay(Duration::from_secs(2));
        scene.write(3, &["a"], OK).await;
        scene.story.receivers.wait_for("reminded", "a", OK).await;
        scene.kill(3).await;
        scene.story.receivers.set_delay(Duration::ZERO);
        sleep(DELAY).await;
        assert_eq!(scene.story.receivers.changes("reminded", "a"), [CRITICAL, OK, CRITICAL]);

        scene.settle().await;
        let mut accepted = scene.story.receivers.accepted("reminded");
        let mut keys = std::collections::BTreeSet::new();
        accepted.retain(|notification| keys.insert(notification.key.clone()));
        assert_eq!(accepted.last().unwrap().level, OK);
        scene.story.close().await;
    });
}
