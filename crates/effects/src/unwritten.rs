//! Points that tasks write to the server itself, until they are written.

use parking_lot::Mutex;
use pipeline::node::Write;
use shard::backlog::Backlog;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// Bytes that a write takes while it waits.
pub fn bytes(write: &Write) -> usize {
    size_of::<Write>() + write.lines.len()
}

/// The writes of one shard that wait.
#[derive(Default)]
pub struct Loop {
    pub waiting: Mutex<Waiting>,
    /// The number of the last that was written.
    pub written: AtomicU64,
}

#[derive(Default)]
pub struct Waiting {
    pub writes: VecDeque<Arc<Write>>,
    pub running: bool,
}

impl Loop {
    /// Drops what waits.
    pub fn forget(&self, backlog: &Backlog) {
        let writes = std::mem::take(&mut self.waiting.lock().writes);
        writes.iter().for_each(|write| backlog.remove(bytes(write)));
        self.written.store(0, Relaxed);
    }
}
