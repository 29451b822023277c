//! Kapacitor's contract: a handler gets every event that it matches, in order. Where a hold or a loss prevents that, the log
//! records the level that the receiver is left with, and `plan` catches up.

use super::{Published, Terms, Verdict};
use crate::log::{Failure, GroupKey, Has};
use crate::outbox::Dropped;
use crate::record::Origin;
use crate::{Alert, Alerting, Hold};
use alert_types::aggregate::via;
use alert_types::{DeliveryId, DropReason, Escalate, Handler, NO_SHARD};
use model::{Event, Level, Name, Time};
use std::collections::BTreeSet;

/// An event in one topic, which does not have its state yet.
pub(super) struct Step<'a> {
    pub topic: &'a Name,
    pub id: &'a Name,
    pub event: &'a Event,
    pub before: Level,
    pub hold: Option<Hold>,
    /// Something holds back the state before, so no planned notification of it is in flight.
    pub was_held: bool,
    /// The alert was imported during a silence that still holds. Until it ends, another server notifies the receivers.
    pub is_foreign: bool,
}

/// The verdict of a handler's match expression, unless the handler wants the event.
pub(super) fn refusal(handler: &Handler, event: &Event, previous_level: Level, now: Time) -> Option<Verdict> {
    match handler.matches(event, previous_level, now) {
        Ok(true) => None,
        Ok(false) => Some(Verdict::NoMatch),
        Err(error) => Some(Verdict::MatchFailed(error)),
    }
}

impl Alerting {
    /// Decides whether an event enters a handler's queue, and returns its previous level if so.
    pub(super) fn admit(
        &mut self,
        handler: &Handler,
        step: &Step<'_>,
        alert: &Alert,
    ) -> Result<Level, Verdict> {
        let &Step { topic, id, event, before, .. } = step;
        let key = self.log.key(topic, &handler.spec.id, id).ok_or(Verdict::NoMatch)?;
        let level = alert.level();
        if step.is_foreign {
            self.fall_behind(&key, Level::Ok);
        }
        if let Some(verdict) = self.backfill_verdict(&key, step, alert) {
            self.fall_behind(&key, before);
            self.rejoins.mark(topic, id);
            return Err(verdict);
        }
        if alert.origin == Origin::Silent {
            self.settle(&key);
            return Err(Verdict::NoMatch);
        }
        let is_merging = self.rejoins.get(topic, id).is_some()
            || self.rejoins.is_active() && event.identity.shard != NO_SHARD;
        // A planned notification may be bringing the receiver to `before`.
        let may_have_before = !step.was_held && !is_merging;
        let expected = self.expected_level(&key, level).unwrap_or(before);
        let is_unknown = before != level && matches!(self.log.get(&key).has, Has::Unknown(_));
        let previous =
            if may_have_before && (expected == level || is_unknown) && self.queued(&key).next().is_none() {
                before
            } else {
                expected
            };

        let is_recovery = level == Level::Ok && previous != Level::Ok;
        if let Some(hold) = step.hold.as_ref().filter(|_| !is_recovery) {
            return Err(self.withhold(&key, handler, step, hold));
        }
        if step.hold.is_none() && self.log.get(&key).silenced > 0 {
            self.log.edit(&key, |entry| entry.silenced = 0);
        }
        if let Some(verdict) =
            refusal(handler, event, if may_have_before { before } else { previous }, self.clock)
        {
            if before != level && expected != level {
                self.settle(&key);
            }
            return Err(verdict);
        }
        // A repeated event is passed on, but not a change to the level that the receiver already has.
        let is_change =
            before != level || is_merging && (level == Level::Ok || event.previous_level != level);
        if is_change && previous == level {
            return Err(Verdict::Suppressed);
        }
        if !event.via.is_empty() && event.via.contains(&via(topic, &handler.spec.id)) {
            return Err(Verdict::Circle);
        }
        Ok(previous)
    }

    /// Why an event that backfilled points produce is not sent: the isolated member has sent it, or withheld it for a silence
    /// that may be over by now, or for an acknowledgement that is not merged yet.
    fn backfill_verdict(&self, key: &GroupKey, step: &Step<'_>, alert: &Alert) -> Option<Verdict> {
        if !self.rejoins.is_active() {
            return None;
        }
        if self.log.get(key).sent.is_some_and(|sent| sent.time >= alert.state.time) {
            return Some(Verdict::Superseded);
        }

        let was_silenced =
            self.holds.silences.covering(&self.labels(step.topic, alert), alert.state.time).is_some();
        let was_acknowledged = self.rejoins.get(step.topic, step.id).is_some_and(|merged| {
            merged.acknowledged == Some(alert.level()) && merged.reported >= Some(alert.state.time)
        });
        ((was_silenced || was_acknowledged) && alert.is_firing() && step.hold.is_none())
            .then_some(Verdict::Suppressed)
    }

    fn withhold(&mut self, key: &GroupKey, handler: &Handler, step: &Step<'_>, hold: &Hold) -> Verdict {
        if step.before != step.event.state.level {
            self.fall_behind(key, step.before);
        }
        refusal(handler, step.event, step.before, self.clock)
            .unwrap_or_else(|| self.count_held(key, step, hold))
    }

    fn count_held(&mut self, key: &GroupKey, step: &Step<'_>, hold: &Hold) -> Verdict {
        if matches!(hold, Hold::Silenced(_)) {
            self.log.edit(key, |entry| {
                entry.silenced = if step.was_held { entry.silenced.saturating_add(1) } else { 1 }
            });
        }
        if *hold == Hold::Acknowledged { Verdict::Acknowledged } else { Verdict::Suppressed }
    }

    /// Records since when an alert matches an `escalate` handler without being in its topic at that level.
    pub(super) fn time_escalation(
        &mut self,
        handler: &Handler,
        escalate: &Escalate,
        step: &Step<'_>,
    ) -> Verdict {
        let Some(key) = self.log.key(step.topic, &handler.spec.id, step.id) else { return Verdict::NoMatch };
        let level = step.event.state.level;
        let now = self.clock;
        let refusal = if level == Level::Ok {
            Some(Verdict::NoMatch)
        } else {
            refusal(handler, step.event, step.before, now)
        };

        if let Some(verdict) = refusal {
            if level != step.before {
                self.settle(&key);
            }
            return verdict;
        }

        let escalated = self.topics.level(&escalate.topic, step.id);
        if escalated == level && step.before != level {
            // An acknowledgement ends with its level, and the copy has not seen that end.
            let topics = self.downstream(&escalate.topic).into_iter().chain([escalate.topic.clone()]);
            self.unacknowledge(&Vec::from_iter(topics.map(|topic| (topic, step.id.clone()))));
        }

        if escalated != level && self.log.get(&key).has == Has::Current {
            self.log.edit(&key, |entry| (entry.has, entry.since) = (Has::Level(escalated), Some(now)));
        }
        step.hold.as_ref().map_or(Verdict::Notify, |hold| self.count_held(&key, step, hold))
    }

    /// Notes that a receiver misses a change from `level`.
    pub(super) fn fall_behind(&mut self, key: &GroupKey, level: Level) {
        if self.log.get(key).has == Has::Current {
            let has = self.queued(key).next().map_or(level, |first| first.previous_level);
            self.log.edit(key, |entry| entry.has = Has::Level(has));
        }
    }

    /// Notes that a receiver needs nothing beyond its queue.
    pub(super) fn settle(&mut self, key: &GroupKey) {
        if self.log.get(key).has != Has::Current {
            self.log.edit(key, |entry| (entry.has, entry.ended, entry.since) = (Has::Current, None, None));
        }
    }

    /// Drops what exceeds the limits of the queues that got deliveries from number `first` on.
    pub(super) fn bound_queues(&mut self, first: u64, terms: Terms) -> Published {
        let added = self.outbox.deliveries.range(first..);
        let lanes: BTreeSet<_> =
            added.map(|(_, stored)| (stored.topic.clone(), stored.handler.id.clone())).collect();

        let mut published = Published::default();
        for lane in &lanes {
            while let Some((id, reason)) = self.outbox.excess(lane, &terms.limits, terms.now) {
                published.dropped.extend(self.drop_delivery(id, reason, None));
            }
        }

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
    ) -> Option<Dropped> {
        let delivery = self.outbox.delivery(id.0)?;
        let mut dropped = self.outbox.give_up(id, reason)?;
        if let Some(error) = error {
            error.clone_into(&mut dropped.error);
        }

        self.note_lost(&dropped);
        let Some(key) = self.key_of(&delivery) else { return Some(dropped) };
        if reason == DropReason::Refused {
            self.log.edit(&key, |entry| {
                let (since, attempts) = entry
                    .failure
                    .as_ref()
                    .map_or((delivery.created, 1), |last| (last.since, last.attempts + 1));

                entry.failure = Some(Box::new(Failure {
                    since,
                    attempts,
                    error: dropped.error.clone(),
                    is_of_event: true,
                }));
            });
        }

        match reason {
            DropReason::Disabled
            | DropReason::Removed
            | DropReason::Attempts
            | DropReason::RefusedFinally => {
                if self.topics.level(&delivery.topic, &key.group) == delivery.event.state.level {
                    self.settle(&key);
                }
            }
            // An earlier attempt may have arrived.
            DropReason::Refused if delivery.attempts > 0 => {
                self.note_missed(&key, &delivery.event, Has::Unknown(0))
            }
            // A handler that was added while the alert fired begins with a repeated event.
            _ if delivery.previous_level == delivery.event.state.level
                && self.log.get(&key).sent.is_none() =>
            {
                self.note_missed(&key, &delivery.event, Has::Level(Level::Ok))
            }
            _ => self.note_missed(&key, &delivery.event, Has::Level(delivery.previous_level)),
        }

        self.log.touched.insert(key.clone());
        self.tidy(&key);
        Some(dropped)
    }

    /// Empties the queues of a restored backup. Their events may be days old, so receivers get the current state instead.
    pub fn abandon_queues(&mut self) {
        for id in self.outbox.deliveries.keys().copied().collect::<Vec<_>>() {
            let Some(delivery) = self.outbox.delivery(id) else { continue };
            self.outbox.remove(delivery.id);
            if let Some(key) = self.key_of(&delivery) {
                // The server may have delivered it after the backup.
                self.note_missed(&key, &delivery.event, Has::Unknown(0));
                self.tidy(&key);
            }
        }
    }

    /// Notes what a receiver has instead of an event, and keeps what is needed to send the current state.
    pub(super) fn note_missed(&mut self, key: &GroupKey, event: &Event, has: Has) {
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
                    (Has::Unknown(one), Has::Unknown(other)) => Has::Unknown(one.max(other)),
                    (Has::Current, _) | (_, Has::Unknown(_)) => has,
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
