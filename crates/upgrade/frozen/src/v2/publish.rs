//! Takes events, and fills the outbox.

use super::{Machine, Terms};
use crate::v3::Timers;
use alert_types::{DeliveryId, DropReason, HandlerSpec, NO_SHARD};
use alerting::outbox::NewDelivery as New;
use model::{Event, Identity, Level, Name};
use std::collections::BTreeSet;
use std::sync::Arc;

pub(super) fn deliveries(topic: &Name, handlers: &[Arc<HandlerSpec>], previous_level: Level) -> Vec<New> {
    handlers
        .iter()
        .map(|handler| New { topic: topic.clone(), handler: handler.clone(), previous_level })
        .collect()
}

impl Machine<'_> {
    /// Returns the new deliveries, including any that were dropped immediately.
    pub(super) fn publish(&mut self, events: &[Arc<Event>], terms: Terms) -> Vec<DeliveryId> {
        let mut made = Vec::new();
        for event in events {
            if !self.topics.marks.take(alerting::Order::Shard, event) {
                continue;
            }
            let decision = self.decide(event, terms.now);
            self.note_change(event, &decision);
            let topics = decision.topics.iter();
            let new =
                topics.flat_map(|topic| deliveries(&topic.topic, &topic.deliver_to, topic.previous_level));
            made.push((event.clone(), new.collect()));
        }
        self.queue(made, terms)
    }

    /// Publishes events that no shard made.
    pub(super) fn publish_own(&mut self, events: impl IntoIterator<Item = Event>, terms: Terms) {
        self.publish(&self.identified(events), terms);
    }

    pub(super) fn identified(&self, events: impl IntoIterator<Item = Event>) -> Vec<Arc<Event>> {
        let index = self.base.catalog.applied();
        let identities = (0..).map(|sequence| Identity { shard: NO_SHARD, index, sequence });
        events
            .into_iter()
            .zip(identities)
            .map(|(event, identity)| Arc::new(Event { identity, ..event }))
            .collect()
    }

    /// Adds deliveries to the outbox, and drops the oldest of each queue that exceeds the limits.
    pub(super) fn queue(&mut self, made: Vec<(Arc<Event>, Vec<New>)>, terms: Terms) -> Vec<DeliveryId> {
        let (mut ids, mut lanes) = (Vec::new(), BTreeSet::new());
        for (event, mut new) in made {
            new.retain(|new| !self.outbox.is_escalating(&new.topic, &new.handler.id, &event.state.id));
            lanes.extend(new.iter().map(|new| (new.topic.clone(), new.handler.id.clone())));
            ids.extend(self.outbox.push(event, new, terms.now));
        }
        for lane in &lanes {
            for dropped in self.outbox.enforce(lane, &terms.limits, terms.now) {
                self.note_lost(dropped);
            }
        }
        ids
    }

    pub(super) fn remove_delivery(&mut self, id: DeliveryId) {
        self.outbox.remove(id);
    }

    pub(super) fn drop_delivery(&mut self, id: DeliveryId, reason: DropReason, error: Option<&String>) {
        if let Some(mut dropped) = self.outbox.drop_delivery(id, reason) {
            dropped.error = error.cloned().unwrap_or(dropped.error);
            self.note_lost(dropped);
        }
    }
}
