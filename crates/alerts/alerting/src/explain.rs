//! Why each receiver did or did not get an alert. It asks `plan`, so it agrees with what is sent.

use crate::log::{EntryKind, Failure, GroupKey, LastDelivery};
use crate::plan::{Action, Context, LatestValues, Reason, plan};
use crate::{Alert, Alerting, Hold, HoldScope};
use alert_types::notes::Fact;
use alert_types::{Change, Handler, Role};
use model::{Level, Name, Time};
use std::collections::BTreeMap;

/// An alert in one topic.
pub struct AlertExplanation<'a> {
    pub topic: &'a Name,
    pub alert: &'a Alert,
    /// The hold that withholds the alert from all receivers of the topic.
    pub hold: Option<Hold>,
    /// The topic's handlers, then the integrations of the routing tree.
    pub receivers: Vec<ReceiverExplanation<'a>>,
}

pub struct ReceiverExplanation<'a> {
    /// The topic, or what stands for it in the name of a routed receiver.
    pub topic: Name,
    pub handler: &'a Handler,
    /// Alertmanager's `groupKey`, for a routed receiver.
    pub group: Option<Name>,
    /// The last notification with the alert.
    pub sent: Option<LastDelivery>,
    pub reason: Reason,
    pub hold: Option<Hold>,
    /// Whether it lacks the alert's level, and its queue will not deliver that either.
    pub is_behind: bool,
    /// When the next notification is due.
    pub due: Option<Time>,
    pub pending: Option<Backlog>,
}

/// The notifications that are queued or being retried.
pub struct Backlog {
    pub count: usize,
    /// The level of the oldest notification, which the following fields describe too.
    pub level: Level,
    pub since: Time,
    pub attempts: u32,
    /// Before the first attempt, the failure at the head of the queue.
    pub error: String,
}

impl<'a> ReceiverExplanation<'a> {
    fn idle(topic: &Name, handler: &'a Handler) -> ReceiverExplanation<'a> {
        ReceiverExplanation {
            topic: topic.clone(),
            handler,
            group: None,
            sent: None,
            reason: Reason::UpToDate,
            hold: None,
            is_behind: false,
            due: None,
            pending: None,
        }
    }
}

impl Alerting {
    /// Explains the alerts with an ID in every topic, also in those of stopped tasks.
    pub fn explain(&self, id: &str, now: Time) -> Vec<AlertExplanation<'_>> {
        let id = Name::from(id);
        let alerts = self
            .topics
            .iter()
            .flat_map(|(name, topic)| topic.with_id(&id).iter().map(move |alert| (name, alert)));

        let explained = alerts.map(|(topic, alert)| {
            let handlers = self.topics.handlers(topic).iter();
            let mut receivers: Vec<_> =
                handlers.map(|handler| self.explain_handler(topic, handler, &id, alert, now)).collect();
            receivers.extend(self.explain_routes(topic, &id, alert, now));
            AlertExplanation { topic, alert, hold: self.hold(HoldScope::Topic, topic, alert, now), receivers }
        });
        explained.collect()
    }

    fn explain_handler<'a>(
        &self,
        topic: &Name,
        handler: &'a Handler,
        id: &Name,
        alert: &Alert,
        now: Time,
    ) -> ReceiverExplanation<'a> {
        let mut receiver = self.explain_group(topic, handler, id, alert, now);
        let has_level = receiver.sent.is_some_and(|sent| sent.level == alert.level());
        let matches = || handler.matches(&alert.event(topic), alert.previous_level(), now) == Ok(true);
        if receiver.reason == Reason::UpToDate && !has_level && !matches() {
            receiver.reason = Reason::Unwanted;
        }
        receiver
    }

    fn explain_routes(
        &self,
        topic: &Name,
        id: &Name,
        alert: &Alert,
        now: Time,
    ) -> Vec<ReceiverExplanation<'_>> {
        let Some(tree) = &self.tree else { return Vec::new() };
        let hold = if alert.is_firing() { self.hold(HoldScope::GroupPlan, topic, alert, now) } else { None };
        let current = self.tree_of(topic, alert).map_or_default(|tree| tree.groups_of(alert));

        // The alert's former groups may still need a recovery.
        let mut former = alert.previously_routed().map_or_default(|before| tree.groups_of(&before));
        former.retain(|(name, _)| current.iter().all(|(other, _)| other != name));

        let fingerprint = alert.fingerprint(&alert.routed_labels(self.severities()));
        let mut receivers = Vec::new();
        for (index, ((name, group), definition)) in current.iter().chain(&former).enumerate() {
            for handler in self.handlers(name) {
                let Some(key) = self.log.key(name, &handler.spec.id, group) else { continue };
                let listed = self.log.get(&key).listed().iter().filter(|(print, listed)| {
                    *print == fingerprint || (listed.key.id == *id && listed.key.task == alert.source.task)
                });

                let has = listed
                    .max_by_key(|(_, listed)| listed.is_confirmed)
                    .map(|(_, listed)| listed.alert.level);
                let is_former_group = index >= current.len();
                if is_former_group && has.is_none() {
                    receivers.extend(self.explain_past(topic, alert, name, handler, group));
                    continue;
                }

                let mut receiver = self.explain_group(name, handler, group, alert, now);
                let is_waiting = receiver.reason == Reason::Held && has != Some(alert.level());
                let unconfirmed = receiver
                    .hold
                    .take()
                    .filter(|hold| *hold == Hold::Unreported || (is_waiting && *hold == Hold::Unconfirmed));
                receiver.hold =
                    hold.clone().or_else(|| self.route_hold(&definition.timing, now)).or(unconfirmed);
                if receiver.hold.is_some() {
                    receiver.reason = Reason::Held;
                    receiver.due = None;
                }

                let has_risen = is_former_group && has < Some(alert.level());
                let sent = receiver.sent.zip(has).map(|(sent, level)| LastDelivery { level, ..sent });
                receivers.push(ReceiverExplanation {
                    group: Some(group.clone()),
                    sent,
                    is_behind: has != Some(alert.level()) && !has_risen,
                    ..receiver
                });
            }
        }
        receivers
    }

    /// An integration that has got a resolved alert, and needs nothing more. Only the timeline still knows of it.
    fn explain_past<'a>(
        &self,
        topic: &Name,
        alert: &Alert,
        receiver: &Name,
        handler: &'a Handler,
        group: &Name,
    ) -> Option<ReceiverExplanation<'a>> {
        let recovery = self.change_of(topic, alert).filter(|_| !alert.is_firing())?;
        let firing = self.history.before(recovery).take_while(|(_, change)| change.level != Level::Ok);
        let mut numbers = [recovery].into_iter().chain(firing.map(|(number, _)| number));

        let delivered = Fact::Delivered((receiver.clone(), handler.spec.id.clone()));
        let sent = numbers.find_map(|number| {
            let note = self.history.notes(number)?.iter().find(|note| note.fact == delivered)?;
            let Change { level, time, .. } = *self.history.get(number)?;
            Some(LastDelivery {
                level,
                time,
                at: note.last(),
                index: 0,
                member: 0,
                isolated: false,
                history: 0,
            })
        })?;

        Some(ReceiverExplanation {
            group: Some(group.clone()),
            sent: Some(sent),
            ..ReceiverExplanation::idle(receiver, handler)
        })
    }

    fn explain_group<'a>(
        &self,
        topic: &Name,
        handler: &'a Handler,
        group: &Name,
        alert: &Alert,
        now: Time,
    ) -> ReceiverExplanation<'a> {
        let idle = ReceiverExplanation::idle(topic, handler);
        let Some(key) = self.log.key(topic, &handler.spec.id, group) else { return idle };
        let mut plan = plan(self, &key, Context { now, released: None, latest: &LatestValues::new() });

        let due = match plan.action {
            Action::WaitUntil(due) => Some(due),
            Action::Send(_) => Some(now),
            Action::Record(_) | Action::Nothing => None,
        };

        let lacks_level =
            self.expected_level(&key, alert.level()).is_some_and(|level| level != alert.level());
        let waits_for_view =
            self.queued(&key).next_back().is_some_and(|last| !self.may_send_event(&last, now));
        plan.holds.extend(waits_for_view.then_some(Hold::Unconfirmed));

        ReceiverExplanation {
            sent: self.log.get(&key).sent,
            reason: plan.reason,
            hold: plan.holds.pop(),
            is_behind: lacks_level || waits_for_view,
            due,
            pending: self.pending(&key, handler, alert.level()),
            ..idle
        }
    }

    fn pending(&self, key: &GroupKey, handler: &Handler, level: Level) -> Option<Backlog> {
        if let Some(first) = self.queued(key).next() {
            let count = self.queued(key).count();
            let error = self.outbox.last_error(&first).to_owned();
            return Some(Backlog {
                count,
                level: first.event.state.level,
                since: first.created,
                attempts: first.attempts,
                error,
            });
        }

        let entry = self.log.get(key);
        if matches!(handler.role, Role::Escalate(_)) && entry.is_behind() {
            return Some(Backlog { count: 1, level, since: entry.since?, attempts: 0, error: String::new() });
        }

        let Failure { since, attempts, error, .. } = *entry.failure.clone()?;
        Some(Backlog { count: 1, level, since, attempts, error })
    }

    /// The silence that holds an alert, and the number of events that it has withheld from each handler.
    pub fn silenced(&self, topic: &Name, id: &Name, now: Time) -> Option<(Name, BTreeMap<Name, u64>)> {
        let alert = self.topics.latest(topic, id).filter(|alert| alert.withheld.is_some())?;
        let Hold::Silenced(silence) = self.hold(HoldScope::Topic, topic, alert, now)? else { return None };

        let mut counts = BTreeMap::new();
        for key in self.log.keys(topic, id) {
            if let EntryKind::Handler { silenced, .. } = self.log.get(&key).kind()
                && silenced > 0
            {
                counts.insert(self.log.receivers()[&key.receiver].handler.clone(), u64::from(silenced));
            }
        }
        (!counts.is_empty()).then_some((silence, counts))
    }
}
