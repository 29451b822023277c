//! When a series or a group has had points.

use super::Record;
use crate::budget::SummaryPool;
use model::Time;
use serde::{Deserialize, Serialize};
use std::ops::Range;

pub(super) const MINUTE: i64 = 60_000_000_000;

/// The resolution of all but the latest point.
pub(super) const CELL_MINUTES: u32 = 5;

const WORDS: usize = 5;
const CELLS: u32 = WORDS as u32 * u64::BITS;

/// Minutes since 1970. Never 0, which stands for no point.
#[inline]
pub(super) fn minute_of(time: Time) -> u32 {
    (time / MINUTE).max(1) as u32
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Activity {
    /// Of the latest point.
    minute: u32,
    /// A ring with a bit for each cell, up to that of `minute`.
    cells: [u64; WORDS],
}

/// The word and the mask of a cell.
fn bit(cell: u32) -> (usize, u64) {
    ((cell % CELLS / u64::BITS) as usize, 1 << (cell % u64::BITS))
}

impl Activity {
    #[inline]
    pub(super) fn minute(&self) -> u32 {
        self.minute
    }

    /// The periods in which there were points, the latest first. They may adjoin.
    pub fn periods(&self) -> impl Iterator<Item = Range<Time>> {
        let last = self.minute / CELL_MINUTES;
        let end = Time::from(self.minute) + 1;
        let cells = (last.saturating_sub(CELLS - 1)..=last).rev();
        cells.filter(|cell| self.cells[bit(*cell).0] & bit(*cell).1 != 0).map(move |cell| {
            let start = Time::from(cell * CELL_MINUTES);
            start * MINUTE..end.min(start + Time::from(CELL_MINUTES)) * MINUTE
        })
    }

    /// Adds the points of another series or group.
    pub fn merge(&mut self, other: &Activity) {
        let mut other = *other;
        other.extend_to(self.minute);
        self.extend_to(other.minute);
        for (own, other) in self.cells.iter_mut().zip(other.cells) {
            *own |= other;
        }
    }

    /// Moves the end of the ring forward, over cells without points.
    fn extend_to(&mut self, minute: u32) {
        let first = self.minute / CELL_MINUTES + 1;
        let last = minute / CELL_MINUTES;
        if last >= first + CELLS {
            self.cells = [0; WORDS];
        } else {
            for (word, mask) in (first..=last).map(bit) {
                self.cells[word] &= !mask;
            }
        }

        self.minute = self.minute.max(minute);
    }
}

impl Record for Activity {
    const BYTES: usize = size_of::<Activity>();
    const POOL: SummaryPool = SummaryPool::Activity;

    #[inline]
    fn activity(&self) -> &Activity {
        self
    }

    fn advance(&mut self, minute: u32) {
        self.extend_to(minute);
        let (word, mask) = bit(self.minute / CELL_MINUTES);
        self.cells[word] |= mask;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn activity_at(minutes: &[u32]) -> Activity {
        let mut activity = Activity::default();
        for minute in minutes.iter() {
            activity.advance(*minute);
        }
        activity
    }

    fn minutes(activity: &Activity) -> Vec<(i64, i64)> {
        activity.periods().map(|period| (period.start / MINUTE, period.end / MINUTE)).collect()
    }

    #[test]
    fn only_the_latest_point_is_exact_and_old_ones_are_forgotten() {
        assert_eq!(minutes(&activity_at(&[])), []);
        assert_eq!(minutes(&activity_at(&[101, 102, 121])), [(120, 122), (100, 105)]);
        assert_eq!(minutes(&activity_at(&[101, 121, 1711])), [(1710, 1712), (120, 125)]);
        assert_eq!(minutes(&activity_at(&[101, 9001])), [(9000, 9002)]);
    }

    #[test]
    fn merging_gives_the_activity_of_all_points() {
        for (first, other) in [(&[101, 1711][..], &[121][..]), (&[], &[121]), (&[101], &[9001]), (&[7], &[])]
        {
            let mut all = [first, other].concat();
            all.sort_unstable();
            for (mut merged, other) in
                [(activity_at(first), activity_at(other)), (activity_at(other), activity_at(first))]
            {
                merged.merge(&other);
                assert_eq!(merged, activity_at(&all), "{all:?}");
            }
        }
    }
}
