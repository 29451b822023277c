//! The wall clock of a server, which may jump.

use model::Time;
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};
use std::time::{SystemTime, UNIX_EPOCH};

#[derive(Debug, Default)]
pub struct WallClock {
    /// Nanoseconds by which it is ahead of the machine's clock. Only simulations set it.
    offset: AtomicI64,
}

impl WallClock {
    pub fn set_offset(&self, offset: i64) {
        self.offset.store(offset, Relaxed);
    }

    pub fn now(&self) -> Time {
        wall().saturating_add(self.offset.load(Relaxed))
    }
}

/// Nanoseconds since the Unix epoch.
pub fn wall() -> Time {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_nanos()).unwrap_or(i64::MAX)
}
