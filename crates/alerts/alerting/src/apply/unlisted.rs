//! Decides which alerts get a record, and lists the others once there is capacity. See [`crate::capacity`].

use super::admission::{Step, refusal};
use crate::capacity::Account;
use crate::received::{self, RECEIVED};
use crate::record::Origin;
use crate::{Alert, AlertKey, Facts};
use alert_types::Role;
use model::{Event, EventState, Level, Name, TagSet, Time};
use std::collections::BTreeMap;

/// How the topics treat the alert of an event. All of them decide alike, so that the topics of a node agree.
#[derive(Clone, Copy, Default)]
pub(super) struct Allocation {
    /// The alert gets no new record.
    pub is_refused: bool,
    /// The alert's level before the event, if only its source can know that.
    pub unlisted_level: Option<Level>,
}

impl Facts {
    /// Replaces the members' limits, and evicts the recovered alerts that exceed them.
    pub fn limit_alerts(&mut self, limits: BTreeMap<u64, u64>) {
        self.capacity.edit().limits = limits;
        if !self.has_excess_recovered() {
            return;
        }

        self.evict_recovered();
        for overflow in self.capacity.edit().overflows.values_mut() {
            overflow.revision = self.revision;
        }
    }

    /// Stops looking for the unlisted alerts of an account, unless one has changed after the command at `revision`.
    pub fn end_overflow(&mut self, account: &Account, revision: u64) {
        if self.is_unchanged_since(account, revision) {
            self.capacity.edit().overflows.remove(account);
        }
    }

    /// Lists firing alerts that were read from the shards after the command at `revision`.
    pub fn relist(&mut self, events: &[Event], revision: u64, now: Time) {
        self.clock = now;
        for event in events {
            let is_outdated_in = |topic: &Name| {
                let key = AlertKey::of_event(topic, &event.state.id.as_str().into(), event);
                self.scripts.renames.present_name(topic, revision) != *topic
                    || self.resets.get(&key).is_some()
            };
            let is_current = self.is_unchanged_since(&Account::Task(event.task.clone()), revision)
                && !self.scripts.is_stopped(&event.task)
                && !event.topics.iter().any(is_outdated_in);

            if is_current && self.recorded_level(event).is_none() {
                self.list_if_possible(event);
            }
        }
    }

    fn is_unchanged_since(&self, account: &Account, revision: u64) -> bool {
        self.capacity.overflows.get(account).is_some_and(|overflow| overflow.revision <= revision)
    }

    /// The highest level of the records that an event may continue in its own topics.
    fn recorded_level(&self, event: &Event) -> Option<Level> {
        let may_continue = |alert: &&Alert| {
            let task = &alert.source.task;
            *task == event.task || (alert.is_firing() && (task.is_empty() || self.scripts.is_stopped(task)))
        };
        let records = event.topics.iter().flat_map(|topic| self.topics.with_id(topic, &event.state.id));
        records.filter(may_continue).map(Alert::level).max()
    }

    pub(super) fn allocate(&mut self, event: &Event, alert: &Alert) -> Allocation {
        let account = Account::of(&alert.source);
        let has_capacity = self.has_capacity_for(&alert.source);
        let has_overflowed = self.capacity.overflows.contains_key(&account);
        if !has_overflowed && (has_capacity || !alert.is_firing()) {
            return Allocation::default();
        }

        // A listed incident keeps its records, and gets those of its escalations.
        let recorded = self.recorded_level(event);
        if recorded > Some(Level::Ok) || alert.origin == Origin::Escalated || event.topics.is_empty() {
            return Allocation::default();
        }

        let unlisted_level = (has_overflowed && recorded.is_none()).then(|| reported_level_before(event));
        if !has_capacity || !alert.is_firing() {
            self.capacity.edit().overflows.entry(account).or_default().revision = self.revision;
        } else if unlisted_level == Some(alert.level()) {
            // A repeated event would not pass a handler that routes or publishes only changes.
            self.list_if_possible(event);
            return Allocation::default();
        }

        Allocation { is_refused: !has_capacity, unlisted_level }
    }

    /// Ends the step of an alert that gets no record. Only its queued events remain.
    pub(super) fn leave_unlisted(&mut self, step: &Step<'_>, alert: &Alert) {
        if alert.is_firing() && step.hold.is_some() {
            self.capacity.edit().overflows.entry(Account::of(&alert.source)).or_default().has_withheld = true;
        }

        // An earlier recovery is outdated, and must be neither shown nor sent.
        if alert.is_firing() && self.topics.level(step.topic, step.id) == Level::Ok {
            self.edit_alerts(step.topic, step.id, |alerts| alerts.retain(Alert::is_firing));
        }

        let is_unknown = self.topics.latest(step.topic, step.id).is_none();
        for key in self.log.keys(step.topic, step.id) {
            if alert.is_firing() && is_unknown {
                self.settle(&key);
            }
            self.tidy(&key);
        }
    }

    /// Gives an unlisted alert the records that its first event would have left. Nothing enters a queue.
    pub(super) fn list_if_possible(&mut self, event: &Event) {
        let mut alert = Alert::new(event, self.revision, self.clock);
        if !self.has_capacity_for(&alert.source) {
            return;
        }
        alert.keep_sample(event);

        let mut reached = event.topics.clone();
        let mut next = 0;
        while let Some(topic) = reached.get(next).cloned() {
            next += 1;
            for target in self.list_in(&topic, event, alert.clone()) {
                if !reached.contains(&target) {
                    reached.push(target);
                }
            }
        }
    }

    /// Returns the topics that handlers publish the alert to.
    fn list_in(&mut self, topic: &Name, event: &Event, mut alert: Alert) -> Vec<Name> {
        let id = self.topics.shared_id(topic, &event.state.id);
        if let Some(before) = self.topics.alert(topic, &id, &event.task) {
            alert.succeed(before);
        }

        // Which alerts were withheld is unknown, and a repeated notification is better than none.
        let overflow = self.capacity.overflows.get(&Account::of(&alert.source));
        let catches_up = overflow.is_some_and(|overflow| overflow.has_withheld);

        let mut handlers = self.topics.handlers(topic).to_vec();
        handlers.retain(|handler| refusal(handler, event, Level::Ok, self.clock).is_none());

        let mut is_routed = alert.source.is_always_routed(topic);
        let mut targets = Vec::new();
        for handler in &handlers {
            match (&handler.role, self.log.key(topic, &handler.spec.id, &id)) {
                (Role::Route, _) => is_routed = true,
                (Role::Publish(topics), _) => targets.extend(topics.iter().cloned()),
                (Role::Escalate(escalate), Some(key)) => {
                    self.start_escalation_timer(&key, self.topics.level(&escalate.topic, &id))
                }
                (Role::Deliver | Role::Aggregate(_), Some(key)) if catches_up => {
                    self.fall_behind(&key, Level::Ok)
                }
                _ => {}
            }
        }

        if is_routed {
            alert.phase.routed.get_or_insert_with(|| event.tags.clone());
        }
        alert.withheld = self.queue_hold(topic, &alert, self.clock).map(Box::new);
        self.topics.set_open(topic, true);
        self.put_alert(topic, alert);
        targets
    }

    /// Whether a received alert is firing without a record. Only its deadline shows that.
    pub(super) fn is_unlisted_received(&self, id: &str) -> bool {
        self.topics.latest(RECEIVED, id).is_none()
            && self.capacity.overflows.contains_key(&Account::Topic(RECEIVED.into()))
            && self.deadlines.get(&id.into()).is_some()
    }

    /// The recovery of a received alert that expires while it is unlisted. Its labels are unknown.
    pub(super) fn unlisted_expiry(&self, id: &str, deadline: Time) -> Option<Event> {
        if !self.is_unlisted_received(id) {
            return None;
        }

        let state = EventState {
            id: id.to_owned(),
            message: format!("{id} is OK"),
            details: String::new(),
            time: deadline,
            duration: 0,
            level: Level::Ok,
        };
        Some(received::event(state, Level::Critical, TagSet::empty(), Vec::new()))
    }
}

/// A summary does not know its previous level, but its recovery must count as a change.
fn reported_level_before(event: &Event) -> Level {
    let is_unknown = event.state.level == Level::Ok && event.previous_level == Level::Ok;
    if is_unknown { Level::Critical } else { event.previous_level }
}
