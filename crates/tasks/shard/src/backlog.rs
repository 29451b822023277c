//! Backpressure: the bytes that wait between a write and the topics. Writers wait while there are too many.

use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::Relaxed, Ordering::SeqCst};
use std::time::Duration;
use tokio::sync::Notify;

/// Work of one thread beyond which writers wait, however few bytes it is. Slow tasks would otherwise be
/// minutes behind before anybody noticed, and so would a start after a crash.
const DELAY_MAX: Duration = Duration::from_secs(10);

/// Older work counts half in the pace of a thread.
const PACE_MEMORY: Duration = Duration::from_secs(1);

/// Bytes of entries in the queues, and of the events that they led to.
pub struct Backlog {
    entries: AtomicUsize,
    events: AtomicUsize,
    /// One a thread.
    loads: Vec<Load>,
    max: usize,
    /// Bytes of events that do not count against `max`.
    burst: usize,
    has_waiters: AtomicBool,
    freed: Notify,
}

/// The entries that wait for one thread, and how fast it was lately. Only the thread itself sets its pace.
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

    /// The time that the thread will need for the entries that wait.
    fn delay(&self) -> Duration {
        let pace = self.nanoseconds.load(Relaxed) as f64 / self.bytes.load(Relaxed).max(1) as f64;
        Duration::from_nanos((self.waiting.load(SeqCst) as f64 * pace) as u64)
    }
}

impl Backlog {
    /// An empty backlog of so many threads. Writers wait when it has `max` bytes.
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

    /// Lets so many bytes of events wait without holding up writers.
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

    fn has_room(&self) -> bool {
        let counted = self.entry_bytes() + self.event_bytes().saturating_sub(self.burst);
        counted < self.max && self.loads.iter().all(|load| load.delay() < DELAY_MAX)
    }

    /// Waits until there are fewer bytes than the maximum. One write may then go beyond it: a write that is
    /// larger than the maximum must still get through. A caller adds its bytes before it waits for anything
    /// else, so that of many that wait only one a thread goes beyond.
    pub async fn wait_for_room(&self) {
        while !self.has_room() {
            let freed = self.freed.notified();
            self.has_waiters.store(true, SeqCst);
            // There may have been room before the waiter was registered.
            if self.has_room() {
                return;
            }
            freed.await;
        }
    }

    fn notify(&self) {
        if self.has_waiters.load(SeqCst) && self.has_room() {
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

    /// Adds an entry that waits for the thread of its shard.
    pub fn add_entry(&self, shard: u32, bytes: usize) {
        self.load(shard).waiting.fetch_add(bytes, SeqCst);
        self.add(bytes);
    }

    /// Removes an entry that the thread has run in the time `took`.
    pub fn remove_entry(&self, shard: u32, bytes: usize, took: Duration) {
        self.load(shard).done(bytes, took);
        self.remove(bytes);
    }

    /// The time that the thread of a shard will need for the entries that wait.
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
        assert!(backlog.wait_for_room().now_or_never().is_some());
        backlog.add_events(1);
        assert!(backlog.wait_for_room().now_or_never().is_none());
        assert_eq!((backlog.bytes(), backlog.event_bytes()), (100, 1));
        backlog.remove_events(1);
        assert!(backlog.wait_for_room().now_or_never().is_some());
    }

    #[test]
    fn writers_wait_while_a_thread_has_work_for_too_long() {
        let backlog = Backlog::new(1 << 20, 2);
        backlog.add_entry(0, 1000);
        backlog.add_entry(1, 1000);
        assert!(backlog.wait_for_room().now_or_never().is_some(), "nobody knows yet how slow it is");

        // A second for a hundred bytes: nine more wait.
        backlog.remove_entry(1, 100, Duration::from_secs(1));
        assert!(backlog.wait_for_room().now_or_never().is_some());

        backlog.add_entry(3, 200);
        let mut waiting = std::pin::pin!(backlog.wait_for_room());
        assert!(waiting.as_mut().now_or_never().is_none());

        backlog.remove_entry(3, 200, Duration::from_secs(2));
        assert!(waiting.now_or_never().is_some(), "it is told");

        backlog.add_entry(0, 500_000);
        assert!(backlog.wait_for_room().now_or_never().is_some(), "the other thread is not slow");
    }

    #[test]
    fn a_thread_that_becomes_fast_is_soon_known_to_be() {
        let backlog = Backlog::new(usize::MAX, 1);
        backlog.add_entry(0, 2_000_000);
        backlog.remove_entry(0, 1000, Duration::from_secs(5));
        assert!(backlog.wait_for_room().now_or_never().is_none());
        for _ in 0..100 {
            backlog.remove_entry(0, 10_000, Duration::from_millis(10));
        }
        assert!(backlog.wait_for_room().now_or_never().is_some());
    }
}
