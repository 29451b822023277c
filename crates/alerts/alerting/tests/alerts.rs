//! Inhibition, handlers that users define on topics, publishing and aggregating, by example. The member
//! restarts after each step.

mod endings;

use crate::common;
use crate::common::{Member, event, handler};
use alert_types::{Delivery, HandlerSpec, SilenceSpec};
use alerting::{Disposition, Error, Verdict};
use catalog::{Catalog, Command, OutboxLimits, Outcome, QueueChanges, Rejection};
use model::{Event, Inhibitor, Level, Purpose, TagSet};
use std::assert_matches;
use std::collections::BTreeSet;
use std::sync::Arc;

const ANON: &str = "main:a:alert2";

/// A member that restarts after each step.
struct Restarting(Member);

impl Default for Restarting {
    fn default() -> Restarting {
        Restarting(Member::current())
    }
}

impl Restarting {
    fn apply(&mut self, command: Command) -> Result<Outcome, Rejection> {
        let outcome = self.0.apply(&command);
        let digest = self.0.catalog.digest();
        self.0.restart();
        assert_eq!(self.0.catalog.digest(), digest);
        outcome
    }

    fn publish(&mut self, event: Event) -> QueueChanges {
        let events = vec![Arc::new(event)];
        let limits = OutboxLimits::default();
        published(self.apply(Command::publish(events, 100, limits)))
    }

    fn define(&mut self, topic: &str, handler: HandlerSpec) -> Result<Outcome, Rejection> {
        self.apply(Command::DefineHandler { topic: topic.into(), handler })
    }

    /// Plans, and makes all deliveries.
    fn notify(&mut self, now: i64) -> Vec<Delivery> {
        let mut owner = common::owner::Owner::new(1);
        owner.plan(&mut self.0, now);
        let deliveries = owner.deliveries(&self.0);
        for delivery in deliveries.iter() {
            owner.delivered(&mut self.0, delivery.id, now);
        }
        owner.plan(&mut self.0, now);
        deliveries
    }

    /// A new planner after its first run.
    fn planned(&self, now: i64) -> alerting::Planner {
        let state = self.catalog().alerting();
        let mut owner = common::owner::Owner::new(1);
        owner.planner.reassign(state, now, &mut owner.submitted);
        owner.planner.run(state, now, &Default::default(), &mut owner.submitted);
        owner.planner
    }

    fn due(&self) -> Option<i64> {
        self.planned(0).next()
    }

    /// The command for the windows that are due.
    fn closing(&self, now: i64) -> Command {
        Command::RecordPlans {
            member: 1,
            results: self.planned(now).results().to_vec(),
            now,
            limits: OutboxLimits::default(),
        }
    }

    fn catalog(&self) -> &Catalog {
        &self.0.catalog
    }
}

fn published(outcome: Result<Outcome, Rejection>) -> QueueChanges {
    match outcome {
        Ok(Outcome::Published(published)) => published,
        other => panic!("nothing published: {other:?}"),
    }
}

fn at(index: u64, topics: &[&str], level: Level) -> Event {
    (*event(0, index, topics, "e", level)).clone()
}

fn with(id: &str, kind: &str, options: serde_json::Value) -> HandlerSpec {
    HandlerSpec::new(id, kind, options.as_object().expect("an object").clone())
}

fn publish_to(id: &str, topics: &[&str]) -> HandlerSpec {
    with(id, "publish", serde_json::json!({ "topics": topics }))
}

/// Event, topic and handler of each.
fn keys(deliveries: &[Delivery]) -> Vec<String> {
    let key = |made: &Delivery| format!("{}/{}/{}", made.event.identity, made.topic, made.handler.id);
    deliveries.iter().map(key).collect()
}

#[test]
fn alerts_hold_back_those_of_other_tasks() {
    let mut member = Restarting::default();
    member.define("t", handler("h")).expect("valid");
    let holds = Inhibitor { category: "svc".into(), tags: vec![("host".into(), "x".into())] };
    let by = |index, inhibits| Event { task: "b".into(), inhibits, ..at(index, &["t"], Level::Critical) };
    let svc = |index| Event { category: "svc".into(), ..at(index, &["t"], Level::Critical) };
    assert_eq!(member.publish(by(1, Some(vec![holds.clone()]))).deliveries.len(), 1);
    let held = member.publish(svc(2));
    assert_eq!((held.decisions[0].reason, held.deliveries.len()), (Disposition::Inhibited, 0));
    assert_eq!(member.catalog().topic("t").map(|topic| topic.collected()), Some(1));
    let other_host = Event { tags: TagSet::new([("host", "y")]), ..svc(3) };
    assert_eq!(member.publish(other_host).decisions[0].reason, Disposition::Accepted);

    // It stops inhibiting without an event, and inhibits again.
    let note = Event { purpose: Purpose::Inhibit, topics: vec![], ..by(4, Some(Vec::new())) };
    assert_eq!(member.publish(note).decisions[0].reason, Disposition::NoAlert);
    assert_eq!(member.publish(svc(5)).decisions[0].reason, Disposition::Accepted);
    member.publish(by(6, Some(vec![holds.clone()])));
    assert_eq!(member.publish(svc(6)).decisions[0].reason, Disposition::Replay, "a replay changes nothing");
    assert_eq!(member.catalog().inhibitors().of_task("b").count(), 1);
    member.apply(Command::StopTask { id: "b".into() }).expect("never refused");
    assert_eq!(
        member.publish(svc(7)).decisions[0].reason,
        Disposition::Accepted,
        "a task that stops lets go"
    );

    // Late inhibitors are removed when the task starts.
    member.publish(by(8, Some(vec![holds])));
    let task = common::task("b", catalog::Status::Enabled);
    member.apply(Command::CreateTask { task, now: 1 }).expect("new");
    member
        .apply(Command::StartTask { id: "b".into(), continues: None, definition: vec![], topics: vec![] })
        .expect("defined");
    assert_eq!(member.publish(svc(9)).decisions[0].reason, Disposition::Accepted);
}

#[test]
fn events_are_published_once_to_each_topic() {
    let mut member = Restarting::default();
    // a -> b -> c -> a, and a -> c directly.
    member.define("a", publish_to("p", &["b", "c", "b"])).expect("valid");
    member.define("b", publish_to("p", &["c"])).expect("valid");
    member.define("c", publish_to("p", &["a"])).expect("valid");

    for topic in ["a", "b", "c"] {
        member.define(topic, handler("h")).expect("valid");
    }

    let state = at(0, &[], Level::Warning).state;
    member.apply(Command::SetEventState { topic: "c".into(), state }).expect("never refused");
    let made = member.publish(at(1, &["a"], Level::Critical));
    assert_eq!(keys(&made.deliveries), ["0-1-0/a/h", "0-1-0/b/h", "0-1-0/c/h"]);

    let levels: Vec<Level> = made.deliveries.iter().map(|delivery| delivery.previous_level).collect();
    assert_eq!(levels, [Level::Ok, Level::Ok, Level::Warning], "each topic has its own level before");

    let again = made.decisions[0].topics.iter().map(|topic| {
        let publish = topic.handlers.iter().find(|(spec, _)| &*spec.id == "p").map(|(_, verdict)| verdict);
        matches!(publish, Some(Verdict::Published { again, .. }) if !again.is_empty())
    });
    assert_eq!(again.collect::<Vec<_>>(), [true, true, true], "it would have gone round");

    let collected: Vec<u64> = ["a", "b", "c"]
        .iter()
        .filter_map(|topic| member.catalog().topic(topic))
        .map(|t| t.collected())
        .collect();
    assert_eq!(collected, [1, 1, 1]);
}

#[test]
fn a_publisher_publishes_what_matches() {
    let mut member = Restarting::default();
    let only = HandlerSpec { matching: "level() == CRITICAL".into(), ..publish_to("p", &["pager"]) };
    member.define("a", only).expect("valid");
    member.define("pager", handler("h")).expect("valid");
    assert_eq!(member.publish(at(1, &["a"], Level::Warning)).deliveries.len(), 0);
    assert_eq!(keys(&member.publish(at(2, &["a"], Level::Critical)).deliveries), ["0-2-0/pager/h"]);

    let broken = HandlerSpec { matching: "\"rack\" == 'r'".into(), ..publish_to("q", &["pager"]) };
    member.define("b", broken).expect("valid");
    let made = member.publish(at(3, &["b"], Level::Critical));
    let why = Verdict::MatchFailed("no tag exists for rack".into());
    assert_eq!((made.deliveries.len(), &made.decisions[0].topics[0].handlers[0].1), (0, &why));
}

fn aggregate_into(id: &str, topic: &str) -> HandlerSpec {
    with(id, "aggregate", serde_json::json!({"id": "agg", "interval": 50, "topic": topic}))
}

#[test]
fn many_events_become_one() {
    let mut member = Restarting::default();
    member.define("a", aggregate_into("g", "sum")).expect("valid");
    member.define("sum", handler("h")).expect("valid");
    assert_eq!(member.catalog().alerting().outbox.windows.len(), 0);
    for (index, level) in [(1, Level::Info), (2, Level::Critical), (3, Level::Ok)] {
        assert_eq!(member.publish(at(index, &["a"], level)).deliveries.len(), 0, "it waits");
    }
    assert_eq!(member.catalog().deliveries().count(), 0, "nothing is to be handed out");
    assert_eq!(member.due(), Some(150), "an interval after the first of them");
    assert!(published(member.apply(member.closing(149))).decisions.is_empty(), "not before its time");
    let made = published(member.apply(member.closing(150)));
    let [delivery] = &made.deliveries[..] else { panic!("one event: {made:?}") };
    let Event { state, recoverable, data, .. } = &*delivery.event;
    assert_eq!((state.id.as_str(), state.level, state.time), ("agg", Level::Critical, 3_000_000_000));
    assert_eq!(state.message, "CRITICAL: 1 recovered (e)");
    assert_eq!(state.details, "e is INFO\ne is CRITICAL\ne is OK");
    assert_eq!((*recoverable, data.len()), (false, 3));
    assert!(
        published(member.apply(member.closing(150))).decisions.is_empty(),
        "whoever asks twice gets nothing"
    );
    assert_eq!(
        (member.catalog().alerting().outbox.windows.len(), member.catalog().deliveries().count()),
        (0, 1)
    );
    let topic = member.catalog().topic("sum").expect("it has an event");
    assert_eq!((topic.level(), topic.collected()), (Level::Critical, 1));

    // The next one has a key of its own and the level of the one before.
    member.publish(at(4, &["a"], Level::Ok));
    let next = published(member.apply(member.closing(1000)));
    assert_ne!(next.deliveries[0].key(), delivery.key());
    assert_eq!(next.deliveries[0].previous_level, Level::Critical);
}

#[test]
fn an_aggregate_does_not_take_its_own_events() {
    let mut member = Restarting::default();
    member.define("a", aggregate_into("g", "b")).expect("valid");
    member.define("b", aggregate_into("g2", "c")).expect("valid");
    member.define("c", publish_to("p", &["a"])).expect("valid");
    member.publish(at(1, &["a"], Level::Critical));
    published(member.apply(member.closing(1000)));

    let last = published(member.apply(member.closing(2000)));
    let circle = last.decisions[0].topics.iter().flat_map(|topic| &topic.handlers);
    assert!(circle.into_iter().any(|(spec, verdict)| &*spec.id == "g" && *verdict == Verdict::Cycle));
    assert_eq!(member.catalog().alerting().outbox.windows.len(), 0, "it ends here");
}

#[test]
fn what_waits_for_an_aggregate_is_not_lost_with_it() {
    let limits = OutboxLimits::default();
    let topic = "a".into();
    let now = 101;
    for command in [
        Command::DeleteHandler { topic: "a".into(), id: "g".into(), now, limits },
        Command::ReplaceHandler { topic: "a".into(), id: "g".into(), handler: handler("g"), now, limits },
        Command::ReplaceHandler { topic, id: "g".into(), handler: aggregate_into("g9", "sum"), now, limits },
    ] {
        let mut member = Restarting::default();
        member.define("a", aggregate_into("g", "sum")).expect("valid");
        member.define("sum", handler("h")).expect("valid");
        member.publish(at(1, &["a"], Level::Critical));
        let made = published(member.apply(command));
        assert_eq!(made.deliveries.len(), 1);
        assert_eq!(member.catalog().alerting().outbox.windows.len(), 0);
    }

    let mut member = Restarting::default();
    member.define("a", aggregate_into("g", "sum")).expect("valid");
    member.publish(at(1, &["a"], Level::Critical));

    let longer = with("g", "aggregate", serde_json::json!({"interval": 900, "topic": "sum"}));
    let replace = Command::ReplaceHandler { topic: "a".into(), id: "g".into(), handler: longer, now, limits };
    assert!(published(member.apply(replace)).decisions.is_empty());
    assert_eq!(member.due(), Some(1000), "it waits on");
}

#[test]
fn handlers_have_their_rules() {
    let mut member = Restarting::default();
    let limits = OutboxLimits::default();
    member.define("t", handler("h")).expect("valid");
    assert_eq!(
        member.define("t", handler("h")).unwrap_err(),
        Rejection::Alerting(Error::HandlerExists("h".into()))
    );

    let replace = |id: &str, new: &str| Command::ReplaceHandler {
        topic: "t".into(),
        id: id.into(),
        handler: handler(new),
        now: 1,
        limits,
    };

    assert_eq!(
        member.apply(replace("x", "x")).unwrap_err(),
        Rejection::Alerting(Error::NoHandler("x".into()))
    );

    member.apply(replace("h", "h2")).expect("it is there");
    member.define("t", handler("a")).expect("valid");
    assert_eq!(
        member.apply(replace("a", "h2")).unwrap_err(),
        Rejection::Alerting(Error::HandlerExists("h2".into()))
    );

    for (topic, spec) in
        [("a b", handler("h")), ("t", handler("a b")), ("t", with("x", "", serde_json::json!({})))]
    {
        assert_matches!(member.define(topic, spec), Err(Rejection::Alerting(Error::Invalid(_))));
    }

    let ids = |member: &Restarting, topic: &str| -> Vec<String> {
        let handlers = member.catalog().topic(topic).map_or_default(|topic| topic.handlers());
        handlers.iter().map(|handler| handler.spec.id.to_string()).collect()
    };
    assert_eq!(ids(&member, "t"), ["a", "h2"]);

    // Deleting a topic forgets its events, not its handlers; it is not listed until the next event.
    member.apply(Command::DeleteTopic { topic: "t".into() }).expect("never refused");
    assert_eq!((ids(&member, "t").len(), member.catalog().topics().count()), (2, 0));
    assert_eq!(member.publish(at(1, &["t"], Level::Info)).deliveries.len(), 2);

    for id in ["a", "h2", "none"] {
        let delete = Command::DeleteHandler { topic: "t".into(), id: id.into(), now: 1, limits };
        member.apply(delete).expect("a missing one is no error");
    }

    assert_eq!(ids(&member, "t").len(), 0);
    assert_eq!(member.catalog().deliveries().count(), 2, "what waits is still delivered");
}

#[test]
fn handlers_beside_those_of_a_script() {
    let mut member = Restarting::default();
    let set = |ids: &[&str]| Command::SetTopicHandlers {
        topic: ANON.into(),
        handlers: ids.iter().map(|id| handler(id)).collect(),
    };
    member.apply(set(&["log0"])).expect("valid");
    assert_eq!(
        member.define(ANON, handler("log0")).unwrap_err(),
        Rejection::Alerting(Error::HandlerExists("log0".into()))
    );

    member.define(ANON, handler("extra")).expect("valid");
    assert_eq!(
        member.apply(set(&["extra"])).unwrap_err(),
        Rejection::Alerting(Error::HandlerExists("extra".into()))
    );

    let to = |member: &mut Restarting, index| -> BTreeSet<String> {
        let made = member.publish(at(index, &[ANON], Level::Info));
        made.deliveries.iter().map(|delivery| delivery.handler.id.to_string()).collect()
    };
    assert_eq!(to(&mut member, 1), ["extra".into(), "log0".into()].into());

    member.apply(Command::CloseTopic { topic: ANON.into() }).expect("never refused");
    assert_eq!(to(&mut member, 2), ["extra".into(), "log0".into()].into(), "both stay when the task stops");

    member.publish(at(3, &[ANON], Level::Ok));
    member.notify(100);
    member.apply(Command::DeleteTask { id: "a".into() }).expect("never refused");
    assert_eq!(
        to(&mut member, 4),
        ["extra".into()].into(),
        "only one when it is deleted and owes no recovery"
    );
}

#[test]
fn the_topics_of_an_alert_are_brought_to_one_level() {
    let level_of = |member: &Restarting, topic: &str| {
        member.catalog().topic(topic).and_then(|topic| topic.event("e")).map(|state| state.level)
    };

    // Only a claim to another task's alert has a time.
    let both = |index| {
        let mut notice = Event { purpose: Purpose::Restore, ..at(index, &[ANON, "named"], Level::Ok) };
        notice.state.time = 0;
        notice
    };
    for (anonymous, named, expected) in [
        (Some(Level::Warning), Some(Level::Critical), (Some(Level::Warning), Some(Level::Warning))),
        (None, Some(Level::Critical), (Some(Level::Critical), Some(Level::Critical))),
        (Some(Level::Critical), None, (Some(Level::Critical), Some(Level::Critical))),
        (Some(Level::Critical), Some(Level::Ok), (Some(Level::Critical), Some(Level::Critical))),
        (None, None, (None, None)),
    ] {
        let mut member = Restarting::default();
        for (topic, level) in [(ANON, anonymous), ("named", named)] {
            let Some(level) = level else { continue };
            let state = at(0, &[], level).state;
            member.apply(Command::SetEventState { topic: topic.into(), state }).expect("never refused");
        }
        let made = member.publish(both(1));
        assert_eq!((made.decisions[0].reason, made.deliveries.len()), (Disposition::NoAlert, 0));
        assert_eq!((level_of(&member, ANON), level_of(&member, "named")), expected);
    }
}

#[test]
fn a_silence_keeps_events_from_handlers_until_it_is_over() {
    let mut member = Restarting::default();
    member.define("t", handler("h")).expect("valid");
    let silence = |end| common::silence("host=x", 0, end);
    member
        .apply(Command::PutSilence { silence: silence(1000), size: Default::default(), now: 0 })
        .expect("valid");
    let made = member.publish(at(1, &["t"], Level::Critical));
    assert_eq!((made.deliveries.len(), member.catalog().deliveries().count()), (0, 0));
    assert_eq!(made.decisions[0].topics[0].handlers[0].1, Verdict::Suppressed);
    assert_eq!(member.notify(999).len(), 0);
    let notified = |member: &Restarting| {
        let history = member.catalog().history();
        let last = history.last("e", "t", i64::MAX).expect("a change");
        history.cause(last).expect("a cause").notified.clone()
    };
    assert_eq!(notified(&member), []);
    // A shorter silence counts immediately.
    member
        .apply(Command::PutSilence { silence: silence(200), size: Default::default(), now: 150 })
        .expect("valid");
    assert_eq!(member.notify(199), []);
    let sent = member.notify(200);
    assert_eq!((sent.len(), sent[0].previous_level, sent[0].event.data.len()), (1, Level::Ok, 1));
    assert_eq!(notified(&member), [("t".into(), "h".into())]);
    assert_eq!(member.notify(300).len(), 0, "once");

    member
        .apply(Command::PutSilence { silence: silence(1000), size: Default::default(), now: 0 })
        .expect("valid");
    member.publish(at(2, &["t"], Level::Warning));
    member.apply(Command::EndSilence { id: "s".into(), now: 500 }).expect("never refused");
    assert_eq!(member.notify(500)[0].previous_level, Level::Critical);
    let broken = SilenceSpec { matchers: vec![], ..silence(1) };
    assert_matches!(
        member.apply(Command::PutSilence { silence: broken, size: Default::default(), now: 0 }),
        Err(Rejection::Alerting(Error::Invalid(_)))
    );
}

#[test]
fn an_acknowledgement_lasts_until_the_level_changes() {
    let mut member = Restarting::default();
    member.define("t", handler("h")).expect("valid");
    let ack = |level| Command::Acknowledge {
        alerts: vec![("t".into(), "e".into(), level), ("none".into(), "e".into(), level)],
        author: "ann".into(),
        comment: String::new(),
        now: 1,
    };

    let is_acknowledged =
        |member: &Restarting| member.catalog().topic("t").is_some_and(|t| t.ack("e").is_some());
    member.publish(at(1, &["t"], Level::Critical));
    member.apply(ack(Level::Warning)).expect("valid");
    assert!(!is_acknowledged(&member), "it has another level by now");

    member.apply(ack(Level::Critical)).expect("valid");
    assert_eq!(member.publish(at(2, &["t"], Level::Critical)).deliveries.len(), 0);

    let recovery = Event { purpose: Purpose::Recover, ..at(3, &["t"], Level::Ok) };
    member.publish(recovery);
    assert!(!is_acknowledged(&member), "a recovery that is not sent ends it too");
    assert_eq!(member.publish(at(4, &["t"], Level::Critical)).deliveries.len(), 1);

    member.apply(ack(Level::Critical)).expect("valid");
    member.apply(Command::Unacknowledge { alerts: vec![("t".into(), "e".into())] }).expect("never refused");
    assert_eq!(member.publish(at(5, &["t"], Level::Critical)).deliveries.len(), 1);
}

/// An event of an alert on a host, in topic `a`.
fn on(index: u64, id: &str, host: &str, level: Level) -> Event {
    Event { tags: TagSet::new([("host", host)]), ..(*event(0, index, &["a"], id, level)).clone() }
}

#[test]
fn alerts_become_one_message_for_each_group() {
    let mut member = Restarting::default();
    let options =
        serde_json::json!({"id": "agg", "by": ["host"], "wait": 50, "interval": 1000, "topic": "sum"});
    member.define("a", with("g", "aggregate", options)).expect("valid");
    member.define("sum", handler("h")).expect("valid");
    for (index, id, host) in [(1, "disk", "y"), (2, "cpu", "x"), (3, "cpu y", "y"), (4, "disk", "y")] {
        member.publish(on(index, id, host, Level::Critical));
    }

    assert_eq!(member.due(), Some(150), "the first message comes soon");
    let notified = |member: &mut Restarting, now| -> Vec<String> {
        let made = published(member.apply(member.closing(now))).deliveries;
        let text = |state: &model::EventState| {
            format!("{} {} ({}) {}", state.id, state.level.name(), state.message, state.details)
        };
        made.iter().map(|delivery| text(&delivery.event.state).replace('\n', "; ")).collect()
    };
    let expected = [
        "agg host=x CRITICAL (host=x CRITICAL: 1 firing (cpu)) cpu is CRITICAL",
        "agg host=y CRITICAL (host=y CRITICAL: 2 firing (cpu y, disk)) cpu y is CRITICAL; disk is CRITICAL",
    ];
    assert_eq!(notified(&mut member, 150), expected);
    member.publish(on(5, "disk", "y", Level::Ok));
    assert_eq!(member.due(), Some(1150), "the next one an interval later");
    let expected = [
        "agg host=y CRITICAL (host=y CRITICAL: 1 firing (cpu y), 1 recovered (disk)) cpu y is CRITICAL; disk is OK",
    ];
    assert_eq!(notified(&mut member, 1150), expected, "one alert of the group still fires");
    member.publish(on(6, "cpu y", "y", Level::Warning));
    member.publish(on(7, "cpu y", "y", Level::Ok));
    assert_eq!(notified(&mut member, 2150), ["agg host=y OK (host=y OK: 1 recovered (cpu y)) cpu y is OK"]);
}

#[test]
fn what_does_not_fit_into_one_event_comes_in_the_next() {
    let mut member = Restarting::default();
    let options = serde_json::json!({"id": "agg", "interval": 1000, "topic": "sum"});
    member.define("a", with("g", "aggregate", options)).expect("valid");
    member.define("sum", handler("h")).expect("valid");

    let details = "x".repeat(7 << 20);
    for (index, expected) in [(1, 1100), (2, 1100), (3, 100)] {
        let mut event = at(index, &["a"], Level::Critical);
        event.state.details = details.clone();
        member.publish(event);
        assert_eq!(member.due(), Some(expected), "a full window is closed immediately");
    }
    let counts = |member: &mut Restarting, command| {
        let made = published(member.apply(command)).deliveries;
        made.iter().map(|delivery| delivery.event.data.len()).collect::<Vec<_>>()
    };
    let close = member.closing(100);
    assert_eq!(counts(&mut member, close.clone()), [2]);
    assert!(counts(&mut member, close).is_empty(), "a repeated command does nothing");
    assert_eq!(member.due(), Some(1100), "the rest waits for its time");
    for index in 4..8 {
        let mut event = at(index, &["a"], Level::Critical);
        event.state.details = details.clone();
        member.publish(event);
    }
    let delete = Command::DeleteHandler {
        topic: "a".into(),
        id: "g".into(),
        now: 200,
        limits: OutboxLimits::default(),
    };
    assert_eq!(counts(&mut member, delete), [2, 2, 1], "nothing is left behind");
}

#[test]
fn alerts_that_nobody_acknowledges_come_to_another_topic() {
    let mut member = Restarting::default();
    let options = serde_json::json!({"after": 50, "topic": "boss"});
    let escalate = HandlerSpec { matching: "level() == CRITICAL".into(), ..with("e", "escalate", options) };
    member.define("a", escalate).expect("valid");
    member.define("boss", handler("h")).expect("valid");
    let levels = |made: Vec<Delivery>| Vec::from_iter(made.iter().map(|delivery| delivery.event.state.level));
    let timers = |member: &Restarting| {
        member.catalog().alerting().explain("e", 100)[0].receivers[0].due.iter().count()
    };
    let critical = |index| at(index, &["a"], Level::Critical);
    assert_eq!(member.publish(critical(1)).deliveries.len(), 0);
    member.publish(critical(2));
    assert_eq!(timers(&member), 1);
    assert_eq!(levels(member.notify(149)), []);
    assert_eq!(levels(member.notify(150)), [Level::Critical]);
    member.publish(critical(3));
    assert_eq!(levels(member.notify(150)), [], "the topic knows it");
    let recovered = member.publish(at(4, &["a"], Level::Ok));
    assert_eq!(keys(&recovered.deliveries), ["0-4-0/boss/h"], "and gets the recovery immediately");
    assert_eq!(member.publish(at(5, &["a"], Level::Ok)).deliveries.len(), 0);

    member.publish(critical(6));
    let alerts = vec![("a".into(), "e".into(), Level::Critical)];
    let ack = Command::Acknowledge { alerts, author: "ann".into(), comment: String::new(), now: 1 };
    member.apply(ack).expect("valid");
    assert_eq!(timers(&member), 0, "somebody takes care");
    member.publish(critical(7));
    assert_eq!(timers(&member), 0);
    let ack = member.catalog().topic("a").and_then(|topic| topic.ack("e")).expect("it lasts");
    assert_eq!(ack.deliveries, [("e".into(), 1)].into());
    member.publish(at(8, &["a"], Level::Warning));
    member.publish(critical(9));
    assert_eq!(timers(&member), 1, "another level needs another acknowledgement");
    let quiet = Event { purpose: Purpose::Recover, ..at(10, &["a"], Level::Ok) };
    member.publish(quiet);
    assert_eq!(timers(&member), 0, "it is over");
}

#[test]
fn the_time_of_an_escalation_restarts_after_a_silence() {
    let options = serde_json::json!({"after": 50, "topic": "boss"});
    // The alert begins at 100.
    for (start, end, ended_at, not_yet, expected) in [
        (0, 190, None, vec![150, 199, 200, 239], 240),
        (110, 130, None, vec![150, 179], 180),
        (110, 1000, Some(160), vec![150, 200, 209], 210),
        (0, 90, None, vec![149], 150),
    ] {
        let mut member = Restarting::default();
        member.define("a", with("e", "escalate", options.clone())).expect("valid");
        member.define("boss", handler("h")).expect("valid");
        member.publish(at(1, &["a"], Level::Critical));

        let silence = SilenceSpec { start, ..common::silence("topic=a", 0, end) };
        member.apply(Command::PutSilence { silence, size: Default::default(), now: start }).expect("valid");
        let escalated = |member: &mut Restarting, now| member.notify(now).len();
        for now in not_yet {
            assert_eq!(escalated(&mut member, now), 0, "{start} {end} {now}");
            if let Some(now) = ended_at.filter(|at| now < *at) {
                member.apply(Command::EndSilence { id: "s".into(), now }).expect("never refused");
            }
        }

        assert_eq!(escalated(&mut member, expected), 1, "{start} {end}");
    }
}

#[test]
fn changes_of_levels_are_remembered() {
    let mut member = Restarting::default();
    for (index, level) in [(1, Level::Critical), (2, Level::Critical), (3, Level::Warning)] {
        member.publish(at(index, &["a", "b"], level));
    }

    member.publish(Event { purpose: Purpose::Recover, ..at(4, &["a", "b"], Level::Ok) });
    let changes = member.catalog().history().iter();
    let changes: Vec<_> =
        changes.map(|(_, change)| (change.previous_level, change.level, change.topics.len())).collect();

    let expected = [
        (Level::Warning, Level::Ok, 2),
        (Level::Critical, Level::Warning, 2),
        (Level::Ok, Level::Critical, 2),
    ];
    assert_eq!(changes, expected);
}

#[test]
fn received_alerts_end_when_nobody_renews_them() {
    let mut member = Restarting::default();
    member.define("alertmanager", handler("h")).expect("valid");
    let limits = OutboxLimits::default();
    let receive = |member: &mut Restarting, level, until| {
        let state = at(1, &[], level).state;
        let event = catalog::received::event(state, Level::Ok, TagSet::new([("host", "x")]), Vec::new());
        published(member.apply(Command::ReceiveAlerts {
            alerts: vec![(Arc::new(event), until)],
            now: 1,
            limits,
        }))
    };
    assert_eq!(receive(&mut member, Level::Critical, 10).deliveries.len(), 1);
    assert_eq!(receive(&mut member, Level::Critical, 20).deliveries.len(), 0, "it is renewed");

    let end = |member: &mut Restarting, now| {
        let ended = published(member.apply(Command::EndReceived { now, limits })).deliveries;
        ended
            .iter()
            .map(|delivery| (delivery.previous_level, delivery.event.state.level, delivery.event.tags.len()))
            .collect::<Vec<_>>()
    };
    assert_eq!((end(&mut member, 19), member.catalog().deadline("e")), (vec![], Some(20)));
    assert_eq!(end(&mut member, 20), [(Level::Critical, Level::Ok, 1)]);
    assert_eq!((end(&mut member, 30), member.catalog().deadline("e")), (vec![], None));

    receive(&mut member, Level::Warning, 40);
    assert_eq!(receive(&mut member, Level::Ok, 40).deliveries.len(), 1, "its sender ends it");
    assert_eq!(member.catalog().deadline("e"), None);
}

#[test]
fn a_lost_delivery_is_kept_with_its_alert() {
    let mut member = Restarting::default();
    member.define("t", handler("h")).expect("valid");
    let id = member.publish(at(1, &["t"], Level::Critical)).deliveries[0].id;
    let topic: model::Name = "t".into();
    let lost = |member: &Restarting| member.catalog().alerting().lost(&topic, "e").count();
    let error = "timeout".to_owned();
    member.apply(Command::DeliveryFailed { id, attempts: 1, next_at: 5, error }).expect("never refused");

    let failing = |member: &Restarting| {
        member.catalog().alerting().retrying("t", &"e".into()).first().map(|(.., error)| error.to_string())
    };
    assert_eq!((failing(&member).as_deref(), lost(&member)), (Some("timeout"), 0));

    // It is dropped after the alert is resolved.
    member.publish(at(2, &["t"], Level::Ok));
    let error = "connection refused".to_owned();
    member.apply(Command::GiveUp { id, reason: alert_types::DropReason::Age, error }).expect("never refused");
    assert_eq!((failing(&member), lost(&member)), (None, 0), "the recovery is not lost");

    let (_, change, kept) = member.catalog().history().with_losses().next().expect("it stays in the history");
    assert_eq!((change.level, &*kept[0].handler, kept[0].count), (Level::Critical, "h", 1));
    assert_eq!((&kept[0].topic, kept[0].error.as_str()), (&topic, "connection refused"));
}
