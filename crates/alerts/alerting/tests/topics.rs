//! What topics keep of alerts, their bounds, and which labels select an alert.

use crate::common::owner::Owner;
use crate::common::{Member, event, handler, silence};
use alert_types::{DropReason, HandlerSpec};
use alerting::received::{self, RECEIVED, RECEIVED_MAX};
use alerting::subscription::{Tree, compile_routes};
use alerting::{Alerting, ApplyContext, Order, QueueChanges, RECOVERED_MAX, Verdict};
use catalog::{Command, OutboxLimits};
use model::Level::{self, Critical, Ok, Warning};
use model::{Event, Purpose, TagSet};
use std::assert_matches;
use std::sync::Arc;

fn terms() -> ApplyContext {
    ApplyContext { now: 100, limits: OutboxLimits::default() }
}

fn report(state: &mut Alerting, id: &str, level: Level, change: impl FnOnce(&mut Event)) -> QueueChanges {
    state.revision += 1;
    let mut event = event(0, state.revision, &["t"], id, level);
    change(Arc::make_mut(&mut event));
    state.publish(Order::Shard, &[event], terms())
}

fn with_handlers(topics: &[&str]) -> Alerting {
    let mut state = Alerting::default();
    for topic in topics.iter() {
        state.define_handler(&(*topic).into(), &handler("h")).unwrap();
    }
    state
}

#[test]
fn each_topic_gets_an_event_once_with_its_own_previous_level() {
    let mut state = with_handlers(&["t", "u"]);
    report(&mut state, "e", Warning, |_| ());
    let made = report(&mut state, "e", Critical, |event| event.topics.extend(["u".into(), "t".into()]));
    assert_eq!(Vec::from_iter(made.deliveries.iter().map(|delivery| delivery.previous_level)), [Warning, Ok]);
}

#[test]
fn a_silent_recovery_reaches_only_the_topic() {
    let mut state = with_handlers(&["t"]);
    report(&mut state, "e", Critical, |_| ());
    report(&mut state, "other", Warning, |_| ());
    assert_eq!(report(&mut state, "e", Ok, |event| event.purpose = Purpose::Recover).deliveries, []);
    let topic = state.topics.get("t").unwrap();
    assert_eq!((topic.level(), topic.collected(), state.unsettled(100)), (Warning, 2, vec![]));
    state.close_topic(&"t".into());
    assert_eq!(state.topics.ids("t"), ["other".into()]);
}

#[test]
fn handlers_get_what_they_match() {
    let mut state = Alerting::default();
    for (id, matching) in [("a", "changed()"), ("b", "level() == WARNING"), ("c", r#""rack" == 'r'"#)] {
        state.define_handler(&"t".into(), &HandlerSpec { matching: matching.into(), ..handler(id) }).unwrap();
    }

    let handlers = report(&mut state, "e", Critical, |_| ()).decisions.remove(0).topics.remove(0).handlers;
    assert_matches!(
        handlers[..],
        [(_, Verdict::Notify), (_, Verdict::NoMatch), (_, Verdict::MatchFailed(_))]
    );
    assert_eq!(report(&mut state, "e", Critical, |_| ()).deliveries, []);
}

#[test]
fn messages_are_cut_when_a_topic_is_full() {
    let mut state = Alerting::default();
    for id in 0..70 {
        report(&mut state, &id.to_string(), Critical, |event| event.state.details = "x".repeat(1 << 20));
    }
    let topic = state.topics.get("t").unwrap();
    assert_eq!(["0", "69"].map(|id| topic.event(id).unwrap().details.len()), [1 << 20, 0]);
    assert_eq!(topic.event("69").unwrap().message, "69 is CRITICAL");
}

#[test]
fn a_receiver_that_refuses_everything_keeps_only_the_recoveries_that_it_needs() {
    let mut state = with_handlers(&["t"]);
    let paged = report(&mut state, "0", Critical, |_| ()).deliveries[0].id;
    state.delivered(&[paged], 1, 100);
    for id in 0..RECOVERED_MAX + 500 {
        for level in [Critical, Ok] {
            let refused = report(&mut state, &id.to_string(), level, |_| ()).deliveries[0].id;
            state.drop_delivery(refused, DropReason::Refused, Some("404"));
        }
    }

    assert_eq!(state.topics.ids("t").len(), RECOVERED_MAX);
    assert!(state.log.entries().len() <= RECOVERED_MAX + 1);
    assert_eq!(Vec::from_iter(state.unsettled(100).iter().map(|key| &*key.group)), ["0"]);
}

fn received(id: &str, start: i64, end: Option<i64>) -> (Arc<Event>, i64) {
    let mut state = event(0, 0, &[], id, end.map_or(Critical, |_| Ok)).state.clone();
    (state.time, state.duration) = end.map_or((start, 0), |end| (end, end - start));
    (received::event(state, Ok, TagSet::empty(), Vec::new()).into(), i64::MAX)
}

#[test]
fn a_late_report_of_an_ended_occurrence_is_ignored() {
    let mut state = Alerting::default();
    for (start, end, expected) in
        [(10, None, Critical), (10, Some(20), Ok), (10, None, Ok), (30, None, Critical)]
    {
        state.receive(&[received("e", start, end)], terms()).unwrap();
        assert_eq!(state.topics.level(RECEIVED, "e"), expected, "{start} {end:?}");
    }
}

#[test]
fn renewals_and_recoveries_are_accepted_at_the_limit() {
    let mut state = Alerting::default();
    state.receive(&[received("a", 1, None), received("b", 1, None)], terms()).unwrap();
    for id in 2..RECEIVED_MAX {
        state.deadlines.set(&id.to_string().into(), Some(i64::MAX));
    }

    assert!(state.receive(&[received("new", 1, None)], terms()).is_err());
    state
        .receive(&[received("a", 1, None), received("b", 1, Some(2)), received("gone", 1, Some(2))], terms())
        .unwrap();
    assert_eq!(["a", "b"].map(|id| state.topics.level(RECEIVED, id)), [Critical, Ok]);
}

/// A catalog with a silence or a tree, which then gets the alert `e` of the task `a`. A converted one sees no derived labels.
fn with_definition(is_converted: bool, command: &Command) -> Member {
    let mut member = Member::default();
    let facts = member.catalog.alerting_mut();
    match command {
        Command::PutSilence { silence, .. } if is_converted => {
            facts.holds.silences.load(silence.clone(), false, Default::default())
        }
        Command::SetRoutes { json: Some(json), .. } if is_converted => {
            facts.install_tree(Some(Tree::new(compile_routes(json), false)));
        }
        _ => {}
    }
    member.catalog.mark_all();

    // Applying it again, as the load directory does, changes nothing.
    let handler = HandlerSpec::new("tree", "route", Default::default());
    for command in [command, command, &Command::DefineHandler { topic: "t".into(), handler }] {
        member.apply(command).unwrap();
    }

    member.restart();
    member.publish(vec![event(0, 1, &["t"], "e", Critical)], OutboxLimits::default());
    member
}

#[test]
fn new_silences_see_the_labels_of_notifications_and_stored_ones_match_as_before() {
    for (matcher, expected) in [
        ("alertname=a", [false, true]),
        ("alertname=e", [true, true]),
        ("alertname!=a", [true, false]),
        ("alertname!=e", [false, false]),
        ("alertname!=b", [true, true]),
        ("severity=critical", [false, true]),
        ("task=a", [false, true]),
    ] {
        let mut silence = silence(matcher, 0, 1000);
        silence.matchers.push("host=x".into());
        let command = Command::PutSilence { silence, size: Default::default(), now: 0 };
        let is_held = |is_converted| {
            with_definition(is_converted, &command).catalog.alerting().explain("e", 10)[0].hold.is_some()
        };
        assert_eq!([true, false].map(is_held), expected, "{matcher}");
    }
}

#[test]
fn new_routes_match_the_task_which_enters_no_notification() {
    let tree = serde_json::json!({
        "route": {"receiver": "all", "group_by": ["..."], "group_wait": "0s", "routes": [{"matchers": ["task=a"], "receiver": "own"}]},
        "receivers": [{"name": "all", "webhook_configs": [{}]}, {"name": "own", "webhook_configs": [{}]}],
    });

    for (is_converted, receiver) in [(true, "all"), (false, "own")] {
        let mut member =
            with_definition(is_converted, &Command::SetRoutes { json: Some(tree.to_string()), now: 0 });
        let mut owner = Owner::new(1);
        owner.plan(&mut member, 100);
        let group = owner.deliveries(&member).remove(0).group.unwrap();
        assert_eq!(
            (&*group.receiver, group.labels.get("task"), group.common_labels().get("task")),
            (receiver, None, None)
        );
    }
}

#[test]
fn a_received_alert_fires_under_a_new_key_after_a_manual_resolve() {
    let mut state = with_handlers(&[RECEIVED]);
    let fire = |state: &mut Alerting| {
        state.receive(&[received("e", 10, None)], terms()).unwrap().deliveries[0].key()
    };
    let first = fire(&mut state);
    let seen = alerting::record::SelectedAlert {
        topic: RECEIVED.into(),
        id: "e".into(),
        task: None,
        level: Critical,
    };
    state.resolve(&[seen], "", "", terms()).unwrap();
    assert_ne!(fire(&mut state), first);
}
