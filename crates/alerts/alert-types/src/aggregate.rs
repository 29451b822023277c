//! The events that an `aggregate` handler makes of those that came in an interval.

use crate::Delivery;
use crate::role::Aggregate;
use crate::summary::Summary;
use model::{Event, EventState, Identity, Level, Name, Purpose, TagSet, Time};

/// The shard in the identity of events that no shard made.
pub const NO_SHARD: u32 = u32::MAX;

/// Alerts of a group whose messages are in the details of its event, the worst first.
const LISTED_MAX: usize = 100;

/// The name of an aggregate handler in [`Event::via`].
pub fn via(topic: &str, handler: &str) -> Name {
    format!("{topic}/{handler}").into()
}

/// Makes an event with the worst level, the latest time and the longest duration of some alerts, their messages as its
/// details, and all data. It has no identity yet.
pub fn summary_event(
    handler: &Aggregate,

    tags: TagSet,
    states: Vec<EventState>,
    deliveries: &[&Delivery],
) -> Event {
    let mut through: Vec<Name> =
        deliveries.iter().map(|delivery| via(&delivery.topic, &delivery.handler.id)).collect();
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
        identity: Identity::default(),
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
