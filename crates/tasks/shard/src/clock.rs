//! The wall clock of log entries, which is strictly increasing.

mod wall;

pub use wall::{Setting, WallClock, WallReading, wall};

use model::Time;
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};
use std::time::Instant;

/// Gives each caller a distinct time.
#[derive(Debug, Default)]
pub struct Clock {
    last: AtomicI64,
    pub wall: WallClock,
}

/// All clocks of a member at one moment.
#[derive(Clone, Copy, Debug)]
pub struct Reading {
    pub wall: Time,
    /// The clock of entries. It is ahead of a wall clock that was set back.
    pub entries: Time,
    pub instant: Instant,
}

impl From<WallClock> for Clock {
    fn from(wall: WallClock) -> Clock {
        Clock { wall, ..Clock::default() }
    }
}

impl Clock {
    /// Sets how far the clock is ahead of the machine's, in nanoseconds. Lets tests make it jump.
    pub fn set_offset(&self, offset: i64) {
        self.wall.set_offset(offset);
    }

    /// The wall clock as this member sees it, which may jump.
    pub fn wall(&self) -> Time {
        self.wall.now()
    }

    /// The time now, or just after the last one given.
    pub fn now(&self) -> Time {
        let wall = self.wall();
        let next = |last: Time| Some(wall.max(last.saturating_add(1)));
        let last = self.last.try_update(Relaxed, Relaxed, next).unwrap_or(wall);
        wall.max(last.saturating_add(1))
    }

    pub fn read(&self) -> Reading {
        let wall = self.wall();
        Reading { wall, entries: wall.max(self.last.load(Relaxed)), instant: Instant::now() }
    }

    /// Forgets the times that were given while the wall clock was ahead. Each shard's sequencer keeps its own log in order.
    pub fn rewind(&self) {
        self.last.fetch_min(self.wall(), Relaxed);
    }

    /// Ensures that all future times are later than `time`, which the log already contains.
    pub fn after(&self, time: Time) {
        self.last.fetch_max(time, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_only_grow() {
        let clock = Clock::default();
        let far = wall() + 3_600_000_000_000;
        clock.after(far);
        assert_eq!(clock.now(), far + 1);
        assert_eq!(clock.now(), far + 2);
        clock.set_offset(-3_600_000_000_000);
        assert_eq!(clock.now(), far + 3);
    }
}
