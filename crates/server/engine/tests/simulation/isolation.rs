//! What receivers get while a member is isolated, and when it rejoins.

use super::member::name;
use super::scenes::leader;
use super::stage::{HOSTS, ISOLATED_AFTER, Scene};
use super::story::Story;
use super::writers::write_lines;
use catalog::received::RECEIVED;
use catalog::rejoin::BUILT_IN;
use engine::clock::wall;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use test_engine::receivers::{
    CRITICAL, OK, TOPIC, WARNING, group_id, handler, point, prometheus_alert, silence,
};
use test_support::chance::Chance;
use test_support::{LIMIT, until, until_async};

#[test]
fn the_majority_suspects_an_isolation_until_the_member_has_rejoined() {
    const POLL_INTERVAL: Duration = Duration::from_millis(100);

    super::scene(async || {
        let mut scene = Scene::open(3).await;
        let is_suspected = async |scene: &Scene| {
            scene.on(1, async |engine| engine.catalog().alerting().local.may_have_isolated_peer).await
        };
        scene.story.isolate(3).await;
        until_async("the suspicion", async || is_suspected(&scene).await).await;

        // Member 3 is up again, but cannot catch up, and most calls to it time out.
        let net = &scene.story.cluster.net;
        net.heal();
        net.block_groups(0..=0, [3]);
        net.slow_down(3, 1, Duration::from_secs(10));
        for _ in 0..300 {
            tokio::time::sleep(POLL_INTERVAL).await;
            assert!(scene.client(3).is_isolated().await);
            assert!(is_suspected(&scene).await);
        }

        scene.rejoin().await;
        until_async("the end of the suspicion", async || !is_suspected(&scene).await).await;
        scene.story.close().await;
    });
}

#[test]
fn groups_and_escalations_keep_firing_when_the_majority_returns() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        // This timer starts during the isolation, and usually ends after it.
        let later = handler("later", "escalate", json!({"after": "4s", "topic": "later"}));
        scene.story.define_handler(TOPIC, later).await.unwrap();
        scene.story.define_handler("later", scene.story.receivers.post("later")).await.unwrap();
        scene.story.prepare().await.unwrap();
        scene.kill_majority().await;
        scene.write(3, &["a"], CRITICAL).await;
        scene.story.receivers.wait_for("escalated", "a", CRITICAL).await;
        scene.story.receivers.wait_for("grouped", &group_id("a"), CRITICAL).await;
        scene.settle().await;
        scene.assert_changes("a", &[CRITICAL]);
        scene.story.receivers.wait_for("later", "a", CRITICAL).await;

        scene.write(3, &["a"], OK).await;
        scene.wait_for(&["a"], OK).await;
        scene.settle().await;
        scene.assert_changes("a", &[CRITICAL, OK]);
        assert_eq!(scene.story.receivers.changes("later", "a"), [CRITICAL, OK]);
        scene.story.close().await;
    });
}

#[test]
fn notifications_that_were_pending_at_the_loss_of_quorum_do_not_follow_the_recovery() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        scene.story.receivers.set_down(true);
        scene.write(3, &HOSTS, CRITICAL).await;

        let survivor = scene.client(3);
        until_async("the pending notifications", async || {
            let pending = survivor.ask(|engine| async move {
                engine.catalog().deliveries().filter(|delivery| delivery.topic.starts_with("main:")).count()
            });
            pending.await == Some(HOSTS.len())
        })
        .await;

        scene.kill_majority().await;
        scene.story.receivers.set_down(false);
        scene.wait_for(&HOSTS, CRITICAL).await;
        scene.write(3, &HOSTS, OK).await;
        scene.wait_for(&HOSTS, OK).await;
        scene.settle().await;

        for host in HOSTS {
            assert_eq!(scene.story.receivers.changes("script", host), [CRITICAL, OK], "{host}");
        }
        scene.story.close().await;
    });
}

#[test]
fn the_backfill_sends_what_an_isolated_member_could_not_unless_the_cluster_has_a_later_event() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        scene.story.isolate(3).await;
        simulator::set_offline(3, true);
        scene.write(3, &["kept", "overtaken"], CRITICAL).await;
        scene.write(3, &["kept"], WARNING).await;
        scene.write(1, &["overtaken"], WARNING).await;
        scene.wait_for(&["overtaken"], WARNING).await;
        scene.story.cluster.net.heal();
        until_async("the rejoin", async || !scene.client(3).is_isolated().await).await;
        scene.settle().await;
        assert_eq!(scene.story.receivers.changes("script", "kept"), [CRITICAL, WARNING]);
        assert_eq!(scene.story.receivers.changes("script", "overtaken"), [WARNING]);
        scene.story.close().await;
    });
}

#[test]
fn a_restarted_member_that_lags_does_not_doubt_the_events_of_its_backfill() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        let member = scene.owner(1, "main:t:alert2").await % 3 + 1;
        scene.story.isolate(member).await;
        simulator::set_offline(member, true);
        scene.write(member, &HOSTS, CRITICAL).await;
        scene
            .on(member, async |engine| {
                let isolated = engine.isolated_engine().expect("an isolation");
                until("the queued notifications", || {
                    let catalog = isolated.catalog();
                    catalog.deliveries().filter(|delivery| delivery.topic.starts_with("main:")).count()
                        == HOSTS.len()
                })
                .await;
            })
            .await;
        scene.kill(member).await;

        // The slow receiver keeps the deliveries unrecorded until after the rejoin.
        scene.story.receivers.set_delay(Duration::from_secs(2));
        scene.story.renew_hardware();
        scene.start(member).await;
        scene.client(member).with_disk(|log, _| log.slow_down(Duration::from_millis(100)));
        until("the rejoin", || !scene.story.members[member as usize - 1].has_isolation_data()).await;

        scene.story.receivers.set_delay(Duration::ZERO);
        scene.settle().await;
        for host in HOSTS {
            assert_eq!(scene.story.receivers.levels("script", host), [CRITICAL], "{host}");
        }
        scene.story.close().await;
    });
}

#[test]
fn a_member_without_a_replica_of_a_shard_raises_its_first_alerts_in_isolation() {
    super::scene(async || {
        let mut scene = Scene::open(4).await;
        let member = until_async("a member without a replica", async || {
            for member in 1..=4 {
                if scene.on(member, async |engine| engine.host.replica(0).is_none()).await {
                    return Some(member);
                }
            }
            None
        })
        .await;
        scene.story.isolate(member).await;
        scene.write(member, &HOSTS, CRITICAL).await;
        scene.wait_for(&HOSTS, CRITICAL).await;
        scene.settle().await;
        wait_for_count(&scene, "t", HOSTS.len()).await;
        scene.story.close().await;
    });
}

#[test]
fn an_orderly_restart_in_a_pair_repeats_no_notification() {
    super::scene(async || {
        let mut scene = Scene::open(2).await;
        let owner = scene.owner(1, "main:t:alert2").await;
        let survivor = 3 - owner;
        scene.story.receivers.set_delay(Duration::from_millis(200));
        scene.write(survivor, &HOSTS, CRITICAL).await;
        until("a delivery in flight", || !scene.story.receivers.accepted("script").is_empty()).await;
        scene.story.members[owner as usize - 1].stop().await;
        scene.story.list_clients();
        scene.story.receivers.set_delay(Duration::ZERO);
        scene.client(survivor).until_isolated().await;
        scene.wait_for(&HOSTS, CRITICAL).await;
        scene.write(survivor, &HOSTS, OK).await;
        scene.wait_for(&HOSTS, OK).await;
        scene.settle().await;

        for host in HOSTS {
            assert_eq!(scene.story.receivers.levels("script", host), [CRITICAL, OK], "{host}");
        }
        scene.story.close().await;
    });
}

/// Like [`with_timeout`], for as long as a test runs.
async fn with_slow_receiver() -> (Scene, u64, u64) {
    with_timeout("1h").await
}

/// Three members without isolation, and the receiver `slow`. Returns the owner of its topic and another member.
async fn with_timeout(timeout: &str) -> (Scene, u64, u64) {
    let mut scene = Scene::open_with(3, None).await;
    let options = json!({"url": scene.story.receivers.url("slow"), "timeout": timeout});
    scene.story.define_handler(TOPIC, handler("slow", "post", options)).await.unwrap();
    scene.story.prepare().await.unwrap();
    let owner = scene.owner(1, TOPIC).await;
    (scene, owner, owner % 3 + 1)
}

#[test]
fn the_last_member_stops_without_waiting_for_a_commit() {
    super::scene(async || {
        let (mut scene, owner, other) = with_slow_receiver().await;
        let held = scene.story.receivers.hold_next("slow");
        scene.write(owner, &["h0"], CRITICAL).await;
        until("a delivery in flight", || !scene.story.receivers.awaits_held()).await;

        for member in [other, other % 3 + 1] {
            scene.kill(member).await;
        }

        drop(held);
        until_async("a report that cannot be committed", async || {
            scene.on(owner, |engine| async move { !engine.deliverer.unreported().is_empty() }).await
        })
        .await;

        let stopped = tokio::time::timeout(LIMIT / 2, scene.story.members[owner as usize - 1].stop()).await;
        assert!(stopped.is_ok(), "the shutdown waits for its limit, in simulated time");

        scene.story.restart_all().await.unwrap();
        scene.write(owner, &["h0"], OK).await;
        scene.settle().await;

        let mut levels = scene.story.receivers.levels("slow", "h0");
        // The delivery was not recorded, so it may be repeated.
        levels.dedup();
        assert_eq!(levels, [CRITICAL, OK]);
        scene.story.close().await;
    });
}

#[test]
fn a_member_that_returns_does_not_repeat_what_another_has_in_flight() {
    super::scene(async || {
        let (mut scene, owner, other) = with_slow_receiver().await;
        scene.story.members[owner as usize - 1].stop().await;
        scene.story.list_clients();

        let held = scene.story.receivers.hold_next("slow");
        scene.write(other, &["h0"], CRITICAL).await;
        until("a delivery in flight", || !scene.story.receivers.awaits_held()).await;
        scene.story.restart_all().await.unwrap();

        for member in [other, owner] {
            until_async("the member to own its topic", async || scene.owner(member, TOPIC).await == owner)
                .await;
        }

        drop(held);
        scene.write(owner, &["h0"], OK).await;
        scene.settle().await;
        assert_eq!(scene.story.receivers.levels("slow", "h0"), [CRITICAL, OK]);
        scene.story.close().await;
    });
}

#[test]
fn a_delivery_that_ends_after_the_loss_of_quorum_is_not_corrected_at_the_rejoin() {
    super::scene(async || {
        let mut scene = Scene::open(2).await;
        let survivor = scene.owner(1, "main:t:alert2").await;
        let held = scene.story.receivers.hold_next("script");
        scene.write(survivor, &["h0"], CRITICAL).await;
        until("a delivery in flight", || !scene.story.receivers.awaits_held()).await;
        scene.story.members[2 - survivor as usize].kill(false).await;
        scene.story.list_clients();
        drop(held);
        scene.client(survivor).until_isolated().await;
        scene.write(survivor, &["h0"], OK).await;
        scene.wait_for(&["h0"], OK).await;
        scene.settle().await;
        assert_eq!(scene.story.receivers.levels("script", "h0"), [CRITICAL, OK]);
        scene.story.close().await;
    });
}

#[test]
fn an_old_level_from_an_isolated_member_is_corrected_although_the_response_to_the_new_one_comes_later() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        let isolated = scene.owner(1, "main:t:alert2").await % 3 + 1;
        scene.story.isolate(isolated).await;

        let held = scene.story.receivers.hold_next("script");
        scene.write(isolated, &["h0"], WARNING).await;
        until("a delivery in flight", || !scene.story.receivers.awaits_held()).await;
        scene.story.receivers.set_delay(Duration::from_secs(8));
        scene.write(isolated % 3 + 1, &["h0"], CRITICAL).await;
        scene.wait_for(&["h0"], CRITICAL).await;
        scene.story.receivers.set_delay(Duration::ZERO);
        drop(held);
        scene.wait_for(&["h0"], WARNING).await;
        scene.settle().await;
        assert_eq!(scene.story.receivers.levels("script", "h0"), [CRITICAL, WARNING, CRITICAL]);
        scene.story.close().await;
    });
}

#[test]
fn a_delivery_of_a_former_owner_that_arrives_after_the_recovery_is_corrected() {
    super::scene(async || {
        let (mut scene, owner, other) = with_slow_receiver().await;
        let held = scene.story.receivers.hold_next("slow");
        scene.write(other, &["h0"], CRITICAL).await;
        until("a delivery in flight", || !scene.story.receivers.awaits_held()).await;
        scene.story.cut_off(owner);
        scene.write(other, &["h0"], OK).await;
        scene.story.receivers.wait_for("slow", "h0", OK).await;
        drop(held);
        scene.story.receivers.wait_for("slow", "h0", CRITICAL).await;
        scene.settle().await;
        scene.story.receivers.wait_for("slow", "h0", OK).await;
        scene.story.close().await;
    });
}

#[test]
fn an_isolated_member_raises_deadman_alerts_only_for_hosts_that_wrote_to_it() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        // It repeats its alerts in every interval, so the result does not depend on when a host last wrote.
        let script = format!(
            "stream|from().measurement('beat').groupBy('host')|deadman(0.0, 1s)\
         .id('{{{{ index .Tags \"host\" }}}}').post('{}')",
            scene.story.receivers.url("deadman")
        );
        scene.story.define_task("deadman", &script).await.unwrap();
        scene.story.prepare().await.unwrap();
        scene.write_to(1, "beat", &HOSTS, OK).await;
        assert!(scene.story.catch_up().await);
        scene.story.isolate(3).await;
        let isolated = wall();

        let local = ["l0", "l1", "l2", "l3", "l4", "l5"];
        scene.write_to(3, "beat", &local, OK).await;
        let raised = || {
            let accepted = scene.story.receivers.accepted("deadman").into_iter();
            let raised =
                accepted.filter(|notification| notification.provisional && notification.time > isolated);
            raised.map(|notification| notification.id).collect::<Vec<_>>()
        };
        until("two intervals without points", || {
            let raised = raised();
            local.iter().all(|host| raised.iter().filter(|id| id == host).count() >= 2)
        })
        .await;
        assert_eq!(raised().into_iter().collect::<BTreeSet<_>>(), local.map(String::from).into());
        scene.story.close().await;
    });
}

#[test]
fn points_of_one_host_on_both_sides_of_a_partition_cause_no_false_change() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        scene.write(1, &["relapses"], CRITICAL).await;
        scene.wait_for(&["relapses"], CRITICAL).await;
        scene.settle().await;
        scene.story.isolate(3).await;
        // Each step is a change for the side that gets it.
        for (host, member, level) in [
            ("relapses", 3, OK),
            ("relapses", 1, OK),
            ("relapses", 1, CRITICAL),
            ("recovers", 3, CRITICAL),
            ("recovers", 1, CRITICAL),
            ("recovers", 1, OK),
            ("fires", 1, CRITICAL),
            ("fires", 3, CRITICAL),
            ("flickers", 3, CRITICAL),
        ] {
            let count = || scene.story.receivers.levels("script", host).len();
            let before = count();
            scene.write(member, &[host], level).await;
            until(&format!("{host} to be {level} on {}", name(member)), || count() > before).await;
        }
        // The majority sees no change in this one.
        scene.write(1, &["flickers"], OK).await;
        scene.settle().await;
        let changes = |scene: &Scene, host| scene.story.receivers.changes("script", host);
        assert_eq!(changes(&scene, "relapses"), [CRITICAL, OK, CRITICAL]);
        assert_eq!(changes(&scene, "recovers"), [CRITICAL, OK]);
        assert_eq!(changes(&scene, "fires"), [CRITICAL]);

        // The alert nodes continue from these levels, not from those of the backfilled points.
        scene.write(1, &["relapses", "fires", "flickers"], OK).await;
        scene.write(1, &["recovers"], CRITICAL).await;
        scene.wait_for(&["relapses", "fires", "flickers"], OK).await;
        scene.wait_for(&["recovers"], CRITICAL).await;
        scene.settle().await;
        assert_eq!(changes(&scene, "flickers"), [CRITICAL, OK]);
        scene.story.close().await;
    });
}

/// Waits until the endpoint `n` of a task has counted exactly `points`.
async fn wait_for_count(scene: &Scene, task: &'static str, points: usize) {
    until_async(&format!("{points} points to be counted"), async || {
        let shown = scene.on(1, async move |engine| engine.endpoint(task, "n").await).await;
        let rows = shown.map_or_default(|(shown, _)| shown);
        let row = rows.iter().flatten().next().map_or_default(|row| test_engine::row_text(row));
        let count = serde_json::from_str::<Value>(&row).unwrap_or_default()["values"][0][1].clone();
        if count == points { Ok(()) } else { Err(row) }
    })
    .await;
}

/// All members rejoin, so every shard's leader runs backfilled points while its own writes still go to its isolated engine.
#[test]
fn the_loopback_points_of_a_backfill_count_once() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        let writer = "stream|from().measurement('m').groupBy('host')\
            |kapacitorLoopback().database('derived').retentionPolicy('rp').measurement('copy')";
        let reader = "dbrp \"derived\".\"rp\"\n\
            stream|from().measurement('copy')|eval(lambda: count()).as('n')|httpOut('n')";
        scene.story.define_task("writer", writer).await.unwrap();
        scene.story.define_task("reader", reader).await.unwrap();
        scene.story.prepare().await.unwrap();

        for member in 1..=3 {
            for other in (1..=3).filter(|other| *other != member) {
                scene.story.cluster.net.cut(member, other, true);
            }
        }

        for member in 1..=3 {
            scene.client(member).until_isolated().await;
            scene.write(member, &HOSTS, OK).await;
        }

        scene.story.cluster.net.heal();
        scene.rejoin().await;
        wait_for_count(&scene, "t", 3 * HOSTS.len()).await;
        wait_for_count(&scene, "reader", 3 * HOSTS.len()).await;
        scene.story.close().await;
    });
}

#[test]
fn a_slow_member_rejoins_while_points_keep_coming() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        scene.kill_majority().await;
        for level in [CRITICAL, OK, CRITICAL, OK] {
            scene.write(3, &HOSTS, level).await;
            scene.wait_for(&HOSTS, level).await;
        }

        for other in [1, 2] {
            scene.story.cluster.net.slow_down(3, other, Duration::from_millis(60));
        }

        scene.client(3).with_disk(|log, _| log.slow_down(Duration::from_millis(20)));
        scene.story.restart_all().await.unwrap();
        let has_rejoined = AtomicBool::new(false);
        let mut points = 4 * HOSTS.len();

        let load = async {
            while !has_rejoined.load(Relaxed) {
                scene.write(3, &["busy"], if points % 40 < 20 { CRITICAL } else { OK }).await;
                points += 1;
                tokio::time::sleep(Duration::from_millis(2)).await;
            }
        };

        let rejoin = async {
            until_async("the rejoin", async || !scene.client(3).is_isolated().await).await;
            has_rejoined.store(true, Relaxed);
        };
        tokio::join!(load, rejoin);
        scene.settle().await;

        for host in HOSTS {
            assert_eq!(scene.story.receivers.levels("script", host), [CRITICAL, OK, CRITICAL, OK], "{host}");
        }

        wait_for_count(&scene, "t", points).await;
        scene.story.close().await;
    });
}

#[test]
fn an_isolated_member_reports_itself_accepts_prometheus_alerts_and_obeys_silences() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        for topic in [BUILT_IN, RECEIVED] {
            scene.story.define_handler(topic, scene.story.receivers.post(topic)).await.unwrap();
        }
        scene.write(3, &["ends"], CRITICAL).await;
        scene.wait_for(&["ends"], CRITICAL).await;
        scene.settle().await;
        for host in ["begins", "ends", "passes"] {
            let put = |engine: std::sync::Arc<engine::Engine>| async move {
                engine.put_silence(silence(host), None).await
            };
            scene.story.change(put).await.unwrap();
        }
        scene.story.prepare().await.unwrap();
        let reports = |scene: &Scene| scene.story.receivers.levels(BUILT_IN, "isolated:member=m3");
        // A busy machine may have isolated the member before.
        let earlier = reports(&scene).len();
        scene.story.isolate(3).await;

        let now = wall();
        let isolated = scene.client(3);
        let sent =
            isolated.ask(|engine| async move { engine.receive_alerts(prometheus_alert(now, -5, 900)).await });
        sent.await.expect("it runs").expect("the alert is accepted");
        scene.story.receivers.wait_for(RECEIVED, "Down", CRITICAL).await;
        scene.write(3, &["begins", "passes"], CRITICAL).await;
        scene.write(3, &["ends", "passes"], OK).await;
        scene.wait_for(&["ends"], OK).await;
        until("the report of the isolation", || reports(&scene).len() > earlier).await;
        assert_eq!(reports(&scene)[earlier..], [CRITICAL]);

        scene.story.renew_hardware();
        until("the end of the isolation", || reports(&scene).len() > earlier + 1).await;
        assert_eq!(reports(&scene)[earlier..earlier + 2], [CRITICAL, OK]);
        assert_eq!(scene.story.receivers.levels("script", "begins"), [""; 0]);
        for host in ["begins", "ends", "passes"] {
            scene.story.change(|engine| async move { engine.end_silence(host, None).await }).await.unwrap();
        }
        scene.settle().await;
        scene.assert_changes("begins", &[CRITICAL]);
        scene.assert_changes("ends", &[CRITICAL, OK]);
        scene.assert_changes("passes", &[]);
        assert_eq!(scene.story.receivers.changes(RECEIVED, "Down"), [CRITICAL]);

        // The cluster has taken the alert over, so any member can end it.
        let end = |engine: std::sync::Arc<engine::Engine>| async move {
            engine.receive_alerts(prometheus_alert(now, -5, 0)).await
        };
        scene.story.change(end).await.unwrap();
        scene.story.receivers.wait_for(RECEIVED, "Down", OK).await;
        scene.story.close().await;
    });
}

#[test]
fn an_isolated_member_ignores_resent_points_but_not_a_clock_that_was_set_back() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        scene.kill_majority().await;
        let client = scene.client(3);
        let points = [(CRITICAL, 1000), (OK, 990), (CRITICAL, 1000), (WARNING, 0)];
        for (number, (level, seconds)) in points.into_iter().enumerate() {
            let line = point("m", "h", level, 1_700_000_000 + seconds);
            write_lines(&client, number.to_string(), line).await.unwrap();
        }

        scene.wait_for(&["h"], WARNING).await;
        assert_eq!(scene.story.receivers.levels("script", "h"), [CRITICAL, WARNING]);
        scene.story.close().await;
    });
}

#[test]
fn an_isolated_member_ignores_a_resent_batch_of_several_series_but_not_a_series_that_lags() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        scene.kill_majority().await;
        let line =
            |disk, level, seconds: u64| point(&format!("m,disk={disk}"), "h", level, 1_700_000_000 + seconds);
        let batch =
            [line("a", CRITICAL, 10), line("b", CRITICAL, 10), line("a", OK, 20), line("b", OK, 20)].concat();
        for (number, lines) in [batch.clone(), batch, line("c", WARNING, 15)].into_iter().enumerate() {
            write_lines(&scene.client(3), number.to_string(), lines).await.unwrap();
        }

        scene.wait_for(&["h"], WARNING).await;
        assert_eq!(scene.story.receivers.levels("script", "h"), [CRITICAL, OK, WARNING]);
        scene.story.close().await;
    });
}

#[test]
fn a_member_that_has_missed_a_merge_does_not_notify_of_its_backfill() {
    super::scene(async || {
        // Without checkpoints, the copy of an isolated member runs the backfilled points again.
        let mut cluster = super::scenes::cluster(3, Some(ISOLATED_AFTER * 5));
        cluster.checkpoint_interval = LIMIT * 10;
        let mut scene = Scene::of(Story::open(cluster, Chance::new(1), Chance::new(2)).await.unwrap()).await;
        scene.story.isolate(3).await;
        for level in [CRITICAL, OK] {
            scene.write(3, &HOSTS, level).await;
            scene.wait_for(&HOSTS, level).await;
        }

        // A follower gets the backfilled points, but no change of the catalog.
        let majority = [scene.client(1), scene.client(2)];
        let follower = 3 - until_async("a leader", async || leader(&majority, None).await).await.id;
        let net = scene.story.cluster.net.clone();
        net.cut(3 - follower, follower, true);
        net.heal();
        net.block_groups(0..=0, [follower]);
        scene.client(follower).until_isolated().await;
        scene.write(follower, &["last"], CRITICAL).await;
        scene.wait_for(&["last"], CRITICAL).await;
        tokio::time::sleep(ISOLATED_AFTER).await;

        for host in HOSTS {
            assert_eq!(scene.story.receivers.levels("script", host), [CRITICAL, OK], "{host}");
        }
        scene.settle().await;
        scene.story.close().await;
    });
}

#[test]
fn a_backlog_that_was_delivered_in_isolation_needs_no_correction() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        scene.story.receivers.set_down(true);
        for level in [CRITICAL, OK, CRITICAL] {
            scene.write(3, &["h"], level).await;
        }

        let survivor = scene.client(3);
        until_async("the pending notifications", async || {
            let pending = survivor.ask(|engine| async move {
                engine.catalog().deliveries().filter(|delivery| delivery.topic.starts_with("main:")).count()
            });
            pending.await == Some(3)
        })
        .await;

        scene.kill_majority().await;
        scene.story.receivers.set_down(false);
        until("the backlog", || scene.story.receivers.levels("script", "h").len() == 3).await;
        scene.settle().await;
        assert_eq!(scene.story.receivers.levels("script", "h"), [CRITICAL, OK, CRITICAL]);
        scene.story.close().await;
    });
}

#[test]
fn notifications_continue_while_the_disk_of_their_owner_is_full() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        for full in 1..=3 {
            let host = HOSTS[full as usize];
            let writer = full % 3 + 1;
            scene.client(full).set_disk_full(true);
            scene.write(writer, &[host], CRITICAL).await;

            for receiver in ["script", "topic", "published", "escalated"] {
                scene.story.receivers.wait_for(receiver, host, CRITICAL).await;
            }

            scene.write(writer, &[host], OK).await;
            scene.wait_for(&[host], OK).await;
            tokio::time::sleep(ISOLATED_AFTER * 3).await;
            scene.settle().await;
            scene.assert_changes(host, &[CRITICAL, OK]);
            assert!(
                !scene.story.receivers.accepted("script").iter().any(|notification| notification.provisional)
            );
        }

        scene.story.close().await;
    });
}

/// The owner of a receiver is cut off during a delivery, which arrives `delay` after the recovery. It never returns.
async fn deliver_late(timeout: &str, delay: Duration, restarts_leader: bool, expected: &[&str]) {
    let (mut scene, owner, other) = with_timeout(timeout).await;
    let held = scene.story.receivers.hold_next("slow");
    scene.write(other, &["h0"], CRITICAL).await;
    until("a delivery in flight", || !scene.story.receivers.awaits_held()).await;
    scene.story.cut_off(owner);
    scene.write(other, &["h0"], OK).await;
    scene.story.receivers.wait_for("slow", "h0", OK).await;

    tokio::time::sleep(delay).await;
    drop(held);
    scene.story.receivers.wait_for("slow", "h0", CRITICAL).await;
    scene.kill(owner).await;

    if restarts_leader {
        let clients = scene.story.clients.lock().clone();
        let leader = until_async("a leader", async || leader(&clients, None).await).await;
        scene.kill(leader.id).await;
        scene.start(leader.id).await;
    }

    tokio::time::sleep(Duration::from_mins(1)).await;
    assert_eq!(scene.story.receivers.levels("slow", "h0"), expected);
    scene.story.close().await;
}

const CORRECTED: &[&str] = &[CRITICAL, OK, CRITICAL, OK];

#[test]
fn a_late_delivery_is_corrected_once_although_its_member_never_returns() {
    super::scene(async || deliver_late("30s", Duration::ZERO, false, CORRECTED).await);
}

#[test]
fn a_late_delivery_is_corrected_although_the_leader_restarts() {
    super::scene(async || deliver_late("30s", Duration::ZERO, true, CORRECTED).await);
}

#[test]
fn a_late_delivery_is_corrected_after_a_long_timeout() {
    let corrected_twice = &[CRITICAL, OK, OK, CRITICAL, OK];
    super::scene(async || deliver_late("70s", Duration::from_secs(50), false, corrected_twice).await);
}

#[test]
fn a_cluster_with_round_trips_of_300_ms_forms_alerts_and_rejoins() {
    super::scene(async || {
        let mut cluster = super::scenes::cluster(3, Some(Duration::from_secs(10)));
        cluster.checkpoint_interval = Duration::from_secs(10);
        cluster.net.set_latency(Duration::from_millis(150));

        let mut scene = Scene::of(Story::open(cluster, Chance::new(1), Chance::new(2)).await.unwrap()).await;
        scene.write(1, &HOSTS, CRITICAL).await;
        scene.wait_for(&HOSTS, CRITICAL).await;
        scene.kill_majority().await;
        scene.write(3, &HOSTS, OK).await;
        scene.story.restart_all().await.unwrap();
        until_async("the rejoin", async || scene.story.check_receivers().await).await;
        scene.wait_for(&HOSTS, OK).await;
        scene.story.close().await;
    });
}
