//! The last write that a shard has accepted from each sender, so that a retried write counts once.

use crate::backfill::is_mark;
use crate::entry::{Header, WriteId};
use model::{Identity, NamedWrite};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Range;

/// Senders that are remembered. Each start of each member is one, and so is each `Idempotency-Key`.
const SENDERS_MAX: usize = 8192;

/// The sender of the points that the tasks of a shard write back is this plus the shard. No member has such a number.
const LOOPBACK: u64 = 0x4c4f_4f50_0000_0000;

/// The sender of an entry that frees all series of the shard.
pub const FREE_SERIES: u64 = 0x4652_4545_0000_0000;

/// A named write has its name as the sender, and this number.
pub const NAMED: u64 = 1;

const SHARDS_MAX: u64 = 1 << 16;

pub fn loopback_sender(shard: u32) -> u64 {
    LOOPBACK + u64::from(shard)
}

/// The bits of a number that distinguish the writes of one entry.
const SEQUENCE_BITS: u32 = 26;

/// The number of a write among those of its sender: numbers ascend with the place of the entry that led to it.
pub fn loopback_number(identity: Identity) -> u64 {
    let sequence = u64::from(identity.sequence).min((1 << SEQUENCE_BITS) - 1);
    identity.index << SEQUENCE_BITS | sequence
}

/// The index of the entry that led to the write with this number.
pub fn loopback_index(number: u64) -> u64 {
    number >> SEQUENCE_BITS
}

/// The points come from a task.
pub fn is_loopback(sender: u64) -> bool {
    (LOOPBACK..LOOPBACK + SHARDS_MAX).contains(&sender)
}

/// Number and clock of the last write of each sender.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct LastWrites(BTreeMap<u64, (u64, i64)>);

impl LastWrites {
    /// The number of the sender's last write; 0 before the first.
    pub fn last(&self, sender: u64) -> u64 {
        self.0.get(&sender).map_or(0, |&(number, _)| number)
    }

    /// The clock of the entry that last freed the series. Earlier entries have other series numbers.
    pub fn series_freed_at(&self) -> Option<i64> {
        self.clock_of(FREE_SERIES)
    }

    /// The clock of the sender's last write.
    pub fn clock_of(&self, sender: u64) -> Option<i64> {
        self.0.get(&sender).map(|&(_, clock)| clock)
    }

    /// Remembers the names of merged writes. Returns the lines of those that were known.
    pub fn record_named(&mut self, writes: &[NamedWrite], clock: i64) -> Vec<Range<u32>> {
        let mut duplicates = Vec::new();
        for write in writes.iter().filter(|write| !is_mark(write)) {
            if self.last(write.name) == 0 {
                self.record(write.name, NAMED, clock);
            } else {
                duplicates.push(write.ordinals.clone());
            }
        }
        duplicates
    }

    /// Remembers the writes of an entry.
    pub fn record_entry(&mut self, header: Header, merged: impl Iterator<Item = WriteId>, clock: i64) {
        self.record(header.sender, header.number, clock);
        for (sender, number) in merged {
            self.record(sender, number, clock);
        }
    }

    /// Remembers a write. When there are too many senders, the half that has been silent longest is forgotten.
    pub fn record(&mut self, sender: u64, number: u64, clock: i64) {
        self.0.insert(sender, (number, clock));
        if self.0.len() > SENDERS_MAX {
            let mut clocks: Vec<i64> = self.0.values().map(|&(_, clock)| clock).collect();
            let (_, &mut middle, _) = clocks.select_nth_unstable(SENDERS_MAX / 2);
            // Shards are few, and may send again after any time.
            let is_permanent = |sender| is_loopback(sender) || sender == FREE_SERIES;
            self.0.retain(|&sender, &mut (_, clock)| clock > middle || is_permanent(sender));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_ascend_with_the_place_in_the_log() {
        let at = |index, sequence| loopback_number(Identity { shard: 3, index, sequence });
        let places = [at(0, 0), at(0, 1), at(1, 0), at(1, u32::MAX), at(2, 0), at(1 << 37, 0)];
        assert!(places.is_sorted_by(|a, b| a < b), "{places:?}");
    }

    #[test]
    fn the_longest_silent_senders_are_forgotten_first() {
        let mut taken = LastWrites::default();
        taken.record(loopback_sender(3), 1, -1);
        for sender in 0..SENDERS_MAX as u64 {
            taken.record(sender, 1, sender as i64);
        }
        let newest = SENDERS_MAX as u64 - 1;
        assert_eq!([0, newest, loopback_sender(3)].map(|sender| taken.last(sender)), [0, 1, 1]);
        assert!(taken.0.len() < SENDERS_MAX && taken.0.len() >= SENDERS_MAX / 2 - 1);
    }
}
