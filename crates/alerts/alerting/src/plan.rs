//! Decides what one receiver needs of one group, from the facts and the time. It runs outside of `apply`, so it can change
//! without a cluster version.

mod freshness;
pub(crate) mod group;
mod handler;
mod summary;

pub(crate) use freshness::underlying_alerts;

use crate::log::{GroupKey, LogEntry};
use crate::results::{Content, Outcome};
use crate::subscription::DeliveryMode;
use crate::{Alert, Alerting, Hold};
use alert_types::EventKey;
use model::units::MINUTE;
use model::{Event, Level, Name, Time};
use routing::Notification;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A time that is further ahead comes from a wrong clock, and delays nothing.
const SKEW_MAX: Time = MINUTE;

/// The events that the latest points of firing alerts would cause, by task and alert ID. They are not
/// replicated.
pub type LatestValues = BTreeMap<(Name, Name), Event>;

#[derive(Clone, Copy)]
pub struct Context<'a> {
    pub now: Time,
    /// When the planner saw a hold of the group end. A delay starts again from there.
    pub released: Option<Time>,
    pub latest: &'a LatestValues,
}

#[derive(Clone, Debug)]
pub struct Plan {
    pub action: Action,
    pub reason: Reason,
    /// One for each alert that is held.
    pub holds: Vec<Hold>,
    /// Alerts outside of the group whose recoveries or confirmations the receiver needs.
    pub awaited: Vec<EventKey>,
    /// Since when its notification is due, if that is known.
    due_since: Option<Time>,
}

#[derive(Clone, Debug)]
pub enum Action {
    Send(Box<PlannedNotification>),
    /// Commit this without contacting the receiver.
    Record(Outcome),
    WaitUntil(Time),
    Nothing,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Reason {
    #[default]
    UpToDate,
    /// Events of the alert are in the receiver's queue.
    Queued,
    Held,
    /// The receiver does not match the alert, or takes no recoveries.
    Unwanted,
    /// The receiver lacks a firing alert or its level.
    Firing,
    Resolved,
    Reminder,
    Escalation,
    /// The receiver lacks the acknowledgement of its group.
    Acknowledged,
}

/// A notification of the current state.
#[derive(Clone, Debug)]
pub struct PlannedNotification {
    pub event: Arc<Event>,
    pub previous_level: Level,
    /// See [`alert_types::Delivery::variant`].
    pub variant: u64,
    pub group: Option<Arc<Notification>>,
    pub content: Content,
}

pub fn plan(state: &Alerting, key: &GroupKey, context: Context<'_>) -> Plan {
    let Some(subscription) = state.subscription(key.receiver) else { return Plan::nothing(Reason::Unwanted) };

    // A planned notification must not overtake queued events.
    if state.has_queued(key) {
        return summary::plan(state, subscription, key, context).unwrap_or(Plan::nothing(Reason::Queued));
    }

    let plan = match subscription.mode {
        DeliveryMode::Routed { receiver_name, integration } => {
            group::plan(state, subscription.topic, key, receiver_name, integration, context)
        }
        DeliveryMode::EveryEvent | DeliveryMode::Escalation(_) => {
            handler::plan(state, subscription, key, context)
        }
    };
    freshness::check(state, key, plan, context)
}

/// The firing alerts of a group.
pub fn firing_alerts<'a>(state: &'a Alerting, key: &GroupKey) -> Vec<&'a Alert> {
    state.firing_in_group(key).map(|(_, alert)| alert).collect()
}

impl Action {
    pub fn name(&self) -> &'static str {
        match self {
            Action::Send(_) => "send",
            Action::Record(_) => "record",
            Action::WaitUntil(_) => "wait",
            Action::Nothing => "nothing",
        }
    }
}

impl Reason {
    pub fn name(self) -> &'static str {
        match self {
            Reason::UpToDate => "up-to-date",
            Reason::Queued => "queued",
            Reason::Held => "held",
            Reason::Unwanted => "unwanted",
            Reason::Firing => "firing",
            Reason::Resolved => "resolved",
            Reason::Reminder => "reminder",
            Reason::Escalation => "escalation",
            Reason::Acknowledged => "acknowledged",
        }
    }

    /// Whether only the passing of time causes the notification.
    fn is_timer(self) -> bool {
        matches!(self, Reason::Reminder | Reason::Escalation)
    }

    /// Whether the receiver lacks a change.
    pub fn is_change(self) -> bool {
        matches!(self, Reason::Firing | Reason::Resolved | Reason::Escalation)
    }
}

impl Plan {
    /// Since when it is due, if it notifies of a firing alert now.
    pub(crate) fn page_due_since(&self) -> Option<Time> {
        self.due_since.filter(|_| self.reason.is_timer() || self.reason == Reason::Firing)
    }

    fn new(action: Action, reason: Reason) -> Plan {
        Plan { action, reason, holds: Vec::new(), awaited: Vec::new(), due_since: None }
    }

    fn nothing(reason: Reason) -> Plan {
        Plan::new(Action::Nothing, reason)
    }

    fn held(hold: Hold) -> Plan {
        Plan { holds: vec![hold], ..Plan::nothing(Reason::Held) }
    }
}

impl Context<'_> {
    /// Acts if `due` has been reached, and otherwise waits for it.
    fn at(&self, due: Time, reason: Reason, act: impl FnOnce() -> Action) -> Plan {
        if due > self.now {
            return Plan::new(Action::WaitUntil(due), reason);
        }
        Plan { due_since: Some(due), ..Plan::new(act(), reason) }
    }

    /// Takes a time from another member's clock. One that is too far ahead counts as long past.
    fn plausible(&self, time: Time) -> Time {
        if time > self.now.saturating_add(SKEW_MAX) { Time::MIN } else { time }
    }

    /// When the interval between reminders began.
    fn notified_at(&self, entry: &LogEntry) -> Option<Time> {
        let times = entry.sent.map(|sent| sent.at).into_iter().chain(entry.since);
        times.map(|time| self.plausible(time)).max()
    }

    fn latest_report(&self, alert: &Alert) -> Option<&Event> {
        let report = self.latest.get(&(alert.source.task.clone(), alert.state.id.as_str().into()));
        report.filter(|report| report.state.level == alert.level() && report.state.time >= alert.state.time)
    }

    fn downtime_hold(&self, state: &Alerting, alert: &Alert) -> Option<Hold> {
        state.local.downtime?;
        state.downtime_hold(alert, self.latest_report(alert), self.now)
    }

    fn with_latest_values<'a>(&self, alert: &'a Alert) -> Cow<'a, Alert> {
        self.latest_report(alert).map_or(Cow::Borrowed(alert), |report| Cow::Owned(alert.refreshed(report)))
    }
}
