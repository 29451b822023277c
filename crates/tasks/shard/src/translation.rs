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
}

impl Translation {
    /// The series column of each run in the target's numbers. `number` is called for series that are not cached.
    pub fn columns(
        &mut self,
        source: &SharedDirectory,
        runs: &[SourceRun],
        mut number: impl FnMut(&Series) -> u32,
    ) -> Vec<Vec<u32>> {
        if self.source.as_ptr() != Arc::as_ptr(source) {
            *self = Translation { source: Arc::downgrade(source), numbers: Vec::new() };
        }

        let mut locked = None;
        let mut translate = |&series: &u32| match self.numbers.get(series as usize) {
            Some(&known) if known != UNKNOWN => known,
            _ => {
                let source = locked.get_or_insert_with(|| source.lock());
                self.numbers.resize(source.len() as usize, UNKNOWN);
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
