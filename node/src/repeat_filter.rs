//! Throttles identical warnings and errors, such as those of a retry loop.

use limits::LogThrottle;
use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

/// The number of different lines that are remembered. Further lines are all written.
const LINES_MAX: usize = 1000;

#[derive(Default)]
pub struct RepeatFilter(Mutex<HashMap<String, LogThrottle>>);

impl RepeatFilter {
    /// Returns how many lines like this one were left out before it, or `None` when this one is to be left
    /// out too.
    pub fn due(&self, line: &str, now: Instant) -> Option<u64> {
        let mut lines = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(throttle) = lines.get_mut(line) {
            return throttle.due(now);
        }
        if lines.len() >= LINES_MAX {
            lines.retain(|_, throttle| !throttle.is_over(now));
        }
        if lines.len() >= LINES_MAX {
            return Some(0);
        }

        lines.entry(line.to_owned()).or_default().due(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn lines_repeat_each_on_its_own() {
        let filter = RepeatFilter::default();
        let start = Instant::now();
        assert_eq!(filter.due("a", start), Some(0));
        assert_eq!(filter.due("b", start), Some(0));
        assert_eq!(filter.due("a", start), None);
        assert_eq!(filter.due("a", start + Duration::from_secs(10)), Some(1));
    }

    #[test]
    fn memory_is_bounded() {
        let filter = RepeatFilter::default();
        let start = Instant::now();
        let all = |now| (0..LINES_MAX * 2).filter(|n| filter.due(&n.to_string(), now).is_some()).count();
        assert_eq!((all(start), all(start)), (LINES_MAX * 2, LINES_MAX));
        assert_eq!(all(start + Duration::from_hours(1)), LINES_MAX * 2);
        assert_eq!(filter.0.lock().unwrap().len(), LINES_MAX);
    }
}
