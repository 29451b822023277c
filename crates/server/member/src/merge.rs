//! Merges the batches that several members send to a shard at the end of a commit window into one entry. The number of
//! entries then does not grow with the members.

use hashbrown::HashMap;
use model::{Entry, NamedWrite, Origin, SourceRun};
use shard::entry::WriteId;
use shard::running::POINTS_PER_PART;
use std::sync::Arc;
use std::time::Duration;

/// How long the batch of a commit window waits for those of the other members.
pub const MERGE_DELAY: Duration = Duration::from_millis(2);

/// A batch has little more than 256 KiB of text, so this many stay far below the size limit of an entry.
const WRITES_MAX: usize = 16;

/// Writes of different senders, as if their bodies had been one.
#[derive(Default)]
pub(crate) struct MergedWrites {
    pub identities: Vec<WriteId>,
    pub entry: Entry,
    /// The position of each origin's last run.
    last_runs: HashMap<Arc<Origin>, usize>,
    /// The ordinal of the next write's first line.
    lines: u32,
}

impl MergedWrites {
    /// Whether another write of this sender can be added. Each sender has one at most, so none is a retry of another.
    pub fn accepts(&self, sender: u64) -> bool {
        let has_room = self.identities.len() < WRITES_MAX && self.entry.points() < POINTS_PER_PART;
        has_room && self.identities.iter().all(|(other, _)| *other != sender)
    }

    /// Appends a write. All must have the same series numbers.
    pub fn add(&mut self, identity: WriteId, write: Entry) {
        self.identities.push(identity);
        self.entry.clock = self.entry.clock.max(write.clock);
        let first_line = self.lines;

        for NamedWrite { name, ordinals } in write.named {
            let ordinals = first_line + ordinals.start..first_line + ordinals.end;
            self.lines = self.lines.max(ordinals.end);
            self.entry.named.push(NamedWrite { name, ordinals });
        }

        let runs = &mut self.entry.runs;
        for mut run in write.runs {
            for ordinal in &mut run.ordinals {
                *ordinal += first_line;
            }
            self.lines = self.lines.max(run.ordinals.last().map_or(0, |last| last + 1));

            let at = self.last_runs.entry(run.origin.clone()).or_insert(runs.len());
            if !runs.get_mut(*at).is_some_and(|last| append(last, &run)) {
                *at = runs.len();
                runs.push(run);
            }
        }
    }
}

/// Appends `more` if its lines come later and it has the same fields in the same order. Padding could multiply the size.
pub fn append(run: &mut SourceRun, more: &SourceRun) -> bool {
    let has_same_fields =
        run.fields.iter().map(|(name, _)| name).eq(more.fields.iter().map(|(name, _)| name));
    if !has_same_fields || run.ordinals.last() >= more.ordinals.first() {
        return false;
    }

    run.times.extend(&more.times);
    run.series.extend(&more.series);
    run.ordinals.extend(&more.ordinals);
    for ((_, column), (_, more)) in run.fields.iter_mut().zip(&more.fields) {
        column.append(more);
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Column;
    use test_support::chance::Chance;

    /// The content of each point, in the order of the lines.
    fn points_of(entry: &Entry) -> Vec<String> {
        let mut points = std::collections::BTreeMap::new();
        for run in &entry.runs {
            assert!(run.ordinals.is_sorted());
            for (row, ordinal) in run.ordinals.iter().enumerate() {
                let (name, column) = &run.fields[0];
                let point = format!("{} {} {name}={:?}", run.origin.name, run.series[row], column.get(row));
                assert_eq!(points.insert(ordinal, point), None, "ordinals are unique");
            }
        }
        points.into_values().collect()
    }

    /// The write's lines have gaps, where other shards got the points.
    fn random_write(chance: &Chance, name: u64) -> Entry {
        let run = |(first, measurement): (u32, &str)| {
            let ordinals: Vec<u32> = (0..=chance.below(4) as u32).map(|line| first + 5 * line).collect();
            let values: Vec<f64> = ordinals.iter().map(|_| chance.below(1000) as f64).collect();
            SourceRun {
                origin: Arc::new(Origin { db: "db".into(), rp: "rp".into(), name: measurement.into() }),
                times: vec![0; ordinals.len()],
                series: ordinals.iter().map(|_| chance.below(10) as u32).collect(),
                ordinals,
                fields: vec![(if chance.one_in(5) { "rare" } else { "v" }.into(), Column::from(values))],
            }
        };

        let runs = [(0, "a"), (2, "b"), (3, "a")].map(run).into();
        let named = vec![NamedWrite { name, ordinals: chance.below(9) as u32..10 + chance.below(30) as u32 }];
        Entry { runs, named, ..Entry::default() }
    }

    #[test]
    fn a_merged_entry_has_the_points_of_its_writes_in_order_and_drops_the_same_duplicates() {
        for seed in 0..50 {
            let chance = Chance::new(seed);
            let duplicate = chance.below(6) as usize;
            let mut merged = MergedWrites::default();
            let mut expected = Vec::new();

            for sender in 0..6 {
                let mut write = random_write(&chance, sender);
                merged.add((sender, 1), write.clone());
                if sender as usize == duplicate {
                    write.remove_lines(&write.named[0].ordinals.clone());
                }
                expected.extend(points_of(&write));
            }

            let mut entry = merged.entry;
            assert!(entry.runs.len() < 6 * 3);
            entry.remove_lines(&entry.named[duplicate].ordinals.clone());
            assert_eq!(points_of(&entry), expected, "seed {seed}");
        }
    }
}
