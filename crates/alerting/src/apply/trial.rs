//! The end of a trial. The log says that receivers have what the trial withheld, while they have what another server has sent.

use crate::Alerting;
use crate::log::{GroupKey, Has, MemberKey, ReceiverId};
use crate::resets::Reset;
use crate::subscription::Mode;
use alert::{AlertKey, DeliveryId, Role};
use model::{EventState, Level, Name, Time};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Whether a cluster runs without side effects. A cluster has at most one trial, before it first notifies anybody.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Trial {
    #[default]
    None,
    Running {
        since: Time,
    },
    Ended {
        /// The index of the command.
        index: u64,
    },
}

impl Trial {
    pub fn is_running(self) -> bool {
        matches!(self, Trial::Running { .. })
    }

    /// Whether a notification that was planned at this index was withheld, and its result has come after the end.
    pub(super) fn has_withheld(self, planned: u64) -> bool {
        matches!(self, Trial::Ended { index } if planned < index)
    }
}

type Levels = BTreeMap<AlertKey, Level>;

impl Alerting {
    /// `shown` are the topics and states of the alerts that fire on the other server.
    pub fn end_trial(&mut self, shown: &[(Name, EventState)], now: Time) {
        if !self.trial.is_running() {
            return;
        }
        (*self.trial.edit(), self.clock) = (Trial::Ended { index: self.revision }, now);
        for id in self.outbox.deliveries.keys().copied().collect::<Vec<_>>() {
            if self.outbox.delivery(id).is_some_and(|delivery| !alert::waits(&delivery.handler.kind)) {
                self.outbox.withdraw(DeliveryId(id));
            }
        }
        shown.iter().for_each(|(topic, state)| self.continue_foreign(topic, state));
        let levels: Levels = shown
            .iter()
            .map(|(topic, state)| ((topic.clone(), state.id.as_str().into()), state.level))
            .collect();
        for receiver in self.log.receivers().keys().copied().collect::<Vec<_>>() {
            let Some(subscription) = self.subscription(receiver) else { continue };
            if matches!(subscription.mode, Mode::Routed(_)) {
                self.keep_listed(receiver, &levels);
            } else if matches!(subscription.handler.role, Role::Deliver) {
                self.assume_levels(receiver, &subscription.topic.clone(), &levels);
            }
        }
    }

    /// Takes over an alert that fires only on the other server, so that its task decides when it is resolved.
    fn continue_foreign(&mut self, topic: &Name, theirs: &EventState) {
        let Some(is_open) = self.topics.get(topic).map(|topic| topic.is_open()) else { return };
        let ours = self.topics.latest(topic, &theirs.id).map(|alert| alert.state.clone());
        if ours.as_ref().is_some_and(|ours| ours.level != Level::Ok || ours.time >= theirs.time) {
            return;
        }
        self.import(topic, theirs, None);
        if is_open {
            let reset = Reset::to(Some(theirs), ours.map_or(Time::MIN, |ours| ours.time), self.revision);
            self.resets.put(topic, &theirs.id.as_str().into(), reset);
        } else {
            self.close_topic(topic);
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
                self.log.edit(&key, |entry| (entry.has, entry.sent) = (Has::Level(has), None));
            }
            self.tidy(&key);
        }
    }

    /// Leaves a routed receiver only the alerts that the other server shows, so that their groups are notified of the rest.
    fn keep_listed(&mut self, receiver: ReceiverId, levels: &Levels) {
        let is_shown = |MemberKey { topic, id, .. }: &MemberKey, level| {
            levels.get(&(topic.clone(), id.clone())) == Some(&level)
        };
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
}
