//! Decides which topics take an event, and which handlers get it.

use super::{Machine, key};
use crate::v3::Topic;
use alert_types::aggregate::via;
use alert_types::{Handler, HandlerSpec, InhibitorSource as Source, Matching, Role};
use model::{Event, Level, Name, Purpose, Time};
use std::sync::Arc;

#[derive(Default)]
pub(super) struct Decision {
    pub is_inhibited: bool,
    /// The event's own topics, and those that it was published to.
    pub topics: Vec<TopicDecision>,
    /// The topics whose state has changed without a notification.
    pub corrected: Vec<Name>,
}

pub(super) struct TopicDecision {
    pub topic: Name,
    /// The alert's previous level in this topic.
    pub level_before: Level,
    /// The same, except after a silence: then it is the level that the handlers have.
    pub previous_level: Level,
    /// The handlers that get the event.
    pub deliver_to: Vec<Arc<HandlerSpec>>,
    /// The IDs of those, or of the handlers that got it from an isolated member.
    pub notified: Vec<Name>,
}

impl Machine<'_> {
    pub(super) fn decide(&mut self, event: &Event, now: Time) -> Decision {
        if let Some(holds) = &event.inhibits {
            self.topics.inhibitors.set(Source::of(event), holds.clone());
        }
        let mut decision = Decision::default();
        match event.purpose {
            Purpose::Inhibit => {}
            Purpose::Restore => decision.corrected.extend(self.align_topics(event)),
            Purpose::Recover => decision.corrected = self.recover(event),
            Purpose::Alert if self.is_inhibited(event) => {
                decision.is_inhibited = true;
                if event.state.level == Level::Ok {
                    decision.corrected = self.recover(event);
                }
            }
            Purpose::Alert => {
                let mut reached = Vec::new();
                add_new(&mut reached, &event.topics);
                while let Some(name) = reached.get(decision.topics.len()).cloned() {
                    decision.topics.push(self.decide_topic(name, event, now, &mut reached));
                }
            }
        }
        decision
    }

    pub(super) fn is_inhibited(&self, event: &Event) -> bool {
        self.topics.inhibitors.holding(&event.category, &event.tags).is_some()
    }

    /// Adds the topics that this one publishes the event to to `reached`.
    fn decide_topic(
        &mut self,
        name: Name,
        event: &Event,
        now: Time,
        reached: &mut Vec<Name>,
    ) -> TopicDecision {
        let (id, level) = (Name::from(event.state.id.as_str()), event.state.level);
        let silencing = self.silencing(&name, event, now);
        let previous_level = silencing.previous_level(self.topics.level(&name, &id));
        let mut matching = Vec::new();
        for handler in self.handlers(&name) {
            match &handler.role {
                // An escalated alert recovers whatever the match expression says.
                Role::Escalate(escalate) if level == Level::Ok => {
                    let is_escalated = self.topics.level(&escalate.topic, &id) != Level::Ok;
                    if is_escalated {
                        add_new(reached, handler.role.topics());
                    }
                }
                Role::Publish(targets) if matches(handler, event, previous_level, now) => {
                    add_new(reached, targets)
                }
                _ if queues(handler, &name, event, previous_level, now) => {
                    matching.push(handler.spec.clone())
                }
                _ => {}
            }
        }
        let topic = self.topics.entry(&name);
        let remembered = topic.collect(event.state.clone());
        topic.set_tags(&id, &event.tags);
        let mut notified: Vec<Name> = matching.iter().map(|handler| handler.id.clone()).collect();
        if topic.is_acknowledged(&id, level) {
            topic.count_acknowledged(&id, &std::mem::take(&mut notified));
            matching.clear();
        }
        self.note_silenced(&silencing, &name, event, remembered.previous_level, &notified, now);
        if silencing.withholds(event) {
            matching.clear();
            if !silencing.is_only_rejoin() {
                notified.clear();
            }
        }
        let alert = key(&name, &id);
        if self.heard.get(&alert).is_some_and(|heard| heard.time < event.state.time) {
            self.heard.remove(&alert);
        }
        self.end_stale_marks(&name, &id);
        self.forget(&name, remembered.forgotten);
        let level_before = remembered.previous_level;
        TopicDecision { topic: name, level_before, previous_level, deliver_to: matching, notified }
    }

    pub(super) fn handlers(&self, topic: &str) -> &[Handler] {
        self.topics.get(topic).map_or_default(Topic::handlers)
    }

    /// Records a recovery that is not sent, in all topics that the alert can have reached.
    fn recover(&mut self, event: &Event) -> Vec<Name> {
        let (mut reached, mut corrected) = (event.topics.clone(), Vec::new());
        let mut next = 0;
        while let Some(name) = reached.get(next).cloned() {
            next += 1;
            for handler in self.handlers(&name) {
                add_new(&mut reached, handler.role.topics());
            }
            if self.topics.level(&name, &event.state.id) != Level::Ok {
                self.remember(&name, &event.state);
                corrected.push(name);
            }
        }
        corrected
    }

    /// Gives a restored alert one level in the two topics of its node. The anonymous one decides, if it has the alert.
    fn align_topics(&mut self, event: &Event) -> Option<Name> {
        let [anonymous, named] = &event.topics[..] else { return None };
        let state = |name: &Name| self.topics.get(name)?.event(&event.state.id).cloned();
        let (to, state) = match (state(anonymous), state(named)) {
            (Some(ours), Some(theirs)) if ours.level != theirs.level => (named, ours),
            (None, Some(theirs)) if theirs.level != Level::Ok => (anonymous, theirs),
            _ => return None,
        };
        self.set_event_state(to, &state);
        Some(to.clone())
    }
}

fn add_new(reached: &mut Vec<Name>, topics: &[Name]) {
    for topic in topics {
        if !reached.contains(topic) {
            reached.push(topic.clone());
        }
    }
}

/// Whether the event enters the handler's queue, unless something withholds it.
pub(super) fn queues(
    handler: &Handler,
    topic: &Name,
    event: &Event,
    previous_level: Level,
    now: Time,
) -> bool {
    let has_queue = match &handler.role {
        Role::Deliver => true,
        Role::Aggregate(_) => !event.via.contains(&via(topic, &handler.spec.id)),
        Role::Escalate(_) => event.state.level != Level::Ok,
        Role::Publish(_) | Role::Route => false,
    };
    has_queue && matches(handler, event, previous_level, now)
}

fn matches(handler: &Handler, event: &Event, previous_level: Level, now: Time) -> bool {
    match &handler.matching {
        Matching::All => true,
        Matching::Expression(matcher) => {
            matcher.has_all_tags(&event.tags) && matcher.matches(event, previous_level, now) == Ok(true)
        }
        Matching::Broken(_) => false,
    }
}
