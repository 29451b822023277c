//! The leader's side of a shard: gives each write its place in the log, once.

use crate::directory::{Directory, SharedDirectory};
use crate::entry::{Chain, Header};
use crate::recovery::Led;
use crate::series_memory::Room;
use crate::taken::FREE_SERIES;
use model::{Entry, NamedWrite, Time};
use std::sync::Arc;

pub struct Sequencer {
    /// The series of the shard since they were last freed.
    pub directory: SharedDirectory,
    /// The memory in which the directory counts.
    room: Arc<Room>,
    chain: Chain,
    taken: crate::taken::Taken,
    clock: Time,
}

/// A write as the next entry of the log. The sequencer is as before until [`Sequencer::accept`].
pub struct Sequenced {
    pub bytes: Vec<u8>,
    header: Header,
    named: Vec<NamedWrite>,
    clock: Time,
    /// Number of series that the log defines with this entry.
    series: u32,
}

impl Sequencer {
    /// Goes on from the end of the log.
    pub fn new(epoch: u64, led: &mut Led, room: Arc<Room>) -> Sequencer {
        let directory = std::mem::take(&mut led.directory).shared_in(&room);
        Sequencer { directory, room, chain: Chain::begin(epoch), taken: led.taken.clone(), clock: led.clock }
    }

    /// The clock from which on entries use the series numbers of the directory.
    pub fn numbered_since(&self) -> Time {
        self.taken.series_freed_at().map_or(Time::MIN, |clock| clock + 1)
    }

    pub fn taken(&self) -> &crate::taken::Taken {
        &self.taken
    }

    /// The number of the sender's last write; 0 before the first.
    pub fn last_of(&self, sender: u64) -> u64 {
        self.taken.last(sender)
    }

    /// Returns true if the shard has this write, or a later one of its sender.
    pub fn has_taken(&self, (sender, number): (u64, u64)) -> bool {
        number <= self.taken.last(sender)
    }

    /// Makes the next entry of a write with the shard's own series numbers. Its clock becomes `clock`, or just later
    /// than that of the entry before. A write that the shard has becomes an entry that is ignored when the log is run.
    pub fn next(&self, (sender, number): (u64, u64), clock: Time, entry: &mut Entry) -> Sequenced {
        let chain = if self.has_taken((sender, number)) { Chain::default() } else { self.chain.next() };
        let header = Header { sender, number, chain };
        let clock = clock.max(self.clock + 1);
        let directory = self.directory.lock();
        (entry.clock, entry.first_series) = (clock, directory.logged());
        entry.new_series = directory.unlogged().to_vec();
        let series = directory.len();
        drop(directory);
        Sequenced { bytes: header.encode(entry), header, named: entry.named.clone(), clock, series }
    }

    /// The log has the entry, or it was proposed.
    pub fn accept(&mut self, entry: &Sequenced) {
        let Header { sender, number, chain } = entry.header;
        self.directory.lock().set_logged(entry.series);
        self.taken.take(sender, number, entry.clock);
        self.taken.take_named(&entry.named, entry.clock);
        (self.chain, self.clock) = (chain, entry.clock);
        if sender == FREE_SERIES {
            self.directory = Directory::default().shared_in(&self.room);
        }
    }

    /// The clock of the next entry without points.
    pub fn tick(&mut self, clock: Time) -> Time {
        self.clock = clock.max(self.clock + 1);
        self.clock
    }
}
