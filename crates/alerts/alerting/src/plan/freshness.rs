//! Holds back what only the passing of time causes, if the alerts behind it may have ended unnoticed.

use super::{Action, Context, Plan, Reason, firing_alerts};
use crate::log::GroupKey;
use crate::{Alert, Alerting, Hold, HoldScope};

/// Holds a plan if all of its alerts are unconfirmed.
pub(super) fn check(state: &Alerting, key: &GroupKey, plan: Plan, context: Context<'_>) -> Plan {
    let mut plan = check_timer(state, key, plan, context);
    if is_left_from_downtime(state, key, &plan, context) {
        plan.action = Action::Nothing;
        plan.holds.push(Hold::Unreported);
    }
    plan
}

fn is_left_from_downtime(state: &Alerting, key: &GroupKey, plan: &Plan, context: Context<'_>) -> bool {
    if state.local.downtime.is_none() || plan.page_due_since().is_none() {
        return false;
    }

    let alerts = underlying_alerts(state, key, context);
    !alerts.is_empty() && alerts.iter().all(|alert| context.downtime_hold(state, alert).is_some())
}

fn check_timer(state: &Alerting, key: &GroupKey, mut plan: Plan, context: Context<'_>) -> Plan {
    if !is_due_by_timer(state, &plan, context) {
        return plan;
    }

    let alerts = underlying_alerts(state, key, context);
    if alerts.is_empty() {
        return plan;
    }

    let mut holds = Vec::new();
    for alert in &alerts {
        match state.hold(HoldScope::Timer, &alert.source.topic, alert, context.now) {
            Some(hold) => holds.push(hold),
            None => return plan,
        }
    }

    plan.holds.extend(holds);
    plan.awaited.extend(alerts.iter().map(|alert| alert.source_key()));
    Plan { action: Action::Nothing, reason: Reason::Held, ..plan }
}

fn is_due_by_timer(state: &Alerting, plan: &Plan, context: Context<'_>) -> bool {
    if matches!(plan.action, Action::WaitUntil(_)) {
        return false;
    }

    // To an isolated member, the end of a hold is no evidence that the alert still fires.
    // With a partial view, every notification needs such evidence anyway.
    let follows_hold = plan.reason == Reason::Firing && context.released.is_some();
    plan.reason.is_timer()
        || (follows_hold && state.mode().is_isolated() && state.local.partial_view.is_none())
}

/// The unheld alerts of a group, with each summary replaced by the alerts that it stands for.
pub(crate) fn underlying_alerts<'a>(
    state: &'a Alerting,
    key: &GroupKey,
    context: Context<'_>,
) -> Vec<&'a Alert> {
    let mut alerts = Vec::new();
    for alert in firing_alerts(state, key) {
        if alert.source.is_summary() {
            alerts.extend(summarized(state, alert).unwrap_or_else(|| vec![alert]));
        } else if state.hold(HoldScope::Topic, &alert.source.topic, alert, context.now).is_none() {
            alerts.push(alert);
        }
    }
    alerts
}

/// The firing alerts that the summary of an `aggregate` stands for, if they are known.
fn summarized<'a>(state: &'a Alerting, summary: &Alert) -> Option<Vec<&'a Alert>> {
    let [handler] = &summary.source.via[..] else { return None };
    let firing = state.topics.get(handler.rsplit_once('/')?.0)?.firing().map(|(_, alert)| alert);
    let is_summarized = |alert: &&Alert| {
        summary.tags.iter().all(|(name, value)| alert.tags.get(name).unwrap_or_default() == value)
    };
    Some(Vec::from_iter(firing.filter(is_summarized))).filter(|alerts| !alerts.is_empty())
}
