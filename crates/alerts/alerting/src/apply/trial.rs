//! The end of a trial. The log says that receivers have what the trial withheld, while they have what another server has sent.

use crate::log::{GroupKey, KnownLevel, Listing, ReceiverId, listed};
use crate::record::Origin;
use crate::resets::Reset;
use crate::subscription::DeliveryMode;
use crate::{Alert, AlertKey, Facts, Trial};
use alert_types::{DeliveryId, EventKey, Role};
use model::{EventState, Level, Name, Time};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

type Levels = BTreeMap<EventKey, Level>;

impl Facts {
    /// `shown` are the topics and states of the alerts that fire on the other server.
    pub fn end_trial(&mut self, shown: &[(Name, EventState)], now: Time) {
        if !self.trial.is_running() {
            return;
        }

        *self.trial.edit() = Trial::Ended { index: self.revision };
        self.clock = now;
        for id in self.outbox.deliveries.keys().copied().collect::<Vec<_>>() {
            if self.outbox.delivery(id).is_some_and(|delivery| !alert_types::waits(&delivery.handler.kind)) {
                self.outbox.withdraw(DeliveryId(id));
            }
        }

        for (topic, state) in shown.iter() {
            self.continue_foreign(topic, state);
        }

        let levels: Levels = shown
            .iter()
            .map(|(topic, state)| ((topic.clone(), state.id.as_str().into()), state.level))
            .collect();
        self.drop_withdrawn_imports(&levels);

        for (key, level) in levels.iter() {
            self.list_ended(key, *level);
        }

        let of_prometheus = shown.iter().filter(|(topic, _)| **topic == *prometheus_rules::TOPIC);
        let firing_since: BTreeMap<&str, Time> =
            of_prometheus.map(|(_, state)| (state.id.as_str(), state.time)).collect();

        for receiver in self.log.receivers().keys().copied().collect::<Vec<_>>() {
            let Some(subscription) = self.subscription(receiver) else { continue };
            if matches!(subscription.mode, DeliveryMode::Routed { .. }) {
                self.keep_listed(receiver, &levels);
                self.doubt_unsent(receiver, &firing_since);
            } else if matches!(subscription.handler.role, Role::Deliver) {
                self.assume_levels(receiver, &subscription.topic.clone(), &levels);
            }
        }
    }

    /// Takes over an alert that fires only on the other server, so that its task decides when it is resolved.
    fn continue_foreign(&mut self, topic: &Name, theirs: &EventState) {
        let ours = self.topics.latest(topic, &theirs.id);
        if ours.is_none_or(|ours| !ours.is_firing() && ours.state.time < theirs.time) {
            self.replace_alert(topic, self.imported(topic, theirs));
        }
    }

    /// Ends the imported alerts that the other server no longer shows, with their copies. Their tasks raise them again if there is cause.
    fn drop_withdrawn_imports(&mut self, levels: &Levels) {
        let withdrawn = self.topics.firing().filter(|&(topic, id, alert)| {
            alert.origin == Origin::Imported && !levels.contains_key(&(topic.clone(), id.clone()))
        });

        let mut recoveries: Vec<(Name, Alert)> = Vec::new();
        for (topic, id, alert) in withdrawn {
            for topic in self.downstream(topic).into_iter().chain([topic.clone()]) {
                let is_withdrawn = |copy: &&Alert| {
                    copy.is_firing()
                        && copy.starts() == alert.starts()
                        && !levels.contains_key(&(topic.clone(), id.clone()))
                };
                let copy = self.topics.alert(&topic, id, &alert.source.task).filter(is_withdrawn);
                recoveries.extend(
                    copy.map(|copy| (topic.clone(), Alert { revision: self.revision, ..copy.retracted() })),
                );
            }
        }

        for (topic, recovery) in recoveries {
            self.replace_alert(&topic, recovery);
        }
    }

    /// Gives an existing topic and its alert node a state, without notifying anybody.
    pub(super) fn replace_alert(&mut self, topic: &Name, alert: Alert) {
        let Some(is_open) = self.topics.get(topic).map(|topic| topic.is_open()) else { return };
        let state = alert.state.clone();
        let last_event = self.topics.latest(topic, &state.id).map_or(Time::MIN, |ours| ours.state.time);
        self.put_alert(topic, alert);

        if is_open {
            let reset = Reset::to(Some(&state), last_event, self.revision);
            self.resets.replace_all(topic, &state.id.as_str().into(), reset);
        } else {
            self.close_topic(topic);
        }
    }

    /// Gives the routed receivers an alert whose level has ended only here, so that they get its recovery.
    fn list_ended(&mut self, (topic, id): &EventKey, level: Level) {
        let ended = self.topics.with_id(topic, id).iter().filter_map(|next| {
            let mut alert =
                next.previously_routed().filter(|alert| alert.level() == level || !next.is_firing())?;
            Arc::make_mut(&mut alert.state).level = level;
            Some(alert)
        });

        for alert in ended.collect::<Vec<_>>() {
            let labels = alert.routed_labels(self.severities());
            let listed =
                (alert.fingerprint(&labels), listed(&AlertKey::new(topic, id, &alert), &alert, labels));
            let groups = self.tree.as_ref().map_or_default(|tree| tree.groups_of(&alert));
            for ((receiver, name), group) in groups {
                for key in self.log.keys(&receiver, &name) {
                    self.log.edit(&key, |entry| {
                        let empty = || Box::new(Listing::new(group.labels.clone(), group.timing.clone()));
                        entry.listing.get_or_insert_with(empty).include(vec![listed.clone()]);
                    });
                }
            }
        }
    }

    fn assume_levels(&mut self, receiver: ReceiverId, topic: &Name, levels: &Levels) {
        let logged = self.log.of_receiver(receiver).map(|(key, _)| key.group.clone());
        let ids: BTreeSet<Name> = logged.chain(self.topics.ids(topic)).collect();
        for id in ids {
            let has = levels.get(&(topic.clone(), id.clone())).copied().unwrap_or_default();
            let key = GroupKey { receiver, group: id };
            let is_current = has == self.topics.level(topic, &key.group);
            if is_current {
                self.settle(&key);
            } else {
                self.log.edit(&key, |entry| {
                    entry.has = KnownLevel::Level(has);
                    entry.sent = None;
                });
            }
            self.tidy(&key);
        }
    }

    /// Leaves a routed receiver only the alerts that the other server shows, so that their groups are notified of the rest.
    fn keep_listed(&mut self, receiver: ReceiverId, levels: &Levels) {
        let is_shown = |key: &AlertKey, level| levels.get(&key.event_key()) == Some(&level);
        for key in self.log.of_receiver(receiver).map(|(key, _)| key.clone()).collect::<Vec<_>>() {
            self.log.edit(&key, |entry| {
                let Some(listing) = &mut entry.listing else { return };
                let before = listing.alerts.len();
                listing.alerts.retain(|(_, listed)| is_shown(&listed.key, listed.alert.level));
                if listing.alerts.len() < before {
                    entry.sent = None;
                }
            });
            self.tidy(&key);
        }
    }

    /// Prometheus shows which alerts fire, but not which of them Alertmanager has sent. Those that are silenced, or may still
    /// wait for their group's next flush, are therefore sent as if they were new.
    fn doubt_unsent(&mut self, receiver: ReceiverId, firing_since: &BTreeMap<&str, Time>) {
        let mut unsent = Vec::new();
        for (key, entry) in self.log.of_receiver(receiver) {
            let Some(listing) = &entry.listing else { continue };
            let flush_delay = listing.timing.wait.max(listing.timing.interval);

            for (at, (_, listed)) in listing.alerts.iter().enumerate() {
                let Some(since) = firing_since.get(&*listed.key.id) else { continue };
                let silence = |alert| self.covering_silence(&listed.key.topic, alert, self.clock);
                let is_silenced = self.topics.by_key(&listed.key).and_then(silence).is_some();
                if is_silenced || self.clock <= since.saturating_add(flush_delay) {
                    unsent.push((key.clone(), at));
                }
            }
        }

        for (key, at) in unsent {
            self.log.edit(&key, |entry| {
                if let Some(listing) = &mut entry.listing {
                    listing.alerts[at].1.is_confirmed = false;
                }
            });
        }
    }
}
