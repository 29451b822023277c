//! Translates series numbers. A router, each stream to a leader, and each shard's log number their series independently, so
//! that each can free them at any time.

use crate::directory::{Directory, SharedDirectory};
use model::{Series, SourceRun};
use parking_lot::Mutex;
use std::sync::{Arc, Weak};

const UNKNOWN: u32 = u32::MAX;

/// Caches the target's number for each series of a source directory. It is reset when the source changes.
#[derive(Default)]
pub struct Translation {
    source: Weak<Mutex<Directory>>,
    numbers: Vec<u32>,
    /// The number of series that were translated.
    translated: u32,
}

impl Translation {
    /// For a source that is a copy of the target.
    pub fn identity(source: &SharedDirectory) -> Translation {
        let translated = source.lock().len();
        Translation { source: Arc::downgrade(source), numbers: (0..translated).collect(), translated }
    }

    /// Like [`Self::columns`], with the numbers of `target`. While that has only this source's series, it is not searched,
    /// and so needs no index of its own.
    pub fn columns_in(
        &mut self,
        source: &SharedDirectory,
        runs: &[SourceRun],
        target: &mut Directory,
    ) -> Vec<Vec<u32>> {
        self.follow(source);
        let is_only_source = self.translated == target.len();
        self.columns(source, runs, |Series { origin, tags }| {
            if is_only_source { target.add(origin, tags) } else { target.number(origin, tags) }
        })
    }

    fn follow(&mut self, source: &SharedDirectory) {
        if self.source.as_ptr() != Arc::as_ptr(source) {
            *self = Translation { source: Arc::downgrade(source), ..Translation::default() };
        }
    }

    /// The series column of each run in the target's numbers. `number` is called for series that are not cached.
    pub fn columns(
        &mut self,
        source: &SharedDirectory,
        runs: &[SourceRun],
        mut number: impl FnMut(&Series) -> u32,
    ) -> Vec<Vec<u32>> {
        self.follow(source);

        let mut locked = None;
        let mut translate = |&series: &u32| match self.numbers.get(series as usize) {
            Some(&known) if known != UNKNOWN => known,
            _ => {
                let source = locked.get_or_insert_with(|| source.lock());
                self.numbers.resize(source.len() as usize, UNKNOWN);
                self.translated += 1;
                self.numbers[series as usize] = number(source.table().get(series));
                self.numbers[series as usize]
            }
        };
        runs.iter().map(|run| run.series.iter().map(&mut translate).collect()).collect()
    }
}

/// Exchanges the series columns of the runs with `columns`. A second call restores them.
pub fn swap_series(runs: &mut [SourceRun], columns: &mut [Vec<u32>]) {
    for (run, column) in runs.iter_mut().zip(columns) {
        std::mem::swap(&mut run.series, column);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Origin, TagSet};
    use test_support::chance::Chance;

    #[test]
    fn a_target_has_each_series_once_whichever_sources_it_came_from() {
        let origin = Arc::new(Origin { db: "db".into(), rp: "rp".into(), name: "m".into() });
        for seed in 0..50 {
            let chance = Chance::new(seed);
            let mut source = SharedDirectory::default();
            let mut translation = Translation::default();
            let mut target = Directory::default();
            let mut plain = Directory::default();

            for _ in 0..40 {
                let tags = TagSet::new([("host", chance.below(12).to_string())]);
                match chance.below(12) {
                    0 => source = SharedDirectory::default(),
                    1 => {
                        source = Arc::new(Mutex::new(Directory::of(target.table())));
                        translation = Translation::identity(&source);
                    }
                    2 => assert_eq!(target.number(&origin, &tags), plain.number(&origin, &tags)),
                    _ => {}
                }

                let series = vec![source.lock().number(&origin, &tags)];
                let run = SourceRun {
                    origin: origin.clone(),
                    times: vec![0],
                    series,
                    ordinals: vec![0],
                    fields: Vec::new(),
                };
                let columns = translation.columns_in(&source, &[run], &mut target);
                assert_eq!(columns, [[plain.number(&origin, &tags)]], "seed {seed}");
            }
        }
    }
}
