//! Tracks the flushes in progress, and how long the last ones took. A disk that hangs returns no error, so only their age shows it.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

const HUNG_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The number of completed flushes that are remembered.
const RECENT_FLUSHES: usize = 5;

/// An older flush says nothing about the disk's present speed.
const RECENT_FOR: Duration = Duration::from_mins(2);

#[derive(Debug, Default)]
pub struct Flushes {
    pending: Mutex<Pending>,
    /// The oldest is first.
    recent: Mutex<VecDeque<Completed>>,
    is_hung: AtomicBool,
}

#[derive(Debug)]
struct Completed {
    at: Instant,
    took: Duration,
}

#[derive(Debug, Default)]
struct Pending {
    count: usize,
    /// When the first of them began, or another one last completed.
    since: Option<Instant>,
}

impl Flushes {
    /// A disk that completes no flush for this long has failed. A slow one may take 3 seconds for each.
    pub const HUNG_AFTER: Duration = Duration::from_secs(7);

    /// How long flushes have been in progress without any completing. Zero on an idle disk.
    pub fn waited(&self) -> Duration {
        self.pending.lock().since.map_or(Duration::ZERO, |since| since.elapsed())
    }

    /// The time of the last recent flush, or of the one in progress if that is longer.
    pub fn latest(&self) -> Duration {
        let last =
            self.recent.lock().back().filter(|last| last.at.elapsed() < RECENT_FOR).map(|last| last.took);
        self.waited().max(last.unwrap_or_default())
    }

    /// The time that most of the last flushes have taken at least. One slow flush does not raise it.
    pub fn typical(&self) -> Duration {
        let recent = self.recent.lock();
        let mut times: Vec<Duration> =
            recent.iter().filter(|flush| flush.at.elapsed() < RECENT_FOR).map(|flush| flush.took).collect();
        times.sort_unstable();
        times.into_iter().nth_back(RECENT_FLUSHES / 2).unwrap_or_default()
    }

    /// Simulates a disk that hangs: flushes block until it is released.
    pub fn set_hung(&self, is_hung: bool) {
        self.is_hung.store(is_hung, Relaxed);
    }

    pub(crate) fn track<T>(&self, flush: impl FnOnce() -> T) -> T {
        let begun = Instant::now();
        {
            let mut pending = self.pending.lock();
            pending.count += 1;
            pending.since.get_or_insert_with(Instant::now);
        }

        while self.is_hung.load(Relaxed) {
            std::thread::sleep(HUNG_POLL_INTERVAL);
        }
        let result = flush();
        self.record(begun.elapsed());

        let mut pending = self.pending.lock();
        pending.count -= 1;
        pending.since = (pending.count > 0).then(Instant::now);
        result
    }

    fn record(&self, took: Duration) {
        let mut recent = self.recent.lock();
        if recent.len() == RECENT_FLUSHES {
            recent.pop_front();
        }
        recent.push_back(Completed { at: Instant::now(), took });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_typical_time_follows_most_of_the_last_flushes() {
        let flushes = Flushes::default();
        for (took, typical) in [(900, 0), (1, 0), (2, 1), (800, 2), (700, 700), (3, 3)] {
            flushes.record(Duration::from_millis(took));
            assert_eq!((flushes.latest().as_millis(), flushes.typical().as_millis()), (took.into(), typical));
        }
    }
}
