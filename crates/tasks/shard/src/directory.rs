//! Maps the origin and tags of a shard's series to their numbers.

use crate::series_memory::{Quota, QuotaCharge};
use hashbrown::HashTable;
use model::units::SECOND;
use model::{Origin, Series, SeriesTable, SourceRun, TagSet, Time};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::hash::BuildHasher;
use std::sync::Arc;

pub type SharedDirectory = Arc<Mutex<Directory>>;

/// Numbers series in the order in which they first appear. The next log entry defines those that the log lacks.
#[derive(Debug, Default)]
pub struct Directory {
    series: SeriesTable,
    /// Covers a prefix of `series`; [`Self::find`] indexes the rest first. It has the hashes, so that growing is cheap.
    index: HashTable<(u32, u32)>,
    hasher: foldhash::fast::FixedState,
    names: QuotaCharge,
    /// Number of series that the log defines.
    logged: u32,
    /// In a router's directory, the number of series that were restored or attributed to a write.
    claimed: u32,
    /// Those of them that are not [`InFlight`].
    settled: u32,
    /// In the directory of a cluster member's router, when each series was last written, in Unix seconds.
    written: Vec<u32>,
}

/// The series that a write has added to a router's directories. Until the write ends and drops this, their shards may not
/// know them, although they are in use.
#[derive(Default)]
pub struct InFlight(BTreeMap<usize, (SharedDirectory, u32)>);

impl InFlight {
    /// Claims the series that no write has claimed yet. Every call must pass the same directories.
    pub fn claim_new(&mut self, directories: &[SharedDirectory]) {
        for (shard, shared) in directories.iter().enumerate() {
            let mut directory = shared.lock();
            let new = directory.len() - directory.claimed;
            if new > 0 {
                directory.claimed += new;
                let (_, count) = self.0.entry(shard).or_insert_with(|| (shared.clone(), 0));
                *count += new;
            }
        }
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        for (directory, count) in self.0.values() {
            let mut directory = directory.lock();
            directory.settled += count;
            directory.names.notify();
        }
    }
}

impl Directory {
    /// All these series are logged.
    pub fn of(series: &SeriesTable) -> Directory {
        let all = series.len();
        let mut directory = Directory { logged: all, claimed: all, settled: all, ..Directory::default() };
        for Series { origin, tags } in series.since(0) {
            directory.add(origin, tags);
        }
        directory
    }

    /// The number of a series, which is assigned now if it is new.
    pub fn number(&mut self, origin: &Arc<Origin>, tags: &TagSet) -> u32 {
        self.find(origin, tags).unwrap_or_else(|| self.add(origin, tags))
    }

    /// The number of a known series.
    pub fn find(&mut self, origin: &Arc<Origin>, tags: &TagSet) -> Option<u32> {
        self.complete_index();
        let hash = self.hash(origin, tags);
        let found = self.index.find(spread(hash), |&(known, at)| {
            if known != hash {
                return false;
            }
            let series = self.series.get(at);
            series.tags == *tags && (Arc::ptr_eq(&series.origin, origin) || series.origin == *origin)
        });
        found.map(|&(_, number)| number)
    }

    /// Assigns a number to a series that is not known.
    pub fn add(&mut self, origin: &Arc<Origin>, tags: &TagSet) -> u32 {
        let number = self.series.len();
        self.names.add(tags.as_bytes());
        self.series.push(Series { origin: origin.clone(), tags: tags.clone() });
        number
    }

    fn complete_index(&mut self) {
        for number in self.index.len() as u32..self.series.len() {
            let Series { origin, tags } = self.series.get(number);
            let hash = self.hash(origin, tags);
            self.index.insert_unique(spread(hash), (hash, number), |&(hash, _)| spread(hash));
        }
    }

    fn hash(&self, origin: &Origin, tags: &TagSet) -> u32 {
        self.hasher.hash_one((tags.as_bytes(), &origin.name)) as u32
    }

    /// Charges the names of its current and future series to `quota`.
    pub fn charge_to(&mut self, quota: &Arc<Quota>) {
        self.names.enter(quota);
    }

    pub fn shared_in(mut self, quota: &Arc<Quota>) -> SharedDirectory {
        self.charge_to(quota);
        Arc::new(Mutex::new(self))
    }

    /// There is no memory for the name of another series.
    pub fn is_full(&self) -> bool {
        self.names.is_full()
    }

    pub fn note_written(&mut self, runs: &[SourceRun], now: Time) {
        self.written.resize(self.len() as usize, 0);
        let seconds = (now / SECOND) as u32;
        for run in runs {
            for &series in &run.series {
                self.written[series as usize] = seconds;
            }
        }
    }

    /// The series of [`Self::note_written`], each with the end of the second of its last write.
    pub fn written(&self) -> impl Iterator<Item = (&Series, Time)> {
        self.series
            .since(0)
            .iter()
            .zip(self.written.iter().map(|seconds| (Time::from(*seconds) + 1) * SECOND))
    }

    pub fn table(&self) -> &SeriesTable {
        &self.series
    }

    /// Number of series that the log defines.
    pub fn logged(&self) -> u32 {
        self.logged
    }

    /// The series that the log does not define yet.
    pub fn unlogged(&self) -> &[Series] {
        self.series.since(self.logged)
    }

    /// The log defines the first `series` series now.
    pub fn set_logged(&mut self, series: u32) {
        self.logged = series;
    }

    /// Number of a router's series that are not [`InFlight`].
    pub fn settled(&self) -> u32 {
        self.settled
    }

    pub fn len(&self) -> u32 {
        self.series.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

/// The hash table needs 64 well-mixed bits, but the stored hash has 32.
fn spread(hash: u32) -> u64 {
    u64::from(hash).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[test]
    fn only_writes_of_new_series_notify_the_quota() {
        let quota = Quota::new(1000);
        let was_notified = || quota.changed.notified().now_or_never().is_some();
        let directories = [Directory::default().shared_in(&quota)];

        let origin = Arc::new(Origin { db: "db".into(), rp: "rp".into(), name: "m".into() });
        for is_new in [true, false] {
            let mut write = InFlight::default();
            directories[0].lock().number(&origin, &TagSet::empty());
            write.claim_new(&directories);
            assert_eq!(was_notified(), is_new, "during the write");
            drop(write);
            assert_eq!(was_notified(), is_new, "at its end");
        }
    }
}
