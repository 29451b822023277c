//! The series of a shard, and the log entry that carries points to it.

use crate::{Column, Name, TagSet, Time};
use std::ops::Range;
use std::sync::Arc;

/// The database, retention policy and measurement that points belong to.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Origin {
    pub db: Name,
    pub rp: Name,
    /// Measurement.
    pub name: Name,
}

/// The retention policy that InfluxDB gives a new database.
pub const AUTOGEN: &str = "autogen";

/// Whether a reader of the retention policy `read` gets the points of `written`. Agents usually name no policy, and
/// scripts usually read [`AUTOGEN`], so that one also covers the empty policy.
pub fn policy_covers(read: &str, written: &str) -> bool {
    read == written || (read == AUTOGEN && written.is_empty())
}

#[derive(Clone, Debug)]
pub struct Series {
    pub origin: Arc<Origin>,
    pub tags: TagSet,
}

/// The series of one shard, numbered in the order in which the shard first saw them. Only grows:
/// a number in the log always means the same series.
#[derive(Clone, Debug, Default)]
pub struct SeriesTable {
    series: Vec<Series>,
}

impl SeriesTable {
    /// Panics if the table does not have the number. Entries are checked for this when they are decoded.
    #[inline]
    pub fn get(&self, id: u32) -> &Series {
        &self.series[id as usize]
    }

    /// The number of series, which is also the number of the next one.
    pub fn len(&self) -> u32 {
        self.series.len() as u32
    }

    pub fn is_empty(&self) -> bool {
        self.series.is_empty()
    }

    /// Adds a series under the next number.
    pub fn push(&mut self, series: Series) {
        self.series.push(series);
    }

    /// The series from number `from` on.
    pub fn since(&self, from: u32) -> &[Series] {
        &self.series[(from as usize).min(self.series.len())..]
    }
}

/// The points of one origin in one entry.
#[derive(Clone, Debug)]
pub struct SourceRun {
    pub origin: Arc<Origin>,
    pub times: Vec<Time>,
    /// Series number of each point.
    pub series: Vec<u32>,
    /// Line number of each point within the write, so that the order over all runs can be restored.
    pub ordinals: Vec<u32>,
    /// Fields in any order, each column as long as `times`.
    pub fields: Vec<(Name, Column)>,
}

impl SourceRun {
    /// The points at some rows, in ascending order.
    pub fn gather(&self, rows: &[u32]) -> SourceRun {
        SourceRun {
            origin: self.origin.clone(),
            times: rows.iter().map(|&row| self.times[row as usize]).collect(),
            series: rows.iter().map(|&row| self.series[row as usize]).collect(),
            ordinals: rows.iter().map(|&row| self.ordinals[row as usize]).collect(),
            fields: self.fields.iter().map(|(name, column)| (name.clone(), column.gather(rows))).collect(),
        }
    }

    fn slice(&self, from: usize, to: usize) -> SourceRun {
        let fields = self.fields.iter().map(|(name, column)| (name.clone(), column.slice(from, to)));
        SourceRun {
            origin: self.origin.clone(),
            times: self.times[from..to].to_vec(),
            series: self.series[from..to].to_vec(),
            ordinals: self.ordinals[from..to].to_vec(),
            fields: fields.collect(),
        }
    }
}

/// The points of one write for one shard, and the series that are new to it.
#[derive(Clone, Debug, Default)]
pub struct Entry {
    /// Wall clock of the member that accepted the write. `now()` returns it.
    pub clock: Time,
    /// Number of the first of `new_series`.
    pub first_series: u32,
    pub new_series: Vec<Series>,
    pub runs: Vec<SourceRun>,
    /// The writes with an identity that were merged into this one.
    pub named: Vec<NamedWrite>,
}

/// The lines of a write that has an identity. A shard ignores them if it has already seen `name`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedWrite {
    pub name: u64,
    pub ordinals: Range<u32>,
}

impl Entry {
    pub fn remove_lines(&mut self, ordinals: &Range<u32>) {
        for run in std::mem::take(&mut self.runs) {
            let from = run.ordinals.partition_point(|ordinal| *ordinal < ordinals.start);
            let to = run.ordinals.partition_point(|ordinal| *ordinal < ordinals.end);
            if from >= to {
                self.runs.push(run);
                continue;
            }

            let rest = [run.slice(0, from), run.slice(to, run.times.len())];
            self.runs.extend(rest.into_iter().filter(|run| !run.times.is_empty()));
        }
    }

    pub fn points(&self) -> usize {
        self.runs.iter().map(|run| run.times.len()).sum()
    }

    /// Splits the entry into parts of `points` points, in line order. The parts omit the new series.
    pub fn parts(&self, points: usize) -> impl Iterator<Item = Entry> {
        let mut ordinals: Vec<u32> = self.runs.iter().flat_map(|run| run.ordinals.iter().copied()).collect();
        ordinals.sort_unstable();
        let ends = ordinals.into_iter().skip(points).step_by(points).map(Some).chain([None]);
        let mut taken = vec![0; self.runs.len()];

        ends.map(move |end| {
            let mut runs = Vec::with_capacity(self.runs.len());
            for (run, taken) in self.runs.iter().zip(&mut taken) {
                let from = *taken;
                let rest = &run.ordinals[from..];
                *taken += end.map_or(rest.len(), |end| rest.partition_point(|ordinal| *ordinal < end));
                runs.push(run.slice(from, *taken));
            }
            Entry { clock: self.clock, runs, ..Entry::default() }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_follow_the_lines() {
        let run = |ordinals: &[u32]| SourceRun {
            origin: Arc::new(Origin { db: "db".into(), rp: "rp".into(), name: "m".into() }),
            times: ordinals.iter().map(|&ordinal| Time::from(ordinal)).collect(),
            series: ordinals.to_vec(),
            ordinals: ordinals.to_vec(),
            fields: vec![(
                "v".into(),
                ordinals.iter().map(|&ordinal| f64::from(ordinal)).collect::<Vec<_>>().into(),
            )],
        };

        let entry =
            Entry { clock: 9, runs: vec![run(&[0, 2, 3, 7]), run(&[1, 4, 5, 6])], ..Entry::default() };
        let parts = |points| entry.parts(points).map(|part| part.runs).collect::<Vec<_>>();
        for (points, expected) in [
            (3, vec![[vec![0, 2], vec![1]], [vec![3], vec![4, 5]], [vec![7], vec![6]]]),
            (4, vec![[vec![0, 2, 3], vec![1]], [vec![7], vec![4, 5, 6]]]),
            (8, vec![[vec![0, 2, 3, 7], vec![1, 4, 5, 6]]]),
        ] {
            let expected =
                expected.iter().map(|runs| runs.iter().map(|ordinals| run(ordinals)).collect::<Vec<_>>());
            assert_eq!(format!("{:?}", parts(points)), format!("{:?}", expected.collect::<Vec<_>>()));
        }
    }
}
