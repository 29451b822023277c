//! Adapts the length of the group commit window to the rate of the writes that may wait for it.

use std::time::{Duration, Instant};

/// A window in which fewer writes are expected is not worth its delay.
const WRITES_MIN: u32 = 2;

/// Further writes in a window save little.
const WRITES_ENOUGH: u32 = 8;

/// The number of writes over which their gaps are averaged.
const SMOOTHING: u32 = 16;

pub struct Window {
    max: Duration,
    mean_gap: Duration,
    last_write: Instant,
}

impl Window {
    pub fn new(max: Duration, now: Instant) -> Window {
        Window { max, mean_gap: max, last_write: now }
    }

    /// The length of the window for a write that arrives now. `None` if writes are too rare to wait for each other.
    pub fn on_write(&mut self, now: Instant) -> Option<Duration> {
        let gap = now - std::mem::replace(&mut self.last_write, now);
        // Capped, so that a burst after a long silence is soon batched.
        self.mean_gap = (self.mean_gap - self.mean_gap / SMOOTHING + gap / SMOOTHING).min(self.max);
        if self.mean_gap >= self.max / WRITES_MIN {
            return None;
        }
        // The lengths divide each other, so the windows of members with different rates still end together.
        let mut shorter = [self.max / 4, self.max / 2].into_iter();
        Some(shorter.find(|length| *length / WRITES_ENOUGH >= self.mean_gap).unwrap_or(self.max))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_window_shrinks_at_high_rates_and_rare_writes_have_none() {
        let mut now = Instant::now();
        let mut window = Window::new(Duration::from_millis(60), now);
        for (gap, writes, expected) in
            [(31, 100, None), (20, 100, Some(60)), (3, 100, Some(30)), (1, 100, Some(15)), (1000, 1, None)]
        {
            let mut length = None;
            for _ in 0..writes {
                now += Duration::from_millis(gap);
                length = window.on_write(now);
            }
            assert_eq!(length, expected.map(Duration::from_millis), "a write every {gap} ms");
        }
    }
}
