//! Recently rejected calls and messages. Counters only grow, but a reported problem must clear when its cause ends.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Rejections by reason.
pub type Counts = BTreeMap<String, u64>;

/// Rejections older than two samples no longer count as recent.
const SAMPLE_INTERVAL: Duration = Duration::from_mins(2);

/// The last two samples of the counters.
#[derive(Debug, Default)]
pub struct Refusals(Mutex<Samples>);

#[derive(Debug, Default)]
struct Samples {
    at: Option<Instant>,
    newer: Counts,
    older: Counts,
}

impl Refusals {
    /// Samples the counters if a sample is due.
    pub fn sample(&self, now: Instant, counts: Counts) {
        let mut samples = self.0.lock();
        if samples.at.is_none_or(|at| now.saturating_duration_since(at) >= SAMPLE_INTERVAL) {
            samples.at = Some(now);
            samples.older = std::mem::replace(&mut samples.newer, counts);
        }
    }

    /// The recent rejections, given the current counters.
    pub fn recent(&self, counts: &Counts) -> Counts {
        let samples = self.0.lock();
        let before = |reason: &String| samples.older.get(reason).copied().unwrap_or_default();
        let grown =
            counts.iter().map(|(reason, count)| (reason.clone(), count.saturating_sub(before(reason))));
        grown.filter(|(_, count)| *count > 0).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_rejections_expire() {
        let refusals = Refusals::default();
        let start = Instant::now();
        let counts = |count: u64| Counts::from([("secret".to_owned(), count), ("other".to_owned(), 0)]);
        refusals.sample(start, counts(0));
        refusals.sample(start + SAMPLE_INTERVAL / 2, counts(7));
        assert_eq!(refusals.recent(&counts(7)), Counts::from([("secret".to_owned(), 7)]));

        refusals.sample(start + SAMPLE_INTERVAL, counts(7));
        assert_eq!(refusals.recent(&counts(8)), Counts::from([("secret".to_owned(), 8)]));

        refusals.sample(start + SAMPLE_INTERVAL * 2, counts(8));
        assert_eq!(refusals.recent(&counts(8)), Counts::from([("secret".to_owned(), 1)]));

        refusals.sample(start + SAMPLE_INTERVAL * 3, counts(8));
        assert_eq!(refusals.recent(&counts(8)), Counts::new());
    }
}
