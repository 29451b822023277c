//! The events that an `aggregate` handler makes of those that came in an interval.

use crate::role::Aggregate;
use crate::summary::Summary;
use crate::{Delivery, Handler, Matching};
use model::{Event, EventState, Identity, Level, Name, Purpose, TagSet, Time};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The shard in the identity of events that no shard made.
pub const NO_SHARD: u32 = u32::MAX;

/// Alerts of a group whose messages are in the details of its event, the worst first.
const LISTED_MAX: usize = 100;

/// The name of an aggregate handler in [`Event::via`].
pub fn via(topic: &str, handler: &str) -> Name {
    format!("{topic}/{handler}").into()
}

/// The topic of an `aggregate` handler.
pub trait Aggregated {
    /// `None` if it was deleted.
    fn handler(&self) -> Option<&Handler>;

    fn state(&self, id: &str) -> Option<&EventState>;

    /// The level that the handler has of an alert whose current level is withheld. A group counts that one, because the
    /// handler gets no event if the level changes back.
    fn known_level(&self, id: &str) -> Option<Level>;
}

/// Makes events of the deliveries to an `aggregate` handler of a topic: one, or one for each group of tags. `index` must
/// be different for each call. `firing` are the topic's alerts that may belong to the groups, with their tags.
pub fn aggregate<'a>(
    handler: &Aggregate,
    index: u64,
    waiting: &'a [Delivery],
    firing: impl Iterator<Item = (&'a EventState, Option<&'a TagSet>)>,
    topic: &'a impl Aggregated,
    now: Time,
) -> Vec<Event> {
    if waiting.is_empty() {
        return Vec::new();
    }
    if !handler.follows_alerts() {
        let states = waiting.iter().map(|delivery| delivery.event.state.clone()).collect();
        return vec![one(handler, (index, 0), TagSet::empty(), states, &waiting.iter().collect::<Vec<_>>())];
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
        one(handler, (index, sequence), tags, states, &group.deliveries)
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
    topic: &'a impl Aggregated,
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

/// Makes an event with the worst level, the latest time and the longest duration of some alerts, their messages as its
/// details, and all data.
fn one(
    handler: &Aggregate,
    (index, sequence): (u64, u32),
    tags: TagSet,
    states: Vec<EventState>,
    deliveries: &[&Delivery],
) -> Event {
    let mut through: Vec<Name> = deliveries.iter().map(|one| via(&one.topic, &one.handler.id)).collect();
    through.extend(deliveries.iter().flat_map(|delivery| delivery.event.via.iter().cloned()));
    through.sort();
    through.dedup();
    let group = tags.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(",");
    let listed = if handler.follows_alerts() { states.len().min(LISTED_MAX) } else { states.len() };
    let mut messages: Vec<&str> = states.iter().take(listed).map(|state| state.message.as_str()).collect();
    let more = format!("and {} more", states.len() - listed);
    if listed < states.len() {
        messages.push(&more);
    }
    let id = if handler.id.is_empty() {
        deliveries.first().map_or("", |first| &*first.topic)
    } else {
        &handler.id
    };
    let mut state = EventState {
        id: format!("{id} {group}").trim().to_owned(),
        message: String::new(),
        details: messages.join("\n"),
        time: states.iter().map(|state| state.time).max().unwrap_or(Time::MIN),
        duration: states.iter().map(|state| state.duration).max().unwrap_or(0).max(0),
        level: states.iter().map(|state| state.level).max().unwrap_or(Level::Ok),
    };
    state.message = handler.message(&Summary::new((handler.interval, &group), &state, &tags, &states));
    Event {
        identity: Identity { shard: NO_SHARD, index, sequence },
        topics: vec![handler.topic.clone()],
        state,
        previous_level: Level::Ok,
        // As in Kapacitor, which does not know the alerts any more.
        recoverable: false,
        name: "".into(),
        task: "".into(),
        group: group.into(),
        category: "".into(),
        tags,
        fields: Vec::new(),
        data: deliveries.iter().flat_map(|delivery| delivery.event.data.iter().cloned()).collect(),
        node: "".into(),
        purpose: Purpose::Alert,
        inhibits: None,
        via: through,
    }
}
