//! Tracks the flushes in progress. A disk that hangs returns no error, so only their age shows it.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

const HUNG_POLL_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Debug, Default)]
pub struct Flushes {
    pending: Mutex<Pending>,
    is_hung: AtomicBool,
}

#[derive(Debug, Default)]
struct Pending {
    count: usize,
    /// When the first of them began, or another one last completed.
    since: Option<Instant>,
}

impl Flushes {
    /// How long flushes have been in progress without any completing. Zero on an idle disk.
    pub fn waited(&self) -> Duration {
        self.pending.lock().since.map_or(Duration::ZERO, |since| since.elapsed())
    }

    /// Simulates a disk that hangs: flushes block until it is released.
    pub fn set_hung(&self, is_hung: bool) {
        self.is_hung.store(is_hung, Relaxed);
    }

    pub(crate) fn track<T>(&self, flush: impl FnOnce() -> T) -> T {
        {
            let mut pending = self.pending.lock();
            pending.count += 1;
            pending.since.get_or_insert_with(Instant::now);
        }

        while self.is_hung.load(Relaxed) {
            std::thread::sleep(HUNG_POLL_INTERVAL);
        }
        let result = flush();

        let mut pending = self.pending.lock();
        pending.count -= 1;
        pending.since = (pending.count > 0).then(Instant::now);
        result
    }
}
