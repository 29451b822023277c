//! Bounds the queues, and records what a receiver misses when an event does not reach it, so that `plan` can catch up.

use super::{ApplyContext, QueueChanges};
use crate::facts::invariants;
use crate::log::{Failure, GroupKey, KnownLevel};
use crate::outbox::DroppedDelivery;
use crate::{Alert, Facts};
use alert_types::notes::Fact;
use alert_types::{Delivery, DeliveryId, DropReason};
use model::{Event, Level};
use std::collections::BTreeSet;

impl Facts {
    /// Notes that a receiver misses a change from `level`.
    pub(super) fn fall_behind(&mut self, key: &GroupKey, level: Level) {
        if !self.log.get(key).is_behind() {
            let has = self.queued(key).next().map_or(level, |first| first.previous_level);
            self.log.edit(key, |entry| entry.has = KnownLevel::Level(has));
        }
    }

    /// Notes that a receiver needs nothing beyond its queue.
    pub(super) fn settle(&mut self, key: &GroupKey) {
        if self.log.get(key).is_behind() {
            self.log.edit(key, |entry| {
                entry.has = KnownLevel::Current;
                entry.ended = None;
                entry.since = None;
            });
        }
    }

    /// Drops what exceeds the limits of the queues that got deliveries from number `first` on.
    pub(super) fn bound_queues(&mut self, first: u64, context: ApplyContext) -> QueueChanges {
        let added = self.outbox.deliveries.range(first..);
        let lanes: BTreeSet<_> =
            added.map(|(_, stored)| (stored.topic.clone(), stored.handler.id.clone())).collect();

        let mut published = QueueChanges::default();
        for lane in &lanes {
            while let Some((id, reason)) = self.outbox.excess(lane, &context.limits, context.now) {
                published.dropped.extend(self.drop_delivery(id, reason, None));
            }
        }
        invariants::check_outbox(&self.outbox);

        let deliveries = (first..self.outbox.next_delivery).filter_map(|id| self.outbox.delivery(id));
        published.deliveries =
            deliveries.filter(|delivery| !alert_types::waits(&delivery.handler.kind)).collect();
        published
    }

    /// Takes an event out of its queue. `error` is the failure of the last attempt, if it was not reported before.
    pub fn drop_delivery(
        &mut self,
        id: DeliveryId,
        reason: DropReason,
        error: Option<&str>,
    ) -> Option<DroppedDelivery> {
        let delivery = self.outbox.delivery(id.0)?;
        let mut dropped = self.outbox.drop_delivery(id, reason)?;
        if let Some(error) = error {
            error.clone_into(&mut dropped.error);
        }

        self.note_lost(&dropped);
        self.note_event(&delivery, self.clock.max(delivery.next_at), |to| {
            Fact::dropped(to, reason, &dropped.error)
        });
        let Some(key) = self.key_of(&delivery) else { return Some(dropped) };
        if reason == DropReason::Refused {
            self.note_refusal(&key, &delivery, &dropped.error);
        }

        let is_final = matches!(
            reason,
            DropReason::Disabled | DropReason::Removed | DropReason::Attempts | DropReason::RefusedFinally
        );
        if !is_final {
            self.note_missed(&key, &delivery.event, self.level_after_drop(&key, &delivery, reason));
        } else if self.topics.level(&delivery.topic, &key.group) == delivery.event.state.level {
            self.settle(&key);
        }

        self.log.touched.insert(key.clone());
        self.tidy(&key);
        Some(dropped)
    }

    /// Counts consecutive refusals, so that the catch-up that follows them backs off.
    fn note_refusal(&mut self, key: &GroupKey, delivery: &Delivery, error: &str) {
        let mut failure =
            Failure { since: delivery.created, attempts: 1, error: error.to_owned(), is_of_event: true };
        if let Some(earlier) = &self.log.get(key).failure {
            failure.since = earlier.since;
            failure.attempts += earlier.attempts;
        }

        self.log.edit(key, |entry| entry.failure = Some(Box::new(failure)));
    }

    fn level_after_drop(&self, key: &GroupKey, delivery: &Delivery, reason: DropReason) -> KnownLevel {
        // An earlier attempt may have arrived.
        if reason == DropReason::Refused && delivery.attempts > 0 {
            return KnownLevel::Unknown(0);
        }

        // A handler that was added while the alert fired begins with a repeated event, and never had its previous level.
        let is_repeated = delivery.previous_level == delivery.event.state.level;
        if is_repeated && self.log.get(key).sent.is_none() {
            return KnownLevel::Level(Level::Ok);
        }
        KnownLevel::Level(delivery.previous_level)
    }

    /// Empties the queues of a restored backup. Their events may be days old, so receivers get the current state instead.
    pub fn abandon_queues(&mut self) {
        for id in self.outbox.deliveries.keys().copied().collect::<Vec<_>>() {
            let Some(delivery) = self.outbox.delivery(id) else { continue };
            self.outbox.remove(delivery.id);
            if let Some(key) = self.key_of(&delivery) {
                // The server may have delivered it after the backup.
                self.note_missed(&key, &delivery.event, KnownLevel::Unknown(0));
                self.tidy(&key);
            }
        }
    }

    /// Notes what a receiver has instead of an event, and keeps what is needed to send the current state.
    pub(super) fn note_missed(&mut self, key: &GroupKey, event: &Event, has: KnownLevel) {
        let Some(topic) = self.log.receivers().get(&key.receiver).map(|receiver| receiver.topic.clone())
        else {
            return;
        };

        let latest = self.topics.latest(&topic, &key.group).cloned();
        let ended = (latest.is_none() && event.state.level == Level::Ok)
            .then(|| Alert::new(event, self.revision, self.clock));
        self.log.edit(key, |entry| match &mut entry.listing {
            Some(listing) => listing.doubt(),
            None => {
                entry.has = match (entry.has, has) {
                    (KnownLevel::Unknown(old), KnownLevel::Unknown(new)) => KnownLevel::Unknown(old.max(new)),
                    (KnownLevel::Current, _) | (_, KnownLevel::Unknown(_)) => has,
                    (earlier, _) => earlier,
                };
                entry.ended = ended.map(Box::new).or(entry.ended.take());
            }
        });

        if let Some(mut alert) = latest.filter(|alert| alert.sample.is_none() && *alert.state == event.state)
        {
            alert.keep_sample(event);
            self.put_alert(&topic, alert);
        }
    }
}
