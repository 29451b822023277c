//! The decision about each event: which topics take it, and which handlers get it.

use super::silencing::Silencing;
use crate::aggregate::via;
use crate::decide::{Corrected, Reason, Verdict, published, repair};
use crate::role::Role;
use crate::topic::Matching;
use crate::{Handler, HandlerSpec, Known, Offer, Source, Topic, Topics};
use model::{Event, Identity, Level, Name, Purpose, Time};
use std::collections::VecDeque;
use std::sync::Arc;

/// The effect of an event on one topic.
#[derive(Clone, Debug)]
pub struct TopicDecision {
    pub topic: Name,
    /// The topic was new or closed before.
    pub opened: bool,
    /// The event's previous level in this topic. After a silence, the level that the handlers know.
    pub previous_level: Level,
    /// The event's level in this topic before, whatever handlers know.
    pub level_before: Level,
    /// The event that the topic forgot to make room.
    pub forgotten: Option<Name>,
    /// The event has other tags than before.
    pub new_tags: bool,
    /// The suppressed deliveries of the event have changed.
    pub suppression_changed: bool,
    /// It is newer than what receivers heard from a member that was alone.
    pub heard_replaced: bool,
    /// Only what a member that was alone has told keeps it from the handlers.
    pub is_heard: bool,
    /// Each handler of the topic in order, and what it does.
    pub handlers: Vec<(Arc<HandlerSpec>, Verdict)>,
}

impl TopicDecision {
    /// The handlers that get the event.
    pub fn notified(&self) -> impl Iterator<Item = &Arc<HandlerSpec>> {
        self.handlers.iter().filter(|(_, verdict)| *verdict == Verdict::Notify).map(|(spec, _)| spec)
    }

    /// The handlers whose receivers know the event: these, or those that a member that was alone has told.
    pub fn told(&self) -> impl Iterator<Item = &Arc<HandlerSpec>> {
        let knows = |verdict: &Verdict| match verdict {
            Verdict::Notify => true,
            Verdict::Suppressed => self.is_heard,
            _ => false,
        };
        self.handlers.iter().filter(move |(_, verdict)| knows(verdict)).map(|(spec, _)| spec)
    }
}

#[derive(Clone, Debug)]
pub struct Decision {
    pub identity: Identity,
    pub reason: Reason,
    /// One for each topic of the event, and for each that it was published to. Empty unless the event was taken.
    pub topics: Vec<TopicDecision>,
    pub corrected: Vec<Corrected>,
}

/// Takes an event, once. The events of a shard arrive in the order of their identities, so an event that is not
/// above the highest one taken is a replay. Sets the inhibitors of its alert. Then, unless the event is inhibited
/// itself, updates its topics and decides which handlers get it. `now` is the current time for match expressions.
pub fn decide(topics: &mut Topics, event: &Event, now: Time) -> Decision {
    let identity = event.identity;
    let mut decision =
        Decision { identity, reason: Reason::AlreadyTaken, topics: Vec::new(), corrected: Vec::new() };
    if !topics.take(identity) {
        return decision;
    }
    // Comes before the event itself is checked: as in Kapacitor, an alert that inhibits its own category is
    // silent until it recovers.
    if let Some(holds) = &event.inhibits {
        topics.inhibitors.set(Source::of(event), holds.clone());
    }
    decision.reason = match event.purpose {
        Purpose::Inhibit => Reason::NoAlert,
        Purpose::Restore => {
            decision.corrected = repair(topics, event).into_iter().collect();
            Reason::NoAlert
        }
        Purpose::Recover => {
            decision.corrected = recover(topics, event);
            Reason::NoAlert
        }
        Purpose::Alert if topics.inhibitors.holding(&event.category, &event.tags).is_some() => {
            if event.state.level == Level::Ok {
                decision.corrected = recover(topics, event);
            }
            Reason::Inhibited
        }
        Purpose::Alert if event.topics.is_empty() => Reason::NoTopic,
        Purpose::Alert => {
            decision.topics = decide_topics(topics, event, now);
            Reason::Taken
        }
    };
    decision
}

/// Gives the event to its topics, and to those that their handlers publish to. Each topic gets it once,
/// whatever paths lead there, so it cannot circulate.
fn decide_topics(topics: &mut Topics, event: &Event, now: Time) -> Vec<TopicDecision> {
    let mut reached: Vec<Name> = Vec::with_capacity(event.topics.len());
    for name in &event.topics {
        // An alert node may name its anonymous topic explicitly.
        if !reached.contains(name) {
            reached.push(name.clone());
        }
    }
    let mut waiting: VecDeque<Name> = reached.iter().cloned().collect();
    let mut decisions = Vec::with_capacity(reached.len());
    let id: Name = event.state.id.as_str().into();
    // The topics share it.
    let state = Arc::new(event.state.clone());
    while let Some(name) = waiting.pop_front() {
        let silencing = Silencing::of(topics, &name, event, now);
        let escalated =
            if event.state.level == Level::Ok { escalated(topics, &name, &id) } else { Vec::new() };
        let topic = topics.entry(&name);
        let opened = !topic.is_open();
        let remembered = topic.collect(state.clone());
        let new_tags = topic.set_tags(&id, &event.tags);
        let level = silencing.previous_level(remembered.previous_level);
        let acknowledged = topic.is_acknowledged(&id, event.state.level);
        let mut held_back = Vec::new();
        let handlers = topic.handlers().iter().map(|handler| {
            let verdict = match verdict(handler, &name, event, level, now, &mut reached, &escalated) {
                Verdict::Notify if acknowledged || silencing.holds_back(event) => {
                    held_back.push(handler.spec.id.clone());
                    if acknowledged { Verdict::Acknowledged } else { Verdict::Suppressed }
                }
                other => other,
            };
            if let Verdict::Published { to, .. } = &verdict {
                waiting.extend(to.iter().cloned());
            }
            (handler.spec.clone(), verdict)
        });
        let handlers = handlers.collect();
        if acknowledged {
            topic.count_acknowledged(&id, &std::mem::take(&mut held_back));
        }
        let is_heard = silencing.is_heard();
        let suppression_changed =
            silencing.note(topics, &name, event, remembered.previous_level, &held_back, now);
        let heard_replaced = topics.v2.heard.replace(&name, event);
        decisions.push(TopicDecision {
            opened,
            previous_level: level,
            level_before: remembered.previous_level,
            forgotten: remembered.forgotten,
            new_tags,
            suppression_changed,
            heard_replaced,
            is_heard,
            handlers,
            topic: name,
        });
    }
    decisions
}

fn verdict(
    handler: &Handler,
    topic: &Name,
    event: &Event,
    previous_level: Level,
    now: Time,
    reached: &mut Vec<Name>,
    escalated: &[Name],
) -> Verdict {
    if let (Role::Escalate(escalate), Level::Ok) = (&handler.role, event.state.level) {
        // Who was told of the failure is told of its end, whatever the match expression says.
        let knows = escalated.contains(&escalate.topic);
        return if knows { published(handler.role.topics(), reached) } else { Verdict::NoMatch };
    }
    if let Some(refusal) = refusal(handler, event, previous_level, now) {
        return refusal;
    }
    match &handler.role {
        Role::Deliver => Verdict::Notify,
        Role::Route => Verdict::NoMatch,
        Role::Aggregate(_) if event.via.contains(&via(topic, &handler.spec.id)) => Verdict::Circle,
        Role::Aggregate(_) | Role::Escalate(_) => Verdict::Notify,
        Role::Publish(targets) => published(targets, reached),
    }
}

/// Notes a recovery that is not reported in the topics where the event is not OK, also in those that their
/// handlers publish to. Otherwise a task that starts again would restore the old level, and take the next
/// failure for one that was reported already.
fn recover(topics: &mut Topics, event: &Event) -> Vec<Corrected> {
    let mut reached = event.topics.clone();
    let mut corrected = Vec::new();
    let mut at = 0;
    while let Some(name) = reached.get(at).cloned() {
        at += 1;
        let Some(topic) = topics.get_mut(&name) else { continue };
        for handler in topic.handlers() {
            let new = handler.role.topics().iter().filter(|target| !reached.contains(target)).cloned();
            let new: Vec<Name> = new.collect();
            reached.extend(new);
        }
        if topic.event(&event.state.id).is_some_and(|state| state.level != Level::Ok) {
            let forgotten = topic.remember(&event.state).forgotten;
            corrected.push(Corrected { topic: name, opened: false, forgotten });
        }
    }
    corrected
}

/// The topics that handlers of this one have escalated an event to, and that do not know of its recovery.
fn escalated(topics: &Topics, topic: &str, id: &str) -> Vec<Name> {
    let handlers = topics.get(topic).map(Topic::handlers).unwrap_or_default();
    let escalating = handlers.iter().filter(|handler| matches!(handler.role, Role::Escalate(_)));
    let targets = escalating.flat_map(|handler| handler.role.topics());
    targets.filter(|name| topics.level(name, id) != Level::Ok).cloned().collect()
}

/// The verdict of a handler's match expression, unless the handler takes the event.
pub(crate) fn refusal(handler: &Handler, event: &Event, previous_level: Level, now: Time) -> Option<Verdict> {
    if let Matching::Expression(matcher) = &handler.matching
        && let Err(error) = matcher.require_all_tags(event)
    {
        return Some(Verdict::MatchFailed(error));
    }
    crate::decide::refusal(handler, event, previous_level, now)
}

impl From<Decision> for crate::Decision {
    fn from(Decision { identity, reason, topics, corrected }: Decision) -> crate::Decision {
        let convert = |one: TopicDecision| crate::TopicDecision {
            topic: one.topic,
            opened: one.opened,
            level_before: one.level_before,
            forgotten: one.forgotten,
            new_tags: one.new_tags,
            offer: Offer { handlers: one.handlers, known: Known::all(one.previous_level), hold: None },
        };
        crate::Decision { identity, reason, topics: topics.into_iter().map(convert).collect(), corrected }
    }
}
