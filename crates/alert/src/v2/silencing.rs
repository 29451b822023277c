//! The effect of silences on the handlers of a topic, while they last and when they are over.

use super::decide::refusal;
use super::{HEALING, Suppressed};
use crate::aggregate::via;
use crate::role::Role;
use crate::{HandlerSpec, Labels, Topics};
use model::{Event, EventState, Level, Name, TagSet, Time};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Events that handlers are told of at a time after silences.
const RESUMED_MAX: usize = 1000;

/// An event for the handlers of a topic that missed it because of a silence.
#[derive(Clone, Debug)]
pub struct Resumed {
    pub topic: Name,
    /// The id of the event.
    pub id: Name,
    /// The last event, if any handler is to be told.
    pub event: Option<Arc<Event>>,
    /// The level that the handlers know.
    pub previous_level: Level,
    pub handlers: Vec<Arc<HandlerSpec>>,
}

/// How silences stand to an event in one topic.
pub(crate) struct Silencing {
    /// The silence that matches, and the end of its window.
    silence: Option<(Name, Time)>,
    /// The level that the handlers know, if a silence has kept later events from them.
    known_level: Option<Level>,
    /// They know it from a member that was alone.
    is_heard: bool,
}

impl Silencing {
    pub fn of(topics: &Topics, topic: &Name, event: &Event, now: Time) -> Silencing {
        if topics.silences.is_empty() && topics.v2.suppressed.is_empty() && topics.v2.heard.is_empty() {
            return Silencing { silence: None, known_level: None, is_heard: false };
        }
        let id: Name = event.state.id.as_str().into();
        let silence = topics.silences.covering(&Labels::of(topic, event), now);
        // Without an event it is one that was restored during this silence, unless all know the alert as OK.
        let is_same = |one: &Suppressed| silence.is_some_and(|(id, _)| *id == one.silence);
        let suppressed =
            topics.v2.suppressed.get(topic, &id).filter(|one| one.event.is_some() || is_same(one));
        let heard = topics.v2.heard.get(topic, &id).filter(|heard| now < heard.until);
        let old = heard.filter(|heard| event.state.time <= heard.time);
        Silencing {
            silence: silence
                .map(|(id, end)| (id.clone(), end))
                .or(old.map(|heard| (HEALING.into(), heard.until))),
            known_level: suppressed.map(|one| one.known_level).or(heard.map(|heard| heard.level)),
            is_heard: heard.is_some(),
        }
    }

    /// The event's previous level for match expressions and deliveries. After a silence it is the one that the handlers
    /// know: otherwise `changed()` would miss what happened meanwhile.
    pub fn previous_level(&self, in_topic: Level) -> Level {
        self.known_level.filter(|_| self.silence.is_none()).unwrap_or(in_topic)
    }

    /// True if no handler gets the event: a silence matches, or it is no news for the handlers.
    pub fn holds_back(&self, event: &Event) -> bool {
        let level = event.state.level;
        // They do not know of the failure that is over, or they know of the change from a member that was alone.
        let is_no_news = level == Level::Ok || self.is_heard && event.previous_level != level;
        self.silence.is_some() || self.known_level == Some(level) && is_no_news
    }

    /// Receivers heard of the event from a member that was alone, or are told when its points are in. No silence matches.
    pub fn is_heard(&self) -> bool {
        self.is_heard && self.silence.as_ref().is_none_or(|(id, _)| **id == *HEALING)
    }

    /// Notes what was held back, or that the handlers know everything again. `previous_level` is the one in the topic.
    /// Returns true if anything has changed.
    pub fn note(
        self,
        topics: &mut Topics,
        topic: &Name,
        event: &Event,
        previous_level: Level,
        held_back: &[Name],
        now: Time,
    ) -> bool {
        if self.silence.is_none() && topics.v2.suppressed.is_empty() {
            return false;
        }
        let id: Name = event.state.id.as_str().into();
        let holds_back = self.holds_back(event);
        if self.is_heard && self.known_level == Some(event.state.level) {
            return topics.v2.suppressed.remove(topic, &id).is_some();
        }
        if !holds_back || (self.known_level.is_none() && held_back.is_empty()) {
            return !holds_back && topics.v2.suppressed.remove(topic, &id).is_some();
        }
        let earlier = self.known_level.and_then(|_| topics.v2.suppressed.get(topic, &id).cloned());
        let mut suppressed = earlier.unwrap_or_else(|| Suppressed {
            silence: "".into(),
            until: now,
            known_level: self.known_level.unwrap_or(previous_level),
            deliveries: BTreeMap::new(),
            event: None,
        });
        if let Some((silence, until)) = self.silence {
            (suppressed.silence, suppressed.until) = (silence, until);
        }
        for handler in held_back {
            *suppressed.deliveries.entry(handler.clone()).or_default() += 1;
        }
        let nothing_to_tell = suppressed.known_level == Level::Ok && event.state.level == Level::Ok;
        suppressed.event = (!nothing_to_tell).then(|| Arc::new(event.clone()));
        topics.v2.suppressed.put(topic, &id, suppressed);
        true
    }
}

impl Topics {
    /// Topic and id of the events that [`resume`] would tell of. Those of closed topics, and those that another alert
    /// inhibits, wait.
    pub fn resumable(&self, now: Time) -> impl Iterator<Item = (&Name, &Name)> {
        self.v2.suppressed.due(now).filter(|(topic, id)| {
            let event = self.v2.suppressed.get(topic, id).and_then(|suppressed| suppressed.event.as_ref());
            let inhibited =
                event.is_some_and(|event| self.inhibitors.holding(&event.category, &event.tags).is_some());
            !inhibited && self.get(topic).is_some_and(|topic| topic.is_open())
        })
    }
}

/// Notes that no handler was told of an event that another server had. While a silence covers it, that server tells people
/// of its end, too. Returns false if there is no such silence.
pub fn note_restored(topics: &mut Topics, topic: &Name, state: &EventState, now: Time) -> bool {
    let no_tags = TagSet::empty();
    let labels = Labels { topic, id: &state.id, level: state.level, tags: &no_tags };
    let Some((silence, until)) = topics.silences.covering(&labels, now) else { return false };
    let silence = silence.clone();
    let (known_level, deliveries) = (Level::Ok, BTreeMap::new());
    let restored = Suppressed { silence, until, known_level, deliveries, event: None };
    topics.v2.suppressed.put(topic, &state.id.as_str().into(), restored);
    true
}

/// Tells the handlers of events whose silence is over. Each gets the last event if it would have got it with the level that
/// it knows as the previous one. Events that another silence matches wait for that one.
pub fn resume(topics: &mut Topics, now: Time) -> Vec<Resumed> {
    let due: Vec<(Name, Name)> =
        topics.resumable(now).take(RESUMED_MAX).map(|(topic, id)| (topic.clone(), id.clone())).collect();
    due.into_iter().filter_map(|(topic, id)| resume_one(topics, topic, id, now)).collect()
}

fn resume_one(topics: &mut Topics, topic: Name, id: Name, now: Time) -> Option<Resumed> {
    let suppressed = topics.v2.suppressed.remove(&topic, &id)?;
    let (previous_level, event) = (suppressed.known_level, suppressed.event.clone()?);
    let again = topics.silences.covering(&Labels::of(&topic, &event), now);
    if let Some((silence, until)) = again.map(|(silence, until)| (silence.clone(), until)) {
        topics.v2.suppressed.put(&topic, &id, Suppressed { silence, until, ..suppressed });
        return Some(Resumed { topic, id, event: None, previous_level, handlers: Vec::new() });
    }
    let there = topics.get(&topic).filter(|topic| !topic.is_acknowledged(&id, event.state.level));
    let handlers = there.map(|topic| topic.handlers()).unwrap_or_default();
    let told = handlers.iter().filter(|handler| match &handler.role {
        // The other topics have the event, and know themselves what they missed.
        Role::Publish(_) => false,
        Role::Escalate(_) if event.state.level == Level::Ok => false,
        Role::Aggregate(_) if event.via.contains(&via(&topic, &handler.spec.id)) => false,
        _ => refusal(handler, &event, previous_level, now).is_none(),
    });
    let handlers = told.map(|handler| handler.spec.clone()).collect();
    Some(Resumed { topic, id, event: Some(event), previous_level, handlers })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::decide::tests::event;
    use crate::silence::tests::spec;
    use crate::v2::decide;
    use crate::{Handler, Silence, Verdict};

    /// A topic with a handler for everything, one for changes and one for critical events, and a silence from 10 to 20.
    fn silenced() -> Topics {
        let mut topics = Topics::default();
        let handlers = [("all", ""), ("changes", "changed()"), ("critical", "level() == CRITICAL")];
        let handlers = handlers.map(|(id, matching)| {
            let spec = HandlerSpec::new(id, "log", Default::default());
            Handler::new(HandlerSpec { matching: matching.into(), ..spec }).expect("valid")
        });
        topics.entry(&"t".into()).set_handlers(handlers.into());
        topics.silences.put(Silence::new(spec("s", &["id=e"], 10, 20)).expect("valid"));
        topics
    }

    /// The handlers that are told.
    fn publish(topics: &mut Topics, now: Time, level: Level) -> (Vec<String>, Level) {
        let event = Event { topics: vec!["t".into()], ..event(0, now as u64, "e", level) };
        let decision = decide(topics, &event, now);
        let topic = &decision.topics[0];
        (topic.notified().map(|spec| spec.id.to_string()).collect(), topic.previous_level)
    }

    fn told(topics: &mut Topics, now: Time) -> Vec<(Vec<String>, Level, Level)> {
        let resumed = resume(topics, now).into_iter().filter_map(|one| {
            let handlers = one.handlers.iter().map(|spec| spec.id.to_string()).collect();
            Some((handlers, one.previous_level, one.event?.state.level))
        });
        resumed.collect()
    }

    #[test]
    fn what_lasts_is_told_after_the_silence() {
        use Level::{Critical, Ok, Warning};
        for (before, during, expected) in [
            // It began in the silence and lasts.
            (vec![], vec![Warning, Critical], vec![(vec!["all", "changes", "critical"], Ok, Critical)]),
            // It was known, and lasts as it was.
            (vec![Critical], vec![Critical], vec![(vec!["all", "critical"], Critical, Critical)]),
            // It was known, and is over.
            (vec![Critical], vec![Ok], vec![(vec!["all", "changes"], Critical, Ok)]),
            // It came and went.
            (vec![], vec![Critical, Ok], vec![]),
            // Nothing happened.
            (vec![Critical], vec![], vec![]),
        ] {
            let mut topics = silenced();
            let expected: Vec<_> = expected
                .into_iter()
                .map(|(ids, from, to)| (ids.into_iter().map(str::to_owned).collect::<Vec<_>>(), from, to))
                .collect();
            for (at, level) in before.iter().enumerate() {
                assert!(!publish(&mut topics, at as Time + 1, *level).0.is_empty());
            }
            for (at, level) in during.iter().enumerate() {
                assert!(publish(&mut topics, at as Time + 10, *level).0.is_empty());
                assert_eq!(topics.get("t").map(|topic| topic.level()), Some(*level), "the topic changes");
            }
            assert_eq!(told(&mut topics, 19), [], "{before:?} {during:?}");
            assert_eq!(told(&mut topics, 20), expected, "{before:?} {during:?}");
            assert_eq!(told(&mut topics, 30), [], "once");
        }
    }

    #[test]
    fn an_event_after_the_silence_tells_it() {
        let mut topics = silenced();
        publish(&mut topics, 10, Level::Critical);
        let (told_of, previous_level) = publish(&mut topics, 20, Level::Critical);
        assert_eq!((told_of.len(), previous_level), (3, Level::Ok), "it is a change for the handlers");
        assert_eq!(told(&mut topics, 21), []);
        assert_eq!(publish(&mut topics, 22, Level::Critical).0, ["all", "critical"]);
    }

    #[test]
    fn nobody_hears_of_the_end_of_what_nobody_heard_of() {
        let mut topics = silenced();
        publish(&mut topics, 10, Level::Critical);
        assert_eq!(publish(&mut topics, 20, Level::Ok).0.len(), 0);
        let id = ("t".into(), "e".into());
        let suppressed = topics.v2.suppressed.get(&id.0, &id.1).expect("it stays visible");
        assert_eq!((suppressed.event.is_some(), suppressed.deliveries.get("all")), (false, Some(&2)));
        assert_eq!(publish(&mut topics, 21, Level::Critical).0.len(), 3);
        assert!(topics.v2.suppressed.get(&id.0, &id.1).is_none());
    }

    /// An alert of another server, which goes on telling people as long as the silence lasts.
    #[test]
    fn the_end_of_a_restored_alert_is_told_by_who_told_of_it() {
        use Level::{Critical, Ok, Warning};
        let none = Vec::new();
        for (restored_at, during, after, expected_after, expected_end) in [
            (10, vec![Ok], None, none.clone(), none.clone()),
            (10, vec![Warning, Ok], None, none.clone(), none.clone()),
            (10, vec![], Some(Ok), vec!["all", "changes"], none.clone()),
            (10, vec![Warning], None, none.clone(), vec!["all", "changes"]),
            // It was restored before the silence, so this server has to tell of its end.
            (5, vec![Ok], None, none.clone(), vec!["all", "changes"]),
        ] {
            let mut topics = silenced();
            let name: Name = "t".into();
            let state = event(0, 1, "e", Critical).state;
            topics.entry(&name).remember(&state);
            assert_eq!(note_restored(&mut topics, &name, &state, restored_at), restored_at == 10);
            for (at, level) in during.iter().enumerate() {
                assert!(publish(&mut topics, at as Time + 11, *level).0.is_empty());
            }
            let ids = |told: Vec<(Vec<String>, Level, Level)>| told.into_iter().flat_map(|(ids, ..)| ids);
            assert_eq!(ids(told(&mut topics, 20)).collect::<Vec<_>>(), expected_end, "{during:?}");
            let told_after = after.map(|level| publish(&mut topics, 21, level).0).unwrap_or_default();
            assert_eq!(told_after, expected_after, "{during:?}");
        }
    }

    #[test]
    fn other_silences_and_closed_topics_make_it_wait() {
        let mut topics = silenced();
        publish(&mut topics, 10, Level::Critical);
        topics.silences.put(Silence::new(spec("later", &["id=e"], 15, 40)).expect("valid"));
        assert_eq!((told(&mut topics, 20), topics.v2.suppressed.next()), (vec![], Some(40)));
        let handlers = topics.get("t").expect("a topic").handlers().to_vec();
        topics.entry(&"t".into()).close();
        assert_eq!((told(&mut topics, 40), topics.v2.suppressed.next()), (vec![], Some(40)));
        topics.entry(&"t".into()).set_handlers(handlers);
        assert_eq!(told(&mut topics, 50).len(), 1);
    }

    #[test]
    fn other_topics_get_what_is_published() {
        let mut topics = silenced();
        let options = serde_json::json!({ "topics": ["u"] });
        let options = options.as_object().expect("an object").clone();
        let publisher = Handler::new(HandlerSpec::new("p", "publish", options)).expect("valid");
        topics.entry(&"t".into()).define(publisher);
        topics.silences.put(Silence::new(spec("s", &["topic=t"], 10, 20)).expect("valid"));
        let event = Event { topics: vec!["t".into()], ..event(0, 10, "e", Level::Critical) };
        let decision = decide(&mut topics, &event, 10);
        assert_eq!(decision.topics.len(), 2, "the silence is for one topic");
        assert!(decision.topics[0].handlers.iter().any(|(_, verdict)| *verdict == Verdict::Suppressed));
        assert!(told(&mut topics, 20)[0].0.iter().all(|id| id != "p"));
    }
}
