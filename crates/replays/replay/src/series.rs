//! Numbers the series of a replay, all of which are in one shard.

use hashbrown::HashMap;
use line::{LANE_NONE, MORE_NONE, SeriesIndex, Slot};
use model::{Name, Origin, Series, TagSet};
use pipeline::Task;
use std::sync::Arc;

/// Bytes of the names of all series. A server that replays must have memory left for its other tasks.
const NAMES_BYTES_MAX: usize = 256 << 20;

/// Measurements and series as the parser of line protocol asks for them.
pub(crate) struct Router {
    task: Arc<Task>,
    /// The database and the retention policy of the lines that are read now.
    place: (Name, Name),
    origins: Vec<Arc<Origin>>,
    origin_numbers: HashMap<Arc<Origin>, u32>,
    numbers: HashMap<(u32, TagSet), u32>,
    /// Series that the shard does not know yet.
    new: Vec<Series>,
    names_bytes: usize,
}

impl Router {
    pub(crate) fn new(task: Arc<Task>) -> Router {
        Router {
            task,
            place: (Name::default(), Name::default()),
            origins: Vec::new(),
            origin_numbers: HashMap::new(),
            numbers: HashMap::new(),
            new: Vec::new(),
            names_bytes: 0,
        }
    }

    /// Reads lines of a database and retention policy from now on. `index` must belong to them, too.
    pub(crate) fn enter(&mut self, db: &str, rp: &str) {
        if *self.place.0 != *db || *self.place.1 != *rp {
            self.place = (db.into(), rp.into());
        }
    }

    pub(crate) fn take_new(&mut self) -> Vec<Series> {
        std::mem::take(&mut self.new)
    }

    pub(crate) fn is_full(&self) -> bool {
        self.names_bytes > NAMES_BYTES_MAX
    }

    fn number(&mut self, measurement: &str) -> u32 {
        let (db, rp) = self.place.clone();
        let origin = Arc::new(Origin { db, rp, name: measurement.into() });
        let next = self.origins.len() as u32;
        let number = *self.origin_numbers.entry(origin.clone()).or_insert(next);
        if number == next {
            self.names_bytes += measurement.len() + size_of::<Origin>();
            self.origins.push(origin);
        }
        number
    }
}

impl line::Router for Router {
    fn resolve(&mut self, measurement: &str, tags: &TagSet) -> Slot {
        let origin_number = self.number(measurement);
        let plan = origin_number;
        let mut slot = Slot { origin: origin_number, plan, lane: LANE_NONE, series: 0, more: MORE_NONE };
        let origin = self.origins[origin_number as usize].clone();
        if self.task.reads(&origin) {
            let next = self.numbers.len() as u32;
            let number = *self.numbers.entry((origin_number, tags.clone())).or_insert(next);
            if number == next {
                self.names_bytes += tags.as_bytes().len() + size_of::<Series>();
                self.new.push(Series { origin, tags: tags.clone() });
            }
            slot.lane = 0;
            slot.series = number;
        }
        slot
    }

    fn more(&self, _list: u32) -> &[(u32, u32)] {
        &[]
    }

    fn origin(&self, origin: u32) -> &Arc<Origin> {
        &self.origins[origin as usize]
    }
}

/// The indexes of raw series keys, one for each database and retention policy.
#[derive(Default)]
pub(crate) struct Indexes {
    all: Vec<(String, String, SeriesIndex)>,
    /// The position of the most recently used index.
    last: usize,
}

impl Indexes {
    pub(crate) fn of(&mut self, db: &str, rp: &str) -> &mut SeriesIndex {
        let is_same = |(own_db, own_rp, _): &(String, String, SeriesIndex)| own_db == db && own_rp == rp;
        if !self.all.get(self.last).is_some_and(is_same) {
            self.last = self.all.iter().position(is_same).unwrap_or_else(|| {
                self.all.push((db.to_owned(), rp.to_owned(), SeriesIndex::default()));
                self.all.len() - 1
            });
        }

        let index = &mut self.all[self.last].2;
        if index.bytes() > NAMES_BYTES_MAX {
            // The index is only a cache, so it can be reset to bound its memory.
            *index = SeriesIndex::default();
        }
        index
    }
}
