//! The plan for an ID that several tasks use in one topic. A handler has one incident for the ID, which follows the last event,
//! as in Kapacitor. Reminders and escalations follow each task's own alert.

use super::Case;
use crate::Hold;
use crate::log::KnownLevel;
use crate::plan::group::next_flush;
use crate::plan::{Action, Plan, Reason};
use crate::results::Outcome;
use crate::subscription::DeliveryMode;
use alert_types::Escalate;
use model::{Level, Time};

impl<'a> Case<'a> {
    pub(super) fn plan_shared(&self) -> Plan {
        if let DeliveryMode::Escalation(escalate) = self.subscription.mode {
            return self.escalate_each(escalate);
        }

        let Some(interval) = self.reminder_interval() else { return self.plan() };
        let must_catch_up = self.entry.is_behind() && !self.has_higher_alert();
        if must_catch_up && self.hold().is_none() {
            return self.plan();
        }
        self.remind_of_highest(interval)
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
            case.remind(next_flush(first, interval, self.notified_at().saturating_add(1)))
        });
        self.earliest(plans)
    }

    fn escalate_each(&self, escalate: &Escalate) -> Plan {
        let mut plans = Vec::new();
        for case in self.of_each_task() {
            let alert = case.alert;
            let escalated = self.state.escalated_level(&escalate.topic, alert);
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
