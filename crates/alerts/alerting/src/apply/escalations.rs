//! Starts the timers of `escalate` handlers, and copies alerts to the topics that they escalate to.
//!
//! The log has one timer for each ID. While tasks [share an ID](Facts::is_shared), `plan` times each alert by its record.

use super::admission::{Step, refusal};
use super::{ApplyContext, QueueChanges, Verdict};
use crate::log::{GroupKey, KnownLevel, LastDelivery};
use crate::record::{Origin, SelectedAlert};
use crate::subscription::DeliveryMode;
use crate::{Alert, Facts};
use alert_types::{Escalate, Handler, Role};
use model::{Level, Name};

impl Facts {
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

        self.unacknowledge_copies(escalate, step);

        let escalated = self.escalated_level(&escalate.topic, step.id, &step.event.task);
        if escalated != level {
            self.start_escalation_timer(&key, escalated);
        }

        match &step.hold {
            Some(hold) => self.count_held(&key, step, hold),
            None => Verdict::Notify,
        }
    }

    /// `escalated` is the alert's level in the topic that it escalates to. A timer that is running continues.
    pub(super) fn start_escalation_timer(&mut self, key: &GroupKey, escalated: Level) {
        if !self.log.get(key).is_behind() {
            self.log.edit(key, |entry| {
                entry.has = KnownLevel::Level(escalated);
                entry.since = Some(self.clock);
            });
        }
    }

    /// A change of level has ended an acknowledgement, and the copies have not seen that change.
    fn unacknowledge_copies(&mut self, escalate: &Escalate, step: &Step<'_>) {
        let topics = self.downstream(&escalate.topic).into_iter().chain([escalate.topic.clone()]);
        let task = &step.event.task;
        let level = step.event.state.level;

        let level_in = |topic| self.topics.alert(topic, step.id, task).map(Alert::level);
        let before = self.topics.alert(step.topic, step.id, task);
        let keeps_acknowledgement =
            before.is_some_and(|before| before.ack.is_some() && before.level() > level);

        if level_in(&escalate.topic) == Some(level)
            && level_in(step.topic) != Some(level)
            && !keeps_acknowledgement
        {
            let copies = topics.map(|topic| SelectedAlert {
                topic,
                id: step.id.clone(),
                task: Some(task.clone()),
                level,
            });
            self.unacknowledge_selected(&Vec::from_iter(copies), self.clock);
        }
    }

    /// Whether an event's alert has a firing copy. The copy of another task's alert ends only with that alert.
    pub(super) fn is_escalated(&self, escalate: &Escalate, step: &Step<'_>) -> bool {
        let is_of_other =
            |copy: &Alert| copy.source.task != step.event.task && self.has_firing_original(copy);
        self.topics
            .with_id(&escalate.topic, step.id)
            .iter()
            .any(|copy| copy.is_firing() && !is_of_other(copy))
    }

    /// Gives the log's timers to the last alert of an ID that was shared.
    pub(crate) fn continue_escalations(&mut self, topic: &Name, id: &Name) {
        let [alert] = self.topics.with_id(topic, id) else { return };
        for handler in self.topics.handlers(topic) {
            let Role::Escalate(escalate) = &handler.role else { continue };
            let Some(key) = self.log.key(topic, &handler.spec.id, id) else { continue };

            let escalated = self.escalated_level(&escalate.topic, id, &alert.source.task);
            if alert.is_firing() && escalated != alert.level() {
                self.log.edit(&key, |entry| {
                    entry.has = KnownLevel::Level(escalated);
                    entry.since = Some(alert.phase.since);
                });
            }
        }
    }

    /// Escalates one task's alert with a shared ID, unless it has changed since the plan.
    pub(super) fn escalate_shared(
        &mut self,
        key: &GroupKey,
        task: &str,
        level: Level,
        context: ApplyContext,
    ) -> QueueChanges {
        if let Some(subscription) = self.subscription(key.receiver)
            && let DeliveryMode::Escalation(escalate) = subscription.mode
            && let Some(alert) = self.topics.alert(subscription.topic, &key.group, task)
            && alert.level() == level
            && self.escalated_level(&escalate.topic, &key.group, task) != level
        {
            let target = escalate.topic.clone();
            return self.escalate(key, alert.clone(), &target, context);
        }
        QueueChanges::default()
    }

    /// Publishes the copy of an alert in the topic that it escalates to.
    pub(super) fn escalate(
        &mut self,
        key: &GroupKey,
        alert: Alert,
        target: &Name,
        context: ApplyContext,
    ) -> QueueChanges {
        // The acknowledgement may have been committed after the plan was made.
        if alert.ack.is_some() {
            return QueueChanges::default();
        }

        let sent = LastDelivery {
            level: alert.level(),
            time: alert.state.time,
            at: context.now,
            index: self.revision,
            member: 0,
            isolated: false,
            history: 0,
        };
        self.settle(key);
        self.log.edit(key, |entry| entry.sent = Some(sent));

        self.publish_own(alert.event(target), context, |copy| {
            copy.source = alert.source;
            copy.annotations = alert.annotations;
            if copy.origin == Origin::Reported {
                copy.origin = Origin::Escalated;
            }
        })
    }
}
