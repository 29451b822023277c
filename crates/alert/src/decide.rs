//! Applies an event to its topics, and to those that their handlers pass it on to.

use crate::reconcile::{Occasion, offer};
use crate::topic::Matching;
use crate::{Handler, NO_SHARD, Offer, Source, Topics, Wake};
use model::{Event, Identity, Level, Name, Purpose, Time};
use std::collections::VecDeque;
use std::sync::Arc;

/// Time from the end of an inhibitor until the alerts that outlast it are sent. Those that recover together with it are
/// never sent.
pub const INHIBITOR_GRACE: Time = 2_000_000_000;

/// An event whose time is further ahead of the clock has a wrong timestamp, and supersedes nothing.
const CLOCK_TOLERANCE: Time = 60_000_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// It is new: its topics were updated.
    Taken,
    /// A replay: this event or a later one of its shard was taken before. Nothing changed.
    AlreadyTaken,
    /// It names no topic. Only its identity and its inhibitors were noted.
    NoTopic,
    /// Another alert inhibits it. Its topics have its state, but do not count it.
    Inhibited,
    /// It is no alert. It only updates inhibitors or the states in topics.
    NoAlert,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// It gets the event.
    Notify,
    /// It would get the event, but something holds it back, or its receiver already has the level.
    Suppressed,
    /// An isolated member has already sent its receiver this event or a later one.
    Superseded,
    /// It would get the event, but somebody has acknowledged the alert at this level.
    Acknowledged,
    /// Its match expression is false.
    NoMatch,
    /// Its match expression cannot be evaluated; the text says why.
    MatchFailed(String),
    /// It gives the event to other topics, but not to those that had it before.
    Published {
        /// Topics that get the event now.
        to: Vec<Name>,
        /// Topics that had the event before.
        again: Vec<Name>,
    },
    /// The event was made by this aggregate, or of events that were. It is not aggregated again.
    Circle,
    /// It gives the alert to the routing tree.
    Routed,
}

/// The effect of an event on one topic.
#[derive(Clone, Debug)]
pub struct TopicDecision {
    pub topic: Name,
    /// The topic was new or closed before.
    pub opened: bool,
    /// The event's level in this topic before, whatever handlers know.
    pub level_before: Level,
    /// The event that the topic forgot to make room.
    pub forgotten: Option<Name>,
    /// The event has other tags than before.
    pub new_tags: bool,
    pub offer: Offer,
}

/// A topic that took the state of an event without telling its handlers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Corrected {
    pub topic: Name,
    /// The topic was new or closed before.
    pub opened: bool,
    /// The event that the topic forgot to make room.
    pub forgotten: Option<Name>,
}

#[derive(Clone, Debug)]
pub struct Decision {
    pub identity: Identity,
    pub reason: Reason,
    /// One for each topic of the event, and for each that it was published to.
    pub topics: Vec<TopicDecision>,
    pub corrected: Vec<Corrected>,
}

/// Which earlier events of its shard an event follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// All of them.
    Shard,
    /// Only those of its own task.
    Task,
}

/// [`decide_in`] for an event in the order of its shard.
pub fn decide(topics: &mut Topics, event: &Arc<Event>, now: Time) -> Decision {
    decide_in(Order::Shard, topics, event, now)
}

/// Takes an event, once: one that is not above the highest one taken of its shard or task is a replay. Sets the inhibitors of
/// its alert, updates its topics and decides which handlers get it.
pub fn decide_in(order: Order, topics: &mut Topics, event: &Arc<Event>, now: Time) -> Decision {
    let identity = event.identity;
    let mut decision =
        Decision { identity, reason: Reason::AlreadyTaken, topics: Vec::new(), corrected: Vec::new() };
    if topics.is_taken(event) {
        return decision;
    }
    if order == Order::Shard {
        topics.take(identity);
    } else {
        topics.ahead.entry(identity.shard).or_default().insert(event.task.clone(), identity);
    }
    // Comes before the event itself is checked: as in Kapacitor, an alert that inhibits its own category is
    // silent until it recovers.
    if let Some(holds) = &event.inhibits {
        for released in topics.inhibitors.set(Source::of(event), holds.clone()) {
            topics.unsettled.wake(&Wake::Inhibitor(released), now.saturating_add(INHIBITOR_GRACE));
        }
    }
    decision.reason = match event.purpose {
        Purpose::Alert if topics.inhibitors.holding(&event.category, &event.tags).is_some() => {
            Reason::Inhibited
        }
        Purpose::Alert if event.topics.is_empty() => Reason::NoTopic,
        Purpose::Alert => Reason::Taken,
        Purpose::Inhibit | Purpose::Restore | Purpose::Recover => Reason::NoAlert,
    };
    match event.purpose {
        Purpose::Alert | Purpose::Recover => {
            decision.topics = decide_topics(topics, event, decision.reason, now);
        }
        Purpose::Restore => decision.corrected.extend(repair(topics, event)),
        Purpose::Inhibit => {}
    }
    decision
}

/// Gives the event to its topics, and to those that their handlers publish to. Each topic gets it once,
/// whatever paths lead there, so it cannot circulate.
fn decide_topics(topics: &mut Topics, event: &Arc<Event>, reason: Reason, now: Time) -> Vec<TopicDecision> {
    let mut reached: Vec<Name> = Vec::with_capacity(event.topics.len());
    // An alert node may name its anonymous topic explicitly.
    published(&event.topics, &mut reached);
    let mut waiting: VecDeque<Name> = reached.iter().cloned().collect();
    let mut decisions = Vec::with_capacity(reached.len());
    let id: Name = event.state.id.as_str().into();
    // The topics share it.
    let state = Arc::new(event.state.clone());
    // The topics of an alert node must agree, even if one has forgotten the later event.
    let is_ignored = event.topics.iter().any(|name| is_outdated(topics, name, event, now));
    while let Some(name) = waiting.pop_front() {
        let is_unknown = || topics.get(&name).is_none_or(|topic| topic.event(&id).is_none());
        if event.purpose == Purpose::Recover && is_unknown() {
            continue;
        }
        if is_ignored || is_outdated(topics, &name, event, now) {
            topics.unsettle(&name, event, |unsettled| {
                unsettled.wakes.insert(Wake::Rejoined);
                // An alert node follows its first topic.
                if event.topics.first() == Some(&name) {
                    unsettled.ignored = Some((state.level, state.time));
                }
            });
            continue;
        }
        let topic = topics.entry(&name);
        let opened = !topic.is_open();
        let remembered = topic.update(&id, state.clone(), reason == Reason::Taken);
        let new_tags = topic.set_tags(&id, &event.tags);
        let mut offer = offer(topics, (&name, &id), event, Occasion::Event(remembered.previous_level), now);
        for (handler, verdict) in &mut offer.handlers {
            if let Verdict::Published { to, .. } = verdict {
                let known = reached.len();
                *verdict = published(to, &mut reached);
                waiting.extend(reached[known..].iter().cloned());
            } else if *verdict == Verdict::Acknowledged {
                topics.entry(&name).count_acknowledged(&id, std::slice::from_ref(&handler.id));
            }
        }
        let (level_before, forgotten) = (remembered.previous_level, remembered.forgotten);
        decisions.push(TopicDecision { topic: name, opened, level_before, forgotten, new_tags, offer });
    }
    decisions
}

/// True for an event that backfilled points produce behind a later one. At all other times the order of commits decides,
/// so that a wrong timestamp never blocks later events.
fn is_outdated(topics: &Topics, topic: &str, event: &Event, now: Time) -> bool {
    let later = event.state.time.saturating_add(1)..=now.saturating_add(CLOCK_TOLERANCE);
    let state = || topics.get(topic)?.event(&event.state.id);
    !topics.rejoining.is_empty()
        && event.identity.shard != NO_SHARD
        && state().is_some_and(|state| later.contains(&state.time))
}

/// Gives an event to the topics that it has not reached yet.
pub(crate) fn published(targets: &[Name], reached: &mut Vec<Name>) -> Verdict {
    let (mut to, mut again) = (Vec::new(), Vec::new());
    for target in targets {
        if reached.contains(target) {
            again.push(target.clone());
        } else {
            reached.push(target.clone());
            to.push(target.clone());
        }
    }
    Verdict::Published { to, again }
}

/// Gives an event id one level in the two topics of an alert, after the alert has continued from a level that they
/// remembered. The anonymous topic decides. If it does not know the id, it takes the state from the named one.
fn repair(topics: &mut Topics, event: &Event) -> Option<Corrected> {
    let [anonymous, named] = &event.topics[..] else { return None };
    let id = &event.state.id;
    let state = |name: &Name| topics.get(name).and_then(|topic| topic.event(id)).cloned();
    let (to, state) = match (state(anonymous), state(named)) {
        (Some(ours), Some(theirs)) if ours.level != theirs.level => (named, ours),
        (None, Some(theirs)) if theirs.level != Level::Ok => (anonymous, theirs),
        _ => return None,
    };
    let topic = topics.entry(to);
    let opened = !topic.is_open();
    topic.open();
    let forgotten = topic.remember(&state).forgotten;
    Some(Corrected { topic: to.clone(), opened, forgotten })
}

/// The verdict of a handler's match expression, unless the handler takes the event.
pub(crate) fn refusal(handler: &Handler, event: &Event, previous_level: Level, now: Time) -> Option<Verdict> {
    match &handler.matching {
        Matching::All => None,
        Matching::Expression(matcher) => match matcher.matches(event, previous_level, now) {
            Ok(true) => None,
            Ok(false) => Some(Verdict::NoMatch),
            Err(error) => Some(Verdict::MatchFailed(error)),
        },
        Matching::Broken(error) => Some(Verdict::MatchFailed(error.clone())),
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::HandlerSpec;
    use model::{EventState, TagSet};

    fn decide(topics: &mut Topics, event: &Event, now: Time) -> Decision {
        super::decide(topics, &Arc::new(event.clone()), now)
    }

    pub(crate) fn event(shard: u32, index: u64, id: &str, level: Level) -> Event {
        Event {
            identity: Identity { shard, index, sequence: 0 },
            topics: vec!["main:task:alert2".into(), "named".into()],
            state: EventState {
                id: id.into(),
                message: "m".into(),
                details: "d".into(),
                time: index as i64,
                duration: 0,
                level,
            },
            previous_level: Level::Ok,
            recoverable: true,
            name: "cpu".into(),
            task: "task".into(),
            group: "".into(),
            category: "".into(),
            tags: TagSet::empty(),
            fields: vec![],
            data: vec![],
            node: "alert2".into(),
            purpose: Purpose::Alert,
            inhibits: None,
            via: vec![],
        }
    }

    fn spec(id: &str, matching: &str) -> Handler {
        let spec =
            HandlerSpec { matching: matching.into(), ..HandlerSpec::new(id, "log", Default::default()) };
        Handler::new(spec).expect("valid")
    }

    fn notified(decision: &Decision, topic: usize) -> Vec<&str> {
        decision.topics[topic].offer.notified(Level::Ok).map(|(spec, _)| &*spec.id).collect()
    }

    #[test]
    fn each_topic_has_its_own_previous_level() {
        let mut topics = Topics::default();
        topics.entry(&"named".into()).remember(&event(0, 0, "e", Level::Warning).state);
        let decision = decide(&mut topics, &event(0, 1, "e", Level::Critical), 0);
        assert_eq!(decision.reason, Reason::Taken);
        let seen: Vec<_> = decision.topics.iter().map(|t| (&*t.topic, t.opened, t.level_before)).collect();
        assert_eq!(seen, [("main:task:alert2", true, Level::Ok), ("named", true, Level::Warning)]);
    }

    #[test]
    fn a_replayed_event_changes_nothing() {
        let mut topics = Topics::default();
        decide(&mut topics, &event(0, 5, "e", Level::Critical), 0);
        for index in [5, 4] {
            let decision = decide(&mut topics, &event(0, index, "e", Level::Ok), 0);
            assert_eq!((decision.reason, decision.topics.len()), (Reason::AlreadyTaken, 0));
        }
        let named = topics.get("named").expect("made by the event");
        assert_eq!((named.level(), named.collected()), (Level::Critical, 1));
        let other_shard = decide(&mut topics, &event(1, 1, "e", Level::Ok), 0);
        assert_eq!(other_shard.reason, Reason::Taken);
    }

    #[test]
    fn topics_learn_of_recoveries_that_are_not_told() {
        let mut topics = Topics::default();
        let publish = serde_json::json!({ "topics": ["further", "named"] });
        let publish = publish.as_object().expect("an object").clone();
        let publish = Handler::new(HandlerSpec::new("p", "publish", publish)).expect("valid");
        topics.entry(&"named".into()).set_handlers(vec![publish, spec("h", "")]);
        decide(&mut topics, &event(0, 1, "e", Level::Critical), 0);
        let recovery = |index| Event { purpose: Purpose::Recover, ..event(0, index, "e", Level::Ok) };
        let decision = decide(&mut topics, &recovery(2), 0);
        assert_eq!(decision.reason, Reason::NoAlert);
        let updated: Vec<&str> = decision.topics.iter().map(|one| &*one.topic).collect();
        assert_eq!(updated, ["main:task:alert2", "named", "further"]);
        assert_eq!(notified(&decision, 1), [""; 0]);
        assert!(topics.iter().all(|(_, topic)| topic.level() == Level::Ok && topic.collected() == 1));
    }

    #[test]
    fn an_inhibited_alert_updates_its_topics_and_only_its_recovery_is_sent() {
        let mut topics = Topics::default();
        topics.entry(&"named".into()).set_handlers(vec![spec("h", "")]);
        decide(&mut topics, &event(0, 1, "e", Level::Critical), 0);
        let all = model::Inhibitor { category: "".into(), tags: vec![] };
        let other = Source { task: "other".into(), node: "alert2".into(), group: "".into() };
        topics.inhibitors.set(other, vec![all]);
        for (index, level, expected) in [(2, Level::Ok, 1), (3, Level::Critical, 0), (4, Level::Ok, 0)] {
            let decision = decide(&mut topics, &event(0, index, "e", level), 0);
            assert_eq!((decision.reason, notified(&decision, 1).len()), (Reason::Inhibited, expected));
            assert!(topics.iter().all(|(_, topic)| topic.level() == level && topic.collected() == 1));
        }
        assert_eq!(topics.unsettled.keys().count(), 0);
    }

    #[test]
    fn handlers_get_what_they_match() {
        let mut topics = Topics::default();
        let handlers =
            vec![spec("all", ""), spec("worse", "level() > WARNING"), spec("rack", "\"rack\" == 'r1'")];
        topics.entry(&"named".into()).set_handlers(handlers);
        let decision = decide(&mut topics, &event(0, 1, "e", Level::Warning), 0);
        assert_eq!(notified(&decision, 1), ["all"]);
        assert_eq!(decision.topics[1].offer.handlers[1].1, Verdict::NoMatch);
        assert!(
            matches!(&decision.topics[1].offer.handlers[2].1, Verdict::MatchFailed(error) if error.contains("rack"))
        );
        assert_eq!(
            notified(&decide(&mut topics, &event(0, 2, "e", Level::Critical), 0), 1),
            ["all", "worse"]
        );

        let broken = HandlerSpec { matching: "(".into(), ..HandlerSpec::new("b", "log", Default::default()) };
        topics.entry(&"named".into()).set_handlers(vec![Handler::load(broken)]);
        let decision = decide(&mut topics, &event(0, 3, "e", Level::Critical), 0);
        assert!(matches!(decision.topics[1].offer.handlers[0].1, Verdict::MatchFailed(_)));
    }

    #[test]
    fn repeats_of_an_acknowledged_alert_are_not_told() {
        let mut topics = Topics::default();
        topics.entry(&"named".into()).set_handlers(vec![spec("h", "")]);
        decide(&mut topics, &event(0, 1, "e", Level::Critical), 0);
        let ack = crate::Ack {
            author: "a".into(),
            comment: "".into(),
            time: 1,
            level: Level::Critical,
            deliveries: Default::default(),
        };
        topics.entry(&"named".into()).acknowledge(&"e".into(), ack);
        let repeated = decide(&mut topics, &event(0, 2, "e", Level::Critical), 0);
        assert_eq!(repeated.topics[1].offer.handlers[0].1, Verdict::Acknowledged);
        let ack = topics.get("named").and_then(|topic| topic.ack("e")).expect("it lasts");
        assert_eq!(ack.deliveries, [("h".into(), 1)].into());
        assert!(!topics.entry(&"named".into()).end_stale_ack("e"));
        for (index, level) in [(3, Level::Warning), (4, Level::Critical)] {
            assert_eq!(notified(&decide(&mut topics, &event(0, index, "e", level), 0), 1), ["h"]);
            topics.entry(&"named".into()).end_stale_ack("e");
        }
    }

    #[test]
    fn a_topic_named_twice_is_one_topic() {
        let mut topics = Topics::default();
        let mut twice = event(0, 1, "e", Level::Info);
        twice.topics = vec!["t".into(), "t".into()];
        assert_eq!(decide(&mut topics, &twice, 0).topics.len(), 1);
        let mut none = event(0, 2, "e", Level::Info);
        none.topics.clear();
        assert_eq!(decide(&mut topics, &none, 0).reason, Reason::NoTopic);
        assert_eq!(decide(&mut topics, &none, 0).reason, Reason::AlreadyTaken);
    }
}
