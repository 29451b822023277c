//! The plan for one alert ID and one handler: catch up, remind or escalate.

use super::{Action, Context, Plan, PlannedNotification, Reason};
use crate::log::{GroupKey, KnownLevel, LogEntry};
use crate::record::Origin;
use crate::results::{Content, Outcome};
use crate::subscription::{DeliveryMode, Subscription};
use crate::{Alert, Alerting, HoldScope};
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

    let handler = subscription.handler;
    let outdated_level = entry.level_instead_of(alert.level());
    let sends_reminders =
        handler.repeat.is_some() && alert.is_firing() && matches!(handler.role, Role::Deliver);
    if outdated_level.is_none() && !sends_reminders {
        return Plan::nothing(Reason::UpToDate);
    }

    let is_correction =
        entry.sent.is_some_and(|sent| sent.isolated) || matches!(entry.has, KnownLevel::Unknown(_));
    if is_correction && let Some(hold) = state.correction_hold(topic, alert) {
        return Plan::held(hold);
    }
    if let Some(hold) = state.hold(HoldScope::HandlerPlan, topic, alert, context.now) {
        return Plan::held(hold);
    }

    let case = Case { state, subscription, alert, entry, context };
    if let DeliveryMode::Escalation(escalate) = subscription.mode {
        return case.escalate(escalate);
    }
    if let Some(level) = outdated_level {
        return case.catch_up(level);
    }
    case.remind()
}

impl Case<'_> {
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
        if matches!(handler.role, Role::Aggregate(_)) {
            return Plan::new(Action::Record(Outcome::Forward(alert.level())), reason);
        }

        // The receiver may have seen the event's own key, and would drop a correction under it.
        let is_correction = self.entry.sent.is_some_and(|sent| sent.time >= alert.state.time);
        let key = if is_correction { IdempotencyKey::New } else { IdempotencyKey::OfEvent };
        Plan::new(self.send(alert, has, key), reason)
    }

    fn remind(&self) -> Plan {
        let Some(interval) = self.subscription.handler.repeat else { return Plan::nothing(Reason::UpToDate) };
        if !self.matches_change() {
            return Plan::nothing(Reason::Unwanted);
        }

        let last = self.entry.notified_at().unwrap_or(self.alert.phase.since);
        self.context.at(last.saturating_add(interval), Reason::Reminder, || {
            self.send(&self.context.with_latest_values(self.alert), self.alert.level(), IdempotencyKey::New)
        })
    }

    fn escalate(&self, escalate: &Escalate) -> Plan {
        let Case { state, alert, context, .. } = self;
        let forward = || Action::Record(Outcome::Forward(alert.level()));
        if state.topics.level(&escalate.topic, &alert.state.id) == alert.level() {
            return self.skip(Reason::UpToDate);
        }
        if !alert.is_firing() {
            return Plan::new(forward(), Reason::Resolved);
        }
        if !self.matches_change() {
            return self.skip(Reason::Unwanted);
        }

        // The delay starts again after a silence or another hold, during which nobody was expected to react.
        let began = context.plausible(self.entry.since.unwrap_or(alert.phase.since));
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
