//! Records the faults of a run, to explain a failure.

use super::points::WRITERS;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Instant;

#[derive(Clone)]
pub struct Log(Arc<Events>);

struct Events {
    begun: Instant,
    lines: Mutex<Vec<String>>,
    /// Bodies of each writer that were acknowledged at least once.
    written: [AtomicU64; WRITERS as usize],
    /// Acknowledged writes, also of the same body.
    acknowledged: AtomicU64,
    /// The first body of each writer that an isolated member may have accepted.
    first_isolated: Mutex<[Option<u64>; WRITERS as usize]>,
}

impl Log {
    pub fn new() -> Log {
        Log(Arc::new(Events {
            begun: Instant::now(),
            lines: Mutex::default(),
            written: Default::default(),
            acknowledged: AtomicU64::new(0),
            first_isolated: Mutex::default(),
        }))
    }

    pub fn millis(&self, at: Instant) -> u128 {
        (at - self.0.begun).as_millis()
    }

    pub fn note(&self, text: String) {
        let at = self.millis(Instant::now());
        let written = self.written();
        self.0.lines.lock().push(format!("{at:>6} ms, {written:>3} bodies: {text}"));
    }

    /// Notes that a body was acknowledged. Returns false if it was before.
    pub fn note_written(&self, writer: u64, number: u64) -> bool {
        self.0.acknowledged.fetch_add(1, Relaxed);
        self.0.written[writer as usize].fetch_max(number + 1, Relaxed) <= number
    }

    pub fn note_isolated(&self, writer: u64, number: u64) {
        self.0.first_isolated.lock()[writer as usize].get_or_insert(number);
    }

    pub fn first_isolated(&self, writer: u64) -> Option<u64> {
        self.0.first_isolated.lock()[writer as usize]
    }

    /// The latest body of a writer that was acknowledged.
    pub fn last_written(&self, writer: u64) -> Option<u64> {
        self.0.written[writer as usize].load(Relaxed).checked_sub(1)
    }

    /// Number of writes that were acknowledged.
    pub fn acknowledged(&self) -> u64 {
        self.0.acknowledged.load(Relaxed)
    }

    /// Number of bodies that were acknowledged.
    pub fn written(&self) -> u64 {
        self.0.written.iter().map(|written| written.load(Relaxed)).sum()
    }

    pub fn text(&self) -> String {
        self.0.lines.lock().join("\n")
    }
}
