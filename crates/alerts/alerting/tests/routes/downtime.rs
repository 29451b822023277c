//! Alerts that were firing before long downtime.

use super::*;
use crate::common::task;
use catalog::{Status, TaskPatch};

/// The alerts `a` and `b` fire in groups of their own. The server stops at 100 seconds, and starts again at this time.
fn resumed_at(seconds: i64) -> Story {
    let mut story = Story::routed(json!({"group_by": ["host"]}));
    story.level("a", Critical).level("b", Critical).until(100).got.clear();

    resume(&mut story, seconds);
    story
}

fn resume(story: &mut Story, seconds: i64) {
    story.now = seconds * SECOND;
    story.owner = Owner::default();
    story.member.restart();
    let state = story.member.catalog.alerting_mut();
    if let Some(downtime) = state.find_downtime(story.now) {
        state.resume_after(downtime);
    }
}

#[test]
fn a_second_restart_releases_nothing() {
    let mut story = resumed_at(36_000);
    resume(story.until(36_020), 36_030);
    assert_eq!(story.until(36_200).got, [""; 0]);
}

#[test]
fn an_alert_that_was_never_sent_does_not_page_with_a_confirmed_one() {
    let mut story = Story::routed(json!({}));
    resume(story.level("a", Critical).level("b", Critical), 36_000);
    let report = story.publication("a", Critical, |_| ());
    story.member.apply(&report).unwrap();
    assert_eq!(story.until(36_100).got, ["36010 webhook0 +a"]);
}

#[test]
fn an_overdue_reminder_waits_for_a_report_of_its_source() {
    let mut story = resumed_at(36_000);
    story.until(36_020);
    for (host, level) in [("a", Critical), ("b", Ok)] {
        let report = story.publication(host, level, |_| ());
        story.member.apply(&report).unwrap();
    }
    assert_eq!(story.until(36_100).got, ["36030 webhook0 -b", "36030 webhook0 +a"]);
}

#[test]
fn a_source_that_reports_rarely_has_its_reminders_after_five_minutes() {
    assert_eq!(resumed_at(36_000).until(36_400).got, ["36300 webhook0 +a", "36300 webhook0 +b"]);
}

#[test]
fn the_restart_of_an_idle_server_delays_no_reminder() {
    assert_eq!(resumed_at(340).until(400).got, ["350 webhook0 +a", "350 webhook0 +b"]);
}

#[test]
fn an_unconfirmed_new_level_does_not_resolve_its_group() {
    let mut story = Story::routed(json!({}));
    resume(story.level("a", Critical).until(40).level("a", Warning), 36_000);
    assert_eq!(story.until(36_100).got, ["30 webhook0 +a"]);
}

#[test]
fn an_escalation_that_an_isolated_member_has_timed_proves_no_downtime() {
    for (is_merged, expected) in [(true, Critical), (false, Ok)] {
        let [mut isolated, mut cluster] =
            [(); 2].map(|()| Story::with("escalate", json!({ "after": "30s", "topic": "boss" })));
        if is_merged {
            let fork = cluster.member.index;
            isolated.level("a", Critical);
            cluster.now = 3000 * SECOND;
            cluster.merge(&isolated, fork).report("a", Critical, |event| event.state.time = 0).end_rejoin();
        } else {
            cluster.level("a", Critical);
        }

        resume(&mut cluster, 3000);
        assert_eq!(cluster.until(3100).member.catalog.alerting().topics.level("boss", "a"), expected);
    }
}

fn correct_clock(story: &mut Story, seconds: i64) {
    story.now = seconds * SECOND;
    story.member.catalog.alerting_mut().forget_disproved_downtime(story.now);
}

#[test]
fn a_start_with_the_clock_ahead_holds_nothing_after_the_correction() {
    let mut story = resumed_at(1200);
    correct_clock(&mut story, 110);
    story.until(1200).got.clear();
    assert_eq!(story.until(1300).got, ["1230 webhook0 +a", "1230 webhook0 +b"]);
}

#[test]
fn a_restart_after_a_step_back_of_the_clock_holds_nothing() {
    let mut story = Story::routed(json!({}));
    story.until(2000).level("a", Critical).until(2100).got.clear();
    correct_clock(&mut story, 1800);

    resume(story.level("b", Critical), 1800);
    assert_eq!(story.until(1900).got, ["1810 webhook0 +a +b"]);
}

#[test]
fn a_small_correction_of_the_clock_releases_nothing() {
    let mut story = resumed_at(36_000);
    correct_clock(&mut story, 35_970);
    assert_eq!(story.until(36_200).got, [""; 0]);
}

/// Prometheus reports the alert that inhibits warnings, with a validity of four minutes.
fn receive_gateway(story: &mut Story) {
    let mut state = event(0, 0, &[], "gateway", Critical).state.clone();
    state.time = story.now;
    state.duration = story.now;
    let tags = TagSet::new([("dc", "eu"), ("host", "gateway")]);
    let report = alerting::received::event(state, Ok, tags, Vec::new());

    let alerts = vec![(report.into(), story.now + 240 * SECOND)];
    let command = Command::ReceiveAlerts { alerts, now: story.now, limits: OutboxLimits::default() };
    story.member.apply(&command).unwrap();
}

#[test]
fn a_lapsed_received_alert_inhibits_only_until_its_renewal_is_overdue() {
    for (is_renewed, expected) in [(false, "36150 webhook0 +a"), (true, "36110 webhook0 +gateway")] {
        let mut story = Story::routed(json!({"group_by": ["host"]}));
        receive_gateway(&mut story);
        story.until(100).got.clear();

        resume(&mut story, 36_000);
        let report = story.publication("a", Warning, |_| ());
        story.member.apply(&report).unwrap();
        story.until(36_100);
        if is_renewed {
            receive_gateway(&mut story);
        }
        assert_eq!(story.until(36_280).got, [expected]);
    }
}

#[test]
fn a_reminder_lists_only_the_unconfirmed_alerts_that_the_last_notification_had() {
    let mut story = Story::routed(json!({}));
    story.level("a", Critical).level("b", Critical).level("c", Critical).until(40).silence("host=c", 3600);
    assert_eq!(story.until(400).got, ["30 webhook0 +a +b +c", "330 webhook0 +a +b"]);

    resume(&mut story, 36_000);
    let report = story.publication("a", Critical, |_| ());
    story.member.apply(&report).unwrap();
    assert_eq!(story.until(36_200).got[2..], ["36010 webhook0 +a +b"]);
}

#[test]
fn a_restart_does_not_shorten_the_inhibition_by_a_disabled_task() {
    let mut story = Story::routed(json!({"group_by": ["host"]}));
    story.apply(Command::CreateTask { task: task("up", Status::Enabled), now: 0 });
    story.apply(Command::StartTask {
        id: "up".into(),
        continues: None,
        definition: vec![1],
        topics: Vec::new(),
    });
    story.report("gateway", Critical, |event| event.task = "up".into()).until(100).level("a", Warning);

    let patch = TaskPatch { status: Some(Status::Disabled), ..TaskPatch::default() };
    story.apply(Command::UpdateTask { id: "up".into(), patch, now: story.now });
    resume(&mut story, 100);
    assert_eq!(story.until(300).got, ["30 webhook0 +gateway", "190 webhook0 +a"]);
}
