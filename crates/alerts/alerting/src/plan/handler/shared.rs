//! The plan for an ID that several tasks use in one topic. A handler has one incident for the ID, which follows the last event,
//! as in Kapacitor. Reminders and escalations follow each task's own alert.

use super::Case;
use crate::Hold;
use crate::log::KnownLevel;
use crate::plan::group::next_flush;
use crate::plan::{Action, Plan, Reason};
use crate::results::Outcome;
use crate::subscription::DeliveryMode;
use alert_types::{Escalate, Role};
use model::{Level, Time};

impl<'a> Case<'a> {
    pub(super) fn plan_shared(&self) -> Plan {
        if let DeliveryMode::Escalation(escalate) = self.subscription.mode {
            return self.escalate_each(escalate);
        }

        if !matches!(self.subscription.handler.role, Role::Deliver) {
            return self.plan();
        }

        let must_catch_up = self.entry.is_behind() && !self.has_higher_alert();
        if must_catch_up && self.hold().is_none() {
            return self.plan();
        }
        if let Some(plan) = self.catch_up_withheld() {
            return plan;
        }

        match self.reminder_interval() {
            Some(interval) => self.remind_of_highest(interval),
            None => self.earliest([]),
        }
    }

    /// After another task's event, the log no longer shows that a silence or an inhibitor has withheld an alert.
    fn catch_up_withheld(&self) -> Option<Plan> {
        let has = self.entry.level_instead_of(self.alert.level()).unwrap_or(self.alert.level());
        let is_missing = |case: &Case<'_>| {
            let was_withheld =
                matches!(case.alert.withheld.as_deref(), Some(Hold::Silenced(_) | Hold::Inhibited(_)));
            let was_dropped = self.entry.since >= Some(case.alert.phase.since);
            was_withheld
                && !was_dropped
                && case.alert.level() > has
                && case.hold().is_none()
                && case.matches(has)
        };

        let missing = self.of_each_task().filter(is_missing).max_by_key(|case| case.alert.level())?;
        Some(missing.catch_up(has))
    }

    fn of_each_task(&self) -> impl Iterator<Item = Case<'a>> {
        let alerts = self.state.topics.with_id(self.subscription.topic, &self.alert.state.id);
        alerts.iter().map(|alert| Case { alert, ..*self })
    }

    fn holds(&self) -> Vec<Hold> {
        self.of_each_task().filter_map(|case| case.hold()).collect()
    }

    /// Whether the receiver has the level of another firing alert, as after its reminder. A catch-up would lower it again.
    fn has_higher_alert(&self) -> bool {
        let mut levels = self.of_each_task().map(|case| case.alert.level());
        levels.any(|level| level > self.alert.level() && self.entry.has == KnownLevel::Level(level))
    }

    /// The reminder of a lower level would lower the incident.
    fn remind_of_highest(&self, interval: Time) -> Plan {
        let is_reminded =
            |case: &Case<'_>| case.alert.is_firing() && case.hold().is_none() && case.matches_change();
        let cases: Vec<_> = self.of_each_task().filter(is_reminded).collect();
        let highest = cases.iter().map(|case| case.alert.level()).max();

        let plans = cases.iter().filter(|case| Some(case.alert.level()) == highest).map(|case| {
            // Intervals count from the start of the level, so that the events of the other tasks postpone nothing.
            let first = self.context.plausible(case.alert.phase.since).max(0).saturating_add(interval);
            case.remind(next_flush(first, interval, case.reminded_until(interval).saturating_add(1)))
        });
        self.earliest(plans)
    }

    /// The event of another task can have taken the place of a reminder that was due at about the same time.
    fn reminded_until(&self, interval: Time) -> Time {
        let last = self.notified_at();
        let was_lower =
            self.entry.sent.is_some_and(|sent| sent.at == last && sent.level < self.alert.level());
        if was_lower { last.saturating_sub(interval / 4) } else { last }
    }

    fn escalate_each(&self, escalate: &Escalate) -> Plan {
        let mut plans = Vec::new();
        for case in self.of_each_task() {
            let alert = case.alert;
            let escalated = case.escalated_level(escalate);
            let is_wanted = !alert.is_firing() || case.matches_change();
            if escalated == alert.level() || !is_wanted || case.hold().is_some() {
                continue;
            }

            let began = if escalated == Level::Ok { alert.phase.first_since } else { alert.phase.since };
            let outcome = Outcome::Escalate { task: alert.source.task.clone(), level: alert.level() };
            plans.push(case.escalate(escalate, began, outcome));
        }

        if plans.is_empty() && self.entry.is_behind() && self.holds().is_empty() {
            return self.skip(Reason::UpToDate);
        }
        self.earliest(plans)
    }

    fn earliest(&self, plans: impl IntoIterator<Item = Plan>) -> Plan {
        let due = |plan: &Plan| if let Action::WaitUntil(due) = plan.action { due } else { Time::MIN };
        let holds = self.holds();
        let idle = if holds.is_empty() { Reason::UpToDate } else { Reason::Held };
        Plan { holds, ..plans.into_iter().min_by_key(due).unwrap_or(Plan::nothing(idle)) }
    }
}
