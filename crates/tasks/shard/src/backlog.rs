//! Backpressure: counts the bytes in transit between a write and the topics. Writers wait while there are too many.

use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::Relaxed, Ordering::SeqCst};
use std::time::Duration;
use tokio::sync::Notify;

/// Writers wait once a thread has this much queued work, however few bytes it is. Otherwise slow tasks could fall minutes
/// behind unnoticed, and recovery after a crash would take as long.
const DELAY_MAX: Duration = Duration::from_secs(10);

/// Work older than this has half the weight in a thread's measured speed.
const PACE_MEMORY: Duration = Duration::from_secs(1);

/// Bytes of entries in the queues, and of the events that they led to.
pub struct Backlog {
    entries: AtomicUsize,
    events: AtomicUsize,
    /// One per thread.
    loads: Vec<Load>,
    max: usize,
    /// Bytes of events that do not count against `max`.
    burst: usize,
    has_waiters: AtomicBool,
    freed: Notify,
}

/// The queued bytes of one thread, and its recent speed. Only the thread itself updates the speed.
#[derive(Default)]
struct Load {
    waiting: AtomicUsize,
    bytes: AtomicU64,
    nanoseconds: AtomicU64,
}

impl Load {
    fn done(&self, bytes: usize, took: Duration) {
        self.waiting.fetch_sub(bytes, SeqCst);
        let bytes = self.bytes.load(Relaxed) + bytes as u64;
        let nanoseconds = self.nanoseconds.load(Relaxed) + took.as_nanos() as u64;
        let halves = u32::from(nanoseconds > PACE_MEMORY.as_nanos() as u64);
        self.bytes.store(bytes >> halves, Relaxed);
        self.nanoseconds.store(nanoseconds >> halves, Relaxed);
    }

    /// The estimated time to process the queued entries.
    fn delay(&self) -> Duration {
        let pace = self.nanoseconds.load(Relaxed) as f64 / self.bytes.load(Relaxed).max(1) as f64;
        Duration::from_nanos((self.waiting.load(SeqCst) as f64 * pace) as u64)
    }
}

impl Backlog {
    /// An empty backlog. Writers wait when it has `max` bytes.
    pub fn new(max: usize, threads: usize) -> Backlog {
        Backlog {
            entries: AtomicUsize::new(0),
            events: AtomicUsize::new(0),
            loads: (0..threads).map(|_| Load::default()).collect(),
            max,
            burst: 0,
            has_waiters: AtomicBool::new(false),
            freed: Notify::new(),
        }
    }

    /// Allows `burst` bytes of queued events that do not block writers.
    pub fn with_burst(self, burst: usize) -> Backlog {
        Backlog { burst, ..self }
    }

    /// Bytes of entries and events.
    pub fn bytes(&self) -> usize {
        self.entry_bytes() + self.event_bytes()
    }

    /// Bytes of entries.
    pub fn entry_bytes(&self) -> usize {
        self.entries.load(SeqCst)
    }

    /// Bytes of events.
    pub fn event_bytes(&self) -> usize {
        self.events.load(SeqCst)
    }

    fn has_capacity(&self) -> bool {
        let counted = self.entry_bytes() + self.event_bytes().saturating_sub(self.burst);
        counted < self.max && self.loads.iter().all(|load| load.delay() < DELAY_MAX)
    }

    /// Waits until the backlog is below its maximum. One write may then exceed it, because a write that is larger than
    /// the maximum must still get through. Callers must add their bytes before they await anything else, so that only one
    /// waiter per thread exceeds the maximum.
    pub async fn wait_for_capacity(&self) {
        while !self.has_capacity() {
            let freed = self.freed.notified();
            self.has_waiters.store(true, SeqCst);
            // Capacity may have been freed before the waiter was registered.
            if self.has_capacity() {
                return;
            }
            freed.await;
        }
    }

    fn notify(&self) {
        if self.has_waiters.load(SeqCst) && self.has_capacity() {
            self.has_waiters.store(false, SeqCst);
            self.freed.notify_waiters();
        }
    }

    /// Adds bytes of entries.
    pub fn add(&self, bytes: usize) {
        self.entries.fetch_add(bytes, SeqCst);
    }

    /// Removes bytes of entries.
    pub fn remove(&self, bytes: usize) {
        self.entries.fetch_sub(bytes, SeqCst);
        self.notify();
    }

    /// Adds an entry that is queued for the thread of its shard.
    pub fn add_entry(&self, shard: u32, bytes: usize) {
        self.load(shard).waiting.fetch_add(bytes, SeqCst);
        self.add(bytes);
    }

    /// Removes an entry that the thread has run in the time `took`.
    pub fn remove_entry(&self, shard: u32, bytes: usize, took: Duration) {
        self.load(shard).done(bytes, took);
        self.remove(bytes);
    }

    /// The estimated time that the thread of a shard needs for its queued entries.
    pub fn delay(&self, shard: u32) -> Duration {
        self.load(shard).delay()
    }

    fn load(&self, shard: u32) -> &Load {
        &self.loads[shard as usize % self.loads.len()]
    }

    /// Adds bytes of events.
    pub fn add_events(&self, bytes: usize) {
        self.events.fetch_add(bytes, SeqCst);
    }

    /// Removes bytes of events.
    pub fn remove_events(&self, bytes: usize) {
        self.events.fetch_sub(bytes, SeqCst);
        self.notify();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[test]
    fn writers_wait_while_too_much_is_in_use() {
        let backlog = Backlog::new(100, 1);
        backlog.add(99);
        assert!(backlog.wait_for_capacity().now_or_never().is_some());
        backlog.add_events(1);
        assert!(backlog.wait_for_capacity().now_or_never().is_none());
        assert_eq!((backlog.bytes(), backlog.event_bytes()), (100, 1));
        backlog.remove_events(1);
        assert!(backlog.wait_for_capacity().now_or_never().is_some());
    }

    #[test]
    fn writers_wait_while_a_thread_has_work_for_too_long() {
        let backlog = Backlog::new(1 << 20, 2);
        backlog.add_entry(0, 1000);
        backlog.add_entry(1, 1000);
        assert!(backlog.wait_for_capacity().now_or_never().is_some(), "its speed is not measured yet");

        // A hundred bytes take a second, and nine more entries are queued.
        backlog.remove_entry(1, 100, Duration::from_secs(1));
        assert!(backlog.wait_for_capacity().now_or_never().is_some());

        backlog.add_entry(3, 200);
        let mut waiting = std::pin::pin!(backlog.wait_for_capacity());
        assert!(waiting.as_mut().now_or_never().is_none());

        backlog.remove_entry(3, 200, Duration::from_secs(2));
        assert!(waiting.now_or_never().is_some(), "the waiter is notified");

        backlog.add_entry(0, 500_000);
        assert!(backlog.wait_for_capacity().now_or_never().is_some(), "the other thread is not slow");
    }

    #[test]
    fn the_estimate_adapts_when_a_thread_speeds_up() {
        let backlog = Backlog::new(usize::MAX, 1);
        backlog.add_entry(0, 2_000_000);
        backlog.remove_entry(0, 1000, Duration::from_secs(5));
        assert!(backlog.wait_for_capacity().now_or_never().is_none());
        for _ in 0..100 {
            backlog.remove_entry(0, 10_000, Duration::from_millis(10));
        }
        assert!(backlog.wait_for_capacity().now_or_never().is_some());
    }
}
