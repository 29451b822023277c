//! The writes whose clients may retry them, by the digests of their bodies.

use catalog::MemberId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

/// How long after a write an identical one can be its retry.
const RETRY_WINDOW: Duration = Duration::from_mins(5);

/// Beyond this many records, the older half is forgotten.
const RECORDS_MAX: usize = 16_384;

/// Recent writes that are remembered. Covers a full accept queue.
const RECENT_MAX: usize = 4096;

/// The kernel's times of arrival are no more precise than this.
const ARRIVAL_PRECISION: Duration = Duration::from_millis(50);

/// A member's knowledge of the writes that are identical to a new one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Original {
    /// The new write is not a retry.
    Unknown,
    /// It is not yet known which shards commit the original, or whether its client gets the response.
    Pending,
    /// The client got no response, and these shards have committed their points.
    Abandoned(Vec<u32>),
}

/// The member that received a write.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Holder {
    /// This member. The number distinguishes identical writes.
    Local(u64),
    Peer(MemberId),
}

struct Record {
    since: Instant,
    /// Set once a local write is known to be abandoned.
    committed: Option<Vec<u32>>,
}

#[derive(Default)]
pub struct Ledger {
    records: BTreeMap<(u64, Holder), Record>,
    last_number: u64,
    /// The digests and arrivals of the latest writes.
    recent: VecDeque<(u64, Instant)>,
}

impl Ledger {
    /// Records a pending write of this member.
    pub fn insert_local(&mut self, digest: u64, now: Instant) -> Holder {
        self.last_number += 1;
        let holder = Holder::Local(self.last_number);
        self.insert(digest, holder, now);
        holder
    }

    pub fn insert(&mut self, digest: u64, holder: Holder, now: Instant) {
        if self.records.len() >= RECORDS_MAX {
            let mut times: Vec<Instant> = self.records.values().map(|record| record.since).collect();
            let (_, &mut median, _) = times.select_nth_unstable(RECORDS_MAX / 2);
            self.records.retain(|_, record| record.since > median);
        }
        self.records.insert((digest, holder), Record { since: now, committed: None });
    }

    pub fn remove(&mut self, digest: u64, holder: Holder) {
        self.records.remove(&(digest, holder));
    }

    pub fn mark_abandoned(&mut self, digest: u64, holder: Holder, committed: Vec<u32>) {
        if let Some(record) = self.records.get_mut(&(digest, holder)) {
            record.committed = Some(committed);
        }
    }

    /// Looks for the original of a write on this member. An abandoned one is returned only once.
    pub fn claim(&mut self, digest: u64, now: Instant) -> Original {
        let oldest = self.current(digest, now).find(|(holder, _)| matches!(holder, Holder::Local(_)));
        let Some((holder, record)) = oldest else { return Original::Unknown };
        let Some(committed) = record.committed.clone() else { return Original::Pending };

        self.remove(digest, holder);
        Original::Abandoned(committed)
    }

    /// Another member that may have the original of a write.
    pub fn peer(&self, digest: u64, now: Instant) -> Option<MemberId> {
        self.current(digest, now).find_map(|(holder, _)| match holder {
            Holder::Peer(member) => Some(member),
            Holder::Local(_) => None,
        })
    }

    pub fn note_arrival(&mut self, digest: u64, received: Instant) {
        if self.recent.len() == RECENT_MAX {
            self.recent.pop_front();
        }
        self.recent.push_back((digest, received));
    }

    /// Whether an identical write that arrived later was read first, as happens after a stall.
    pub fn is_overtaken(&self, digest: u64, received: Instant) -> bool {
        let retry_times = received + ARRIVAL_PRECISION..received + RETRY_WINDOW;
        self.recent.iter().any(|(other, arrived)| *other == digest && retry_times.contains(arrived))
    }

    fn current(&self, digest: u64, now: Instant) -> impl Iterator<Item = (Holder, &Record)> {
        let records = self.records.range((digest, Holder::Local(0))..=(digest, Holder::Peer(MemberId::MAX)));
        records
            .map(|((_, holder), record)| (*holder, record))
            .filter(move |(_, record)| now < record.since + RETRY_WINDOW)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_abandoned_write_has_one_retry_within_five_minutes() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut ledger = Ledger::default();
        for digest in [1, 2] {
            let holder = ledger.insert_local(digest, start);
            assert_eq!(ledger.claim(digest, start), Original::Pending);
            ledger.mark_abandoned(digest, holder, vec![7]);
        }

        assert_eq!(ledger.claim(1, at(299)), Original::Abandoned(vec![7]));
        assert_eq!(ledger.claim(1, at(299)), Original::Unknown);
        assert_eq!(ledger.claim(2, at(300)), Original::Unknown);
    }

    #[test]
    fn the_oldest_records_are_forgotten_first() {
        let start = Instant::now();
        let last = RECORDS_MAX as u64;
        let mut ledger = Ledger::default();
        for digest in 0..=last {
            ledger.insert(digest, Holder::Peer(3), start + Duration::from_millis(digest));
        }
        assert_eq!([0, last - 1, last].map(|digest| ledger.peer(digest, start)), [None, Some(3), Some(3)]);
    }
}
