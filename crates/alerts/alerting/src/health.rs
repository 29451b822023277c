//! Which receivers are failing, and which notifications that affects. It follows from the queues and the log.

use crate::Alerting;
use alert_types::{DropReason, LostDelivery, ReceiverKind};
use model::units::MINUTE;
use model::{Name, Time};
use std::collections::BTreeMap;

/// For how long a receiver counts as failing after it has lost a notification: 15 minutes.
const LOSS_WINDOW: Time = 15 * MINUTE;

/// Begins the ID of the built-in alert about a receiver.
const RECEIVER_FAILING: &str = "receiver-failing:";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReceiverHealth<'a> {
    /// The notifications that are queued or being retried.
    pub pending: usize,
    /// When the oldest of them was created.
    pub since: Option<Time>,
    /// The events that have left its queue without arriving.
    pub dropped: u64,
    /// The failure of an attempt that is being retried.
    pub retrying: Option<&'a str>,
    /// The notifications in the history that it has lost. A refusal does not count once a retry has succeeded.
    pub lost: u64,
    /// The cause of the latest such loss.
    pub loss: Option<&'a str>,
    has_recent_loss: bool,
}

impl<'a> ReceiverHealth<'a> {
    pub fn error(&self) -> Option<&'a str> {
        if self.has_recent_loss { self.retrying.or(self.loss) } else { self.retrying }
    }
}

impl Alerting {
    /// By topic and handler ID. Receivers without anything to report are left out.
    pub fn health(&self, now: Time) -> BTreeMap<(&Name, &Name), ReceiverHealth<'_>> {
        let mut all = BTreeMap::new();
        for ((topic, handler), lane) in &self.outbox.lanes {
            let head = lane.pending.first().and_then(|id| self.outbox.deliveries.get(id));
            let health = ReceiverHealth {
                pending: lane.pending.len(),
                since: head.map(|head| head.created),
                dropped: lane.dropped.values().sum(),
                retrying: head.map(|head| head.error.as_str()).filter(|error| !error.is_empty()),
                ..ReceiverHealth::default()
            };
            all.insert((topic, handler), health);
        }

        for (key, failure) in self.log.failures() {
            let Some(receiver) = self.log.receivers().get(&key.receiver) else { continue };
            let health = all.entry((&receiver.topic, &receiver.handler)).or_default();
            health.pending += 1;
            health.since = health.since.into_iter().chain([failure.since]).min();
            health.retrying.get_or_insert(&failure.error);
        }

        // A receiver that loses the alert about itself would otherwise raise that alert again forever.
        let changes =
            self.history.with_losses().filter(|(_, change, _)| !change.id.starts_with(RECEIVER_FAILING));
        for (_, change, losses) in changes {
            let failures = losses
                .iter()
                .filter(|lost| lost.is_failure() && self.handler(&lost.topic, &lost.handler).is_some());
            for lost in failures {
                let is_made_up = self.is_made_up(lost, &change.id, change.time);
                let is_forgotten =
                    || change.topics.iter().any(|topic| self.topics.latest(topic, &change.id).is_none());
                if lost.reason == DropReason::Refused && (is_made_up || is_forgotten()) {
                    continue;
                }

                let health = all.entry((&lost.topic, &lost.handler)).or_default();
                health.lost += lost.count;
                health.loss.get_or_insert(lost.why());
                health.has_recent_loss |= !is_made_up && change.time > now.saturating_sub(LOSS_WINDOW);
            }
        }
        all
    }

    /// Whether a receiver has got the state of a lost event, or a later one.
    fn is_made_up(&self, lost: &LostDelivery, id: &Name, time: Time) -> bool {
        let sent = self.log.key(&lost.topic, &lost.handler, id).and_then(|key| self.log.get(&key).sent);
        sent.is_some_and(|sent| sent.time >= time)
    }

    /// The notifications of an alert's current level that were lost, including routed ones.
    pub fn lost<'a>(&'a self, topic: &'a Name, id: &str) -> impl Iterator<Item = &'a LostDelivery> + use<'a> {
        let losses =
            self.history.last(id, topic, Time::MAX).map_or_default(|number| self.history.lost(number));

        let time = self.topics.latest(topic, id).map_or(Time::MAX, |alert| alert.state.time);
        let id = Name::from(id);
        let own = losses
            .iter()
            .filter(move |lost| lost.topic == *topic || ReceiverKind::of(&lost.topic).is_routed());
        own.filter(move |lost| !self.is_made_up(lost, &id, time))
    }

    /// For each handler of a topic that is retrying, the number of an alert's pending notifications and the last failure.
    pub fn retrying<'a>(&'a self, topic: &str, id: &Name) -> Vec<(&'a Name, u64, &'a str)> {
        let retrying = self.log.keys(topic, id).into_iter().filter_map(|key| {
            let error = match self.queued(&key).next() {
                Some(first) => self.outbox.last_error(&first),
                None => &self.log.get(&key).failure.as_ref()?.error,
            };
            let count = self.queued(&key).count().max(1) as u64;
            (!error.is_empty()).then(|| (&self.log.receivers()[&key.receiver].handler, count, error))
        });
        retrying.collect()
    }
}
