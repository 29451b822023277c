//! A delivery: one event on its way to one handler.

use crate::HandlerSpec;
use crate::notification::Notification;
use model::{Event, EventState, Level, Name, Purpose, Time, Value};
use serde::{Deserialize, Serialize};
use std::fmt::{self, Write as _};
use std::sync::Arc;

/// Deliveries in the order of their numbers are in the order in which their events were accepted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct DeliveryId(pub u64);

impl DeliveryId {
    /// Planned deliveries are in no outbox. Each member numbers its own from here.
    pub const FIRST_PLANNED: DeliveryId = DeliveryId(1 << 63);

    /// Whether it carries the current state of an alert or a group, rather than a queued event.
    pub fn is_planned(self) -> bool {
        self >= DeliveryId::FIRST_PLANNED
    }
}

impl fmt::Display for DeliveryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum DropReason {
    /// The receiver refused it, or the handler cannot work as it is defined.
    Refused,
    /// The delivery failed as often as its kind of handler allows.
    Attempts,
    /// The delivery grew older than the outbox keeps deliveries.
    Age,
    /// Newer deliveries of the same handler needed its place.
    Overflow,
    /// The delivery's kind of handler is disabled (`-disable-handlers`).
    Disabled,
    Removed,
    /// Refused, and the current state is not retried: its service is disabled, or its kind has a limit of attempts.
    RefusedFinally,
}

impl DropReason {
    /// One word for logs and statistics.
    pub fn name(self) -> &'static str {
        match self {
            DropReason::Refused | DropReason::RefusedFinally => "refused",
            DropReason::Attempts => "attempts",
            DropReason::Age => "age",
            DropReason::Overflow => "overflow",
            DropReason::Disabled => "disabled",
            DropReason::Removed => "removed",
        }
    }
}

impl fmt::Display for DropReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// An event on its way to a handler. Cheap to clone.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Delivery {
    pub id: DeliveryId,
    pub event: Arc<Event>,
    pub topic: Name,
    /// The handler as it was defined when the event was accepted.
    pub handler: Arc<HandlerSpec>,
    /// The event's previous level in this topic.
    pub previous_level: Level,
    /// When the event was accepted.
    pub created: Time,
    pub attempts: u32,
    /// No attempt is made before this time; 0 for immediately.
    pub next_at: Time,
    /// An isolated member sends it, without the agreement of the others.
    pub provisional: bool,
    /// Unless 0, it extends the idempotency key: of a reminder, a correction, a new occurrence or a group.
    pub variant: u64,
    /// The alerts of a routed group. The event then only summarizes them.
    pub group: Option<Arc<Notification>>,
}

impl Delivery {
    /// The event as JSON, without a newline.
    pub fn payload(&self) -> Vec<u8> {
        let mut json = crate::event_json(&self.event, self.previous_level);
        if self.provisional {
            json.pop();
            json.extend_from_slice(b",\"provisional\":true}");
        }
        json
    }

    /// The idempotency key for receivers, in ASCII: topic, handler, a hash of the event's id, its level and its time, such as
    /// `main:cpu:alert2/post0/5d1c0a7e9b3f2468-CRITICAL-1700000000000000000`. It depends on the content, not on the sender or the attempt, so
    /// retries and isolated members give the same change the same key. Characters that an HTTP header or an environment
    /// variable cannot hold are percent-encoded.
    ///
    /// A suffix distinguishes notifications of the same event: `-<variant>` if `variant` is not 0, or else `-<created>` if
    /// the level is unchanged and the handler has a repeat interval.
    pub fn key(&self) -> String {
        let event = &self.event;
        let state = &self.event.state;
        let mut key = String::new();
        encode(&mut key, &self.topic);
        key.push('/');
        encode(&mut key, &self.handler.id);

        // Alerts of several nodes may have the same id, and messages of aggregates the same time.
        let text = if event.via.is_empty() { "" } else { &*state.details };
        let identity = [&*event.task, &*event.node, &*state.id].join("\0") + text;
        let hash = xxhash_rust::xxh3::xxh3_64(identity.as_bytes());

        // The time of a planned group is that of its owner's clock, which another member would not reproduce.
        let latest_start = match &self.group {
            Some(group) if self.variant != 0 => group.alerts.iter().map(|(_, alert)| alert.starts).max(),
            _ => None,
        };
        let time = latest_start.unwrap_or(state.time);
        let _ = write!(key, "/{hash:016x}-{}-{time}", state.level.name());
        if self.variant != 0 {
            let _ = write!(key, "-{}", self.variant);
        } else if self.previous_level == state.level
            && matches!(crate::role::repeat_interval(&self.handler), Ok(Some(_)))
        {
            let _ = write!(key, "-{}", self.created);
        }
        key
    }

    /// The delivery's size in a queue. Planned deliveries are bounded by the number of alerts instead.
    pub fn bytes(&self) -> u64 {
        if self.id.is_planned() { 0 } else { event_bytes(&self.event) }
    }
}

fn encode(out: &mut String, text: &str) {
    out.push_str(&gofmt::url::escape_except(text, "-._:"));
}

/// The approximate memory of an event, which counts in queues. It is the same number on every member.
pub fn event_bytes(event: &Event) -> u64 {
    const FIXED: usize = 256;
    let state = &event.state;
    let strings = state.id.len() + state.message.len() + state.details.len();
    let names = event.name.len() + event.task.len() + event.group.len() + event.category.len();
    let topics: usize = event.topics.iter().map(|topic| topic.len() + 16).sum();
    let fields: usize = event.fields.iter().map(|(name, value)| name.len() + value_bytes(value)).sum();
    let data: usize = event.data.iter().map(row_bytes).sum();
    let via: usize = event.via.iter().map(|name| name.len() + 16).sum();
    (FIXED + via + strings + names + topics + event.tags.as_bytes().len() + fields + data) as u64
}

/// True for a recovery of which receivers are not notified.
pub fn is_silent(event: &Event) -> bool {
    // Aggregates are not recoverable either, but their recoveries are sent.
    event.purpose == Purpose::Recover
        || (event.state.level == Level::Ok && !event.recoverable && event.via.is_empty())
}

/// An event that fits into a command. A routed group of many alerts may not.
pub fn proposable(event: &Arc<Event>) -> Arc<Event> {
    const BYTES_MAX: u64 = 8 << 20;
    if event_bytes(event) <= BYTES_MAX { event.clone() } else { Arc::new(without_data(event)) }
}

/// A copy of an event without its large parts: data, fields and details.
pub fn without_data(event: &Event) -> Event {
    let state = EventState {
        id: event.state.id.clone(),
        message: event.state.message.clone(),
        details: String::new(),
        ..event.state
    };

    Event {
        state,
        topics: event.topics.clone(),
        name: event.name.clone(),
        task: event.task.clone(),
        group: event.group.clone(),
        category: event.category.clone(),
        tags: event.tags.clone(),
        fields: Vec::new(),
        data: Vec::new(),
        node: event.node.clone(),
        inhibits: None,
        via: event.via.clone(),
        ..*event
    }
}

fn row_bytes(row: &model::Row) -> usize {
    let columns: usize = row.columns.iter().map(|name| name.len() + 16).sum();
    let cells: usize = row.values.iter().flatten().map(|cell| cell.as_ref().map_or(24, value_bytes)).sum();
    row.name.len() + row.tags.as_bytes().len() + columns + cells + row.values.len() * 24
}

fn value_bytes(value: &Value) -> usize {
    24 + if let Value::Str(text) = value { text.len() } else { 0 }
}

#[cfg(test)]
mod tests {
    use super::encode;

    #[test]
    fn keys_are_plain_ascii() {
        for (text, expected) in
            [("main:cpu:alert2", "main:cpu:alert2"), ("a b/c%", "a%20b%2Fc%25"), ("ö\n", "%C3%B6%0A")]
        {
            let mut key = String::new();
            encode(&mut key, text);
            assert_eq!(key, expected);
        }
    }
}
