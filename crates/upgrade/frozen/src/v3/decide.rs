//! Applies an event to its topics, and to those that their handlers pass it on to.

use super::*;

/// Time from the end of an inhibitor until the alerts that outlast it are sent. Those that recover together with it are
/// never sent.
pub const INHIBITOR_GRACE: Time = 2_000_000_000;

/// An event whose time is further ahead of the clock has a wrong timestamp, and supersedes nothing.
const CLOCK_TOLERANCE: Time = 60_000_000_000;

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

/// [`decide_in`] for an event in the order of its shard.
pub fn decide(topics: &mut Topics, event: &Arc<Event>, now: Time) -> Decision {
    decide_in(Order::Shard, topics, event, now)
}

/// Takes an event, once: one that is not above the highest one taken of its shard or task is a replay. Sets the inhibitors of
/// its alert, updates its topics and decides which handlers get it.
pub fn decide_in(order: Order, topics: &mut Topics, event: &Arc<Event>, now: Time) -> Decision {
    let identity = event.identity;
    let mut decision =
        Decision { identity, reason: Reason::Replay, topics: Vec::new(), corrected: Vec::new() };
    if !topics.marks.take(order, event) {
        return decision;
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
        Purpose::Alert => Reason::Accepted,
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
        let remembered = topic.update(&id, state.clone(), reason == Reason::Accepted);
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

impl From<Decision> for alerting::Decision {
    fn from(Decision { identity, reason, topics, .. }: Decision) -> alerting::Decision {
        let topics = topics.into_iter().map(|TopicDecision { topic, level_before, offer, .. }| {
            alerting::TopicDecision {
                topic,
                level_before,
                own_level_before: level_before,
                hold: None,
                handlers: offer.handlers,
            }
        });
        alerting::Decision { identity, reason, topics: topics.collect() }
    }
}
