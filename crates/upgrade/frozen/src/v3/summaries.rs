//! The events that an `aggregate` handler makes of those that waited.

use super::*;
use alert_types::aggregate::summary_event;
use alert_types::{Aggregate, Matching};
use std::cmp::Reverse;

pub fn summarize<'a>(
    role: &Aggregate,
    index: u64,
    batch: &[Delivery],
    firing: impl Iterator<Item = (&'a Arc<EventState>, Option<&'a TagSet>)>,
    topics: &Topics,
    now: Time,
) -> Vec<Event> {
    let Some(first) = batch.first() else { return Vec::new() };
    let firing = firing.map(|(state, tags)| (&**state, tags));
    aggregate(role, index, batch, firing, &View { topics, first }, now)
}

struct View<'a> {
    topics: &'a Topics,
    first: &'a Delivery,
}

impl View<'_> {
    fn handler(&self) -> Option<&Handler> {
        self.topics.get(&self.first.topic)?.handler(&self.first.handler.id)
    }

    fn state(&self, id: &str) -> Option<&EventState> {
        self.topics.get(&self.first.topic)?.event(id)
    }

    fn known_level(&self, id: &str) -> Option<Level> {
        let unsettled =
            self.topics.unsettled.get(&self.first.topic, &id.into()).filter(|one| one.event.is_some())?;
        let [one, other] = unsettled.known.candidates(&self.first.handler.id);
        (one == other).then_some(one)
    }
}

/// Makes events of the deliveries to an `aggregate` handler of a topic: one, or one for each group of tags. `index` must
/// be different for each call. `firing` are the topic's alerts that may belong to the groups, with their tags.
fn aggregate<'a>(
    handler: &Aggregate,
    index: u64,
    waiting: &'a [Delivery],
    firing: impl Iterator<Item = (&'a EventState, Option<&'a TagSet>)>,
    topic: &'a View<'_>,
    now: Time,
) -> Vec<Event> {
    if waiting.is_empty() {
        return Vec::new();
    }
    let identified =
        |sequence, event| Event { identity: Identity { shard: NO_SHARD, index, sequence }, ..event };
    if !handler.follows_alerts() {
        let states = waiting.iter().map(|delivery| delivery.event.state.clone()).collect();
        return vec![identified(
            0,
            summary_event(handler, TagSet::empty(), states, &waiting.iter().collect::<Vec<_>>()),
        )];
    }
    let mut groups: BTreeMap<TagSet, Group<'_>> = BTreeMap::new();
    for delivery in waiting {
        let group = groups.entry(delivery.event.tags.project(&handler.by)).or_default();
        let state = &delivery.event.state;
        let latest = topic.state(&state.id).unwrap_or(state);
        group.alerts.insert(&state.id, latest);
        group.deliveries.push(delivery);
    }
    add_lasting(topic, handler, firing, &mut groups, now);
    let groups = groups.into_iter().zip(0..).map(|((tags, group), sequence)| {
        let mut states: Vec<EventState> = group
            .alerts
            .into_values()
            .map(|state| {
                let level = topic.known_level(&state.id).unwrap_or(state.level);
                EventState { level, ..state.clone() }
            })
            .collect();
        states.sort_by_key(|state| Reverse(state.level));
        identified(sequence, summary_event(handler, tags, states, &group.deliveries))
    });
    groups.collect()
}

/// Alerts with equal values of some tags.
#[derive(Default)]
struct Group<'a> {
    deliveries: Vec<&'a Delivery>,
    /// The latest states, by event id.
    alerts: BTreeMap<&'a str, &'a EventState>,
}

/// Adds the alerts that last, and that the handler was told of before. Without them a group would be OK as soon as one of
/// its alerts is. Those that are held back since they began are left out.
fn add_lasting<'a>(
    topic: &'a View<'_>,
    role: &Aggregate,
    firing: impl Iterator<Item = (&'a EventState, Option<&'a TagSet>)>,
    groups: &mut BTreeMap<TagSet, Group<'a>>,
    now: Time,
) {
    let Some(handler) = topic.handler() else { return };
    let is_unknown = |id: &str| topic.known_level(id) == Some(Level::Ok);
    let none = TagSet::empty();
    for (state, tags) in firing {
        let tags = tags.unwrap_or(&none);
        let Some(group) = groups.get_mut(&tags.project(&role.by)) else { continue };
        // The topic does not remember the task and the measurement, so they are taken from another alert of the group.
        let matches = |other: &&Delivery| {
            let state = EventState::clone(state);
            let event = Event { state, tags: tags.clone(), ..Event::clone(&other.event) };
            handler.matches(&event, Level::Ok, now) == Ok(true)
        };
        let matches =
            matches!(handler.matching, Matching::All) || group.deliveries.first().is_some_and(matches);
        if matches && !is_unknown(&state.id) {
            group.alerts.insert(&state.id, state);
        }
    }
}
