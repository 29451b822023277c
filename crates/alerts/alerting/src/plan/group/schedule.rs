//! When a routed group notifies: `group_wait` after its first alert, and then at multiples of `group_interval` after its last
//! notification. As in Alertmanager, these times are its *flushes*.

use super::survey::{CurrentAlert, Fate, Survey, is_acknowledged};
use crate::log::GroupKey;
use crate::plan::{Context, Reason};
use crate::{Alert, Alerting, Hold};
use alert_types::incident::Acknowledgement;
use model::units::MINUTE;
use model::{Name, Time};
use routing::Integration;

/// The time in which points that go to all members in turn show the majority an alert that an isolated member has seen first.
const PEER_LEAD_MAX: Time = MINUTE;

impl Survey<'_> {
    /// The earliest notification that is due, with its time. Among those that are due together, the order
    /// below decides.
    pub fn next_due(&self, integration: &Integration) -> Option<(Time, Reason)> {
        let now = self.context.now;
        let defers_correction = self.defers_correction();
        let mut candidates = Vec::new();

        if let Some(ready) = self.first_new_alert(defers_correction) {
            candidates.push((self.flush_after(ready), Reason::Firing));
        }

        if let Some(due) = self.next_recovery(integration)
            && (!defers_correction || self.recoveries().has_new_recovery)
        {
            let reason = if integration.send_resolved { Reason::Resolved } else { Reason::Unwanted };
            candidates.push((due, reason));
        }

        if let Some(ready) = self.next_reminder() {
            candidates.push((self.flush_after(ready), Reason::Reminder));
        }

        if self.former.values().any(|former| matches!(former.fate, Fate::EndedSilently)) {
            candidates.push((now, Reason::Unwanted));
        }

        if integration.send_acknowledged && self.needs_acknowledgement() {
            candidates.push((now, Reason::Acknowledged));
        }

        candidates.into_iter().min_by_key(|(due, _)| now.max(*due))
    }

    /// Whether a flush that is due waits for a partial view to observe one of its unheld alerts again.
    pub fn awaits_observation(&self, flush: Time) -> bool {
        let now = self.context.now;
        let is_outdated = |current: &CurrentAlert<'_>| {
            self.state.is_observed_only_before(flush, &current.key.topic, current.alert, now)
        };
        flush <= now && self.current.values().filter(|current| current.hold.is_none()).all(is_outdated)
    }

    /// When the open incident had its last notification.
    fn notified_at(&self) -> Option<Time> {
        self.context.notified_at(self.entry).filter(|_| !self.entry.listed().is_empty())
    }

    /// Whether only a merge has put the listing in doubt, and a backfill may still change it. One correction then follows the backfill.
    fn defers_correction(&self) -> bool {
        let is_merged = self.entry.sent.is_some_and(|sent| sent.isolated) && self.entry.doubts == 0;
        is_merged && self.state.rejoins.is_active() && self.holds().contains(&Hold::Unconfirmed)
    }

    fn first_new_alert(&self, defers_correction: bool) -> Option<Time> {
        let new = self.current.values().filter(|current| self.is_new(current, defers_correction));
        new.map(|current| self.ready_at(current.alert)).min()
    }

    /// Whether the receiver must be notified of a firing alert.
    fn is_new(&self, current: &CurrentAlert<'_>, defers_correction: bool) -> bool {
        if current.hold.is_some() {
            return false;
        }

        // An alert whose acknowledgement was taken back pages again.
        if self.entry.incident().may_be_acknowledged() {
            return true;
        }

        let Some(listed) = current.listed else { return true };
        if listed.alert.level != current.alert.level() {
            return true;
        }

        let is_later_occurrence = listed.alert.starts < current.alert.starts();
        if !listed.is_confirmed {
            return is_later_occurrence || !defers_correction;
        }

        // An isolated member may have withheld the recovery between two occurrences, for longer than any `group_interval`.
        self.state.mode().is_isolated() && is_later_occurrence
    }

    fn next_recovery(&self, integration: &Integration) -> Option<Time> {
        // As in Alertmanager, an alert that flaps beside a firing one is not new to a receiver that gets no recoveries. It must
        // therefore stay in the log.
        if !integration.send_resolved && self.has_unheld() && self.is_prometheus() {
            return None;
        }

        let times = self.former.values().filter_map(|former| match former.fate {
            Fate::Ended(Some(next)) => Some(self.context.plausible(next.phase.since)),
            Fate::Ended(None) => Some(Time::MIN),
            Fate::Firing(_) | Fate::EndedSilently => None,
        });

        let flush = self.flush_after(times.clone().min()?);

        // An isolated member may just have added an alert to the incident that this notification would close.
        let closes_incident = integration.send_resolved && !self.has_firing();
        if closes_incident && self.state.local.may_have_isolated_peer {
            return Some(flush.max(times.max()?.saturating_add(PEER_LEAD_MAX)));
        }
        Some(flush)
    }

    fn next_reminder(&self) -> Option<Time> {
        let last = self.notified_at()?;
        self.has_unheld().then(|| last.saturating_add(self.timing.repeat))
    }

    fn needs_acknowledgement(&self) -> bool {
        // An isolated member cannot know whether the group has other alerts, which still need to page.
        if self.state.mode().is_isolated() {
            return false;
        }

        if self.entry.incident().acknowledgement == Acknowledgement::Sent {
            return false;
        }

        // A held alert that the receiver never got is no obstacle, because it pages when it is released.
        let must_page =
            self.current.values().any(|current| matches!(current.hold, None | Some(Hold::Unconfirmed)));
        if must_page {
            return false;
        }

        let current = self.current.values().filter(|current| current.listed.is_some());
        let of_current = current.map(|current| current.alert.ack.is_some());
        let of_former = self.former_firing().map(|(listed, _)| is_acknowledged(self.state, listed));
        self.still_listed().next().is_some()
            && of_current.chain(of_former).all(|is_acknowledged| is_acknowledged)
    }

    /// When a new alert has waited for `group_wait`. One that joins an open incident does not wait.
    fn ready_at(&self, alert: &Alert) -> Time {
        let since = self.context.plausible(alert.phase.since);
        let wait = self.timing.wait;

        // The times of a task's events lag behind the clock, so only a received alert can have waited before it arrived.
        let has_waited = alert.source.is_received() && alert.starts().saturating_add(wait) < since;
        if has_waited || self.notified_at().is_some() {
            return since;
        }
        since.max(self.context.plausible(alert.phase.first_since).saturating_add(wait))
    }

    /// The group's first flush at or after a time.
    fn flush_after(&self, ready: Time) -> Time {
        let interval = self.timing.interval;
        let first = match self.notified_at() {
            Some(last) => last.saturating_add(interval),
            None => ready,
        };

        // Waiting for the first flush after a hold lets alerts recover together with what inhibited them.
        let released = self.context.released.unwrap_or(Time::MIN);
        next_flush(first, interval, ready.max(released))
    }
}

/// Returns a function from a time to the group's first flush at or after it.
pub(crate) fn flush_schedule<'a>(
    state: &'a Alerting,
    topic: &Name,
    key: &GroupKey,
    context: Context<'a>,
) -> Option<impl Fn(Time) -> Time> {
    Survey::of(state, topic, key, context).map(|survey| move |ready| survey.flush_after(ready))
}

/// The earliest flush at or after `ready`, of those that begin at `first`.
pub(crate) fn next_flush(first: Time, interval: Time, ready: Time) -> Time {
    let late = ready.saturating_sub(first).max(0);
    let intervals = late / interval + i64::from(late % interval != 0);
    first.saturating_add(intervals.saturating_mul(interval))
}
