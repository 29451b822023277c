//! Notes in the history what became of each change, and counts it. No decision depends on either.
//!
//! Before cluster version 5, changes have no notes and nothing is counted.

use super::{TopicDecision, Verdict};
use crate::log::{GroupKey, ListedAlert};
use crate::record::Origin;
use crate::results::{Content, HoldChange};
use crate::{Alert, Facts};
use alert_types::incident::Acknowledgement;
use alert_types::notes::{Ending, Fact, Notes, Recipient, clipped};
use alert_types::tally::{Counts, Tallies};
use alert_types::{Delivery, Labels, receiver_topic};
use model::{Level, Name, Time};
use std::collections::BTreeMap;

/// An alert that a notification has, with the number of the change that it reports, unless that has left the history.
type Reported<'a> = (Labels<'a>, Option<u64>);

impl Facts {
    /// Begins the notes of a new change, with what its command has decided.
    pub(super) fn begin_notes(&mut self, number: u64, alert: &Alert, topics: &[TopicDecision]) {
        self.history.put_notes(number, Notes::new(self.clock));

        let mut facts = Vec::from_iter(fact_of_origin(alert.origin));
        for decision in topics {
            facts.extend(self.facts_of_decision(alert, decision));
        }
        for fact in facts {
            self.history.note(number, self.clock, fact);
        }

        let is_copy = alert.origin == Origin::Escalated;
        if let Some(change) = self.history.get(number).filter(|_| !is_copy)
            && self.is_counted(&change.labels(), change.level == Level::Ok)
        {
            let counts = Counts::of_change(&self.history, number, change);
            self.tallies.count_rule(change.labels().rule(), self.clock, &counts);
            self.tallies.count_alert(&change.labels(), self.clock, &counts);
        }
    }

    fn facts_of_decision(&self, alert: &Alert, decision: &TopicDecision) -> Vec<Fact> {
        let topic = &decision.topic;
        let id = &alert.state.id;
        let mut facts = Vec::new();
        if self.rejoins.is_active() && self.rejoins.get(topic, &id.as_str().into()).is_some() {
            facts.push(Fact::Merged);
        }

        let Some(record) = self.topics.alert(topic, id, &alert.source.task) else { return facts };
        if !record.is_firing() {
            return facts;
        }

        let hold = decision.hold.as_ref().and_then(|hold| self.hold_reason(hold, None));
        if decision.handlers.iter().any(|(_, verdict)| *verdict == Verdict::Suppressed) {
            facts.push(Fact::Hold(topic.clone(), hold.clone()));
        }

        let Some(tree) = self.tree_of(topic, record) else { return facts };
        for route in tree.routes_of(record) {
            let integrations = tree.routes.receivers.get(&route.receiver);
            facts.push(Fact::Routed {
                receiver: route.receiver.clone(),
                wait: route.timing.wait,
                interval: route.timing.interval,
                has_integrations: integrations.is_some_and(|all| !all.is_empty()),
            });
            if hold.is_some() {
                facts.push(Fact::Hold(receiver_topic(&route.receiver), hold.clone()));
            }
        }

        // A group that has failed for long reports further attempts only rarely.
        if self.log.failures().next().is_some() {
            let groups = tree.groups_of(record).into_iter();
            for key in groups.flat_map(|((receiver, name), _)| self.log.keys(&receiver, &name)) {
                let failure = self.log.get(&key).failure.as_ref().zip(self.recipient(&key));
                facts.extend(failure.map(|(failure, to)| Fact::Failed(to, clipped(&failure.error))));
            }
        }
        facts
    }

    /// Whether the history has been converted, so that it lacks notes, and the tallies have not begun.
    pub fn has_uncounted_history(&self) -> bool {
        let latest = self.history.iter().next();
        self.tallies.is_empty() && latest.is_some_and(|(number, _)| self.history.notes(number).is_none())
    }

    /// Whether an alert is counted. One that has ended must not bring back the tallies of a deleted task.
    fn is_counted(&self, labels: &Labels<'_>, has_ended: bool) -> bool {
        !has_ended || self.tallies.rules().contains_key(labels.rule())
    }

    /// Counts a converted history. This must precede anything else that is counted.
    pub(super) fn begin_tallies(&mut self) {
        if self.has_uncounted_history() {
            self.tallies = Tallies::of_history(&self.history, self.clock);
        }
    }

    /// The number of the change that has given an alert its level in a topic.
    pub(crate) fn change_of(&self, topic: &str, alert: &Alert) -> Option<u64> {
        let task = &alert.source.task;
        self.history
            .find(&alert.state.id, topic, |change| change.task == *task && change.level == alert.level())
    }

    /// Notes a fact about a task's alert in a topic.
    pub(super) fn note_alert(&mut self, topic: &str, id: &str, task: &str, at: Time, fact: Fact) {
        if let Some(number) =
            self.topics.alert(topic, id, task).and_then(|alert| self.change_of(topic, alert))
        {
            self.history.note(number, at, fact);
        }
    }

    /// Notes a fact about a queued event.
    pub(super) fn note_event(&mut self, delivery: &Delivery, at: Time, fact: impl FnOnce(Recipient) -> Fact) {
        if let Some(number) = self.change_of_event(delivery) {
            self.history.note(number, at, fact((delivery.topic.clone(), delivery.handler.id.clone())));
        }
    }

    /// The change whose event a delivery has, or whose level that event repeats.
    fn change_of_event(&self, Delivery { topic, event, .. }: &Delivery) -> Option<u64> {
        let state = &event.state;
        self.history.find(&state.id, topic, |change| {
            change.task == event.task && change.level == state.level && change.time <= state.time
        })
    }

    /// Notes and counts the delivery of a queued event.
    pub(super) fn note_delivered_event(&mut self, delivery: &Delivery, at: Time) {
        if alert_types::waits(&delivery.handler.kind) {
            return self.note_event(delivery, at, Fact::Summarized);
        }

        self.begin_tallies();
        let event = &delivery.event;
        let labels = Labels { task: &event.task, ..Labels::of(&delivery.topic, event) };
        let to = (delivery.topic.clone(), delivery.handler.id.clone());
        self.note_notification(&to, &[(labels, self.change_of_event(delivery))], at);
    }

    /// Notes and counts the delivery of a planned notification.
    pub(super) fn note_delivered_plan(&mut self, key: &GroupKey, content: &Content, at: Time) {
        let Some(to) = self.recipient(key) else { return };
        self.begin_tallies();

        if content.listing.is_some() {
            let listed = reported_alerts(content);
            let reported: Vec<_> =
                listed.map(|listed| (labels_of(listed), self.change_of_listed(listed))).collect();
            self.note_notification(&to, &reported, at);
        } else if let Some(alert) = self.topics.latest(&to.0, &key.group).cloned() {
            let labels = Labels::new(&to.0, &key.group, content.level, &alert.tags);
            let labels = Labels { task: &alert.source.task, ..labels };
            let number = self.history.find(&key.group, &to.0, |change| change.level == content.level);
            self.note_notification(&to, &[(labels, number)], at);
        }
    }

    fn note_notification(&mut self, to: &Recipient, alerts: &[Reported<'_>], at: Time) {
        let is_withheld = self.trial.is_running();
        let fact = if is_withheld { Fact::Withheld(to.clone()) } else { Fact::Delivered(to.clone()) };
        for number in alerts.iter().filter_map(|(_, number)| *number) {
            self.history.note(number, at, fact.clone());
        }
        if is_withheld {
            return;
        }

        // A late report must not look like a step back of the clock.
        let now = at.max(self.clock);

        // After a change of level, a notification lists an alert twice: as resolved and as firing.
        let distinct: BTreeMap<_, _> =
            alerts.iter().map(|alert| ((alert.0.rule(), alert.0.id), alert)).collect();

        let mut rules: BTreeMap<&str, Counts> = BTreeMap::new();
        for (labels, number) in distinct.into_values() {
            let length = number.and_then(|number| self.history.length(number));
            if !self.is_counted(labels, length.is_some()) {
                continue;
            }

            let counts = Counts::of_notifications(1, length);
            self.tallies.count_alert(labels, now, &counts);

            // The rule saves the notification only if it saves that of each alert.
            rules.entry(labels.rule()).or_insert(counts).limit_to(&counts);
        }

        for (rule, counts) in rules {
            self.tallies.count_rule(rule, now, &counts);
        }
    }

    /// Notes a fact about the alerts of a planned notification that was not delivered.
    pub(super) fn note_plan(
        &mut self,
        key: &GroupKey,
        content: &Content,
        at: Time,
        fact: impl FnOnce(Recipient) -> Fact,
    ) {
        let Some(to) = self.recipient(key) else { return };
        let mut numbers: Vec<u64> =
            reported_alerts(content).filter_map(|listed| self.change_of_listed(listed)).collect();
        if content.listing.is_none() {
            numbers.extend(self.history.find(&key.group, &to.0, |change| change.level == content.level));
        }

        let fact = fact(to);
        for number in numbers {
            self.history.note(number, at, fact.clone());
        }
    }

    /// Notes that a group's notification is being retried.
    pub(super) fn note_failing(&mut self, key: &GroupKey, error: &str, at: Time) {
        let Some(to) = self.recipient(key) else { return };
        let firing = self.firing_in_group(key).filter_map(|(topic, alert)| self.change_of(topic, alert));
        for number in firing.chain(self.undelivered_recoveries(key)).collect::<Vec<_>>() {
            self.history.note(number, at, Fact::Failed(to.clone(), clipped(error)));
        }
    }

    /// The changes that have resolved alerts which a routed group's receiver still has as firing.
    fn undelivered_recoveries(&self, key: &GroupKey) -> impl Iterator<Item = u64> {
        let listed = self.log.get(key).listing.iter().flat_map(|listing| &listing.alerts);
        let latest = listed.filter_map(|(_, ListedAlert { key, .. })| {
            self.history.find(&key.id, &key.topic, |change| change.task == key.task)
        });
        latest.filter(|number| self.history.get(*number).is_some_and(|change| change.level == Level::Ok))
    }

    pub(super) fn note_holds(&mut self, changes: &[HoldChange]) {
        for HoldChange { number, topic, reason, at } in changes {
            self.history.note(*number, *at, Fact::Hold(topic.clone(), reason.clone()));
        }
    }

    /// The change that a routed notification reports. The end of a level that another level has followed reports none.
    fn change_of_listed(&self, ListedAlert { key, alert, .. }: &ListedAlert) -> Option<u64> {
        self.history.find(&key.id, &key.topic, |change| {
            let is_reported = match alert.ends {
                Some(end) => change.level == Level::Ok && (alert.starts..=end).contains(&change.time),
                None => change.level == alert.level,
            };
            change.task == key.task && is_reported
        })
    }

    fn recipient(&self, key: &GroupKey) -> Option<(Name, Name)> {
        let receiver = self.log.receivers().get(&key.receiver)?;
        Some((receiver.topic.clone(), receiver.handler.clone()))
    }
}

fn fact_of_origin(origin: Origin) -> Option<Fact> {
    match origin {
        Origin::Reported | Origin::Imported => None,
        Origin::Escalated => Some(Fact::Escalated),
        Origin::Silent => Some(Fact::Ended(Ending::Silent)),
        // `resolve` corrects this.
        Origin::Ended => Some(Fact::Ended(Ending::Expired)),
        Origin::Orphaned => Some(Fact::Ended(Ending::SourceGone)),
    }
}

/// The alerts of a routed notification. One that passes on an acknowledgement notifies nobody of its firing alerts.
fn reported_alerts(content: &Content) -> impl Iterator<Item = &ListedAlert> {
    content.listing.iter().flat_map(|listing| {
        let is_acknowledged = listing.incident.acknowledgement == Acknowledgement::Sent;
        let alerts = listing.alerts.iter().map(|(_, listed)| listed);
        alerts.filter(move |listed| listed.is_confirmed && (listed.alert.ends.is_some() || !is_acknowledged))
    })
}

fn labels_of(ListedAlert { key, alert, .. }: &ListedAlert) -> Labels<'_> {
    Labels { task: &key.task, ..Labels::new(&key.topic, &key.id, alert.level, &alert.labels) }
}
