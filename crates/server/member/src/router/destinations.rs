//! The shards that need the points of each measurement of one database and retention policy.

use hashbrown::HashMap;
use model::{Name, TagSet};
use pipeline::partition::Placement;
use pipeline::task::Task;
use smallvec::SmallVec;
use std::collections::BTreeMap;

/// Tasks with equal destinations need a series in the same shard.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Destination {
    Shard(u32),
    ByTags(Placement),
}

#[derive(Clone)]
pub struct Destinations {
    shards: u32,
    /// By measurement, the number of `from` nodes with each destination. An empty name stands for all measurements.
    counts: HashMap<Name, BTreeMap<Destination, usize>>,
}

impl Destinations {
    pub fn new(shards: u32) -> Destinations {
        Destinations { shards, counts: HashMap::new() }
    }

    fn of_task(&self, task: &Task) -> Destination {
        let fixed = task.placement.fixed_shard(self.shards);
        fixed.map_or_else(|| Destination::ByTags(task.placement.clone()), Destination::Shard)
    }

    /// Adds a `from` node of `task`. Returns true if its destination is new for the measurement.
    pub fn add(&mut self, task: &Task, measurement: &str) -> bool {
        let destination = self.of_task(task);
        let count = self.counts.entry(measurement.into()).or_default().entry(destination).or_default();
        *count += 1;
        *count == 1
    }

    /// Reverts [`Self::add`]. Returns true if the measurement has lost a destination.
    pub fn remove(&mut self, task: &Task, measurement: &str) -> bool {
        let destination = self.of_task(task);
        let Some(counts) = self.counts.get_mut(measurement) else { return false };
        let Some(count) = counts.get_mut(&destination) else { return false };
        *count -= 1;

        if *count > 0 {
            return false;
        }

        counts.remove(&destination);
        if counts.is_empty() {
            self.counts.remove(measurement);
        }
        true
    }

    /// The shards that need a series, in ascending order.
    pub fn shards(&self, measurement: &str, tags: &TagSet) -> SmallVec<u32, 4> {
        let counts = [measurement, ""].into_iter().filter_map(|name| self.counts.get(name));
        let shard = |destination: &Destination| match destination {
            Destination::Shard(shard) => *shard,
            Destination::ByTags(placement) => placement.shard(tags, self.shards),
        };
        let mut shards: SmallVec<u32, 4> = counts.flat_map(BTreeMap::keys).map(shard).collect();
        shards.sort_unstable();
        shards.dedup();
        shards
    }
}
