//! Detects that a quorum has lost entries that this replica had committed, which a power failure of all members can cause.

use std::cmp::Ordering;

use raft_log::EntryId;

/// The last entry that was committed here before the start.
#[derive(Clone, Copy)]
pub(crate) struct PriorCommit {
    pub id: EntryId,
    /// The term of the stored vote. Leaders of earlier terms may lack the entry, even if its own term is earlier still.
    pub vote_term: u64,
}

impl PriorCommit {
    /// Whether a leader must have the entry, and `ids` from its log prove that it does not.
    pub fn is_lost(self, leader_term: u64, ids: impl IntoIterator<Item = EntryId>) -> bool {
        // Terms never decrease within a log.
        let contradicts = |id: EntryId| match id.term.cmp(&self.id.term) {
            Ordering::Less => id.index >= self.id.index,
            Ordering::Equal => false,
            Ordering::Greater => id.index <= self.id.index,
        };
        leader_term >= self.vote_term && ids.into_iter().any(contradicts)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_in_the_place_of_committed_ones() {
        let id = |(term, index)| EntryId { term, index };
        let committed = PriorCommit { id: id((2, 7)), vote_term: 5 };
        for (entries, expected) in [
            (vec![], false),
            (vec![(1, 3), (2, 4), (2, 7), (3, 8)], false),
            (vec![(2, 7), (5, 8), (5, 9)], false),
            (vec![(2, 6), (3, 7)], true),
            (vec![(3, 2)], true),
            (vec![(1, 6)], false),
            (vec![(1, 7)], true),
            (vec![(1, 9), (5, 10)], true),
        ] {
            assert_eq!(committed.is_lost(5, entries.iter().copied().map(id)), expected, "{entries:?}");
        }
    }
}
