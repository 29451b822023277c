//! Tasks that share an alert ID keep their own resets.

use super::*;
use crate::common::task;
use alerting::record::SelectedAlert;
use catalog::{Status, TaskPatch};

impl Story {
    fn report_of(&mut self, task: &str, level: Level) -> &mut Story {
        self.report("a", level, |event| {
            event.task = task.into();
            event.node = "alert2".into();
        })
    }

    fn resolve_of(&mut self, task: &str, level: Level) -> &mut Story {
        let seen = SelectedAlert { topic: "cpu".into(), id: "a".into(), task: Some(task.into()), level };
        self.apply(Command::ResolveSelected {
            alerts: vec![seen],
            author: String::new(),
            comment: String::new(),
            now: self.now,
            limits: OutboxLimits::default(),
        })
    }

    /// For each reset that a task's nodes get: the second of the last event that it applies to, and its level.
    fn resets_of(&self, task: &str) -> Vec<(i64, Level)> {
        let resets = alerting::resets::of_task(self.member.catalog.resets(), "cpu", task);
        resets.map(|(_, reset)| (reset.after / SECOND, reset.level)).collect()
    }
}

#[test]
fn resolving_an_alert_resets_its_node_although_another_task_reports_first() {
    let mut story = Story::routed(json!({}));
    story.report_of("first", Warning).report_of("second", Critical).resolve_of("first", Warning);
    assert_eq!(story.resets_of("second"), []);

    assert_eq!(story.until(10).report_of("second", Warning).resets_of("first"), [(0, Ok)]);
    assert_eq!(story.until(20).report_of("first", Critical).resets_of("first"), []);
}

#[test]
fn resolving_the_alert_of_a_stopped_task_leaves_a_running_one_its_reset() {
    let alerts = [("running", Critical), ("stopped", Warning)];
    for order in [alerts, [alerts[1], alerts[0]]] {
        let mut story = Story::routed(json!({}));
        story.report_of("stopped", Warning).until(10).report_of("running", Critical);
        story.apply(Command::CreateTask { task: task("stopped", Status::Disabled), now: story.now });

        for (task, level) in order {
            story.resolve_of(task, level);
        }
        assert!(story.resets_of("running").contains(&(10, Ok)), "{order:?}");
    }
}

#[test]
fn an_adopted_alert_resets_its_node_although_a_stopped_task_was_resolved() {
    let mut story = Story::routed(json!({}));
    story.report_of("stopped", Warning).until(10).report_of("running", Warning);
    story.apply(Command::CreateTask { task: task("stopped", Status::Disabled), now: story.now });
    story.resolve_of("stopped", Warning);

    let mut isolated = Story::routed(json!({}));
    isolated.until(20).report_of("running", Critical);
    let adopted = isolated.member.catalog.alerting().topics.latest("cpu", "a").unwrap().clone();

    story.until(30).apply(Command::AdoptAlerts { fork: 0, alerts: vec![("cpu".into(), adopted)] });
    assert!(story.resets_of("running").contains(&(10, Critical)));
}

#[test]
fn a_resolve_applies_to_the_event_that_a_rejoin_has_ignored() {
    let mut story = Story::routed(json!({}));
    story.until(20).report_of("first", Critical);
    story.apply(Command::BeginTerm { shard: 0, term: 2, last_index: 0, clock: 0 });

    story.await_backfill("a").report("a", Warning, |event| {
        event.task = "first".into();
        event.state.time = 10 * SECOND;
    });
    assert_eq!(story.end_rejoin().resets_of("first"), [(10, Critical)]);
    assert_eq!(story.resolve_of("first", Critical).resets_of("first"), [(10, Ok)]);
}

#[test]
fn a_node_that_continued_from_a_task_which_runs_again_is_reset() {
    for is_stopped in [false, true] {
        let mut story = Story::routed(json!({}));
        story.until(10).report_of("owner", Critical).until(20);
        if is_stopped {
            story.apply(Command::CreateTask { task: task("owner", Status::Disabled), now: story.now });
        }

        story.report("a", Ok, |event| {
            event.purpose = Purpose::Restore;
            event.task = "heir".into();
            event.state.time = 10 * SECOND;
        });
        assert_eq!(story.resets_of("heir"), if is_stopped { vec![] } else { vec![(10, Ok)] });
        assert_eq!(story.resets_of("owner"), []);
    }
}

#[test]
fn a_node_that_continued_from_a_task_which_runs_again_does_not_resolve_its_alert() {
    let mut story = Story::with("post", json!({ "url": "u" }));
    story.until(10).report_of("owner", Critical).until(20);
    for (purpose, seconds) in [(Purpose::Restore, 10), (Purpose::Alert, 20)] {
        story.report("a", Ok, |event| {
            event.purpose = purpose;
            event.task = "heir".into();
            event.previous_level = Critical;
            event.state.time = seconds * SECOND;
        });
    }

    assert_eq!(story.until(30).got, ["20 h +a"]);
    assert_eq!(story.resets_of("heir"), []);
}

#[test]
fn a_task_that_runs_again_pages_for_the_alert_that_another_task_has_resolved() {
    let mut story = Story::with("post", json!({ "url": "u" }));
    let of_owner = |purpose| {
        move |event: &mut Event| {
            event.purpose = purpose;
            event.task = "owner".into();
            event.topics = vec!["main:owner:alert2".into(), "cpu".into()];
        }
    };
    story.until(10).report("a", Critical, of_owner(Purpose::Alert)).until(20);
    story.apply(Command::CreateTask { task: task("owner", Status::Enabled), now: story.now });
    story.report_of("other", Ok).until(30);

    let id = "owner".into();
    story.apply(Command::StartTask { id, continues: None, definition: Vec::new(), topics: Vec::new() });
    story.report("a", Ok, |event| {
        of_owner(Purpose::Restore)(event);
        event.state.time = 0;
    });
    assert_eq!(story.until(50).got, ["20 h +a", "30 h -a", "40 h +a"]);
}

#[test]
fn renaming_a_task_does_not_resolve_the_lower_level_of_its_alert() {
    let mut story =
        Story::routed(json!({"routes": [{"matchers": ["severity=critical"], "receiver": "chat"}]}));
    story.report_of("old", Warning).until(40).report_of("old", Critical).until(100);
    story.apply(Command::CreateTask { task: task("old", Status::Disabled), now: story.now });

    let patch = TaskPatch { id: Some("new".into()), ..TaskPatch::default() };
    story.apply(Command::UpdateTask { id: "old".into(), patch, now: story.now }).until(300);
    assert_eq!(story.got, ["30 webhook0 +a", "70 slack0 +a"]);
    assert_eq!(story.report_of("new", Ok).until(400).got[2..], ["330 webhook0 -a"]);
}

#[test]
fn a_later_event_of_another_task_does_not_resolve_an_alert_that_awaits_its_backfill() {
    let route = json!({"group_by": ["alertname"], "repeat_interval": "4h"});
    let [mut isolated, mut cluster] = [(); 2].map(|()| Story::routed(route.clone()));
    let fork = cluster.member.index;
    isolated.until(10).report_of("first", Critical).until(50);
    cluster.until(20).report_of("second", Critical).until(60);

    cluster.merge(&isolated, fork).until(200);
    cluster.report("a", Critical, |event| {
        event.task = "first".into();
        event.previous_level = Ok;
        event.state.time = 10 * SECOND;
        event.state.duration = 0;
    });
    let got = &cluster.end_rejoin().until(400).got;
    assert!(got.iter().all(|notification| !notification.contains("-a")), "{got:?}");
}

#[test]
fn a_recovery_that_another_task_has_replaced_during_a_rejoin_is_not_listed_as_firing() {
    let mut story = Story::routed(json!({}));
    story.report_of("first", Warning).until(40).await_backfill("a");
    story.until(50).report_of("first", Ok).until(60).report_of("second", Critical).until(100);
    assert_eq!(story.got, ["30 webhook0 +a", "90 webhook0 +a"]);
    assert_eq!(story.end_rejoin().until(200).got[2..], ["150 webhook0 -a +a"]);
}

#[test]
fn a_reset_follows_its_task_to_a_new_name() {
    let mut story = Story::routed(json!({}));
    story.report_of("old", Warning).resolve_of("old", Warning);
    story.apply(Command::CreateTask { task: task("old", Status::Disabled), now: 0 });

    let patch = TaskPatch { id: Some("new".into()), ..TaskPatch::default() };
    story.apply(Command::UpdateTask { id: "old".into(), patch, now: 0 });
    assert_eq!(story.resets_of("old"), []);
    assert_eq!(story.resets_of("new"), [(0, Ok)]);
}

#[test]
fn each_task_continues_from_its_own_event_of_a_lost_entry() {
    let mut story = Story::routed(json!({}));
    story.report_of("first", Warning).report_of("second", Critical);

    story.apply(Command::BeginTerm { shard: 0, term: 2, last_index: 0, clock: 0 });
    assert_eq!(story.resets_of("second"), [(0, Critical)]);
    assert_eq!(story.until(10).report_of("second", Ok).resets_of("first"), [(0, Warning)]);
}
