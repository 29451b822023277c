//! The plan for an `aggregate` handler. Its groups share one timer, which belongs to the alert of the oldest queued event.

use super::{Action, Context, Plan, Reason};
use crate::log::GroupKey;
use crate::outbox::SUMMARY_BYTES_MAX;
use crate::results::Outcome;
use crate::subscription::Subscription;
use crate::{Alerting, Hold};
use alert_types::Role;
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
            // A clock that is ahead by less than the interval only delays a summary. Ignoring it would send one for each event.
            let plausible = |time: Time| {
                context.plausible(time.saturating_sub(role.interval)).saturating_add(role.interval)
            };
            let last = if role.wait.is_some() { state.outbox.closed.get(&lane) } else { None };
            let earliest = last.map_or(Time::MIN, |last| plausible(*last).saturating_add(role.interval));
            plausible(first.created).saturating_add(role.wait.unwrap_or(role.interval)).max(earliest)
        }
        _ => context.plausible(first.created),
    };
    Some(context.at(due, Reason::Queued, || Action::Record(Outcome::Summarize(first.id))))
}
