//! After long downtime or a restore, firing alerts may have ended long ago. Their overdue notifications wait until their sources
//! report again.
//!
//! An idle server writes nothing, so no record says when it stopped. A notification that is long overdue proves that nobody
//! was there to send it, whereas a restart or a failover leaves none. Nothing here is stored, and `apply` never depends on it.

use crate::{Alert, Alerting};
use model::{Event, Time};

const MINUTE: Time = 60_000_000_000;

/// A shorter interruption is a restart.
const DOWNTIME_MIN: Time = MINUTE;

/// A source that has not reported for so long may report rarely, and its alerts count as they are.
const CONFIRMATION_TIMEOUT: Time = 5 * MINUTE;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Downtime {
    ended: Time,
    /// The last command before that.
    revision: u64,
}

impl Alerting {
    /// Notes that this member begins to notify, after a start or a time without quorum. It is known to have
    /// worked until `paused_at`.
    pub fn resume(&mut self, paused_at: Time, now: Time) {
        if now.saturating_sub(paused_at) > DOWNTIME_MIN {
            self.downtime = Some(Downtime { ended: now, revision: self.revision });
        }
    }
}

impl Downtime {
    /// Whether a time lies long before the end of the downtime.
    pub fn has_outlasted(self, time: Time) -> bool {
        self.ended.saturating_sub(time) > DOWNTIME_MIN
    }

    /// `latest` is what the alert's node would report of a point that has made no event.
    pub fn is_confirmed(self, state: &Alerting, alert: &Alert, latest: Option<&Event>, now: Time) -> bool {
        if now < self.ended || state.is_reported_after(self.revision, alert) {
            return true;
        }

        // Without a renewal it expires, so it needs no timeout.
        if alert.source.is_received() {
            return state.deadlines.get(&alert.state.id.as_str().into()).is_none_or(|deadline| deadline > self.ended);
        }

        // Older points come from the replay of the log, or from an agent's buffer.
        latest.is_some_and(|report| !self.has_outlasted(report.state.time))
            || now - self.ended >= CONFIRMATION_TIMEOUT
    }
}
