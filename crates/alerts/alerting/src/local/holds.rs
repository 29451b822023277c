//! Decides what holds an alert. `plan`, the API and the console ask this module, which adds one member's knowledge to the holds
//! that follow from the facts.

use super::Alerting;
use crate::facts::hold_checks::is_in_grace;
use crate::rejoin::MemberMode;
use crate::{Alert, AlertKey, Hold};
use model::units::{MINUTE, SECOND};
use model::{Name, Time};
use routing::{Integration, Timing};

/// How often the shards are asked whether the points of an unreported alert arrive again.
const CONFIRMATION_POLL_INTERVAL: Time = 5 * SECOND;

/// The kind of notification that an alert would be withheld from. Not every hold applies to every kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HoldScope {
    /// The event queues of the topic's handlers. A task's last events arrive after its stop, so the stop does not hold them.
    Queue,
    /// Every receiver of the topic.
    Topic,
    /// Every receiver of the routing tree. This is the hold that the API and the console show.
    Tree,
    /// A handler's planned notification: a catch-up, a reminder or an escalation.
    HandlerPlan,
    /// A routed group's planned notification.
    GroupPlan,
    /// A notification that only the passing of time causes. It is checked in addition to the scope of the plan.
    Timer,
}

/// An alert in one topic, at one time. Each method checks for one kind of hold.
struct HoldCheck<'a> {
    state: &'a Alerting,
    topic: &'a str,
    alert: &'a Alert,
    now: Time,
}

/// The state of a routed group whose next notification would report recoveries.
pub(crate) struct GroupRecoveries {
    /// No alert fires, but this member is isolated and cannot close the group.
    pub is_kept_open: bool,
    /// An alert has ended, and no notification has reported that.
    pub has_new_recovery: bool,
    pub has_unheld_alert: bool,
    /// An alert waits for a backfill, and the receiver is not known to have it as firing.
    pub has_doubtful_alert: bool,
}

impl Alerting {
    /// The first hold that applies to an alert in a scope. Receivers get the recovery of a held alert, so most callers
    /// ask only about firing ones.
    pub fn hold(&self, scope: HoldScope, topic: &str, alert: &Alert, now: Time) -> Option<Hold> {
        let check = HoldCheck { state: self, topic, alert, now };
        let hold_in = |scope| self.hold(scope, topic, alert, now);

        match scope {
            HoldScope::Queue => self.queue_hold(topic, alert, now),
            HoldScope::Topic => self.topic_hold(topic, alert, now),
            HoldScope::Tree => hold_in(HoldScope::Topic).or_else(|| check.inhibition_rule()),
            HoldScope::HandlerPlan if !alert.is_firing() => check.unfinished_rejoin(),
            HoldScope::HandlerPlan => check.missing_backfill().or_else(|| hold_in(HoldScope::Topic)),
            HoldScope::GroupPlan => check.missing_backfill().or_else(|| hold_in(HoldScope::Tree)),
            HoldScope::Timer => self.stop_hold(alert).or_else(|| check.unreported_in_isolation()),
        }
    }

    /// When a hold may end by the clock alone.
    pub fn end_of_hold(&self, hold: &Hold, now: Time) -> Option<Time> {
        match hold {
            Hold::Silenced(id) => self.holds.silences.get(id)?.spec.active_until(now),
            Hold::Inhibited(inhibitor) => {
                self.holds.fading.get(inhibitor).copied().filter(|until| *until > now)
            }
            Hold::InhibitedByRule { .. } => {
                let grace_ends = self.local.stopping.values().copied().chain(self.renewal_deadline());
                grace_ends.filter(|until| *until > now).min()
            }
            Hold::Unconfirmed => self.end_of_interruption(now),
            Hold::Unreported => Some(now.saturating_add(CONFIRMATION_POLL_INTERVAL)),
            // Time intervals consist of whole minutes.
            Hold::Muted(_) => Some(now - now.rem_euclid(MINUTE) + MINUTE),
            _ => None,
        }
    }

    /// The hold of a route's time intervals. It belongs to no alert: it mutes whole groups, including their recoveries.
    pub fn route_hold(&self, timing: &Timing, now: Time) -> Option<Hold> {
        if timing.muted_in.is_empty() && timing.active_in.is_empty() {
            return None;
        }

        let routes = &self.tree.as_ref()?.routes;
        let current = routes.intervals_at(now);
        let mut names: Vec<Name> =
            timing.muted_in.iter().filter(|name| current.contains(name)).cloned().collect();

        if !timing.active_in.iter().any(|name| current.contains(name)) {
            // A group may outlive its route. An interval that is no longer defined would mute it forever.
            names.extend(timing.active_in.iter().filter(|name| routes.has_interval(name)).cloned());
        }
        (!names.is_empty()).then_some(Hold::Muted(names))
    }

    /// The hold on the recovery of an alert that has left a routed group: points that this member lacks may show that it still fires.
    /// It takes a key, because the alert may have no record.
    pub(crate) fn recovery_hold(&self, key: &AlertKey) -> Option<Hold> {
        let lacks_points =
            self.local.partial_view.is_some() || self.alert_awaits_backfill(&key.topic, &key.id, &key.task);
        lacks_points.then_some(Hold::Unconfirmed)
    }

    /// Whether this member is isolated, and may have missed an alert's recovery. It then leaves the alert out of routed
    /// notifications to the receivers that already have it.
    pub(crate) fn may_have_recovered_elsewhere(&self, key: &AlertKey, now: Time) -> bool {
        if !self.mode().is_isolated() {
            return false;
        }

        // No source reports a summary.
        let Some(alert) = self.topics.by_key(key).filter(|alert| !alert.source.is_summary()) else {
            return self.local.partial_view.is_some();
        };
        HoldCheck { state: self, topic: &key.topic, alert, now }.unreported_in_isolation().is_some()
    }

    /// Whether an alert's source has reported it after the command at an index.
    pub(crate) fn is_reported_after(&self, index: u64, alert: &Alert) -> bool {
        // Copies in other topics do not get every report, so the record in the source's own topic counts too.
        let original = self.topics.alert(&alert.source.topic, &alert.state.id, &alert.source.task);
        alert.revision > index || original.is_some_and(|original| original.revision > index)
    }

    /// The hold on the correction of what an isolated member has sent. It waits for all backfills, so that one is enough.
    pub(crate) fn correction_hold(&self, topic: &str, alert: &Alert) -> Option<Hold> {
        HoldCheck { state: self, topic, alert, now: self.clock }.unfinished_rejoin()
    }

    /// Whether an alert node or a rule of the routing tree inhibits a firing alert, even if another hold comes first.
    pub fn is_inhibited(&self, topic: &str, alert: &Alert, now: Time) -> bool {
        let check = HoldCheck { state: self, topic, alert, now };
        alert.is_firing() && (self.inhibitor_hold(alert).is_some() || check.inhibition_rule().is_some())
    }

    /// The rule of the routing tree that inhibits an alert, and one of the alerts that cause it. The alert of a stopped
    /// task cannot end, so it inhibits only for as long as a reload may take. A lapsed one does for as long as a renewal may.
    pub fn inhibiting_rule(&self, topic: &str, alert: &Alert, now: Time) -> Option<(Hold, &AlertKey)> {
        self.groups.inhibiting(self.tree_of(topic, alert)?, alert, |source| {
            if self.scripts.is_stopped(&source.task) {
                self.local.stopping.get(&source.task).is_some_and(|until| is_in_grace(*until, now))
            } else if self.has_lapsed_in_downtime(source, now) {
                self.renewal_deadline().is_some_and(|until| is_in_grace(until, now))
            } else {
                true
            }
        })
    }
}

impl GroupRecoveries {
    /// The hold that delays the whole notification until a rejoin has finished.
    pub fn hold(&self, integration: &Integration) -> Option<Hold> {
        let waits_for_rejoin = if self.is_kept_open {
            // A firing notification would reopen an incident that the other side has closed.
            !self.has_new_recovery || integration.opens_incidents()
        } else {
            // The notification would list an alert as firing whose recovery the isolated member may have sent.
            self.has_doubtful_alert && !self.has_unheld_alert
        };
        waits_for_rejoin.then_some(Hold::Unconfirmed)
    }
}

impl HoldCheck<'_> {
    /// One of the routing tree's `inhibit_rules`.
    fn inhibition_rule(&self) -> Option<Hold> {
        let (hold, _source) = self.state.inhibiting_rule(self.topic, self.alert, self.now)?;
        Some(hold)
    }

    /// Backfilled points may still change the alert.
    fn unfinished_rejoin(&self) -> Option<Hold> {
        let (topic, id) = self.key_during_rejoin()?;
        self.state.rejoins.get(&topic, &id).is_some().then_some(Hold::Unconfirmed)
    }

    /// A rejoining member has a later state or an acknowledgement, which has not reached the cluster yet.
    fn missing_backfill(&self) -> Option<Hold> {
        let (topic, id) = self.key_during_rejoin()?;
        let report = self.state.rejoins.get(&topic, &id)?;

        let lacks_state = self.state.alert_awaits_backfill(&topic, &id, &self.alert.source.task);
        let lacks_acknowledgement =
            report.acknowledged == Some(self.alert.level()) && self.alert.ack.is_none();
        (lacks_state || lacks_acknowledgement).then_some(Hold::Unconfirmed)
    }

    /// The alert's source does not send all its reports to this isolated member, which could therefore miss its recovery.
    fn unreported_in_isolation(&self) -> Option<Hold> {
        let MemberMode::Isolated { fork } = self.state.mode() else { return None };
        let is_reported = self.state.is_reported_after(fork, self.alert)
            && !self.state.is_reported_before_isolation(self.topic, self.alert)
            && !self.state.is_interrupted(self.topic, self.alert, self.now);
        (!is_reported || self.state.local.partial_view.is_some()).then_some(Hold::Unconfirmed)
    }

    /// The alert's topic and ID. `None` if no alert is unconfirmed, which saves the usual case from allocating them.
    fn key_during_rejoin(&self) -> Option<(Name, Name)> {
        if self.state.rejoins.unconfirmed.is_empty() {
            return None;
        }
        Some((self.topic.into(), self.alert.state.id.as_str().into()))
    }
}
