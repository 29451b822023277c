//! The plan for an `aggregate` handler. Its groups share one timer, which belongs to the alert of the oldest queued event.

use super::{Action, Context, Plan, Reason};
use crate::log::GroupKey;
use crate::outbox::SUMMARY_BYTES_MAX;
use crate::results::Outcome;
use crate::subscription::Subscription;
use crate::{Alerting, Hold};
use alert_types::{Aggregate, Role};
use model::Time;

pub(super) fn plan(
    state: &Alerting,
    subscription: Subscription<'_>,
    key: &GroupKey,
    context: Context<'_>,
) -> Option<Plan> {
    let lane = (subscription.topic.clone(), subscription.handler.spec.id.clone());
    let first = state.outbox.window_head(&lane).filter(|first| *first.event.state.id == *key.group)?;

    let mut events = state.outbox.windows.get(&lane)?.iter().filter_map(|(_, id)| state.outbox.delivery(*id));
    if !events.any(|event| state.may_send_event(&event, context.now)) {
        return Some(Plan::held(Hold::Unconfirmed));
    }

    let due = match &subscription.handler.role {
        Role::Aggregate(role) if state.outbox.lanes.get(&lane)?.bytes <= SUMMARY_BYTES_MAX => {
            summary_due(role, first.created, state.outbox.closed.get(&lane).copied(), context)
        }
        _ => context.plausible(first.created),
    };
    Some(context.at(due, Reason::Queued, || Action::Record(Outcome::Summarize(first.id))))
}

/// When the next summary is due, given the times of the oldest queued event and of the last summary.
fn summary_due(
    role: &Aggregate,
    first_event: Time,
    last_summary: Option<Time>,
    context: Context<'_>,
) -> Time {
    // A clock that is ahead by less than the interval only delays a summary. Ignoring it would send one for each event.
    let plausible =
        |time: Time| context.plausible(time.saturating_sub(role.interval)).saturating_add(role.interval);
    let Some(wait) = role.wait else {
        return plausible(first_event).saturating_add(role.interval);
    };

    let after_wait = plausible(first_event).saturating_add(wait);
    let after_interval = last_summary.map_or(Time::MIN, |last| plausible(last).saturating_add(role.interval));
    after_wait.max(after_interval)
}
