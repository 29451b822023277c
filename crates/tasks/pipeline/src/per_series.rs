//! A value for each of several series, for nodes that distinguish the series of a group.

use model::{TagSet, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A series starts from scratch after this many nanoseconds without a point. One that reports daily does not.
const IDLE_MAX: i64 = 25 * 3_600_000_000_000;

/// Identifies a series without the bytes of its tags. Checkpoints store it.
pub(crate) fn key(tags: &TagSet) -> u64 {
    xxhash_rust::xxh3::xxh3_64(tags.as_bytes())
}

/// True for a point that is not newer than the newest one of its series, unless that timestamp is in the future, and so wrong.
pub(crate) fn is_late(time: Time, newest: Time, now: Time) -> bool {
    time == newest || (time < newest && newest <= now)
}

/// By [`key`], each with the server's clock at its last point.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct PerSeries<T>(BTreeMap<u64, (Time, T)>);

impl<T: Default> PerSeries<T> {
    /// The value of a series that has a point now.
    pub fn get(&mut self, key: u64, now: Time) -> &mut T {
        // Searching only when the size doubles takes constant time for each series.
        if self.0.len().is_power_of_two() && !self.0.contains_key(&key) {
            self.0.retain(|_, (seen, _)| now.saturating_sub(*seen) <= IDLE_MAX);
        }

        let (seen, value) = self.0.entry(key).or_default();
        // Whether it was dropped meanwhile depends on the other series.
        if now.saturating_sub(std::mem::replace(seen, now)) > IDLE_MAX {
            *value = T::default();
        }
        value
    }

    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.0.values_mut().map(|(_, value)| value)
    }

    /// Adds the series of another shard. Of two values for one series, the one with the later point stays, and `order`
    /// decides between those of the same entry.
    pub fn merge<K: Ord>(&mut self, other: &PerSeries<T>, order: impl Fn(&T) -> K)
    where
        T: Clone,
    {
        for (key, (seen, value)) in &other.0 {
            if self.0.get(key).is_none_or(|(own_seen, own)| (own_seen, order(own)) < (seen, order(value))) {
                self.0.insert(*key, (*seen, value.clone()));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn series_that_are_replaced_do_not_accumulate() {
        let mut series = PerSeries::<u8>::default();
        for number in 0..1000 {
            *series.get(0, number * IDLE_MAX / 10) = 7;
            series.get(number as u64 + 1, number * IDLE_MAX / 10);
        }
        assert!(series.0.len() <= 32, "{}", series.0.len());
        assert_eq!(*series.get(0, 100 * IDLE_MAX), 7);
        assert_eq!(*series.get(0, 102 * IDLE_MAX), 0);
    }
}
