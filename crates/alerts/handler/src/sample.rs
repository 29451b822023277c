//! The event of a test, which no alert is behind.

use alert_types::{Delivery, DeliveryId, HandlerSpec};
use model::{Event, EventState, Identity, Level, Name, Purpose, TagSet, Time};
use serde_json::Map;
use std::sync::Arc;

/// The node of a test's event.
pub(crate) const NODE: &str = "service-test";

/// The delivery of a test for a handler of a topic or a script.
pub(crate) fn delivery() -> Delivery {
    delivery_of(event(0), HandlerSpec::new("service-test", "", Map::new()))
}

pub(crate) fn delivery_of(event: Event, handler: HandlerSpec) -> Delivery {
    Delivery {
        id: DeliveryId(0),
        created: event.state.time,
        event: Arc::new(event),
        topic: "service-test".into(),
        handler: Arc::new(handler),
        previous_level: Level::Ok,
        attempts: 0,
        next_at: 0,
        provisional: false,
        variant: 0,
        group: None,
    }
}

pub(crate) fn event(now: Time) -> Event {
    Event {
        // The time gives each test a different idempotency key.
        identity: Identity { shard: 0, index: now.unsigned_abs(), sequence: 0 },
        topics: vec!["service-test".into()],
        state: EventState {
            id: "service-test".into(),
            message: "test message".into(),
            details: String::new(),
            time: now,
            duration: 0,
            level: Level::Critical,
        },
        previous_level: Level::Ok,
        recoverable: true,
        name: Name::default(),
        task: Name::default(),
        group: Name::default(),
        category: Name::default(),
        tags: TagSet::empty(),
        fields: Vec::new(),
        data: Vec::new(),
        node: NODE.into(),
        purpose: Purpose::Alert,
        inhibits: None,
        via: Vec::new(),
    }
}
