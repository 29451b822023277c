//! Tracks the time in which a query gives no results, because it fails or hangs.

use crate::observed::Gap;
use model::Time;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Progress {
    succeeded_at: Option<Time>,
    /// Set from the first run after the last success.
    wait: Option<Wait>,
    /// The start and the end of the last wait in which a run failed.
    outage: Option<(Time, Time)>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Wait {
    since: Time,
    /// The time from which the wait counts as lost: its start if a run has failed, or else when the next one is due.
    overdue_at: Time,
    /// Nanoseconds that [`Progress::take_lost_time`] has returned.
    taken: i64,
    /// Nanoseconds from the first run to the next.
    interval: i64,
}

impl Progress {
    pub fn note_run(&mut self, now: Time, next_run: Time) {
        self.wait.get_or_insert(Wait {
            since: now,
            overdue_at: next_run,
            taken: 0,
            interval: next_run.saturating_sub(now),
        });
    }

    pub fn note_failure(&mut self, now: Time) {
        let wait = self.wait.get_or_insert(Wait { since: now, overdue_at: now, taken: 0, interval: 0 });
        wait.overdue_at = wait.since;
    }

    pub fn note_success(&mut self, now: Time) {
        self.succeeded_at = Some(now);
        if let Some(wait) = self.wait.take().filter(|wait| wait.overdue_at == wait.since) {
            self.outage = Some((wait.since, now));
        }
    }

    /// The nanoseconds that were lost since the last call.
    pub fn take_lost_time(&mut self, now: Time) -> i64 {
        let Some(wait) = self.wait.as_mut().filter(|wait| wait.overdue_at <= now) else { return 0 };
        let lost = now.saturating_sub(wait.overdue_at).saturating_sub(wait.taken).max(0);
        wait.taken += lost;
        lost
    }

    /// The nanoseconds that [`Self::take_lost_time`] has returned since the last success.
    pub fn total_lost_time(&self) -> i64 {
        self.wait.map_or(0, |wait| wait.taken)
    }

    /// Whether no run has succeeded since `time`, although a second one has had half an interval to respond.
    pub fn keeps_failing_since(&self, time: Time, now: Time) -> bool {
        self.wait
            .is_some_and(|wait| wait.since <= time && now.saturating_sub(wait.since) / 3 >= wait.interval / 2)
    }

    /// True if a result is outstanding, and none has arrived after `time`.
    pub fn lacks_result_since(&self, time: Time) -> bool {
        self.wait.is_some() && self.succeeded_at.is_none_or(|at| at <= time)
    }

    /// Whether an outage of at least `length` has ended within that time. Writers may not have sent their buffers yet.
    pub fn has_just_recovered(&self, length: i64, now: Time) -> bool {
        self.outage.is_some_and(|(start, end)| end - start >= length && now - end < length + length / 10)
    }

    pub fn skip_gap(&mut self, gap: Gap) {
        self.outage = self.outage.map(|(start, end)| (gap.moved(start), gap.moved(end)));
        self.succeeded_at = self.succeeded_at.map(|at| gap.moved(at));
        if let Some(wait) = &mut self.wait {
            wait.since = gap.moved(wait.since);
            wait.overdue_at = wait.overdue_at.saturating_add(gap.length());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_needs_a_second_run_and_is_followed_by_a_whole_interval() {
        let mut progress = Progress::default();
        progress.note_run(0, 60);
        progress.note_failure(1);
        assert!(!progress.keeps_failing_since(1, 61));
        assert!(progress.keeps_failing_since(60, 120));

        progress.note_success(180);
        assert!(progress.has_just_recovered(60, 240));
        assert!(!progress.has_just_recovered(60, 300) && !progress.has_just_recovered(600, 240));
    }
}
