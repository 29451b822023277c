//! Merges the points of several writes into long columns, as if their bodies had been one.

use member::merge::append;
use member::router::{Directories, Lanes, Points};
use model::{NamedWrite, SourceRun};
use std::collections::BTreeMap;
use std::sync::Arc;

pub struct Batch {
    directories: Directories,
    lanes: BTreeMap<u32, Vec<SourceRun>>,
    /// The position of the last run in its lane, by shard and address of the origin.
    last_runs: BTreeMap<(u32, usize), usize>,
    /// The ordinal of the next write's first line.
    lines: u32,
    named: BTreeMap<u32, Vec<NamedWrite>>,
}

impl Batch {
    pub fn new(directories: Directories) -> Batch {
        Batch {
            directories,
            lanes: BTreeMap::new(),
            last_runs: BTreeMap::new(),
            lines: 0,
            named: BTreeMap::new(),
        }
    }

    /// Whether the points use the same series numbers.
    pub fn accepts(&self, points: &Points) -> bool {
        Arc::ptr_eq(&self.directories, &points.directories)
    }

    /// Appends a write. `recycle` gets the runs that were copied.
    pub fn add(&mut self, lanes: Lanes, name: Option<u64>, mut recycle: impl FnMut(SourceRun)) {
        let first_line = self.lines;
        for (shard, runs) in lanes {
            let lane = self.lanes.entry(shard).or_default();
            for mut run in runs {
                for ordinal in run.ordinals.iter_mut() {
                    *ordinal += first_line;
                }

                self.lines = self.lines.max(run.ordinals.last().map_or(0, |last| last + 1));
                let at = self.last_runs.entry((shard, Arc::as_ptr(&run.origin).addr())).or_insert(lane.len());
                if lane.get_mut(*at).is_some_and(|last| append(last, &run)) {
                    recycle(run);
                } else {
                    *at = lane.len();
                    lane.push(run);
                }
            }

            if let Some(name) = name {
                self.named
                    .entry(shard)
                    .or_default()
                    .push(NamedWrite { name, ordinals: first_line..self.lines });
            }
        }
    }

    pub fn into_points(self, is_windowed: bool) -> Points {
        let Batch { lanes, directories, named, .. } = self;
        Points { lanes: lanes.into_iter().collect(), directories, named, is_windowed }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Column, Origin, Value};
    use test_support::chance::Chance;

    /// The shard and content of each point, in the order of their lines.
    fn points_of(lanes: &Lanes) -> Vec<String> {
        let mut points = BTreeMap::new();
        for (shard, run) in lanes.iter().flat_map(|(shard, runs)| runs.iter().map(move |run| (shard, run))) {
            for (row, ordinal) in run.ordinals.iter().enumerate() {
                let fields: Vec<_> =
                    run.fields.iter().map(|(name, column)| (name, column.get(row))).collect();
                let point =
                    format!("{shard} {} {} {} {fields:?}", run.origin.name, run.series[row], run.times[row]);
                assert_eq!(points.insert(ordinal, point), None, "ordinals are unique");
            }
        }

        points.into_values().collect()
    }

    fn random_write(chance: &Chance, origins: &[Arc<Origin>]) -> Lanes {
        let mut lanes: BTreeMap<u32, Vec<SourceRun>> = BTreeMap::new();
        for ordinal in 0..=chance.below(8) as u32 {
            let mut column = Column::default();
            column.push(
                [Value::Float(1.5), Value::Int(ordinal.into()), Value::str("s")][chance.below(3) as usize]
                    .clone(),
            );

            lanes.entry(chance.below(3) as u32).or_default().push(SourceRun {
                origin: origins[chance.below(2) as usize].clone(),
                times: vec![chance.below(1000) as i64],
                series: vec![chance.below(10) as u32],
                ordinals: vec![ordinal],
                fields: vec![(if chance.one_in(5) { "rare" } else { "v" }.into(), column)],
            });
        }

        lanes.into_iter().collect()
    }

    #[test]
    fn a_batch_has_the_points_of_its_writes_in_order_and_in_fewer_runs() {
        let origins =
            ["a", "b"].map(|name| Arc::new(Origin { db: "db".into(), rp: "rp".into(), name: name.into() }));
        for seed in 0..50 {
            let chance = Chance::new(seed);
            let mut batch = Batch::new([].into());
            let mut expected = Vec::new();
            for _ in 0..20 {
                let write = random_write(&chance, &origins);
                expected.extend(points_of(&write));
                batch.add(write, None, drop);
            }

            let lanes = batch.into_points(false).lanes;
            assert_eq!(points_of(&lanes), expected);
            assert!(lanes.iter().map(|(_, runs)| runs.len()).sum::<usize>() < expected.len() * 2 / 3);
        }
    }
}
