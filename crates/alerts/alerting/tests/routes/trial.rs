//! The end of a trial. Until then, what a story's receivers get stands for what the trial withholds.

use super::{SECOND, Story, spec};
use crate::common::{Member, event};
use catalog::Command;
use model::EventState;
use model::Level::{self, Critical, Ok};
use serde_json::json;

fn in_trial(kind: &str) -> Story {
    let mut story = Story { member: Member::current(), ..Story::default() };
    story.apply(Command::BeginTrial { now: 0 });
    story.apply(Command::DefineHandler { topic: "cpu".into(), handler: spec("h", kind, json!({})) });
    story
}

impl Story {
    fn cut_over(&mut self, shown: &[(&str, Level)]) -> &mut Story {
        let state =
            |(host, level): &(&str, Level)| ("cpu".into(), event(0, 0, &[], host, *level).state.clone());
        self.got.clear();
        self.apply(Command::EndTrial { shown: shown.iter().map(state).collect(), now: self.now })
    }
}

#[test]
fn a_group_is_sent_only_if_the_other_server_lacks_one_of_its_alerts() {
    for (shown, expected) in [
        (&[("a", Critical), ("b", Critical)][..], &["210 webhook0 -a -b"][..]),
        (&[("a", Critical)], &["110 webhook0 +a +b", "210 webhook0 -a -b"]),
        (&[], &["110 webhook0 +a +b", "210 webhook0 -a -b"]),
    ] {
        let mut story = in_trial("route");
        story.set_route(json!({ "repeat_interval": "1d", "group_interval": "10s" }));
        story.level("a", Critical).level("b", Critical).until(100).cut_over(shown).until(200);
        story.level("a", Ok).level("b", Ok).until(300);
        assert_eq!(story.got, expected, "{shown:?}");
    }
}

#[test]
fn queued_events_are_dropped_and_a_silence_still_holds() {
    let mut story = in_trial("post");
    story.level("shown", Critical).level("brief", Critical).level("brief", Ok).level("held", Critical);
    story.silence("host=held", 50).cut_over(&[("shown", Critical)]).until(100);
    assert_eq!(story.got, ["50 h +held"]);
}

#[test]
fn a_withheld_notification_that_is_reported_after_the_end_is_still_sent() {
    let mut story = in_trial("post");
    story.silence("host=a", 10).level("a", Critical).now = 20 * SECOND;
    story.owner.plan(&mut story.member, story.now);
    let withheld = story.owner.deliveries(&story.member).remove(0);
    story.cut_over(&[]);
    story.owner.delivered(&mut story.member, withheld.id, story.now);
    assert_eq!(story.until(100).got, ["30 h +a"]);
}

#[test]
fn only_an_unused_cluster_begins_a_trial_and_only_once() {
    let mut live = Story::with("post", json!({}));
    assert!(!live.apply(Command::BeginTrial { now: 0 }).member.catalog.trial().is_running());

    live.apply(Command::DeleteHandler {
        topic: "cpu".into(),
        id: "h".into(),
        now: 0,
        limits: Default::default(),
    });

    assert!(!live.apply(Command::BeginTrial { now: 0 }).member.catalog.trial().is_running());
    let mut story = Story { member: Member::current(), ..Story::default() };
    assert!(story.apply(Command::BeginTrial { now: 0 }).member.catalog.trial().is_running());

    story.cut_over(&[]).member.restart();
    assert!(!story.apply(Command::BeginTrial { now: 0 }).member.catalog.trial().is_running());
}

#[test]
fn an_import_that_the_other_server_has_resolved_since_is_not_sent() {
    let mut story = in_trial("post");
    let state = event(0, 0, &[], "a", Critical).state.clone();
    story.apply(Command::RestoreEvent { topic: "cpu".into(), state, now: 0 });
    assert!(story.cut_over(&[]).until(50).got.is_empty());
    assert_eq!(story.member.catalog.alerting().topics.level("cpu", "a"), Ok);
}

#[test]
fn a_withdrawn_import_ends_with_its_escalation_and_its_routed_group() {
    let mut story = in_trial("route");
    for (topic, handler) in [
        ("cpu", spec("e", "escalate", json!({ "after": "10s", "topic": "boss" }))),
        ("boss", spec("page", "post", json!({}))),
    ] {
        story.apply(Command::DefineHandler { topic: topic.into(), handler });
    }

    let state = event(0, 0, &[], "a", Critical).state.clone();
    story.set_route(json!({})).apply(Command::RestoreEvent { topic: "cpu".into(), state, now: 0 });
    story.report("a", Ok, |event| event.purpose = model::Purpose::Restore).until(50);
    assert_eq!(story.got, ["10 page +a", "30 webhook0 +a"]);
    assert_eq!(story.cut_over(&[]).until(1000).got, [""; 0]);

    let topics = &story.member.catalog.alerting().topics;
    assert!(topics.iter().all(|(_, topic)| topic.firing().next().is_none()));
}

#[test]
fn a_routed_receiver_gets_the_recovery_that_the_other_server_has_not_sent() {
    for (shown, expected) in [
        (&[("a", Critical)][..], &["110 webhook0 -a"][..]),
        (&[("a", Level::Warning)], &["110 webhook0 -a"]),
        (&[], &[]),
    ] {
        let mut story = in_trial("route");
        story.set_route(json!({})).level("a", Critical).until(40).level("a", Ok).until(100);
        assert_eq!(story.cut_over(shown).until(1000).got, expected);
    }
}

#[test]
fn what_an_isolated_member_has_withheld_after_the_end_is_sent() {
    let mut cluster = in_trial("post");
    let mut isolated = in_trial("post");
    let fork = cluster.member.index;
    let limits = Default::default();
    isolated.apply(Command::Isolate { member: "m".into(), now: 0, limits }).level("a", Critical).until(10);
    let reports = isolated.member.catalog.alerting().reports_after(fork);
    assert_eq!(isolated.got, ["10 h +a"]);
    cluster
        .cut_over(&[])
        .apply(Command::MergeIsolation { member: 1, fork, reports, now: 0 })
        .level("a", Critical);
    assert_eq!(cluster.apply(Command::EndRejoin { member: 1, now: 0, limits }).until(50).got, ["10 h +a"]);
}

#[test]
fn an_alert_of_prometheus_is_sent_if_alertmanager_may_not_have_sent_it() {
    for (firing_since, is_silenced, expected) in
        [(0, false, &[][..]), (150, false, &["210 webhook0 +a"]), (0, true, &["330 webhook0 +a"])]
    {
        let mut story = in_trial("route");
        story.set_route(json!({ "repeat_interval": "1d" }));
        story.report("a", Critical, of_rule);
        assert_eq!(story.until(200).got, ["30 webhook0 +a"]);
        if is_silenced {
            story.silence("host=a", 100);
        }

        let state =
            EventState { time: firing_since * SECOND, ..event(0, 0, &[], "a", Critical).state.clone() };
        story.apply(Command::EndTrial {
            shown: vec![(prometheus_rules::TOPIC.into(), state)],
            now: story.now,
        });
        assert_eq!(story.until(1000).got[1..], *expected, "{firing_since} {is_silenced}");
    }
}

#[test]
fn a_silenced_alert_of_prometheus_does_not_stop_the_reminders_of_its_group() {
    let mut story = in_trial("route");
    story.set_route(json!({}));
    for host in ["a", "b"] {
        story.report(host, Critical, of_rule);
    }
    story.until(200).silence("host=b", 9000);

    let state = |host| {
        (
            prometheus_rules::TOPIC.into(),
            EventState { time: 0, ..event(0, 0, &[], host, Critical).state.clone() },
        )
    };
    story.apply(Command::EndTrial { shown: vec![state("a"), state("b")], now: story.now });
    assert_eq!(story.until(400).got, ["30 webhook0 +a +b", "330 webhook0 +a"]);
}

fn of_rule(event: &mut model::Event) {
    event.topics = vec![prometheus_rules::TOPIC.into()];
    event.node = prometheus_rules::NODE_STEM.into();
}
