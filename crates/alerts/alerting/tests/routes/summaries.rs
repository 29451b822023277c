//! The summaries of a grouping `aggregate`.

use super::*;

#[test]
fn an_edited_aggregate_summarizes_the_firing_alerts_again() {
    let options = |by| json!({ "by": [by], "interval": "10s", "topic": "groups" });
    let mut story = Story::with("aggregate", options("dc"));
    let limits = OutboxLimits::default();
    story.level("a", Critical).until(20);

    let handler = HandlerSpec::new("h", "aggregate", options("host").as_object().unwrap().clone());
    story.apply(Command::ReplaceHandler {
        topic: "cpu".into(),
        id: "h".into(),
        handler,
        now: story.now,
        limits,
    });

    story.until(50);
    assert_eq!(story.member.catalog.alerting().topics.level("groups", "cpu host=a"), Critical);
}

#[test]
fn a_task_that_is_retired_after_its_end_is_deleted_and_its_summary_stops_reminding() {
    let mut story = Story::with("aggregate", json!({ "by": ["dc"], "interval": "10s", "topic": "groups" }));
    let handler =
        HandlerSpec::new("r", "post", json!({ "repeat-interval": "1m" }).as_object().unwrap().clone());
    story.apply(Command::DefineHandler { topic: "groups".into(), handler }).level("a", Critical).until(20);

    let id = event(0, 1, &[], "a", Critical).task.clone();
    story.until(100).apply(Command::RetireTask { id: id.clone() }).until(300);
    assert_eq!(story.got, ["10 r +cpu dc=eu", "70 r +cpu dc=eu"]);
    assert_eq!(story.member.catalog.alerting().scripts.tasks[&id], alerting::scripts::TaskState::Deleted);
}

#[test]
fn a_routed_summary_stops_reminding_with_its_task() {
    let mut story = Story::with("aggregate", json!({ "by": ["dc"], "interval": "10s", "topic": "groups" }));
    let handler = HandlerSpec::new("r", "route", Default::default());
    story.apply(Command::DefineHandler { topic: "groups".into(), handler }).set_route(json!({}));
    story.level("a", Critical).until(20).until(400);
    story.apply(Command::StopTask { id: event(0, 1, &[], "a", Critical).task.clone() }).until(1000);
    story.report("b", Critical, |event| event.task = "running".into()).until(1100);
    assert_eq!(story.got, [40, 340, 1060].map(|time| format!("{time} webhook0 +cpu dc=eu")));
}

/// The alerts' records cannot provide this, so a grouping `aggregate` needs the event queue.
#[test]
fn a_summary_has_the_data_of_every_event() {
    let mut story = Story::default();
    let grouping = json!({ "by": ["dc"], "interval": "10s", "topic": "groups" });
    for (topic, kind, options) in [("cpu", "aggregate", grouping), ("groups", "post", json!({}))] {
        let handler = HandlerSpec::new("h", kind, options.as_object().unwrap().clone());
        story.apply(Command::DefineHandler { topic: topic.into(), handler });
    }

    for level in [Warning, Critical, Ok] {
        story.report("a", level, |event| event.data = vec![empty_row(level.name())]);
    }

    let now = 20 * SECOND;
    story.owner.plan(&mut story.member, now);

    let summary = story.member.catalog.deliveries().next().unwrap().event;
    assert_eq!(Vec::from_iter(summary.data.iter().map(|row| &*row.name)), ["WARNING", "CRITICAL", "OK"]);
}

#[test]
fn a_summary_stays_firing_with_an_alert_of_another_task() {
    let mut story = Story::with("aggregate", json!({ "by": ["dc"], "interval": "1h", "topic": "groups" }));
    story.level("a", Critical).report("b", Warning, |event| event.task = "other".into()).until(10);

    // A shorter interval applies to the events that wait.
    let mut handler = spec("h", "aggregate", json!({ "by": ["dc"], "interval": "10s", "topic": "groups" }));
    handler.matching = "taskName() == 'other' OR level() != WARNING".into();

    let now = story.now;
    let limits = OutboxLimits::default();
    story.apply(Command::ReplaceHandler { topic: "cpu".into(), id: "h".into(), handler, now, limits });
    story.until(30).level("a", Ok).until(60);
    assert_eq!(story.member.catalog.alerting().topics.level("groups", "cpu dc=eu"), Warning);
}
