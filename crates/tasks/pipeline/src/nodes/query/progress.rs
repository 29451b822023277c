//! Tracks the time in which a query gives no results, because it fails or hangs.

use crate::observed::Gap;
use model::Time;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Progress {
    succeeded_at: Option<Time>,
    /// Set from the first run after the last success.
    wait: Option<Wait>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Wait {
    since: Time,
    /// From this time on, the whole wait counts as lost: a run has failed, or the next one is due.
    overdue_at: Time,
    /// Nanoseconds that [`Progress::take_lost_time`] has returned.
    taken: i64,
}

impl Progress {
    pub fn note_run(&mut self, now: Time, next_run: Time) {
        self.wait.get_or_insert(Wait { since: now, overdue_at: next_run, taken: 0 });
    }

    pub fn note_failure(&mut self, now: Time) {
        self.wait.get_or_insert(Wait { since: now, overdue_at: now, taken: 0 }).overdue_at = now;
    }

    pub fn note_success(&mut self, now: Time) {
        *self = Progress { succeeded_at: Some(now), wait: None };
    }

    /// The nanoseconds that were lost since the last call.
    pub fn take_lost_time(&mut self, now: Time) -> i64 {
        let Some(wait) = self.wait.as_mut().filter(|wait| wait.overdue_at <= now) else { return 0 };
        let lost = now.saturating_sub(wait.since).saturating_sub(wait.taken).max(0);
        wait.taken += lost;
        lost
    }

    pub fn has_waited_since(&self, time: Time) -> bool {
        self.wait.is_some_and(|wait| wait.since <= time)
    }

    /// True if a result is outstanding, and none has arrived after `time`.
    pub fn lacks_result_since(&self, time: Time) -> bool {
        self.wait.is_some() && self.succeeded_at.is_none_or(|at| at <= time)
    }

    pub fn skip_gap(&mut self, gap: Gap) {
        self.succeeded_at = self.succeeded_at.map(|at| gap.moved(at));
        if let Some(wait) = &mut self.wait {
            wait.since = gap.moved(wait.since);
            wait.overdue_at = wait.overdue_at.saturating_add(gap.length());
        }
    }
}
