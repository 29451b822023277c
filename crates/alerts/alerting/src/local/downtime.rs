//! After long downtime or a restore, firing alerts may have ended long ago. They page nobody until their sources report again.
//!
//! See [`Alerting::find_downtime`] for how downtime is recognized.

use crate::{Alert, AlertKey, Alerting, Hold};
use model::units::MINUTE;
use model::{Event, Time};

/// Older points come from the replay of the log or from an agent's buffer, and confirm nothing.
const POINT_AGE_MAX: Time = 2 * MINUTE;

/// A source that has not reported for so long may report rarely, and its alerts count as they are.
const CONFIRMATION_TIMEOUT: Time = 5 * MINUTE;

/// By default, Prometheus resends a firing alert within this time.
const RESEND_INTERVAL_MAX: Time = 2 * MINUTE;

#[derive(Clone, Copy, Debug)]
pub struct Downtime {
    pub(crate) ended: Time,
    /// The last command before that.
    pub(crate) revision: u64,
}

impl Downtime {
    /// Whether the clock was ahead when it made pages look overdue. A small correction disproves nothing.
    fn is_disproved(&self, now: Time) -> bool {
        now < self.ended - MINUTE
    }
}

impl Alerting {
    /// Begins the holds. All groups must be planned again.
    pub fn resume_after(&mut self, downtime: Downtime) {
        self.local.downtime = Some(downtime);
    }

    /// When the last holds of the alerts of tasks end. `None` if this member has found no downtime.
    pub fn confirmation_deadline(&self) -> Option<Time> {
        self.local.downtime.map(|downtime| downtime.ended + CONFIRMATION_TIMEOUT)
    }

    /// By when Prometheus has renewed the alerts that still fire. Those that they inhibit may be reported sooner.
    pub(crate) fn renewal_deadline(&self) -> Option<Time> {
        self.local.downtime.map(|downtime| downtime.ended + RESEND_INTERVAL_MAX)
    }

    /// Whether a received alert has passed its end during the downtime, and was not renewed since.
    pub(crate) fn has_lapsed_in_downtime(&self, key: &AlertKey, now: Time) -> bool {
        let has_lapsed =
            |alert: &Alert| alert.source.is_received() && self.downtime_hold(alert, None, now).is_some();
        self.local.downtime.is_some() && self.topics.by_key(key).is_some_and(has_lapsed)
    }

    /// Otherwise the holds would return when a corrected clock reaches the time that it has shown before.
    pub fn forget_disproved_downtime(&mut self, now: Time) {
        self.local.downtime.take_if(|downtime| downtime.is_disproved(now));
    }

    /// `latest` is what the alert's node would report of a point that has made no event.
    pub(crate) fn downtime_hold(&self, alert: &Alert, latest: Option<&Event>, now: Time) -> Option<Hold> {
        let Downtime { ended, revision } =
            self.local.downtime.filter(|downtime| !downtime.is_disproved(now))?;
        if self.is_reported_after(revision, alert) {
            return None;
        }

        let is_confirmed = if alert.source.is_received() {
            // Without a renewal it expires, so it needs no timeout.
            self.deadlines.get(&alert.state.id.as_str().into()).is_none_or(|deadline| deadline > ended)
        } else {
            latest.is_some_and(|report| report.state.time >= ended - POINT_AGE_MAX)
                || now - ended >= CONFIRMATION_TIMEOUT
        };
        (!is_confirmed).then_some(Hold::Unreported)
    }
}
