//! The queue of pending loopback writes.

use parking_lot::Mutex;
use pipeline::node::Write;
use shard::backlog::Backlog;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// The memory that a queued write uses.
pub fn bytes(write: &Write) -> usize {
    size_of::<Write>() + write.lines.len()
}

/// The pending writes of one shard.
#[derive(Default)]
pub struct LoopbackQueue {
    pub waiting: Mutex<Waiting>,
    /// The sequence number of the last completed write.
    pub written: AtomicU64,
}

#[derive(Default)]
pub struct Waiting {
    pub writes: VecDeque<Arc<Write>>,
    pub running: bool,
}

impl LoopbackQueue {
    /// Drops the queued writes.
    pub fn forget(&self, backlog: &Backlog) {
        let writes = std::mem::take(&mut self.waiting.lock().writes);
        writes.iter().for_each(|write| backlog.remove(bytes(write)));
        self.written.store(0, Relaxed);
    }
}
