//! Backfilled points count, but never replace a state that newer points of their series have set.

use super::member::{SHARDS, name};
use super::scenes::leader;
use super::stage::Scene;
use super::writers::write_lines;
use engine::Engine;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use test_engine::receivers::{CRITICAL, OK, TOPIC, WARNING, handler, point, silence};
use test_support::{until, until_async};

const LATENCY: Duration = Duration::from_millis(100);

/// Waits until the only field at the endpoint `n` of a task has this value.
async fn wait_for_value(scene: &Scene, task: &'static str, expected: f64) {
    until_async(&format!("`{task}` to show {expected}"), async || {
        let shown = scene.on(1, async move |engine| engine.endpoint(task, "n").await).await;
        let rows = shown.map_or_default(|(shown, _)| shown);
        let row = rows.iter().flatten().next().map_or_default(|row| test_engine::row_text(row));
        let value = serde_json::from_str::<Value>(&row).unwrap_or_default()["values"][0][1].as_f64();
        if value == Some(expected) { Ok(()) } else { Err(row) }
    })
    .await;
}

async fn lead_all_shards(scene: &Scene, member: u64) {
    for shard in 0..SHARDS {
        until_async("the transfer of leadership", async || {
            let client = scene.client(member);
            client
                .ask(move |engine| async move { engine.hand_over(Some(shard), Some(name(member))).await })
                .await;
            leader(&[client], Some(shard as usize)).await
        })
        .await;
    }
}

/// Member 1 leads when the calm point arrives.
async fn recover_on_the_majority(leader_at_rejoin: u64) {
    let mut scene = Scene::open(3).await;
    scene.story.isolate(3).await;
    scene.write(3, &["calm", "firing"], CRITICAL).await;
    scene.wait_for(&["calm", "firing"], CRITICAL).await;

    lead_all_shards(&scene, 1).await;
    scene.write(1, &["calm"], OK).await;
    lead_all_shards(&scene, leader_at_rejoin).await;

    scene.rejoin().await;
    scene.wait_for(&["calm"], OK).await;
    scene.settle().await;
    assert_eq!(scene.story.receivers.changes("script", "calm"), [CRITICAL, OK]);
    assert_eq!(scene.story.receivers.changes("script", "firing"), [CRITICAL]);
    wait_for_value(&scene, "t", 3.0).await;
    scene.story.close().await;
}

#[test]
fn a_calm_point_on_the_majority_resolves_what_the_isolated_member_raised() {
    super::scene(async || recover_on_the_majority(1).await);
}

#[test]
fn a_new_leader_knows_which_backfilled_points_are_overtaken() {
    super::scene(async || recover_on_the_majority(2).await);
}

#[test]
fn a_backfill_does_not_reset_a_state_duration() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        let script = r#"stream|from().measurement('m')|stateDuration(lambda: "v" > 10).unit(1s)
            |eval(lambda: "state_duration").as('n')|httpOut('n')"#;
        scene.story.define_task("duration", script).await.unwrap();
        scene.story.prepare().await.unwrap();
        scene.story.isolate(3).await;

        // The timestamps are one second apart.
        scene.write(3, &["a"], OK).await;
        scene.write(1, &["a"], WARNING).await;
        scene.write(1, &["a"], WARNING).await;
        scene.rejoin().await;
        wait_for_value(&scene, "t", 3.0).await;

        scene.write(1, &["a"], WARNING).await;
        wait_for_value(&scene, "duration", 2.0).await;
        wait_for_value(&scene, "t", 4.0).await;
        scene.story.close().await;
    });
}

/// Two consecutive points are at the same level. The survivor has the first, and a member that returns gets the second.
/// Returns the number of the point that the receiver's event comes from.
async fn point_that_pages(backfill_delay: Duration) -> i64 {
    let mut scene = Scene::open(3).await;
    scene.kill_majority().await;
    simulator::set_offline(3, true);
    scene.write(3, &["a"], WARNING).await;

    // A rejoin begins with the silences, and waits for one that is being stored.
    scene
        .on(3, async move |engine| {
            let isolated = engine.isolated_engine().expect("an isolation");
            isolated.disk().1.flushes().set_hung(true);
            let silenced = isolated.clone();
            tokio::spawn(async move { silenced.put_silence(silence("other"), None).await });
            tokio::spawn(async move {
                tokio::time::sleep(backfill_delay).await;
                isolated.disk().1.flushes().set_hung(false);
            });
        })
        .await;

    scene.start(1).await;
    scene.start(2).await;
    scene.write(1, &["a"], WARNING).await;
    scene.settle().await;
    wait_for_value(&scene, "t", 2.0).await;

    let time = scene.story.receivers.accepted("script")[0].time;
    scene.story.close().await;
    time / 1_000_000_000 - 1_700_000_000
}

#[test]
fn members_that_return_hold_new_writes_for_a_backfill() {
    super::scene(async || assert_eq!(point_that_pages(Duration::from_secs(6)).await, 1));
}

#[test]
fn new_writes_overtake_a_backfill_after_ten_seconds() {
    super::scene(async || assert_eq!(point_that_pages(Duration::from_secs(16)).await, 2));
}

/// Writes a point with a timestamp of its own, and waits until the receiver has its level.
pub async fn notify(scene: &Scene, member: u64, host: &str, level: &str, second: u64) {
    let client = scene.client(member);
    let line = point("m", host, level, 1_700_000_000 + second);
    until_async("a write", async || write_lines(&client, line.clone(), line.clone()).await).await;
    scene.wait_for(&[host], level).await;
}

async fn recover_on_both_sides([first, second]: [u64; 2]) {
    let mut scene = Scene::open(3).await;
    scene.story.isolate(3).await;
    for (member, level, time) in [(first, CRITICAL, 1), (first, OK, 3), (second, WARNING, 2), (second, OK, 3)]
    {
        notify(&scene, member, "h", level, time).await;
        tokio::time::sleep(Duration::from_secs(1)).await;
    }

    scene.settle().await;
    for receiver in ["script", "topic", "published", "escalated", "grouped", "routed"] {
        let distinct = scene.story.receivers.deduplicated(receiver);
        assert_eq!(distinct.last().unwrap().level, OK, "{distinct:#?}");
    }
    scene.story.close().await;
}

#[test]
fn a_receiver_that_drops_the_isolated_members_copy_of_a_recovery_is_corrected() {
    super::scene(async || recover_on_both_sides([1, 3]).await);
}

#[test]
fn a_receiver_that_drops_the_majoritys_copy_of_a_recovery_is_corrected() {
    super::scene(async || recover_on_both_sides([3, 1]).await);
}

/// An isolated member crashes before it has recorded a delivery, and the majority then sends the level of an older point. The
/// backfill repeats the member's event under its key, and the receiver responds to that copy after `response_delay`.
async fn repeat_an_unrecorded_event(scene: &mut Scene, host: &str, response_delay: Duration) {
    let member = scene.owner(1, "main:t:alert2").await % 3 + 1;
    scene.story.isolate(member).await;
    scene.story.receivers.set_delay(Duration::from_secs(1));
    notify(scene, member, host, CRITICAL, 2).await;
    scene.kill(member).await;

    scene.story.receivers.set_delay(Duration::ZERO);
    notify(scene, member % 3 + 1, host, WARNING, 1).await;

    scene.story.receivers.set_delay(response_delay);
    scene.story.renew_hardware();
    scene.story.cluster.net.set_latency(LATENCY);
    scene.start(member).await;
    until("the rejoin", || !scene.story.members[member as usize - 1].has_isolation_data()).await;

    scene.story.receivers.set_delay(Duration::ZERO);
    scene.settle().await;
}

/// The member doubts its delivery at the end of its rejoin. The responses come before, during and after that proposal.
#[test]
fn a_receiver_that_drops_a_backfilled_copy_is_corrected_whenever_it_responds() {
    super::scene(async || {
        let mut scene = Scene::open(3).await;
        for hops in 3..10 {
            let host = format!("h{hops}");
            repeat_an_unrecorded_event(&mut scene, &host, LATENCY * hops).await;

            let levels = scene.story.receivers.deduplicated_levels("script", &host);
            assert_eq!(levels, [CRITICAL, WARNING, CRITICAL], "{host}");
        }
        scene.story.close().await;
    });
}

#[derive(Clone, Copy, PartialEq)]
enum Attempt {
    InFlight,
    TimedOut,
    /// The end of a silence has planned it, so it is not a queued event.
    CatchUpTimedOut,
}

/// Whether an attempt of the isolated member 3 to notify the receiver `slow` has failed.
async fn has_failed_attempt(scene: &Scene) -> bool {
    let lanes = scene.on(3, async |engine| engine.isolated_engine().unwrap().deliverer.stats()).await;
    lanes.iter().any(|lane| &*lane.handler == "slow" && lane.failed > 0)
}

/// The receiver `slow` accepts an isolated member's event, but does not respond before the rejoin.
async fn rejoin_without_a_response(attempt: Attempt) {
    let mut scene = Scene::open(3).await;
    let times_out = attempt != Attempt::InFlight;
    let timeout = if times_out { "500ms" } else { "1h" };
    let options = json!({"url": scene.story.receivers.url("slow"), "timeout": timeout});
    scene.story.define_handler(TOPIC, handler("slow", "post", options)).await.unwrap();
    scene.story.prepare().await.unwrap();
    scene.story.isolate(3).await;

    if attempt == Attempt::CatchUpTimedOut {
        let mut brief = silence("h");
        brief.end = brief.start + 5_000_000_000;
        brief.until = brief.end;
        let put =
            async move |engine: Arc<Engine>| engine.isolated_engine().unwrap().put_silence(brief, None).await;
        scene.on(3, put).await.unwrap();
    }

    let receivers = &scene.story.receivers;
    receivers.set_delay(Duration::from_secs(25));
    notify(&scene, 3, "h", CRITICAL, 2).await;
    receivers.wait_for("slow", "h", CRITICAL).await;

    // Retries must not reach the receiver, or the member would record the delivery.
    receivers.set_down(true);
    if times_out {
        until_async("the timeout", async || has_failed_attempt(&scene).await).await;
    }
    simulator::set_offline(3, true);
    receivers.set_down(false);
    receivers.set_delay(Duration::ZERO);
    notify(&scene, 1, "h", WARNING, 1).await;
    receivers.wait_for("slow", "h", WARNING).await;

    assert_eq!(has_failed_attempt(&scene).await, times_out);
    scene.story.cluster.net.heal();
    until_async("the rejoin", async || !scene.client(3).is_isolated().await).await;
    scene.settle().await;
    assert_eq!(scene.story.receivers.deduplicated_levels("slow", "h"), [CRITICAL, WARNING, CRITICAL]);
    scene.story.close().await;
}

#[test]
fn an_attempt_that_is_still_in_flight_at_the_rejoin_is_doubted() {
    super::scene(async || rejoin_without_a_response(Attempt::InFlight).await);
}

#[test]
fn an_attempt_that_has_timed_out_before_the_rejoin_is_doubted() {
    super::scene(async || rejoin_without_a_response(Attempt::TimedOut).await);
}

#[test]
fn a_catch_up_that_has_timed_out_before_the_rejoin_is_doubted() {
    super::scene(async || rejoin_without_a_response(Attempt::CatchUpTimedOut).await);
}
