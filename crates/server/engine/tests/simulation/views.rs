//! What receivers get from an isolated member, for each way in which writers can choose their members.

use super::freshness::{DELAY, with_timers};
use super::on_call::accepts_direct_and_proxied;
use super::overtaken::notify;
use super::points::task;
use super::stage::{HOSTS, ISOLATED_AFTER, Scene};
use super::story::Story;
use super::writers::write_lines;
use engine::TaskChange;
use engine::clock::wall;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;
use test_engine::receivers::{CRITICAL, OK, WARNING, alert_script, group_id, point, silence};
use test_support::chance::Chance;
use test_support::http::{Response, Server};
use test_support::until_async;
use tokio::time::sleep;

/// From a number that rises with each second and each host, to the member that gets the write.
type Choice = fn(u64) -> u64;

const IN_TURN: Choice = |turn| turn % 3 + 1;
const TO_MAJORITY: Choice = |turn| turn % 2 + 1;
const TO_THIRD: Choice = |_| 3;

/// Hosts that write every second. Beside the task of [`Scene`], `deadman` and `count` watch them.
struct Fleet {
    scene: Scene,
    levels: BTreeMap<&'static str, &'static str>,
    second: u64,
}

impl Fleet {
    async fn open() -> Fleet {
        let mut scene = with_timers().await;
        let rules = [
            ("deadman", "deadman(0.0, 5s)"),
            ("count", r#"window().period(6s).every(6s)|count('v')|alert().crit(lambda: "count" < 3)"#),
        ];
        for (id, rule) in rules {
            let url = scene.story.receivers.url(id);
            let script = format!(
                r#"stream|from().measurement('m').groupBy('host')|{rule}.id('{{{{ index .Tags "host" }}}}').stateChangesOnly().post('{url}')"#
            );
            scene.story.define_task(id, &script).await.unwrap();
        }
        scene.story.prepare().await.unwrap();

        let mut fleet = Fleet { scene, levels: HOSTS.map(|host| (host, OK)).into(), second: 1_700_000_000 };
        fleet.run(8, IN_TURN).await;
        fleet
    }

    fn set(&mut self, host: &'static str, level: &'static str) -> &mut Fleet {
        self.levels.insert(host, level);
        self
    }

    async fn run(&mut self, seconds: u64, choose: Choice) {
        for _ in 0..seconds {
            let next = sleep(Duration::from_secs(1));
            self.second += 1;
            for (turn, (host, level)) in (self.second..).zip(&self.levels) {
                let client = self.scene.client(choose(turn));
                let line = point("m", host, level, self.second);
                until_async("a write", async || write_lines(&client, line.clone(), line.clone()).await).await;
            }
            next.await;
        }
    }

    async fn cut_off_third(&mut self) {
        self.scene.story.cut_off(3);
        self.run(5, TO_MAJORITY).await;
        assert!(self.has_partial_view().await);
    }

    async fn rejoin(&mut self) {
        self.scene.story.renew_hardware();
        self.scene.story.restart_all().await.unwrap();
        self.run(15, IN_TURN).await;
        assert!(!self.scene.client(3).is_isolated().await);
    }

    async fn has_partial_view(&self) -> bool {
        self.scene.on(3, async |engine| engine.has_partial_view()).await
    }

    /// The handlers and integrations for which the third member explains that an alert is unconfirmed.
    async fn waiting_receivers(&self, host: &'static str) -> Vec<String> {
        let explain = async move |engine: std::sync::Arc<engine::Engine>| {
            let isolated = engine.isolated_engine().unwrap();
            let catalog = isolated.catalog();
            let receivers =
                catalog.alerting().explain(host, wall()).into_iter().flat_map(|topic| topic.receivers);
            let waiting = receivers.filter(|receiver| receiver.hold == Some(alerting::Hold::Unconfirmed));
            waiting.map(|receiver| receiver.handler.spec.id.to_string()).collect()
        };
        self.scene.on(3, explain).await
    }

    /// What isolated members have sent to a receiver.
    fn provisional(&self, receiver: &str) -> Vec<String> {
        let mut accepted = self.scene.story.receivers.accepted(receiver);
        accepted.retain(|notification| notification.provisional);
        accepted.iter().map(|notification| format!("{} {}", notification.id, notification.level)).collect()
    }

    fn assert_quiet(&self, receivers: &[&str]) {
        for receiver in receivers {
            assert_eq!(self.provisional(receiver), [""; 0], "{receiver}");
        }
    }

    fn assert_changes(&self, host: &str, expected: &[&str]) {
        let receivers = &self.scene.story.receivers;
        assert_eq!(receivers.changes("script", host), expected, "{host}");
        assert_eq!(receivers.changes("routed", &group_id(host)), expected, "the group of {host}");
    }
}

#[test]
fn a_member_whose_writers_have_left_sends_neither_pending_notifications_nor_deadman_alerts() {
    super::scene(async || {
        let mut fleet = Fleet::open().await;
        fleet.scene.story.receivers.set_down(true);
        fleet.set("h0", CRITICAL).run(6, IN_TURN).await;
        fleet.cut_off_third().await;
        fleet.run(1, TO_THIRD).await;
        fleet.set("h0", OK).run(12, TO_MAJORITY).await;
        fleet.scene.story.receivers.set_down(false);
        fleet.run(40, TO_MAJORITY).await;
        fleet.rejoin().await;

        fleet.assert_quiet(&["script", "routed", "grouped", "reminded", "later"]);
        assert_eq!(fleet.scene.story.receivers.levels("script", "h0"), [CRITICAL, OK]);
        assert!(fleet.scene.story.receivers.accepted("deadman").is_empty());
        fleet.scene.story.close().await;
    });
}

#[test]
fn a_member_with_a_share_of_the_points_sends_one_duplicate_of_each_new_incident() {
    super::scene(async || {
        let mut fleet = Fleet::open().await;
        fleet.set("h0", CRITICAL).set("h1", CRITICAL).run(2, IN_TURN).await;
        fleet.cut_off_third().await;
        fleet.set("h0", OK).set("h2", CRITICAL).run(DELAY.as_secs() * 2, IN_TURN).await;
        fleet.set("h2", OK).run(6, IN_TURN).await;
        let waiting = fleet.waiting_receivers("h2").await;
        assert!(waiting.contains(&"reminded".into()) && waiting.contains(&"webhook0".into()), "{waiting:?}");
        fleet.rejoin().await;

        assert_eq!(fleet.provisional("reminded"), ["h2 CRITICAL"]);
        assert_eq!(fleet.provisional("routed"), [format!("{} CRITICAL", group_id("h2"))]);
        fleet.assert_quiet(&["later", "deadman"]);
        assert!(fleet.scene.story.receivers.accepted("count").is_empty());

        fleet.assert_changes("h0", &[CRITICAL, OK]);
        fleet.assert_changes("h1", &[CRITICAL]);
        assert_eq!(fleet.scene.story.receivers.levels("script", "h2"), [CRITICAL, CRITICAL, OK, OK]);
        fleet.scene.story.close().await;
    });
}

#[test]
fn an_attempt_from_before_a_restart_is_doubted_although_a_partial_view_does_not_repeat_it() {
    super::scene(async || {
        let mut fleet = Fleet::open().await;
        fleet.cut_off_third().await;
        fleet.scene.story.receivers.set_delay(Duration::from_secs(1));
        notify(&fleet.scene, 3, "rare", CRITICAL, 101).await;
        fleet.scene.kill(3).await;

        fleet.scene.story.receivers.set_delay(Duration::ZERO);
        notify(&fleet.scene, 1, "rare", WARNING, 100).await;
        fleet.run(15, TO_MAJORITY).await;

        fleet.scene.start(3).await;
        fleet.scene.client(3).until_isolated().await;
        fleet.run(5, TO_MAJORITY).await;
        assert_eq!(fleet.provisional("script"), ["rare CRITICAL"]);

        fleet.rejoin().await;
        let levels = fleet.scene.story.receivers.deduplicated_levels("script", "rare");
        assert_eq!(levels, [CRITICAL, WARNING, CRITICAL]);
        fleet.scene.story.close().await;
    });
}

#[test]
fn a_retry_that_repeats_old_points_is_no_new_incident() {
    super::scene(async || {
        let mut fleet = Fleet::open().await;
        fleet.cut_off_third().await;
        let lines = point("m", "h0", OK, fleet.second + 1) + &point("m", "h0", CRITICAL, fleet.second + 2);
        for attempt in ["first", "second"] {
            write_lines(&fleet.scene.client(3), attempt.into(), lines.clone()).await.unwrap();
            sleep(Duration::from_secs(6)).await;
        }

        assert_eq!(fleet.provisional("script"), ["h0 CRITICAL"]);
        fleet.scene.story.close().await;
    });
}

#[test]
fn an_old_point_behind_a_recovery_is_no_new_incident() {
    super::scene(async || {
        let mut fleet = Fleet::open().await;
        fleet.set("h0", CRITICAL).run(2, IN_TURN).await;
        fleet.cut_off_third().await;
        for (level, second) in [(OK, fleet.second + 2), (CRITICAL, fleet.second + 1)] {
            let line = point("m", "h0", level, second);
            write_lines(&fleet.scene.client(3), line.clone(), line).await.unwrap();
        }

        sleep(Duration::from_secs(10)).await;
        fleet.assert_quiet(&["script", "routed"]);
        fleet.scene.story.close().await;
    });
}

#[test]
fn a_lower_level_opens_the_incident_if_the_higher_one_has_not_arrived() {
    super::scene(async || {
        let mut fleet = Fleet::open().await;
        fleet.cut_off_third().await;
        fleet.scene.story.receivers.set_down(true);
        fleet.set("h0", CRITICAL).run(3, IN_TURN).await;
        fleet.set("h0", WARNING).run(12, IN_TURN).await;
        fleet.scene.story.receivers.set_down(false);
        fleet.run(15, IN_TURN).await;
        assert_eq!(fleet.provisional("script"), ["h0 WARNING"]);
        fleet.scene.story.close().await;
    });
}

#[test]
fn an_interrupted_rejoin_does_not_hold_an_alert_whose_silence_ends() {
    super::scene(async || {
        let mut fleet = Fleet::open().await;
        fleet.scene.on(1, async |engine| engine.put_silence(silence("h0"), None).await).await.unwrap();
        fleet.run(1, IN_TURN).await;
        fleet.cut_off_third().await;
        fleet.set("h0", CRITICAL).run(1, TO_MAJORITY).await;
        fleet.run(9, IN_TURN).await;

        let scene = &fleet.scene;
        let is_rejoining = async || scene.on(1, async |engine| engine.catalog().is_rejoining(3)).await;
        scene.story.cluster.net.set_latency(Duration::from_millis(50));
        scene.story.renew_hardware();
        until_async("the merge", is_rejoining).await;
        scene.story.cut_off(3);

        scene.story.change(async |engine| engine.end_silence("h0", None).await).await.unwrap();
        scene.wait_for(&["h0"], CRITICAL).await;
        scene.story.receivers.wait_for("routed", &group_id("h0"), CRITICAL).await;
        assert!(is_rejoining().await);
        fleet.scene.story.close().await;
    });
}

#[test]
fn a_restarted_member_does_not_page_for_an_alert_that_has_recovered_meanwhile() {
    super::scene(async || {
        let mut fleet = Fleet::open().await;
        fleet.cut_off_third().await;
        simulator::set_offline(3, true);
        fleet.set("h0", CRITICAL).run(1, TO_THIRD).await;
        fleet.scene.kill(3).await;
        fleet.set("h0", OK).run(1, TO_MAJORITY).await;

        simulator::set_offline(3, false);
        fleet.scene.start(3).await;
        fleet.scene.client(3).until_isolated().await;
        fleet.run(5, TO_MAJORITY).await;
        assert!(fleet.has_partial_view().await);
        fleet.assert_quiet(&["routed"]);
        fleet.scene.story.close().await;
    });
}

#[test]
fn the_end_of_a_silence_pages_only_after_a_later_point() {
    super::scene(async || {
        let mut fleet = Fleet::open().await;
        fleet.cut_off_third().await;
        let isolated = |engine: &engine::Engine| engine.isolated_engine().unwrap();
        fleet
            .scene
            .on(3, async move |engine| isolated(&engine).put_silence(silence("h0"), None).await)
            .await
            .unwrap();
        fleet.set("h0", CRITICAL).run(3, IN_TURN).await;
        fleet.scene.on(3, async move |engine| isolated(&engine).end_silence("h0", None).await).await.unwrap();
        fleet.run(5, TO_MAJORITY).await;
        fleet.assert_quiet(&["script", "routed"]);

        fleet.run(4, IN_TURN).await;
        assert_eq!(fleet.provisional("script"), ["h0 CRITICAL"]);
        assert_eq!(fleet.provisional("routed").len(), 1);
        fleet.scene.story.close().await;
    });
}

#[test]
fn members_that_are_all_isolated_page_and_close_the_incident_after_the_rejoin() {
    super::scene(async || {
        let mut fleet = Fleet::open().await;
        fleet.scene.story.cut_off(1);
        fleet.scene.story.cut_off(2);
        fleet.run(6, IN_TURN).await;
        fleet.set("h0", CRITICAL).set("h1", CRITICAL).run(1, IN_TURN).await;
        fleet.set("h0", OK).run(15, IN_TURN).await;
        fleet.assert_changes("h0", &[CRITICAL]);
        fleet.assert_quiet(&["deadman", "count"]);

        fleet.rejoin().await;
        fleet.assert_changes("h0", &[CRITICAL, OK]);
        fleet.assert_changes("h1", &[CRITICAL]);
        assert!(fleet.scene.story.receivers.accepted("deadman").is_empty());
        assert!(fleet.scene.story.receivers.accepted("count").is_empty());
        fleet.scene.story.close().await;
    });
}

#[test]
fn the_survivor_of_two_machines_gains_a_full_view_and_keeps_it_after_a_restart() {
    super::scene(async || {
        let mut fleet = Fleet::open().await;
        fleet.set("h0", CRITICAL).set("h1", CRITICAL).run(2, IN_TURN).await;
        fleet.scene.story.cut_off(3);
        fleet.scene.kill_majority().await;
        fleet.set("h0", OK).run(1, TO_THIRD).await;
        assert!(fleet.has_partial_view().await);

        fleet.levels.remove("h5");
        fleet.run(15, TO_THIRD).await;
        assert_eq!(fleet.provisional("script"), ["h0 OK"]);
        assert_eq!(fleet.provisional("reminded"), ["h0 OK", "h1 CRITICAL"]);
        assert_eq!(fleet.provisional("deadman"), ["h5 CRITICAL"]);

        fleet.scene.kill(3).await;
        fleet.scene.start(3).await;
        fleet.scene.client(3).until_isolated().await;
        assert!(!fleet.has_partial_view().await);
        fleet.scene.story.close().await;
    });
}

#[test]
fn the_survivor_of_two_processes_has_a_full_view_without_any_point() {
    super::scene(async || {
        let mut fleet = Fleet::open().await;
        fleet.scene.kill_majority().await;
        assert!(!fleet.has_partial_view().await);
        fleet.scene.story.close().await;
    });
}

/// Cuts member 3 off, and waits until it has noticed that.
async fn without_quorum() -> Fleet {
    let fleet = Fleet::open().await;
    fleet.scene.story.cut_off(3);
    let has_noticed = async || fleet.scene.on(3, async |engine| engine.membership.lost().is_some()).await;
    until_async("the loss of quorum", has_noticed).await;
    fleet
}

#[test]
fn a_member_that_a_proxy_has_left_refuses_the_proxied_silences_that_waited_for_its_isolation() {
    super::scene(async || {
        let fleet = without_quorum().await;
        assert_eq!(accepts_direct_and_proxied(&fleet.scene).await, [true, false]);

        // The proxy now chooses this member only if no other has quorum.
        assert_eq!(accepts_direct_and_proxied(&fleet.scene).await, [true, true]);
        fleet.scene.story.close().await;
    });
}

/// This is what the last survivor sees if the other machines are off.
#[test]
fn a_member_that_a_proxy_still_uses_accepts_the_proxied_silences_that_waited_for_its_isolation() {
    super::scene(async || {
        let fleet = without_quorum().await;
        let write = async {
            sleep(ISOLATED_AFTER * 3 / 4).await;
            fleet.scene.on(3, async |engine| engine.note_proxied_request()).await;
        };

        let (accepted, ()) = tokio::join!(accepts_direct_and_proxied(&fleet.scene), write);
        assert_eq!(accepted, [true, true]);
        assert!(fleet.has_partial_view().await);
        fleet.scene.story.close().await;
    });
}

#[test]
fn a_member_that_gets_only_sporadic_points_resolves_their_alerts() {
    super::scene(async || {
        let mut fleet = Fleet::open().await;
        fleet.cut_off_third().await;
        for level in [CRITICAL, OK, CRITICAL] {
            fleet.scene.write(3, &["job"], level).await;
            fleet.run(7, TO_MAJORITY).await;
        }
        assert_eq!(fleet.provisional("script"), ["job CRITICAL", "job OK", "job CRITICAL"]);
        assert!(fleet.provisional("deadman").iter().all(|alert| alert.starts_with("job")));
        fleet.scene.story.close().await;
    });
}

#[test]
fn sporadic_points_beside_a_share_give_no_full_view() {
    super::scene(async || {
        let mut fleet = Fleet::open().await;
        fleet.cut_off_third().await;
        for _ in 0..4 {
            fleet.run(3, IN_TURN).await;
            fleet.run(3, TO_MAJORITY).await;
            fleet.scene.write(3, &["job"], OK).await;
            assert!(fleet.has_partial_view().await);
        }
        fleet.scene.story.close().await;
    });
}

/// Writes a point of a host in the data center `x`, and waits until its routed group has had time to notify.
async fn write_in_group(scene: &Scene, member: u64, host: &str, level: &str) {
    let line =
        point("m", host, level, (wall() / 1_000_000_000) as u64).replace(&format!("dc={host}"), "dc=x");
    let client = scene.client(member);
    until_async("a write", async || write_lines(&client, line.clone(), line.clone()).await).await;
    sleep(Duration::from_secs(1)).await;
}

/// The firing hosts of each routed notification.
fn listings(scene: &Scene) -> Vec<String> {
    let accepted = scene.story.receivers.accepted("routed").into_iter();
    accepted.map(|notification| notification.hosts.into_keys().collect()).collect()
}

#[test]
fn a_full_view_lists_only_the_alerts_whose_points_it_gets() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        write_in_group(&scene, 1, "a", CRITICAL).await;
        write_in_group(&scene, 1, "b", CRITICAL).await;
        scene.story.isolate(3).await;
        write_in_group(&scene, 1, "a", OK).await;
        assert_eq!(listings(&scene), ["a", "ab", "b"]);

        write_in_group(&scene, 3, "c", CRITICAL).await;
        write_in_group(&scene, 3, "c", OK).await;
        assert_eq!(listings(&scene)[3..], ["c", ""]);

        scene.settle().await;
        assert_eq!(listings(&scene).last().unwrap(), "b");
        assert_eq!(scene.story.receivers.changes("routed", &group_id("x")), [CRITICAL]);
        scene.story.close().await;
    });
}

#[test]
fn a_survivor_reports_the_recovery_of_an_alert_that_it_has_left_out() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        write_in_group(&scene, 1, "a", CRITICAL).await;
        write_in_group(&scene, 1, "b", CRITICAL).await;
        scene.kill_majority().await;
        write_in_group(&scene, 3, "a", OK).await;
        write_in_group(&scene, 3, "b", OK).await;
        assert_eq!(listings(&scene), ["a", "ab", "", ""]);
        scene.story.close().await;
    });
}

#[test]
fn the_rejoin_lists_the_alerts_that_a_partial_view_has_left_out() {
    super::scene(async || {
        let mut fleet = Fleet::open().await;
        fleet.cut_off_third().await;
        for host in ["a", "b"] {
            fleet.run(3, IN_TURN).await;
            write_in_group(&fleet.scene, 3, host, CRITICAL).await;
        }
        assert_eq!(listings(&fleet.scene), ["a", "b"]);

        fleet.scene.settle().await;
        assert_eq!(listings(&fleet.scene), ["a", "b", "ab"]);
        fleet.scene.story.close().await;
    });
}

#[test]
fn the_rejoin_of_a_member_with_a_partial_view_does_not_postpone_a_deadman() {
    super::scene(async || {
        let mut fleet = Fleet::open().await;
        fleet.cut_off_third().await;
        fleet.run(6, IN_TURN).await;
        fleet.levels.remove("h5");
        fleet.run(3, IN_TURN).await;
        fleet.scene.story.renew_hardware();
        fleet.run(7, TO_MAJORITY).await;
        assert_eq!(fleet.scene.story.receivers.levels("deadman", "h5"), [CRITICAL]);
        fleet.scene.story.close().await;
    });
}

/// Only the isolated member closes a window, whose points it reduces with `function`. `edit` is added to the script meanwhile.
async fn rejoin_with_an_alert_from_a_window(function: &str, edit: Option<&str>) {
    let mut scene = Scene::open(3).await;
    let alert = alert_script("w", &format!("|window().period(10s).every(10s){function}"));
    let script = format!("{alert}.post('{}')", scene.story.receivers.url("window"));
    scene.story.define_task("window", &script).await.unwrap();
    scene.story.prepare().await.unwrap();
    scene.story.isolate(3).await;

    for member in [3; 11].into_iter().chain([1]) {
        scene.write_to(member, "w", &["a"], CRITICAL).await;
    }
    scene.story.receivers.wait_for("window", "a", CRITICAL).await;
    if let Some(edit) = edit {
        let script = Some(task("window", &format!("{script}{edit}")).script);
        let edit = async move |engine: std::sync::Arc<engine::Engine>| {
            engine.update_task("window", TaskChange { script, ..TaskChange::default() }).await.unwrap();
            engine.reload_task("window", false).await.unwrap();
        };
        scene.on(1, edit).await;
    }
    scene.settle().await;
    assert_eq!(scene.story.receivers.levels("window", "a"), [CRITICAL]);

    for _ in 0..11 {
        scene.write_to(1, "w", &["a"], OK).await;
    }
    scene.settle().await;
    scene.story.receivers.wait_for("window", "a", OK).await;
    assert_eq!(scene.story.receivers.levels("window", "a"), [CRITICAL, OK]);
    scene.story.close().await;
}

#[test]
fn an_alert_from_a_window_that_only_the_isolated_member_has_closed_survives_the_rejoin() {
    super::scene(async || rejoin_with_an_alert_from_a_window("|mean('v').as('v')", None).await);
}

#[test]
fn an_alert_from_a_sum_survives_the_rejoin() {
    let sum = r#"|sum('v')|eval(lambda: "sum" / 10.0).as('v')"#;
    super::scene(async move || rejoin_with_an_alert_from_a_window(sum, None).await);
}

#[test]
fn an_alert_from_a_window_survives_the_rejoin_although_its_task_was_edited() {
    let edit = Some(".message('edited')");
    super::scene(async move || rejoin_with_an_alert_from_a_window("|mean('v').as('v')", edit).await);
}

#[test]
fn an_alert_from_a_query_survives_the_rejoin_and_its_next_result_resolves_it() {
    static URL: OnceLock<String> = OnceLock::new();
    static VALUE: AtomicU64 = AtomicU64::new(25);

    super::scene(async || {
        let influxdb = Server::start(|_| {
            let time = jiff::Timestamp::from_nanosecond(wall().into()).unwrap().to_string();
            let series =
                json!({"name": "m", "columns": ["time", "v"], "values": [[time, VALUE.load(Relaxed)]]});
            let body = json!({"results": [{"statement_id": 0, "series": [series]}]});
            Response::new(200, &[], body.to_string())
        });
        URL.set(influxdb.url()).unwrap();
        let mut cluster = super::scenes::cluster(3, Some(ISOLATED_AFTER));
        cluster.tune = |options| test_engine::with_influxdb(URL.get().unwrap(), None)(options);
        let mut scene = Scene::of(Story::open(cluster, Chance::new(1), Chance::new(2)).await.unwrap()).await;

        let script = format!(
            r#"batch|query('SELECT v FROM "db"."rp"."m"').period(30s).every(30s)
                |alert().id('a').crit(lambda: "v" > 20).stateChangesOnly().post('{}')"#,
            scene.story.receivers.url("query")
        );
        scene.story.define_task("query", &script).await.unwrap();
        scene.story.prepare().await.unwrap();
        scene.kill_majority().await;
        scene.story.receivers.wait_for("query", "a", CRITICAL).await;

        // The cluster never sees the value that has raised the alert.
        VALUE.store(5, Relaxed);
        scene.settle().await;
        assert_eq!(scene.story.receivers.levels("query", "a"), [CRITICAL]);

        scene.story.receivers.wait_for("query", "a", OK).await;
        scene.story.close().await;
    });
}
