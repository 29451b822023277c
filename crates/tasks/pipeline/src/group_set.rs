//! The groups that have reached a node in one shard, for `working_cardinality`. All tasks with the
//! same grouping share group numbers, so the highest number does not give the count for one node.

use crate::edge::Message;
use crate::state::is_dense;
use std::collections::BTreeSet;

#[derive(Debug, Default)]
pub struct GroupSet {
    bits: Vec<u64>,
    /// The groups beyond `bits`, while they are too few to extend it.
    sparse: BTreeSet<u32>,
    count: u64,
    /// All groups below this one are in the set.
    whole_to: u32,
}

impl GroupSet {
    pub fn count(&self) -> u64 {
        self.count
    }

    pub fn add_message(&mut self, message: &Message) {
        match message {
            Message::None => {}
            // Usually the set has every group already, which takes only one comparison to check.
            Message::Stream(run) if run.groups_end <= self.whole_to => {}
            Message::Stream(run) => self.add_all(run.groups.iter().copied()),
            Message::Batches(batches) => self.add_all(batches.iter().map(|batch| batch.group)),
        }
    }

    pub fn add_all(&mut self, groups: impl IntoIterator<Item = u32>) {
        for group in groups {
            if group >= self.whole_to {
                self.add(group);
            }
        }
        while self.has(self.whole_to) {
            self.whole_to += 1;
        }
    }

    pub fn remove(&mut self, group: u32) {
        if self.has(group) {
            match self.bits.get_mut(group as usize / 64) {
                Some(word) => *word &= !(1 << (group % 64)),
                None => drop(self.sparse.remove(&group)),
            }
            self.count -= 1;
            self.whole_to = self.whole_to.min(group);
        }
    }

    fn has(&self, group: u32) -> bool {
        match self.bits.get(group as usize / 64) {
            Some(word) => word >> (group % 64) & 1 == 1,
            None => self.sparse.contains(&group),
        }
    }

    fn add(&mut self, group: u32) {
        if self.has(group) {
            return;
        }

        self.count += 1;
        match self.bits.get_mut(group as usize / 64) {
            Some(word) => *word |= 1 << (group % 64),
            None => drop(self.sparse.insert(group)),
        }

        // A bit is far smaller than a state.
        if let Some(&last) = self.sparse.last().filter(|last| is_dense(self.count as usize, **last / 8)) {
            self.bits.resize(last as usize / 64 + 1, 0);
            for group in std::mem::take(&mut self.sparse) {
                self.bits[group as usize / 64] |= 1 << (group % 64);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::GroupSet;
    use crate::fixture::task;
    use crate::task::RestoredLevels;
    use crate::{Effects, Shard};
    use model::{Column, Entry, Origin, Series, SourceRun, TagSet};
    use proptest::prelude::*;
    use std::collections::BTreeSet;
    use std::sync::Arc;

    /// Both nodes number groups alike, and only the last of the three gets as far as the second.
    #[test]
    fn a_node_counts_the_groups_that_reach_it() {
        let task = task("stream|from().groupBy('h')|where(lambda: \"v\" > 5.0)|httpOut('o')");
        let mut shard = Shard::new(0, 1, jiff::tz::TimeZone::UTC, None);
        shard.start(task.clone(), Arc::from(&b""[..]), RestoredLevels::default());

        let origin = Arc::new(Origin { db: "db".into(), rp: "rp".into(), name: "m".into() });
        let series = |host: &str| Series { origin: origin.clone(), tags: TagSet::new([("h", host)]) };
        let run = SourceRun {
            origin: origin.clone(),
            times: vec![1, 2, 3, 4],
            series: vec![0, 1, 2, 2],
            ordinals: vec![0, 1, 2, 3],
            fields: vec![("v".into(), Column::from(vec![1.0, 2.0, 9.0, 8.0]))],
        };

        let new_series = ["a", "b", "c"].map(series).into();
        let entry = Entry { clock: 0, first_series: 0, new_series, runs: vec![run], named: Vec::new() };
        shard.apply(0, entry, &mut Effects::default());
        assert_eq!([2, 3].map(|node| task.stats(node).working_cardinality()), [3, 1]);
    }

    proptest! {
        #[test]
        fn it_counts_what_a_set_counts(runs in prop::collection::vec(prop::collection::vec(prop_oneof![8 => 0u32..200, 1 => 0u32..30_000], 0..40), 0..20)) {
            let mut seen = GroupSet::default();
            let mut set = BTreeSet::new();
            for run in runs {
                set.extend(run.iter().copied());
                seen.add_all(run.iter().copied());
                for group in run.iter().step_by(5) {
                    set.remove(group);
                    seen.remove(*group);
                }
                prop_assert!(set.iter().all(|group| seen.has(*group)));
                prop_assert_eq!(seen.count(), set.len() as u64);
                prop_assert!((0..seen.whole_to).all(|group| set.contains(&group)));
                prop_assert!(!set.contains(&seen.whole_to));
            }
        }
    }
}
