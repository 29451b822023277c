//! Deliveries that do not arrive, as people see them with their alerts.

use crate::key::Key;
use crate::{Catalog, Dropped, Outcome};
use alert::{DeliveryId, DropReason, Lost, RECEIVER_PREFIX};
use model::{Name, Time};
use routing::Notification;
use std::collections::BTreeMap;

/// For how long a handler that dropped a notification counts as failing: 15 minutes.
const LOSS_WINDOW: Time = 15 * 60 * 1_000_000_000;

/// Deliveries to one handler that have failed and are tried again.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Failing {
    pub count: u64,
    /// The failure of the last attempt.
    pub error: String,
}

impl Catalog {
    /// Gives up a delivery. `error` is the failure of the last attempt, if it was not reported before.
    pub(crate) fn give_up(&mut self, id: DeliveryId, reason: DropReason, error: Option<&String>) -> Outcome {
        let dropped = self.outbox.give_up(id, reason, &mut self.dirty);
        let mut dropped: Vec<Dropped> = dropped.into_iter().collect();
        if let (Some(dropped), Some(error)) = (dropped.first_mut(), error) {
            dropped.error.clone_from(error);
        }
        self.note_lost(&dropped);
        Outcome::Dropped(dropped)
    }

    /// Notes deliveries that were given up with the changes of their alerts.
    pub(crate) fn note_lost(&mut self, dropped: &[Dropped]) {
        for one @ Dropped { topic, handler, reason, event, error, .. } in dropped {
            self.note_undelivered(one);
            let (topic, handler, error) = (topic.clone(), handler.clone(), error.clone());
            let lost = Lost { topic, handler, count: 1, reason: *reason, error };
            if lost.topic.starts_with(RECEIVER_PREFIX) {
                // The history has no groups of the routing tree, only their alerts.
                for ((topic, id), _) in Notification::of_event(event).alerts {
                    self.dirty.extend(self.history.lose(&id, &topic, Time::MAX, lost.clone()).map(Key::Lost));
                }
            } else {
                let number = self.history.lose(&event.state.id, &one.topic, event.state.time, lost);
                self.dirty.extend(number.map(Key::Lost));
            }
        }
        // Only now, because a dropped recovery needs the log entry of the failure.
        dropped.iter().for_each(|one| self.prune_log(&one.topic, &one.event.state.id.as_str().into()));
    }

    /// The handlers with deliveries that have failed and are tried again, or that wait behind such deliveries, by topic and
    /// event id.
    pub fn failing(&self) -> BTreeMap<(&str, &str), BTreeMap<&str, Failing>> {
        let mut failing: BTreeMap<_, BTreeMap<&str, Failing>> = BTreeMap::new();
        let deliveries = || self.outbox.deliveries.values();
        let with_error = deliveries().filter(|stored| !stored.error.is_empty());
        let errors: BTreeMap<(&Name, &Name), &String> =
            with_error.map(|stored| ((&stored.topic, &stored.handler.id), &stored.error)).collect();
        if errors.is_empty() {
            return failing;
        }
        for stored in deliveries() {
            let Some(error) = errors.get(&(&stored.topic, &stored.handler.id)) else { continue };
            let Some(held) = self.outbox.events.get(&stored.event) else { continue };
            let alert = failing.entry((&*stored.topic, held.event.state.id.as_str())).or_default();
            let handler = alert.entry(&*stored.handler.id).or_default();
            handler.count += 1;
            handler.error.clone_from(if stored.error.is_empty() { error } else { &stored.error });
        }
        failing
    }

    /// The last error of each handler that is retrying, or that dropped the notification of a recent change, by topic and id.
    pub fn failing_handlers(&self, now: Time) -> BTreeMap<(&Name, &Name), &str> {
        let retrying =
            self.lanes().filter_map(|(topic, id, lane)| Some(((topic, id), self.queue_head(lane)?.1)));
        let mut failing: BTreeMap<_, _> = retrying.filter(|(_, error)| !error.is_empty()).collect();
        let recent = self.history.with_losses().filter(|(_, change, _)| change.time > now - LOSS_WINDOW);
        for lost in recent.flat_map(|(.., lost)| lost).filter(|lost| lost.is_failure()) {
            if self.topic(&lost.topic).is_some_and(|topic| topic.handler(&lost.handler).is_some()) {
                failing.entry((&lost.topic, &lost.handler)).or_insert(lost.why());
            }
        }
        failing
    }

    /// When the oldest delivery of a queue was created, and why its last attempt failed; empty if none has.
    pub fn queue_head(&self, lane: &crate::LaneState) -> Option<(Time, &str)> {
        let stored = self.outbox.deliveries.get(lane.pending.first()?)?;
        Some((stored.created, &stored.error))
    }

    /// The deliveries of an alert in a topic that were given up since its level changed, with those of the routing tree.
    pub fn lost<'c>(&'c self, topic: &'c Name, id: &str) -> impl Iterator<Item = &'c Lost> {
        let number = self.history.last(id, topic, i64::MAX);
        let lost = number.map(|number| self.history.lost(number)).unwrap_or_default();
        lost.iter().filter(move |lost| lost.topic == *topic || lost.topic.starts_with(RECEIVER_PREFIX))
    }
}
