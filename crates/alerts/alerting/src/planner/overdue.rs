//! Recognizes downtime. An idle server writes nothing, so no record says when it stopped. But a page that is long overdue
//! proves that nobody was there to send it, whereas a restart or a failover leaves none.

use super::takeover::groups_of;
use crate::Alerting;
use crate::downtime::Downtime;
use crate::log::{GroupKey, KnownLevel, LogEntry};
use crate::plan::{Context, LatestValues, Reason, plan, underlying_alerts};
use model::Time;
use model::units::MINUTE;

const OVERDUE_AFTER: Time = 10 * MINUTE;

impl Alerting {
    /// Call it before this member begins to notify, after a start or a time without quorum.
    pub fn find_downtime(&self, now: Time) -> Option<Downtime> {
        let context = Context { now, released: None, latest: &LatestValues::new() };
        let mut groups = self.log.receivers().keys().flat_map(|id| groups_of(self, *id));
        groups
            .any(|key| is_overdue(self, &key, context))
            .then_some(Downtime { ended: now, revision: self.revision })
    }
}

fn is_overdue(state: &Alerting, key: &GroupKey, context: Context<'_>) -> bool {
    let long_ago = 0..context.now - OVERDUE_AFTER;
    let plan = plan(state, key, context);
    let Some(due) = plan.page_due_since().filter(|due| long_ago.contains(due)) else { return false };

    // After a step back of the clock, timers count as long past. No page was really due before its alerts began.
    let alerts = underlying_alerts(state, key, context);
    if alerts.iter().all(|alert| due < alert.phase.first_since) {
        return false;
    }

    // A failing receiver, a rejoin or a silence explains a delay too.
    let entry = state.log.get(key);
    if entry.failure.is_some() || is_timed_by_isolated_member(entry, plan.reason) {
        return false;
    }

    // A restore forgets the failed attempts of queued events, so only an old backup counts.
    if plan.reason == Reason::Firing && entry.is_behind() && !long_ago.contains(&state.clock) {
        return false;
    }

    alerts.into_iter().all(|alert| {
        let labels = state.labels(&alert.source.topic, alert);
        state.holds.silences.last_covered(&labels, context.now).is_none_or(|end| long_ago.contains(&end))
    })
}

/// A rejoin takes over the times of deliveries and of pending escalations. The member may have held these timers for the whole
/// isolation, and had nobody to compare its clock with.
fn is_timed_by_isolated_member(entry: &LogEntry, reason: Reason) -> bool {
    let is_merged_escalation = reason == Reason::Escalation && matches!(entry.has, KnownLevel::Unknown(_));
    is_merged_escalation || entry.sent.is_some_and(|sent| sent.isolated)
}
