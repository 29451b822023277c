//! Calls and messages that this member refused in the last minutes. Counters go on for ever; a problem ends
//! with its cause.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Refusals by reason, since the start or in the last minutes.
pub type Counts = BTreeMap<String, u64>;

/// Interval between two notes of the counters. Refusals that are older than two notes no longer count.
const NOTE_INTERVAL: Duration = Duration::from_secs(120);

/// The counters as they were.
#[derive(Debug, Default)]
pub struct Refusals(Mutex<Notes>);

#[derive(Debug, Default)]
struct Notes {
    at: Option<Instant>,
    newer: Counts,
    older: Counts,
}

impl Refusals {
    /// Notes the counters if it is time to.
    pub fn note(&self, now: Instant, counts: Counts) {
        let mut notes = self.0.lock();
        if notes.at.is_none_or(|at| now.saturating_duration_since(at) >= NOTE_INTERVAL) {
            notes.at = Some(now);
            notes.older = std::mem::replace(&mut notes.newer, counts);
        }
    }

    /// The refusals of the last minutes, given the counters now.
    pub fn lately(&self, counts: &Counts) -> Counts {
        let notes = self.0.lock();
        let before = |reason: &String| notes.older.get(reason).copied().unwrap_or_default();
        let grown =
            counts.iter().map(|(reason, count)| (reason.clone(), count.saturating_sub(before(reason))));
        grown.filter(|(_, count)| *count > 0).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_are_forgotten_after_a_while() {
        let (refusals, start) = (Refusals::default(), Instant::now());
        let counts = |count: u64| Counts::from([("secret".to_owned(), count), ("other".to_owned(), 0)]);
        refusals.note(start, counts(0));
        refusals.note(start + NOTE_INTERVAL / 2, counts(7));
        assert_eq!(refusals.lately(&counts(7)), Counts::from([("secret".to_owned(), 7)]));
        refusals.note(start + NOTE_INTERVAL, counts(7));
        assert_eq!(refusals.lately(&counts(8)), Counts::from([("secret".to_owned(), 8)]));
        refusals.note(start + NOTE_INTERVAL * 2, counts(8));
        assert_eq!(refusals.lately(&counts(8)), Counts::from([("secret".to_owned(), 1)]));
        refusals.note(start + NOTE_INTERVAL * 3, counts(8));
        assert_eq!(refusals.lately(&counts(8)), Counts::new());
    }
}
