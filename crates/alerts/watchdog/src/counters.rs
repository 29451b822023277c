//! Tracks when counters last increased.

use catalog::MemberId;
use model::Name;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Such as a topic and a handler, or a database and a retention policy.
pub type Key = (Name, Name);

struct Counter {
    value: u64,
    /// When it last increased, or else was first seen.
    since: Instant,
    has_increased: bool,
}

/// `None` before the first update, whose values only set the baseline.
#[derive(Default)]
pub struct Counters(Option<BTreeMap<Key, Counter>>);

impl Counters {
    /// Drops the counters that are not in `values`. A counter that appears later starts from 0.
    pub fn update(&mut self, values: impl IntoIterator<Item = (Key, u64)>, now: Instant) {
        let previous = self.0.take();
        let updated = values.into_iter().map(|(key, value)| {
            let known = previous.as_ref().and_then(|previous| previous.get(&key));
            let increased = previous.is_some() && value > known.map_or(0, |known| known.value);
            let counter = match known {
                Some(known) if !increased => Counter { value, ..*known },
                _ => Counter { value, since: now, has_increased: increased },
            };
            (key, counter)
        });
        self.0 = Some(updated.collect());
    }

    fn get(&self, key: &Key) -> Option<&Counter> {
        self.0.as_ref()?.get(key)
    }

    /// Whether it has increased within `window`. `None` while it has been observed too briefly to decide.
    pub fn is_active(&self, key: &Key, window: Duration, now: Instant) -> Option<bool> {
        let counter = self.get(key)?;
        if now.duration_since(counter.since) >= window {
            Some(false)
        } else {
            counter.has_increased.then_some(true)
        }
    }
}

/// The counts that each member last reported. A member that misses a call keeps its own, or its next response would look
/// like an increase.
#[derive(Default)]
pub struct MemberCounts(BTreeMap<MemberId, BTreeMap<Key, u64>>);

impl MemberCounts {
    /// Counts with the same key add up.
    pub fn report(&mut self, member: MemberId, counts: impl IntoIterator<Item = (Key, u64)>) {
        let sums = self.0.entry(member).or_default();
        sums.clear();
        for (key, count) in counts {
            *sums.entry(key).or_default() += count;
        }
    }

    pub fn sum(&self, key: &Key) -> u64 {
        self.0.values().filter_map(|counts| counts.get(key)).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_that_misses_a_call_keeps_its_counts() {
        let key: Key = ("db".into(), "rp".into());
        let mut counts = MemberCounts::default();
        counts.report(1, [(key.clone(), 1), (key.clone(), 2)]);
        counts.report(2, [(key.clone(), 10)]);
        counts.report(1, [(key.clone(), 3)]);
        assert_eq!(counts.sum(&key), 13);
    }

    #[test]
    fn a_counter_is_active_for_a_window_after_an_increase() {
        let start = Instant::now();
        let window = Duration::from_secs(10);
        let old: Key = ("a".into(), "".into());
        let new: Key = ("b".into(), "".into());

        let mut counters = Counters::default();
        // The second, the values of both counters, and whether each is active.
        for (second, values, expected) in [
            (0, [Some(7), None], [None, None]),
            (9, [Some(7), Some(1)], [None, Some(true)]),
            (10, [Some(7), Some(1)], [Some(false), Some(true)]),
            // A restart resets a counter, which is no activity.
            (11, [Some(2), Some(1)], [Some(false), Some(true)]),
            (19, [Some(3), Some(1)], [Some(true), Some(false)]),
        ] {
            let now = start + Duration::from_secs(second);
            let keys = [&old, &new];
            counters.update(
                keys.iter().zip(values).filter_map(|(key, value)| Some(((*key).clone(), value?))),
                now,
            );
            assert_eq!(keys.map(|key| counters.is_active(key, window, now)), expected, "at {second}");
        }
    }
}
