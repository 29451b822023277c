//! Enters the results of deliveries and plans in the log.

use super::{ApplyContext, QueueChanges};
use crate::log::{GroupKey, KnownLevel, LastDelivery, Listing, digest};
use crate::outbox::NewDelivery;
use crate::results::{Content, Outcome, PlanResult};
use crate::scripts::task_of_topic;
use crate::subscription::DeliveryMode;
use crate::{Alert, Facts};
use alert_types::notes::{Fact, clipped};
use alert_types::{Delivery, DeliveryId, HandlerSpec};
use model::{Event, Level, Name, Time};
use std::sync::Arc;

impl Facts {
    /// `None` if the handler was deleted.
    pub fn key_of(&self, delivery: &Delivery) -> Option<GroupKey> {
        let id = self.topics.shared_id(&delivery.topic, &delivery.event.state.id);
        self.log.key(&delivery.topic, &delivery.handler.id, &id)
    }

    /// Takes events out of their queues. Unknown ones are ignored.
    pub fn delivered(&mut self, ids: &[DeliveryId], member: u64, at: Time) {
        let mut ends_script = false;
        for id in ids {
            let Some(delivery) = self.outbox.delivery(id.0) else { continue };
            self.outbox.remove(*id);
            self.note_delivered_event(&delivery, at);
            ends_script |= self.topics.get(&delivery.topic).is_some_and(|topic| topic.is_stopped());

            if let Some(key) = self.key_of(&delivery) {
                self.record_event(&key, &delivery, member, at);
                self.tidy(&key);
            }
        }

        if ends_script {
            self.remove_left_topics();
        }
    }

    /// Notes an attempt that the sender retries. The command has no time of its own, so a note gets the latest one that is known.
    pub fn delivery_failed(&mut self, id: DeliveryId, attempts: u32, next_at: Time, error: &str) {
        if let Some(delivery) = self.outbox.delivery(id.0) {
            self.note_event(&delivery, self.clock.max(delivery.next_at), |to| {
                Fact::Failed(to, clipped(error))
            });
        }
        self.outbox.failed(id, attempts, next_at, error);
    }

    /// Enters the delivery of a queued event in the log.
    fn record_event(&mut self, key: &GroupKey, delivery: &Delivery, member: u64, at: Time) {
        let level = delivery.event.state.level;
        let time = delivery.event.state.time;
        let entry = self.log.get(key);
        let history = entry.history_after(level, time);
        let mut sent =
            LastDelivery { level, time, at, index: self.revision, member, isolated: false, history };

        // If an isolated member's events go back in time, a key may have been used twice. The merge must know that.
        let mut went_back = false;
        if self.mode().is_isolated() {
            sent.time = entry.sent.map_or(time, |last| last.time.max(time));
            went_back = sent.time > time || entry.doubts > 0;
        }

        // The index at which an event was made is known only while it is the alert's state.
        let made = match self.topics.latest(&delivery.topic, &key.group) {
            Some(alert) if alert.level() == level && alert.state.time == time => alert.revision,
            _ => 0,
        };

        self.log.edit(key, |entry| {
            entry.sent = Some(sent);
            entry.doubts = went_back.into();
            entry.failure = None;
            if entry.is_behind() {
                entry.has = after_delivery(entry.has, level, made);
            }
        });
    }

    /// Takes deliveries that had left their queues when they succeeded. They may have arrived after later ones.
    pub fn delivered_late(&mut self, deliveries: &[(Name, Arc<HandlerSpec>, Arc<Event>)]) {
        for (topic, handler, event) in deliveries {
            let id = Name::from(event.state.id.as_str());
            let level = event.state.level;
            let index = self.revision;
            let Some(topic) = self.topic_of_receiver(topic, handler, &id) else { continue };
            let Some(key) = self.log.key(&topic, &handler.id, &id) else { continue };
            if self.topics.level(&topic, &id) != level || self.log.get(&key).is_behind() {
                let pending = self.queued(&key).next_back().map(|last| last.event);
                let ended = || Arc::new(Alert::new(event, index, self.clock).retracted().event(&topic));
                self.note_missed(&key, &pending.unwrap_or_else(ended), KnownLevel::Unknown(index));
            }

            self.log.edit(&key, |entry| {
                let history = entry.history_after(level, event.state.time);
                let last = entry
                    .sent
                    .map_or((event.state.time, 0, false), |sent| (sent.time, sent.at, sent.isolated));
                let (time, at, isolated) = last;
                entry.sent = Some(LastDelivery { level, time, at, index, member: 0, isolated, history });
            });
            self.tidy(&key);
        }
    }

    /// The topic in which a handler of the topic `name` now follows an alert. A reload may have renamed an anonymous one.
    fn topic_of_receiver(&self, name: &Name, handler: &Arc<HandlerSpec>, id: &str) -> Option<Name> {
        let mut names = task_of_topic(name).map_or_else(|| vec![name.clone()], |task| self.topics_of(task));
        names.retain(|topic| {
            self.handler(topic, &handler.id).is_some_and(|now| now.defined || now.spec == *handler)
        });
        names.into_iter().max_by_key(|topic| (self.topics.latest(topic, id).is_some(), topic == name))
    }

    /// Takes the results of a member's plans.
    pub fn record(&mut self, member: u64, results: &[PlanResult], context: ApplyContext) -> QueueChanges {
        self.clock = context.now;
        let mut published = QueueChanges::default();
        for PlanResult { key, at, outcome } in results {
            let has_receiver = self.log.receivers().contains_key(&key.receiver);
            match outcome {
                Outcome::Holds(changes) => {
                    self.note_holds(changes);
                    continue;
                }
                _ if !has_receiver => continue,
                Outcome::Delivered(content)
                | Outcome::Uncertain(content)
                | Outcome::Skipped(content)
                | Outcome::Dropped(content, ..)
                    if self.is_merged_already(key, content, member, *at) => {}
                Outcome::Delivered(content) if self.trial.has_withheld(content.revision) => {}
                Outcome::Delivered(content) => self.record_delivery(key, content, member, *at),
                Outcome::Uncertain(content) if self.is_stale(key, content) && content.listing.is_none() => {}
                Outcome::Uncertain(content) => self.record_doubt(key, content),
                Outcome::Skipped(content) => {
                    self.record_skipped(key, content);
                    if content.listing.is_some() {
                        self.note_plan(key, content, *at, Fact::Skipped);
                    }
                }
                Outcome::Dropped(content, reason, error) => {
                    self.record_skipped(key, content);
                    self.log.edit(key, |entry| {
                        entry.since = Some(*at);
                        entry.failure = None;
                    });
                    self.note_lost_plan(key, content, *reason, error);
                    self.note_plan(key, content, *at, |to| Fact::dropped(to, *reason, error));
                }
                Outcome::Forward(level) => published.append(self.forward(key, *level, context)),
                Outcome::Escalate { task, level } => {
                    published.append(self.escalate_shared(key, task, *level, context))
                }
                Outcome::Summarize(first) => published.append(self.summarize_from(*first, context)),
                Outcome::Failing(failure) => {
                    self.log.edit(key, |entry| entry.failure = failure.clone().map(Box::new));
                    if let Some(failure) = failure {
                        self.note_failing(key, &failure.error, *at);
                    }
                }
            }
            self.tidy(key);
        }
        published
    }

    /// Whether a merge since the plan has brought the member's own log, which includes its result of the time `at`.
    fn is_merged_already(&self, key: &GroupKey, content: &Content, member: u64, at: Time) -> bool {
        let includes = |sent: LastDelivery| sent.isolated && sent.member == member && sent.at >= at;
        self.is_stale(key, content) && self.log.get(key).sent.is_some_and(includes)
    }

    /// Whether another delivery was recorded after the plan. Either may have arrived last.
    fn is_stale(&self, key: &GroupKey, content: &Content) -> bool {
        self.log.get(key).sent.is_some_and(|sent| sent.index > content.revision)
    }

    fn record_delivery(&mut self, key: &GroupKey, content: &Content, member: u64, at: Time) {
        let last = self.log.get(key).sent;
        let level = content.level;
        if last.is_some_and(|sent| sent.history == content.history) {
            return;
        }

        self.note_delivered_plan(key, content, at);

        let time = last.map_or(content.time, |last| last.time.max(content.time));
        let mut sent = LastDelivery {
            level,
            time,
            at,
            index: self.revision,
            member,
            isolated: false,
            history: content.history,
        };

        // A report that a partition has delayed must not set back the timers of flushes and reminders.
        if self.is_stale(key, content)
            && let Some(later) = last.filter(|last| last.at > at)
        {
            sent.at = later.at;
            sent.member = later.member;
        }

        let conflicts = content.listing.is_some() || last.is_some_and(|last| last.level != level);
        if conflicts && self.is_stale(key, content) {
            sent.history = digest(self.log.get(key).history(), content.history);
            self.record_doubt(key, content);
        } else if let Some(listing) = &content.listing {
            self.update_listing(key, listing);
        } else {
            self.log.edit(key, |entry| entry.has = after_delivery(entry.has, level, content.revision));
            self.note_caught_up(key, level);
        }

        self.log.edit(key, |entry| {
            entry.sent = Some(sent);
            entry.doubts = 0;
            entry.failure = None;
        });
    }

    fn record_doubt(&mut self, key: &GroupKey, content: &Content) {
        self.log.edit(key, |entry| entry.doubts += 1);
        self.log.edit(key, |entry| match content.listing.clone() {
            Some(mut listing) => {
                listing.doubt();
                listing.incident.merge(entry.incident());
                listing.include(entry.listed().to_vec());
                entry.listing = Some(listing);
            }
            None => entry.has = KnownLevel::Unknown(self.revision),
        });
    }

    fn record_skipped(&mut self, key: &GroupKey, content: &Content) {
        if let Some(listing) = &content.listing {
            return self.update_listing(key, listing);
        }
        let is_doubted_since =
            matches!(self.log.get(key).has, KnownLevel::Unknown(index) if index > content.revision);
        if self.level_of(key) == content.level && !is_doubted_since && !self.is_stale(key, content) {
            self.settle(key);
        }
    }

    fn update_listing(&mut self, key: &GroupKey, changed: &Listing) {
        if changed.alerts.iter().any(|(_, listed)| listed.alert.ends.is_some()) {
            self.log.note_pruned(key.receiver, self.revision);
        }

        self.log.edit(key, |entry| {
            let mut listing = changed.clone();
            listing.incident.merge(entry.incident());
            listing.include(entry.listing.take().map_or_default(|older| older.alerts));
            listing.alerts.retain(|(_, listed)| listed.alert.ends.is_none());
            entry.listing = Some(Box::new(listing));
        });
    }

    /// Gives the current state of an alert to the topic of an `escalate` handler, or to the window of an `aggregate`.
    pub(super) fn forward(&mut self, key: &GroupKey, level: Level, context: ApplyContext) -> QueueChanges {
        let Some(subscription) = self.subscription(key.receiver) else { return QueueChanges::default() };
        let Some(alert) = self.handler_alert(subscription.topic, key, context.now) else {
            return QueueChanges::default();
        };

        // Since the plan, the receiver may have caught up, or the alert may have changed.
        let Some(previous_level) = self.log.get(key).level_instead_of(level) else {
            return QueueChanges::default();
        };
        if alert.level() != level {
            return QueueChanges::default();
        }

        if let DeliveryMode::Escalation(escalate) = subscription.mode {
            let target = escalate.topic.clone();
            return self.escalate(key, alert.clone(), &target, context);
        }

        let event = Arc::new(alert.event(subscription.topic));
        let topic = subscription.topic.clone();
        let handler = subscription.handler.spec.clone();
        self.outbox.push(event, vec![NewDelivery { topic, handler, previous_level }], context.now);

        self.settle(key);
        self.note_caught_up(key, level);
        QueueChanges::default()
    }

    /// The level of a handler's alert.
    pub(super) fn level_of(&self, key: &GroupKey) -> Level {
        self.log
            .receivers()
            .get(&key.receiver)
            .map_or(Level::Ok, |receiver| self.topics.level(&receiver.topic, &key.group))
    }

    /// Settles an entry that has caught up, and removes one that nothing needs any more.
    pub(super) fn tidy(&mut self, key: &GroupKey) {
        let Some(receiver) = self.log.receivers().get(&key.receiver) else { return };
        let is_routed = receiver.kind().is_routed();
        let topic = receiver.topic.clone();

        if self.has_queued(key) || self.rejoins.get(&topic, &key.group).is_some() {
            return;
        }
        if self.log.get(key).has == KnownLevel::Level(self.topics.level(&topic, &key.group)) {
            self.settle(key);
        }

        let entry = self.log.get(key);
        let is_needed = if is_routed {
            // The merge must learn of the groups that an isolated member has closed.
            !entry.listed().is_empty() || entry.failure.is_some() || self.mode().is_isolated()
        } else {
            self.topics.latest(&topic, &key.group).is_some() || (entry.is_behind() && entry.ended.is_some())
        };

        if !is_needed {
            self.log.remove(key);
        }
    }
}

/// What a receiver has after a notification that was made at the index `made`.
fn after_delivery(has: KnownLevel, level: Level, made: u64) -> KnownLevel {
    match has {
        KnownLevel::Unknown(doubted) if doubted > made => has,
        _ => KnownLevel::Level(level),
    }
}
