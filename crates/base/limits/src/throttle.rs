//! Throttles repeating log lines, so that neither a lasting fault nor a peer that sends garbage can fill the disk.

use crate::Backoff;
use std::time::{Duration, Instant};

/// Admits a number of lines in each interval. By default that is one line, and the interval grows from ten seconds to ten
/// minutes while the line keeps repeating.
#[derive(Clone, Copy, Debug)]
pub struct LogThrottle {
    lines_max: u32,
    intervals: Backoff,
    /// The start and the length of the current interval.
    interval: Option<(Instant, Duration)>,
    lines: u32,
    suppressed: u64,
}

impl Default for LogThrottle {
    fn default() -> LogThrottle {
        LogThrottle { intervals: Backoff::millis(10_000, 600_000), ..LogThrottle::new(1, Duration::ZERO) }
    }
}

impl LogThrottle {
    /// A throttle with a fixed interval.
    pub const fn new(lines_max: u32, interval: Duration) -> LogThrottle {
        let intervals = Backoff::new(interval, interval);
        LogThrottle { lines_max, intervals, interval: None, lines: 0, suppressed: 0 }
    }

    /// Returns the number of lines that were suppressed before this one, or `None` if this one is suppressed too.
    pub fn due(&mut self, now: Instant) -> Option<u64> {
        if self.interval.is_none_or(|(start, length)| now.saturating_duration_since(start) >= length) {
            if self.is_over(now) {
                self.intervals.reset();
            }
            self.interval = Some((now, self.intervals.fail()));
            self.lines = 0;
        }

        if self.lines >= self.lines_max {
            self.suppressed = self.suppressed.saturating_add(1);
            return None;
        }

        self.lines += 1;
        Some(std::mem::take(&mut self.suppressed))
    }

    /// True if the line has stopped repeating, so that the next one starts with the shortest interval.
    pub fn is_over(&self, now: Instant) -> bool {
        self.interval.is_none_or(|(start, length)| {
            let elapsed = now.saturating_duration_since(start);
            elapsed >= length * 2 || (elapsed >= length && self.suppressed == 0)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INTERVAL_MIN: Duration = Duration::from_secs(10);

    #[test]
    fn a_fixed_interval_admits_its_lines_and_counts_the_rest() {
        let mut throttle = LogThrottle::new(2, Duration::from_secs(1));
        let start = Instant::now();
        assert_eq!([(); 4].map(|()| throttle.due(start)), [Some(0), Some(0), None, None]);
        assert_eq!([(); 3].map(|()| throttle.due(start + Duration::from_secs(1))), [Some(2), Some(0), None]);
    }

    #[test]
    fn intervals_grow_while_the_line_repeats() {
        let mut throttle = LogThrottle::default();
        let start = Instant::now();
        let written: Vec<(u64, u64)> = (0..3000)
            .filter_map(|second| Some((second, throttle.due(start + Duration::from_secs(second))?)))
            .collect();

        let expected = [
            (0, 0),
            (10, 9),
            (30, 19),
            (70, 39),
            (150, 79),
            (310, 159),
            (630, 319),
            (1230, 599),
            (1830, 599),
            (2430, 599),
        ];
        assert_eq!(written, expected);

        // The line stops, and repeats again later.
        let later = start + Duration::from_mins(150);
        assert!(throttle.is_over(later));
        assert_eq!(throttle.due(later), Some(569));
        assert_eq!(throttle.due(later + INTERVAL_MIN / 2), None);
        assert_eq!(throttle.due(later + INTERVAL_MIN), Some(1));
    }

    #[test]
    fn a_rare_line_is_always_written() {
        let mut throttle = LogThrottle::default();
        let start = Instant::now();
        for minute in 0..5 {
            assert_eq!(throttle.due(start + Duration::from_secs(60 * minute)), Some(0));
        }
    }
}
