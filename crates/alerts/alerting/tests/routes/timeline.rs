//! What the history notes and counts of each change.

use super::*;
use alert_types::notes::{Fact, HoldReason};
use alert_types::tally::Counts;
use alerting::record::SelectedAlert;
use catalog::key::Key;

impl Story {
    /// The changes of an alert, each with its notes: `CRITICAL: 0 routed, 30 delivered x2`.
    fn timeline(&self, id: &str) -> Vec<String> {
        let history = self.member.catalog.history();
        let describe = |(number, change): (u64, &alert_types::Change)| {
            let notes = history.notes(number).unwrap().iter().map(|note| {
                let count = if note.count() > 1 && note.fact.recipient().is_some() {
                    format!(" x{}", note.count())
                } else {
                    String::new()
                };
                format!("{} {}{count}", note.at / SECOND, name(&note.fact))
            });
            format!("{}: {}", change.level.name(), notes.collect::<Vec<_>>().join(", "))
        };
        history.of_alert(id).map(describe).collect()
    }

    fn counts(&self) -> Counts {
        let mut sum = Counts::default();
        for tally in self.member.catalog.alerting().tallies.rules().values() {
            sum.add(&tally.sum(&(0..i64::MAX)));
        }
        sum
    }
}

fn name(fact: &Fact) -> String {
    match fact {
        Fact::Routed { receiver, .. } => format!("routed to {receiver}"),
        Fact::Hold(_, Some(HoldReason::InhibitedByRule { source, .. })) => format!("inhibited by {source}"),
        Fact::Hold(_, Some(HoldReason::Muted(intervals))) => format!("muted by {}", intervals.join(" ")),
        Fact::Hold(_, Some(HoldReason::Silenced { .. })) => "silenced".to_owned(),
        Fact::Hold(_, None) => "released".to_owned(),
        Fact::Acknowledged { author, .. } => format!("acknowledged by {author}"),
        Fact::Ended(ending) => format!("{ending:?}"),
        other => format!("{other:?}").split('(').next().unwrap().to_lowercase(),
    }
}

fn selected() -> Vec<SelectedAlert> {
    vec![SelectedAlert { topic: "cpu".into(), id: "a".into(), task: None, level: Critical }]
}

#[test]
fn a_group_notification_is_noted_for_each_alert_and_counted_once_for_their_rule() {
    let mut story = Story::routed(json!({}));
    story.level("a", Critical).level("b", Critical).until(340).level("a", Ok).until(400);
    assert_eq!(story.got, ["30 webhook0 +a +b", "330 webhook0 +a +b", "390 webhook0 -a +b"]);

    assert_eq!(story.timeline("a"), ["CRITICAL: 0 routed to ops, 30 delivered x2", "OK: 390 delivered"]);
    assert_eq!(story.timeline("b"), ["CRITICAL: 0 routed to ops, 30 delivered x3"]);
    assert_eq!((story.counts().notifications, story.counts().firings), (3, 2));
}

#[test]
fn tasks_that_share_an_id_have_their_own_changes() {
    let mut story = Story::routed(json!({}));
    let reports = [("one", Critical), ("two", Warning), ("one", Critical), ("one", Ok), ("two", Ok)];
    for (second, (task, level)) in (1..).zip(reports) {
        story.until(second).report("a", level, |event| event.task = task.into());
    }

    let changes = story.member.catalog.history().of_alert("a");
    let changes: Vec<_> =
        changes.map(|(_, change)| (&*change.task, change.previous_level, change.level)).collect();
    assert_eq!(
        changes,
        [("one", Ok, Critical), ("two", Ok, Warning), ("one", Critical, Ok), ("two", Warning, Ok)]
    );
    assert_eq!(story.counts().firings, 2);
}

#[test]
fn an_alert_that_nobody_got_counts_no_notification() {
    let mut story = Story::routed(json!({}));
    story.level("a", Critical).until(10).level("a", Ok).until(100);
    assert_eq!(story.timeline("a"), ["CRITICAL: 0 routed to ops", "OK: "]);
    assert_eq!(story.counts(), Counts { firings: 1, brief: 1, ..Counts::default() });
}

#[test]
fn the_holds_that_only_a_plan_finds_are_noted_with_their_ends() {
    let mut story = Story::routed(json!({ "routes": [{ "mute_time_intervals": ["night"] }] }));
    story.until(60).level("a", Critical).until(500);
    assert_eq!(
        story.timeline("a"),
        ["CRITICAL: 60 routed to ops, 70 muted by night, 420 released, 450 delivered"]
    );

    let mut story = Story::routed(json!({}));
    story.level("gateway", Critical).level("a", Warning).until(100).level("gateway", Ok).until(200);
    assert_eq!(
        story.timeline("a"),
        ["WARNING: 0 routed to ops, 10 inhibited by gateway, 120 released, 150 delivered"]
    );
}

#[test]
fn a_silence_that_an_event_meets_is_noted_without_a_further_command() {
    for mut story in [Story::routed(json!({})), Story::with("post", json!({ "url": "u" }))] {
        let index = story.silence("host=a", 200).level("a", Critical).member.index;
        assert_eq!(story.until(100).member.index, index);
        assert!(story.timeline("a")[0].ends_with("0 silenced"), "{:?}", story.timeline("a"));
        assert!(
            story.until(300).timeline("a")[0].contains("0 silenced, 200 released, 2"),
            "{:?}",
            story.timeline("a")
        );
    }
}

#[test]
fn what_users_do_is_noted() {
    let mut story = Story::with("post", json!({ "url": "u" }));
    let author = "ann".to_owned();
    let comment = String::new();
    story.level("a", Critical).until(20);
    story.apply(Command::AcknowledgeSelected {
        alerts: selected(),
        author: author.clone(),
        comment: comment.clone(),
        now: story.now,
    });
    story.until(30).apply(Command::UnacknowledgeSelected { alerts: selected(), now: 30 * SECOND });
    let limits = OutboxLimits::default();
    story
        .apply(Command::ResolveSelected { alerts: selected(), author, comment, now: story.now, limits })
        .until(40);

    let expected =
        ["CRITICAL: 10 delivered, 20 acknowledged by ann, 30 unacknowledged", "OK: 30 ByUser, 40 delivered"];
    assert_eq!(story.timeline("a"), expected);
    assert_eq!(story.counts().brief, 0);
}

#[test]
fn failures_and_skipped_recoveries_are_noted() {
    let mut story = Story::with("post", json!({ "url": "u" }));
    let id = story.level("a", Critical).member.catalog.deliveries().next().unwrap().id;
    story.apply(Command::DeliveryFailed { id, attempts: 1, next_at: SECOND, error: "503".into() }).until(10);
    assert_eq!(story.timeline("a"), ["CRITICAL: 0 failed, 10 delivered"]);

    let mut story = Story::routed(json!({ "receiver": "chat" }));
    story.level("a", Critical).until(40).level("a", Ok).until(100);
    assert_eq!(story.timeline("a")[1], "OK: 90 skipped");
}

#[test]
fn the_counts_outlast_the_changes_of_a_flapping_alert() {
    let mut story = Story::with("post", json!({ "url": "u" }));
    for round in 0..60 {
        story.level("a", Critical).until(20 * round + 10).level("a", Ok).until(20 * round + 20);
    }

    assert_eq!(story.timeline("a").len(), alert_types::history::CHANGES_OF_ALERT_MAX);
    assert_eq!(
        story.counts(),
        Counts { notifications: 120, firings: 60, flapping: 59, brief: 60, savings: [120; 3] }
    );
}

#[test]
fn the_counts_follow_a_renamed_task_and_end_with_it() {
    let mut story = Story::with("post", json!({ "url": "u" }));
    let rules = |story: &Story| {
        story.member.catalog.alerting().tallies.rules().keys().map(ToString::to_string).collect::<Vec<_>>()
    };
    story.apply(Command::CreateTask { task: crate::common::task("old", catalog::Status::Disabled), now: 0 });
    story.report("a", Critical, |event| event.task = "old".into()).until(10);

    let patch = catalog::TaskPatch { id: Some("new".into()), ..Default::default() };
    story.apply(Command::UpdateTask { id: "old".into(), patch, now: story.now });
    assert_eq!((rules(&story), story.counts().notifications), (vec!["new".to_owned()], 1));

    story.report("a", Ok, |event| event.task = "new".into()).apply(Command::DeleteTask { id: "new".into() });
    assert_eq!(story.until(30).got.len(), 2);
    assert!(story.member.catalog.alerting().tallies.is_empty());
}

#[test]
fn a_converted_history_is_counted_once() {
    let mut story = Story::default();
    story.apply(Command::DefineHandler {
        topic: "cpu".into(),
        handler: spec("h", "post", json!({ "url": "u" })),
    });
    story.level("a", Critical).until(10).level("a", Ok).until(20);

    // A converted catalog has neither notes nor tallies.
    let is_converted = |key| !matches!(key, Key::Notes(_) | Key::RuleTally(_) | Key::AlertTally(..));
    story.member.store.retain(|key, _| is_converted(Key::decode(key).unwrap()));
    story.member.restart();

    story.level("a", Critical).until(30);
    assert_eq!(
        story.counts(),
        Counts { notifications: 3, firings: 2, flapping: 1, brief: 1, savings: [2; 3] }
    );
}
