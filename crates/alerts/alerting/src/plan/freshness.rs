//! Holds back what only the passing of time causes, if the alerts behind it may have ended unnoticed.

use super::{Action, Context, Plan, Reason, members};
use crate::log::GroupKey;
use crate::{Alert, Alerting, Hold};

pub(super) fn check(state: &Alerting, key: &GroupKey, mut plan: Plan, context: Context<'_>) -> Plan {
    let follows_hold =
        state.rejoins.fork.is_some() && plan.reason == Reason::Firing && context.released.is_some();
    if !(plan.reason.is_timer() || follows_hold) || matches!(plan.action, Action::WaitUntil(_)) {
        return plan;
    }

    let mut alerts = Vec::new();
    for alert in members(state, key) {
        if !alert.source.via.is_empty() {
            alerts.extend(summarized(state, alert).unwrap_or_else(|| vec![alert]));
        } else if state.hold(&alert.source.topic, alert, context.now).is_none() {
            alerts.push(alert);
        }
    }

    let holds: Option<Vec<Hold>> = alerts.iter().map(|alert| staleness(state, alert)).collect();
    let Some(holds) = holds.filter(|holds| !holds.is_empty()) else { return plan };
    plan.holds.extend(holds);
    plan.awaited.extend(alerts.iter().map(|alert| alert.source_key()));
    Plan { action: Action::Nothing, reason: Reason::Held, ..plan }
}

/// The firing alerts that the summary of an `aggregate` stands for, if they are known.
fn summarized<'a>(state: &'a Alerting, summary: &Alert) -> Option<Vec<&'a Alert>> {
    let [handler] = &summary.source.via[..] else { return None };
    let firing = state.topics.get(handler.rsplit_once('/')?.0)?.firing().map(|(_, alert)| alert);
    let is_member = |alert: &&Alert| {
        summary.tags.iter().all(|(name, value)| alert.tags.get(name).unwrap_or_default() == value)
    };
    Some(Vec::from_iter(firing.filter(is_member))).filter(|alerts| !alerts.is_empty())
}

/// Why this member would not learn of an alert's recovery.
fn staleness(state: &Alerting, alert: &Alert) -> Option<Hold> {
    let source = &alert.source;
    if state.scripts.is_stopped(&source.task) {
        return Some(Hold::Stopped(source.task.clone()));
    }
    let fork = state.rejoins.fork?;
    // The copies in other topics do not get every report.
    let original = state.topics.alert(&source.topic, &alert.state.id, &source.task);
    original.into_iter().chain([alert]).all(|alert| alert.revision <= fork).then_some(Hold::Unconfirmed)
}
