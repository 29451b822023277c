//! The leader's side of a shard: assigns each write its position in the log, exactly once.

use crate::directory::{Directory, SharedDirectory};
use crate::entry::{Chain, Header, WriteId};
use crate::recovery::LeaderState;
use crate::series_memory::Quota;
use crate::taken::FREE_SERIES;
use model::{Entry, NamedWrite, Time};
use std::sync::Arc;

pub struct Sequencer {
    /// The series of the shard since they were last freed.
    pub directory: SharedDirectory,
    /// The quota that the directory is charged to.
    quota: Arc<Quota>,
    chain: Chain,
    taken: crate::taken::LastWrites,
    clock: Time,
}

/// A write, encoded as the next log entry. The sequencer is unchanged until [`Sequencer::accept`].
pub struct SequencedWrite {
    pub bytes: Vec<u8>,
    header: Header,
    merged: Vec<WriteId>,
    named: Vec<NamedWrite>,
    clock: Time,
    /// Number of series that the log defines with this entry.
    series: u32,
}

impl Sequencer {
    /// Continues from the end of the log.
    pub fn new(epoch: u64, leader: &mut LeaderState, quota: Arc<Quota>) -> Sequencer {
        let directory = std::mem::take(&mut leader.directory).shared_in(&quota);
        Sequencer {
            directory,
            quota,
            chain: Chain::begin(epoch),
            taken: leader.taken.clone(),
            clock: leader.clock,
        }
    }

    /// The earliest clock of entries that use the directory's series numbers.
    pub fn numbered_since(&self) -> Time {
        self.taken.series_freed_at().map_or(Time::MIN, |clock| clock + 1)
    }

    pub fn taken(&self) -> &crate::taken::LastWrites {
        &self.taken
    }

    /// The number of the sender's last write; 0 before the first.
    pub fn last_of(&self, sender: u64) -> u64 {
        self.taken.last(sender)
    }

    /// Returns true if the shard has this write, or a later one of its sender.
    pub fn has_accepted(&self, (sender, number): WriteId) -> bool {
        number <= self.taken.last(sender)
    }

    /// Encodes a write, which must use the shard's series numbers, as the next entry. Its clock is `clock`, or just after
    /// that of the previous entry. A duplicate write becomes an entry that is ignored when the log is run.
    ///
    /// `merged` are further writes whose points the entry has. With them, no write may be a duplicate.
    pub fn next(
        &self,
        (sender, number): WriteId,
        merged: &[WriteId],
        clock: Time,
        entry: &mut Entry,
    ) -> SequencedWrite {
        let chain = if self.has_accepted((sender, number)) { Chain::default() } else { self.chain.next() };
        let header = Header { sender, number, chain };
        let clock = clock.max(self.clock + 1);

        let directory = self.directory.lock();
        entry.clock = clock;
        entry.first_series = directory.logged();
        entry.new_series = directory.unlogged().to_vec();
        let series = directory.len();
        drop(directory);

        let bytes = header.encode_merged(merged, entry);
        SequencedWrite { bytes, header, merged: merged.to_vec(), named: entry.named.clone(), clock, series }
    }

    /// Advances past an entry that was logged or proposed.
    pub fn accept(&mut self, entry: &SequencedWrite) {
        let Header { sender, chain, .. } = entry.header;
        self.directory.lock().set_logged(entry.series);
        self.taken.record_entry(entry.header, entry.merged.iter().copied(), entry.clock);
        self.taken.record_named(&entry.named, entry.clock);
        self.chain = chain;
        self.clock = entry.clock;

        if sender == FREE_SERIES {
            self.directory = Directory::default().shared_in(&self.quota);
        }
    }

    /// The clock of the last entry.
    pub fn clock(&self) -> Time {
        self.clock
    }

    /// The clock of the next entry without points.
    pub fn tick(&mut self, clock: Time) -> Time {
        self.clock = clock.max(self.clock + 1);
        self.clock
    }
}
