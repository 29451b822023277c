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
fn before_version_5_a_reset_applies_to_all_tasks() {
    let mut story = Story::default();
    story.apply(Command::RaiseVersion { version: 4 });
    story.report_of("first", Warning).resolve_of("first", Warning);
    assert_eq!(story.resets_of("second"), [(0, Ok)]);
}

#[test]
fn each_task_continues_from_its_own_event_of_a_lost_entry() {
    let mut story = Story::routed(json!({}));
    story.report_of("first", Warning).report_of("second", Critical);

    story.apply(Command::BeginTerm { shard: 0, term: 2, last_index: 0, clock: 0 });
    assert_eq!(story.resets_of("second"), [(0, Critical)]);
    assert_eq!(story.until(10).report_of("second", Ok).resets_of("first"), [(0, Warning)]);
}
