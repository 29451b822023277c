//! Decides when a shard makes its next checkpoint. A checkpoint rewrites each changed window whole, so it is worthwhile only
//! when it saves enough log or replay time.

use std::time::{Duration, Instant};

/// The time between checkpoints is at least this multiple of the time that the last one took.
const TIME_PER_CHECKPOINT: u32 = 20;

/// A checkpoint is due when the log since the last one reaches this multiple of its size.
const LOG_PER_CHECKPOINT: usize = 2;

/// Changes are saved after at most this many intervals, or after `AGE_MAX`.
const INTERVALS_MAX: u32 = 30;
const AGE_MAX: Duration = Duration::from_mins(5);

/// The time in which a worker should be able to replay all its shards.
const REPLAY_TIME_MAX: Duration = Duration::from_secs(1);

pub struct Schedule {
    /// When the last checkpoint was made, or the shard was loaded.
    saved_at: Instant,
    saved_bytes: usize,
    save_time: Duration,
    unsaved: Option<UnsavedWork>,
}

/// The entries since the last checkpoint.
#[derive(Default)]
struct UnsavedWork {
    bytes: usize,
    replay_time: Duration,
    is_urgent: bool,
}

impl Schedule {
    /// After a checkpoint of `bytes` bytes, which took `save_time`.
    pub fn after(now: Instant, bytes: usize, save_time: Duration) -> Schedule {
        Schedule { saved_at: now, saved_bytes: bytes, save_time, unsaved: None }
    }

    /// Counts an entry. Those of a checkpoint must not count, or an idle shard would never stop saving.
    pub fn count(&mut self, bytes: usize, time: Duration) {
        let unsaved = self.unsaved.get_or_insert_default();
        unsaved.bytes += bytes;
        unsaved.replay_time += time;
    }

    /// Makes a checkpoint due after one interval, for entries that should not be replayed.
    pub fn expedite(&mut self) {
        self.unsaved.get_or_insert_default().is_urgent = true;
    }

    /// `shards` is the number of shards that share the worker. `pinned_bytes` is the log of all shards that this one keeps on disk.
    pub fn is_due(&self, now: Instant, interval: Duration, shards: u32, pinned_bytes: usize) -> bool {
        let Some(unsaved) = &self.unsaved else { return false };
        let age = now.duration_since(self.saved_at);
        let is_worthwhile = unsaved.is_urgent
            || unsaved.bytes.max(pinned_bytes) >= self.saved_bytes * LOG_PER_CHECKPOINT
            || unsaved.replay_time * shards >= REPLAY_TIME_MAX
            || age >= interval.saturating_mul(INTERVALS_MAX).min(AGE_MAX);
        is_worthwhile && age >= interval.max(self.save_time * TIME_PER_CHECKPOINT)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The second at which a checkpoint follows one of 1,000 bytes, if `work` is done every second.
    fn due_after(save_time: Duration, work: impl Fn(&mut Schedule)) -> Option<u64> {
        let start = Instant::now();
        let mut schedule = Schedule::after(start, 1000, save_time);
        (1..3600).find(|second| {
            work(&mut schedule);
            schedule.is_due(start + Duration::from_secs(*second), Duration::from_secs(10), 2, 0)
        })
    }

    #[test]
    fn checkpoints_follow_the_work() {
        let none = Duration::ZERO;
        let millis = Duration::from_millis;
        assert_eq!(due_after(none, |_| ()), None);
        assert_eq!(due_after(none, |schedule| schedule.count(1, none)), Some(300));
        assert_eq!(due_after(none, |schedule| schedule.count(50, none)), Some(40));
        assert_eq!(due_after(none, |schedule| schedule.count(1, millis(20))), Some(25));
        assert_eq!(due_after(none, |schedule| schedule.count(5000, none)), Some(10));
        assert_eq!(due_after(none, Schedule::expedite), Some(10));
        assert_eq!(due_after(millis(3000), Schedule::expedite), Some(60));
    }
}
