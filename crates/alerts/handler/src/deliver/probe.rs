//! Test notifications for the handlers of topics and the integrations of the routing tree.

use super::{Deliverer, attempt};
use crate::clock::wall_clock;
use crate::{Retry, sample};
use alert_types::{Delivery, EventKey, HandlerSpec, ReceiverKind};
use model::{Event, EventState, Identity, Level, Name, TagSet};
use routing::{Notification, RoutedAlert};
use std::sync::Arc;

const ID: &str = "farad-test";
const MESSAGE: &str = "This is a test notification from Farad";

impl Deliverer {
    /// Sends a CRITICAL test event to a handler once, bypassing its queue and its match expression. Returns why it
    /// failed.
    pub async fn test_handler(&self, topic: &Name, spec: &Arc<HandlerSpec>) -> Result<(), String> {
        let handler = self.shared.handlers.load().accepted(spec).map_err(|error| error.to_string())?;
        if let Some(unusable) = handler.unusable() {
            return Err(unusable.why.clone());
        }

        let sample = sample::delivery();
        let now = wall_clock();

        // The time gives each test its own idempotency key.
        let identity = Identity { index: now.unsigned_abs(), ..sample.event.identity };
        let group = ReceiverKind::of(topic).routed_name().map(|receiver| {
            let labels = TagSet::new([("alertname", ID), ("severity", "critical")]);
            let alert = RoutedAlert {
                labels: labels.clone(),
                annotations: TagSet::new([("summary", MESSAGE)]),
                level: Level::Critical,
                starts: now,
                ends: None,
            };

            let key = ID.to_owned();
            let alerts = vec![(EventKey::default(), alert)];
            Arc::new(Notification {
                receiver: receiver.into(),
                key,
                labels,
                alerts,
                time: now,
                ..Notification::default()
            })
        });

        let event = match &group {
            Some(group) => group.summary(identity, Level::Ok),
            None => Event {
                identity,
                topics: vec![topic.clone()],
                state: EventState {
                    id: ID.into(),
                    message: MESSAGE.into(),
                    time: now,
                    ..sample.event.state.clone()
                },
                ..Event::clone(&sample.event)
            },
        };
        let event = Arc::new(event);

        let topic = topic.clone();
        let delivery = Delivery { event, topic, handler: spec.clone(), created: now, group, ..sample };
        self.shared.gate.require_open()?;

        // Without the fallback, which would hide a refusal.
        attempt::send(&delivery, &*handler, &Retry::default()).await.map_err(|error| error.to_string())
    }
}
