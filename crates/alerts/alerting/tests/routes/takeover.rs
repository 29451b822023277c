//! What a new owner sends when the previous one has not recorded its last notification.

use super::{SECOND, Story, spec};
use crate::common::owner::Owner;
use alerting::results::{Content, Outcome, PlanResult};
use catalog::Command;
use model::Level::{Critical, Ok, Warning};
use serde_json::json;

/// The owner has failed at second 140, after sending the alert `a` of the task `t`.
fn after_an_unrecorded_page() -> Story {
    let mut story = Story::routed(json!({}));
    story.until(100).report("a", Critical, |event| event.task = "t".into());
    story.now = 140 * SECOND;
    story.owner.plan(&mut story.member, story.now);
    assert_eq!(story.owner.deliveries(&story.member).len(), 1);
    story.owner = Owner::new(2);
    story
}

#[test]
fn a_new_owner_resolves_an_unrecorded_alert_that_ends_before_its_first_plan() {
    let mut story = after_an_unrecorded_page();
    let Story { member, owner, now, .. } = &mut story;
    owner.planner.reassign(member.catalog.alerting(), *now, &mut owner.submitted);
    story.report("a", Ok, |event| event.task = "t".into());
    assert_eq!(story.until(300).got, ["150 webhook0 -a"]);
}

#[test]
fn a_new_owner_resolves_an_unrecorded_alert_although_its_clock_is_behind() {
    let mut story = after_an_unrecorded_page();
    story.now = 50 * SECOND;
    story.report("a", Ok, |event| event.task = "t".into());
    assert_eq!(story.until(300).got, ["60 webhook0 -a"]);
}

#[test]
fn a_new_owner_resolves_an_unrecorded_alert_that_was_acknowledged_by_a_clock_that_is_behind() {
    let mut story = after_an_unrecorded_page();
    story.now = 50 * SECOND;
    story.acknowledge("a", Critical);
    story.now = 140 * SECOND;
    story.until(200).report("a", Ok, |event| event.task = "t".into());
    assert_eq!(story.until(300).got, ["260 webhook0 -a"], "the first flush after the hold");
}

#[test]
fn a_new_owner_resolves_an_alert_that_ended_within_group_wait_only_if_its_open_group_was_flushed() {
    for (start, expected) in [(80, &["150 webhook0 +a -b"][..]), (100, &[])] {
        let mut story = Story::routed(json!({ "repeat_interval": "4h" }));
        story.level("a", Critical).until(start).level("b", Critical);
        story.owner = Owner::new(2);
        story.now += 20 * SECOND;
        assert_eq!(story.level("b", Ok).until(300).got[1..], *expected);
    }
}

#[test]
fn a_new_owner_resolves_an_unrecorded_alert_whose_record_was_replaced() {
    // By another task's alert with its ID, or by its own further changes.
    for later in [[("other", Ok), ("other", Ok)], [("t", Warning), ("t", Ok)]] {
        let mut story = after_an_unrecorded_page();
        for (task, level) in [("t", Ok)].into_iter().chain(later) {
            let command = story.publication("a", level, |event| event.task = task.into());
            story.member.apply(&command).unwrap();
        }
        assert_eq!(story.until(300).got, ["150 webhook0 -a"], "{later:?}");
    }
}

/// The owner has failed at second 90, after sending the recovery of `a`. Also returns the variant of its idempotency key.
fn after_an_unrecorded_recovery() -> (Story, u64) {
    let mut story = Story::routed(json!({ "repeat_interval": "4h", "routes": [{}] }));
    story.level("a", Critical).until(40).level("a", Ok).until(80);
    story.now = 90 * SECOND;
    story.owner.plan(&mut story.member, story.now);
    let variant = story.owner.deliveries(&story.member).remove(0).variant;
    story.owner = Owner::new(2);
    (story, variant)
}

#[test]
fn a_new_owner_repeats_an_unrecorded_recovery_under_its_key() {
    let (mut story, variant) = after_an_unrecorded_recovery();
    story.owner.plan(&mut story.member, story.now);
    assert_eq!(story.owner.deliveries(&story.member).remove(0).variant, variant);
}

#[test]
fn an_alert_pages_again_if_it_fires_between_an_unrecorded_recovery_and_the_takeover() {
    let (mut story, _) = after_an_unrecorded_recovery();
    story.now += SECOND;
    assert_eq!(story.level("a", Critical).until(300).got, ["30 webhook0 +a", "151 webhook0 +a"]);
}

/// The number of notifications after a server is down from the second occurrence of `a` until second 1000.
/// The group's flushes are at seconds 90, 150 and so on.
fn pages_after_a_late_restart(recovers: i64, fires_again: i64) -> usize {
    let mut story = Story::routed(json!({ "repeat_interval": "4h" }));
    story.level("a", Critical).until(recovers).level("a", Ok);

    story.now = fires_again * SECOND;
    let command = story.publication("a", Critical, |_| ());
    story.member.apply(&command).unwrap();

    story.member.restart();
    story.owner = Owner::new(2);
    story.now = 1000 * SECOND;
    story.until(1200).got.len() - 1
}

#[test]
fn an_alert_pages_again_after_an_unrecorded_recovery_however_late_the_takeover_is() {
    assert_eq!(pages_after_a_late_restart(40, 91), 1);
    assert_eq!(pages_after_a_late_restart(100, 151), 1);
    assert_eq!(pages_after_a_late_restart(100, 110), 0, "no recovery was due");
}

#[test]
fn an_alert_pages_again_if_it_flaps_after_an_unrecorded_recovery() {
    let (mut story, _) = after_an_unrecorded_recovery();
    for level in [Critical, Ok, Critical] {
        story.now += SECOND;
        let command = story.publication("a", level, |_| ());
        story.member.apply(&command).unwrap();
    }
    assert_eq!(story.until(300).got, ["30 webhook0 +a", "153 webhook0 +a"]);
}

#[test]
fn an_alert_pages_again_if_its_unrecorded_recovery_could_not_be_repeated() {
    let (mut story, _) = after_an_unrecorded_recovery();
    story.set_route(json!({ "repeat_interval": "4h", "routes": [{ "mute_time_intervals": ["night"] }] }));
    assert_eq!(story.until(200).level("a", Critical).until(600).got, ["30 webhook0 +a", "450 webhook0 +a"]);
}

#[test]
fn an_alert_pages_again_if_a_backfill_raises_it_after_an_unrecorded_recovery() {
    let (mut story, _) = after_an_unrecorded_recovery();
    story.await_backfill("a").until(110).level("a", Critical).end_rejoin();
    assert_eq!(story.until(300).got, ["30 webhook0 +a", "150 webhook0 +a"]);
}

#[test]
fn a_new_owner_repeats_nothing_for_an_alert_that_only_a_rejoining_member_has_seen() {
    let [mut isolated, mut cluster] = [(); 2].map(|()| Story::routed(json!({ "repeat_interval": "4h" })));
    let fork = cluster.member.index;
    assert_eq!(isolated.level("a", Critical).until(100).got, ["30 webhook0 +a"]);
    cluster.until(100).merge(&isolated, fork);
    cluster.owner = Owner::new(2);
    cluster.until(110).report("a", Critical, |event| event.state.time = 0).end_rejoin();
    assert_eq!(cluster.until(300).got, [""; 0]);
}

#[test]
fn a_new_owner_repeats_nothing_for_an_alert_that_flapped_between_two_flushes() {
    let mut story = Story::routed(json!({ "repeat_interval": "4h" }));
    story.level("a", Critical);
    for (second, level) in [(100, Ok), (110, Critical)] {
        let command = story.until(second).publication("a", level, |_| ());
        story.member.apply(&command).unwrap();
    }
    story.owner = Owner::new(2);
    assert_eq!(story.until(300).got, ["30 webhook0 +a"]);
}

#[test]
fn a_new_owner_repeats_nothing_for_an_alert_that_continues_in_another_topic() {
    let mut story = Story::routed(json!({ "repeat_interval": "4h" }));
    story.apply(Command::DefineHandler { topic: "other".into(), handler: spec("h", "route", json!({})) });
    story.report("a", Critical, |event| event.topics.push("other".into())).until(100);
    story.apply(Command::DeleteTopic { topic: "cpu".into() }).until(200);
    story.owner = Owner::new(2);
    assert_eq!(story.until(400).got, ["30 webhook0 +a"]);
}

#[test]
fn a_correction_has_a_key_of_its_own_although_the_alert_has_a_later_event() {
    let mut story = Story::with("post", json!({}));
    story.level("a", Critical).until(20).silence("host=a", 30).level("a", Critical);

    let state = story.member.catalog.alerting();
    let key = state.log.key("cpu", "h", &"a".into()).unwrap();
    let outcome = Outcome::Uncertain(Content { revision: state.revision, ..Content::default() });
    let results = vec![PlanResult { key, at: story.now, outcome }];
    story.apply(Command::RecordPlans { member: 2, results, now: story.now, limits: Default::default() });

    story.owner.plan(&mut story.member, 100 * SECOND);
    assert_ne!(story.owner.deliveries(&story.member).remove(0).variant, 0);
}

#[test]
fn a_report_that_a_partition_has_delayed_is_corrected_at_the_next_flush() {
    let mut story = Story::routed(json!({ "repeat_interval": "4h" }));
    story.level("a", Critical).level("b", Critical).now = 30 * SECOND;

    let mut cut_off = std::mem::replace(&mut story.owner, Owner::new(2));
    cut_off.plan(&mut story.member, story.now);
    let id = cut_off.deliveries(&story.member).remove(0).id;
    cut_off.delivered(&mut story.member, id, story.now);

    story.until(50).level("a", Ok).until(110);
    let results = cut_off.planner.results().to_vec();
    story.apply(Command::RecordPlans { member: 0, results, now: story.now, limits: Default::default() });

    assert_eq!(story.until(300).got, ["40 webhook0 +a +b", "100 webhook0 -a +b", "160 webhook0 -a +b"]);
}
