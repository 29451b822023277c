//! Changes of level beside acknowledgements and routes by severity.

use super::*;
use alerting::record::SelectedAlert;

fn selection(task: Option<&str>) -> Vec<SelectedAlert> {
    vec![SelectedAlert { topic: "cpu".into(), id: "a".into(), task: task.map(Into::into), level: Critical }]
}

fn acknowledge(story: &mut Story) -> &mut Story {
    let (author, comment) = Default::default();
    story.apply(Command::AcknowledgeSelected { alerts: selection(None), author, comment, now: story.now })
}

#[test]
fn a_warning_is_quiet_while_its_alert_is_critical_elsewhere_and_then_resumes() {
    let mut story =
        Story::routed(json!({"routes": [{"matchers": ["severity=critical"], "receiver": "chat"}]}));
    story.level("a", Warning).until(100).level("a", Critical).until(400);
    assert_eq!(story.got, ["30 webhook0 +a", "130 slack0 +a"]);

    story.level("a", Warning).until(420).level("a", Ok).until(600);
    assert_eq!(story.got[2..], ["410 webhook0 +a", "470 webhook0 -a"]);
}

#[test]
fn a_warning_ends_after_a_level_that_is_not_routed() {
    let mut story = Story { member: Member::current(), ..Story::default() };
    let handler = HandlerSpec { matching: "level() == WARNING".into(), ..spec("h", "route", json!({})) };
    story.apply(Command::DefineHandler { topic: "cpu".into(), handler }).set_route(json!({}));
    story.level("a", Warning).until(40).level("a", Critical).until(200).level("a", Ok).until(300);
    assert_eq!(story.got, ["30 webhook0 +a", "210 webhook0 -a"]);
}

#[test]
fn an_acknowledgement_follows_its_alert_down_and_a_rise_pages_again() {
    let mut story = Story::routed(json!({}));
    acknowledge(story.level("a", Critical).until(40)).level("a", Warning).until(180);
    assert_eq!(story.got, ["30 webhook0 +a"]);

    story.level("a", Critical).until(300);
    assert_eq!(story.got[1..], ["210 webhook0 +a"]);
}

#[test]
fn a_handler_gets_the_lower_level_of_an_acknowledged_alert_but_no_reminder() {
    let mut story = Story::with("post", json!({"url": "u", "repeat-interval": "1m"}));
    acknowledge(story.level("a", Critical).until(10)).level("a", Warning).until(200);
    story.level("a", Warning).until(300).level("a", Ok).until(400);
    assert_eq!(story.got, ["10 h +a", "20 h +a", "310 h -a"]);
}

#[test]
fn removing_an_acknowledgement_leaves_that_of_another_task_with_the_id() {
    let mut story = Story::routed(json!({}));
    for task in ["user", "iowait"] {
        story.report("a", Critical, |event| event.task = task.into());
    }
    acknowledge(&mut story).apply(Command::UnacknowledgeSelected { alerts: selection(Some("user")), now: 0 });

    let alerts = story.member.catalog.alerting().topics.with_id("cpu", "a");
    assert_eq!(Vec::from_iter(alerts.iter().map(|alert| alert.ack.is_some())), [false, true]);
}

#[test]
fn tasks_of_two_topics_escalate_separately_to_a_third() {
    let escalation = json!({"after": "20s", "topic": "boss"});
    let mut story = Story::with("escalate", escalation.clone());
    story.apply(Command::DefineHandler { topic: "disk".into(), handler: spec("h", "escalate", escalation) });
    story.apply(Command::DefineHandler {
        topic: "boss".into(),
        handler: spec("boss", "post", json!({"url": "u"})),
    });
    let of_disk = |event: &mut Event| {
        event.task = "disk".into();
        event.topics = vec!["disk".into()];
    };

    story.level("a", Critical).until(40).report("a", Critical, of_disk).until(50).report("a", Ok, of_disk);
    story.until(100).report("a", Critical, of_disk).until(200);
    assert_eq!(story.got, ["20 boss +a", "120 boss +a"]);
}

#[test]
fn an_acknowledged_alert_that_improves_leaves_the_route_of_its_higher_level() {
    let mut story =
        Story::routed(json!({"routes": [{"matchers": ["severity=warning"], "receiver": "chat"}]}));
    acknowledge(story.level("a", Critical).until(40)).level("a", Warning).until(200);
    assert_eq!(story.got, ["30 webhook0 +a", "90 webhook0 -a"]);
}

#[test]
fn a_silenced_alert_is_sent_although_another_task_with_its_id_has_recovered() {
    let mut story = Story::with("post", json!({"url": "u"}));
    story.silence("host=a", 100).level("a", Critical);
    for level in [Warning, Ok] {
        story.report("a", level, |event| event.task = "other".into());
    }
    assert_eq!(story.until(300).level("a", Ok).until(400).got, ["100 h +a", "310 h -a"]);
}
