//! The plan for one alert ID and one handler: catch up, remind or escalate.

mod shared;

use super::{Action, Context, Plan, PlannedNotification, Reason};
use crate::log::{GroupKey, KnownLevel, LogEntry};
use crate::record::Origin;
use crate::results::{Content, Outcome};
use crate::subscription::{DeliveryMode, Subscription};
use crate::{Alert, Alerting, Hold, HoldScope};
use alert_types::aggregate::via;
use alert_types::{Escalate, Matching, Role};
use model::{Level, Time};
use std::sync::Arc;

/// Which idempotency key a notification gets.
#[derive(Clone, Copy)]
enum IdempotencyKey {
    /// That of the event, so that a receiver can drop the notification if the event did arrive.
    OfEvent,
    New,
}

/// One alert beside one handler's log entry.
#[derive(Clone, Copy)]
struct Case<'a> {
    state: &'a Alerting,
    subscription: Subscription<'a>,
    alert: &'a Alert,
    entry: &'a LogEntry,
    context: Context<'a>,
}

pub(super) fn plan(
    state: &Alerting,
    subscription: Subscription<'_>,
    key: &GroupKey,
    context: Context<'_>,
) -> Plan {
    let topic = subscription.topic;
    let entry = state.log.get(key);
    let Some(alert) = state.handler_alert(topic, key, context.now) else {
        return Plan::nothing(Reason::UpToDate);
    };

    let case = Case { state, subscription, alert, entry, context };
    if state.is_shared(topic, &key.group) { case.plan_shared() } else { case.plan() }
}

impl Case<'_> {
    fn plan(&self) -> Plan {
        let outdated_level = self.entry.level_instead_of(self.alert.level());
        let reminder_interval = self.reminder_interval().filter(|_| self.alert.is_firing());
        if outdated_level.is_none() && reminder_interval.is_none() {
            return Plan::nothing(Reason::UpToDate);
        }
        if let Some(hold) = self.hold() {
            return Plan::held(hold);
        }

        if let DeliveryMode::Escalation(escalate) = self.subscription.mode {
            if self.escalated_level(escalate) == self.alert.level() {
                return self.skip(Reason::UpToDate);
            }
            let began = self.entry.since.unwrap_or(self.alert.phase.since);
            return self.escalate(escalate, began, Outcome::Forward(self.alert.level()));
        }

        if let Some(level) = outdated_level {
            return self.catch_up(level);
        }
        self.remind(self.notified_at().saturating_add(reminder_interval.unwrap_or_default()))
    }

    fn escalated_level(&self, escalate: &Escalate) -> Level {
        self.state.escalated_level(&escalate.topic, &self.alert.state.id, &self.alert.source.task)
    }

    fn reminder_interval(&self) -> Option<Time> {
        let handler = self.subscription.handler;
        handler.repeat.filter(|_| matches!(handler.role, Role::Deliver))
    }

    fn notified_at(&self) -> Time {
        self.context.notified_at(self.entry).unwrap_or(self.context.plausible(self.alert.phase.since))
    }

    fn hold(&self) -> Option<Hold> {
        let Case { state, alert, entry, .. } = self;
        let topic = self.subscription.topic;

        let is_correction =
            entry.sent.is_some_and(|sent| sent.isolated) || matches!(entry.has, KnownLevel::Unknown(_));
        if is_correction && let Some(hold) = state.correction_hold(topic, alert) {
            return Some(hold);
        }
        state.hold(HoldScope::HandlerPlan, topic, alert, self.context.now)
    }

    fn catch_up(&self, has: Level) -> Plan {
        let alert = self.alert;
        let handler = self.subscription.handler;
        if has == alert.level() {
            return self.skip(Reason::UpToDate);
        }

        let is_own_summary = alert.source.via.contains(&via(self.subscription.topic, &handler.spec.id));
        if alert.origin == Origin::Silent || is_own_summary || !self.matches(has) {
            return self.skip(Reason::Unwanted);
        }

        let topic = self.subscription.topic;
        if let Some(hold) = self.state.view_hold(HoldScope::HandlerPlan, topic, alert, has, self.context.now)
        {
            return Plan::held(hold);
        }

        let reason = if alert.is_firing() { Reason::Firing } else { Reason::Resolved };
        let due = alert.phase.since.max(self.notified_at()).min(self.context.now);
        if matches!(handler.role, Role::Aggregate(_)) {
            return self.context.at(due, reason, || Action::Record(Outcome::Forward(alert.level())));
        }

        // The receiver may have seen the event's own key, and would drop a correction under it.
        let is_correction = self.entry.sent.is_some_and(|sent| {
            let repeats_level = self.entry.doubts > 0 && sent.level == alert.level();
            sent.time >= alert.state.time || repeats_level
        });
        let key = if is_correction { IdempotencyKey::New } else { IdempotencyKey::OfEvent };
        self.context.at(due, reason, || self.send(alert, has, key))
    }

    fn remind(&self, due: Time) -> Plan {
        if !self.matches_change() {
            return Plan::nothing(Reason::Unwanted);
        }

        self.context.at(due, Reason::Reminder, || {
            self.send(&self.context.with_latest_values(self.alert), self.alert.level(), IdempotencyKey::New)
        })
    }

    fn escalate(&self, escalate: &Escalate, began: Time, outcome: Outcome) -> Plan {
        let Case { state, alert, context, .. } = self;
        let forward = || Action::Record(outcome);
        if !alert.is_firing() {
            return Plan::new(forward(), Reason::Resolved);
        }
        if !self.matches_change() {
            return self.skip(Reason::Unwanted);
        }

        // The delay starts again after a silence or another hold, during which nobody was expected to react.
        let began = context.plausible(began);
        let silenced =
            state.holds.silences.last_covered(&state.labels(self.subscription.topic, alert), context.now);
        let unattended_since = silenced.into_iter().chain(context.released).fold(began, Time::max);
        context.at(unattended_since.saturating_add(escalate.after), Reason::Escalation, forward)
    }

    fn matches(&self, previous_level: Level) -> bool {
        let Subscription { topic, handler, .. } = self.subscription;
        matches!(handler.matching, Matching::All)
            || handler.matches(&self.alert.event(topic), previous_level, self.context.now) == Ok(true)
    }

    /// Whether the handler wants the alert's level, as a change or as a repeated event.
    fn matches_change(&self) -> bool {
        self.matches(Level::Ok) || self.matches(self.alert.level())
    }

    fn content(&self) -> Content {
        let level = self.alert.level();
        let time = self.alert.state.time;
        Content {
            revision: self.state.revision,
            level,
            time,
            history: self.entry.history_after(level, time),
            listing: None,
        }
    }

    fn skip(&self, reason: Reason) -> Plan {
        Plan::new(Action::Record(Outcome::Skipped(self.content())), reason)
    }

    fn send(&self, alert: &Alert, previous_level: Level, key: IdempotencyKey) -> Action {
        let mut event = alert.event(self.subscription.topic);
        if let Some(tags) = alert.pinned_tags(&self.subscription.handler.spec) {
            event.tags = tags.clone();
        }

        let event = Arc::new(event);
        let content = self.content();
        let variant = match key {
            IdempotencyKey::OfEvent => alert.occurrence,
            IdempotencyKey::New => content.history,
        };
        Action::Send(Box::new(PlannedNotification { event, previous_level, variant, group: None, content }))
    }
}
