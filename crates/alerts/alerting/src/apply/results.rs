//! Enters the results of deliveries and plans in the log.

use super::{Published, Terms};
use crate::log::{GroupKey, Has, Listing, Sent, digest};
use crate::outbox::New;
use crate::record::Origin;
use crate::results::{Content, Outcome, PlanResult};
use crate::scripts::task_of_topic;
use crate::subscription::Mode;
use crate::{Alert, Alerting};
use alert_types::{Delivery, DeliveryId, HandlerSpec, RECEIVER_PREFIX};
use model::{Event, Level, Name, Time};
use std::sync::Arc;

impl Alerting {
    /// `None` if the handler was deleted.
    pub(crate) fn key_of(&self, delivery: &Delivery) -> Option<GroupKey> {
        let id = self.topics.shared_id(&delivery.topic, &delivery.event.state.id);
        self.log.key(&delivery.topic, &delivery.handler.id, &id)
    }

    /// Takes events out of their queues. Unknown ones are ignored.
    pub fn delivered(&mut self, ids: &[DeliveryId], member: u64, at: Time) {
        let mut ends_script = false;
        for id in ids {
            let Some(delivery) = self.outbox.delivery(id.0) else { continue };
            self.outbox.remove(*id);
            ends_script |= self.topics.get(&delivery.topic).is_some_and(|topic| topic.is_stopped());

            let Some(key) = self.key_of(&delivery) else { continue };
            let level = delivery.event.state.level;
            let time = delivery.event.state.time;
            let index = self.revision;
            let is_its_state = |alert: &&Alert| (alert.level(), alert.state.time) == (level, time);

            let made = self
                .topics
                .latest(&delivery.topic, &key.group)
                .filter(is_its_state)
                .map_or(0, |alert| alert.revision);

            let is_isolated = self.rejoins.fork.is_some();
            self.log.edit(&key, |entry| {
                // The merge must know if events went back in time.
                let newest = entry.sent.filter(|_| is_isolated).map_or(time, |sent| sent.time.max(time));
                let went_back = is_isolated && (newest > time || entry.doubts > 0);
                let history = entry.history_after(level, time);
                entry.sent = Some(Sent { level, time: newest, at, index, member, isolated: false, history });
                (entry.doubts, entry.failure) = (went_back.into(), None);
                if entry.has != Has::Current {
                    entry.has = after_delivery(entry.has, level, made);
                }
            });
            self.tidy(&key);
        }

        if ends_script {
            self.remove_left_topics();
        }
    }

    /// Takes deliveries that had left their queues when they succeeded. They may have arrived after later ones.
    pub fn delivered_late(&mut self, deliveries: &[(Name, Arc<HandlerSpec>, Arc<Event>)]) {
        for (topic, handler, event) in deliveries {
            let id = Name::from(event.state.id.as_str());
            let level = event.state.level;
            let index = self.revision;
            let Some(topic) = self.topic_of_receiver(topic, handler, &id) else { continue };
            let Some(key) = self.log.key(&topic, &handler.id, &id) else { continue };
            if self.topics.level(&topic, &id) != level || self.log.get(&key).has != Has::Current {
                let pending = self.queued(&key).next_back().map(|last| last.event);
                let ended = || Arc::new(Alert::new(event, index, self.clock).retracted().event(&topic));
                self.note_missed(&key, &pending.unwrap_or_else(ended), Has::Unknown(index));
            }

            self.log.edit(&key, |entry| {
                let history = entry.history_after(level, event.state.time);
                let last = entry
                    .sent
                    .map_or((event.state.time, 0, false), |sent| (sent.time, sent.at, sent.isolated));
                let (time, at, isolated) = last;
                entry.sent = Some(Sent { level, time, at, index, member: 0, isolated, history });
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
    pub fn record(&mut self, member: u64, results: &[PlanResult], terms: Terms) -> Published {
        self.clock = terms.now;
        let mut published = Published::default();
        for PlanResult { key, at, outcome } in results {
            if !self.log.receivers().contains_key(&key.receiver) {
                continue;
            }

            match outcome {
                Outcome::Delivered(content) if self.trial.has_withheld(content.revision) => {}
                Outcome::Delivered(content) => self.record_delivery(key, content, member, *at),
                Outcome::Uncertain(content) if self.is_stale(key, content) && content.listing.is_none() => {}
                Outcome::Uncertain(content) => self.record_doubt(key, content),
                Outcome::Skipped(content) => self.record_skipped(key, content),
                Outcome::Dropped(content, reason, error) => {
                    self.record_skipped(key, content);
                    self.log.edit(key, |entry| (entry.since, entry.failure) = (Some(*at), None));
                    self.note_lost_plan(key, content, *reason, error);
                }
                Outcome::Forward(level) => published.append(self.forward(key, *level, terms)),
                Outcome::Summarize(first) => published.append(self.summarize_from(*first, terms)),
                Outcome::Failing(failure) => {
                    self.log.edit(key, |entry| entry.failure = failure.clone().map(Box::new))
                }
            }
            self.tidy(key);
        }
        published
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

        let time = last.map_or(content.time, |last| last.time.max(content.time));
        let mut sent =
            Sent { level, time, at, index: self.revision, member, isolated: false, history: content.history };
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

        self.log.edit(key, |entry| (entry.sent, entry.doubts, entry.failure) = (Some(sent), 0, None));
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
            None => entry.has = Has::Unknown(self.revision),
        });
    }

    fn record_skipped(&mut self, key: &GroupKey, content: &Content) {
        if let Some(listing) = &content.listing {
            return self.update_listing(key, listing);
        }
        let is_doubted_since =
            matches!(self.log.get(key).has, Has::Unknown(index) if index > content.revision);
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
            listing.include(entry.listing.take().map(|older| older.alerts).unwrap_or_default());
            listing.alerts.retain(|(_, listed)| listed.alert.ends.is_none());
            entry.listing = Some(Box::new(listing));
        });
    }

    /// Gives the current state of an alert to the topic of an `escalate` handler, or to the window of an `aggregate`.
    pub(super) fn forward(&mut self, key: &GroupKey, level: Level, terms: Terms) -> Published {
        let entry = self.log.get(key);
        let found = self.subscription(key.receiver).and_then(|subscription| {
            let alert = self.handler_alert(subscription.topic, key, terms.now)?;
            Some((subscription, alert.clone(), entry.level_instead_of(level)?))
        });

        let Some((subscription, alert, previous_level)) =
            found.filter(|(_, alert, _)| alert.level() == level)
        else {
            return Published::default();
        };

        if let Mode::Escalation(escalate) = subscription.mode {
            let event = alert.event(&escalate.topic);
            // The plan may have crossed an acknowledgement.
            if alert.ack.is_some() {
                return Published::default();
            }

            self.settle(key);
            let time = alert.state.time;
            let index = self.revision;
            self.log.edit(key, |entry| {
                entry.sent =
                    Some(Sent { level, time, at: terms.now, index, member: 0, isolated: false, history: 0 })
            });

            return self.publish_own(event, terms, |copy| {
                (copy.source, copy.annotations) = (alert.source, alert.annotations);
                if copy.origin == Origin::Reported {
                    copy.origin = Origin::Escalated;
                }
            });
        }

        let topic = subscription.topic.clone();
        let handler = subscription.handler.spec.clone();
        self.outbox.push(
            Arc::new(alert.event(&topic)),
            vec![New { topic, handler, previous_level }],
            terms.now,
        );

        self.settle(key);
        self.note_caught_up(key, level);
        Published::default()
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
        let Some(topic) = self.log.receivers().get(&key.receiver).map(|receiver| receiver.topic.clone())
        else {
            return;
        };

        if self.queued(key).next().is_some() || self.rejoins.get(&topic, &key.group).is_some() {
            return;
        }
        if self.log.get(key).has == Has::Level(self.topics.level(&topic, &key.group)) {
            self.settle(key);
        }

        let entry = self.log.get(key);
        let is_needed = if topic.starts_with(RECEIVER_PREFIX) {
            // The merge must learn of the groups that an isolated member has closed.
            !entry.listed().is_empty() || entry.failure.is_some() || self.rejoins.fork.is_some()
        } else {
            self.topics.latest(&topic, &key.group).is_some()
                || entry.has != Has::Current && entry.ended.is_some()
        };

        if !is_needed {
            self.log.remove(key);
        }
    }
}

/// What a receiver has after a notification that was made at the index `made`.
fn after_delivery(has: Has, level: Level, made: u64) -> Has {
    match has {
        Has::Unknown(doubted) if doubted > made => has,
        _ => Has::Level(level),
    }
}
