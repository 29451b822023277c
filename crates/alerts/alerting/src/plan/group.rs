//! The plan for one routed group and one integration.
//!
//! `survey` compares the group with what the receiver has, `schedule` finds what is due next, and `notification` builds it.

mod notification;
mod schedule;
mod survey;

pub(crate) use schedule::{flush_schedule, next_flush};
pub(crate) use survey::{has_later_event, is_acknowledged};

use super::{Context, Plan, Reason};
use crate::log::GroupKey;
use crate::{Alerting, Hold};
use model::Name;
use routing::Integration;
use survey::Survey;

pub(super) fn plan(
    state: &Alerting,
    topic: &Name,
    key: &GroupKey,
    receiver_name: &str,
    integration: &Integration,
    context: Context<'_>,
) -> Plan {
    let Some(survey) = Survey::of(state, topic, key, context) else { return Plan::nothing(Reason::UpToDate) };
    if let Some(hold) = state.route_hold(survey.timing, context.now) {
        return Plan::held(hold);
    }

    let mut holds = survey.holds();
    let awaited = survey.awaited();
    let Some((due, reason)) = survey.next_due(integration) else {
        let reason = if holds.is_empty() { Reason::UpToDate } else { Reason::Held };
        return Plan { holds, awaited, ..Plan::nothing(reason) };
    };

    let hold = match reason {
        Reason::Firing => survey.awaits_observation(due).then_some(Hold::Unconfirmed),
        Reason::Resolved => survey.recoveries().hold(integration),
        _ => None,
    };
    if let Some(hold) = hold {
        holds.push(hold);
        return Plan { holds, awaited, ..Plan::nothing(Reason::Held) };
    }

    let plan = if reason == Reason::Unwanted {
        context.at(due, reason, || survey.skip_recoveries(integration))
    } else {
        context.at(due, reason, || survey.send(receiver_name, key, reason))
    };
    Plan { holds, awaited, ..plan }
}
