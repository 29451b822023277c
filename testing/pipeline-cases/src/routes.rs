//! Assigns series to shards and numbers them, as the engine's router does.

use line::{LANE_NONE, MORE_NONE, Slot};
use model::{Name, Origin, Series, TagSet};
use pipeline::Task;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

/// Database and retention policy of the input.
pub const DBRP: (&str, &str) = ("db", "rp");

pub struct Routes {
    pub task: Arc<Task>,
    /// The other tasks in the shards.
    pub neighbors: BTreeMap<Name, Arc<Task>>,
    /// For series that several shards need: the shards after the first, with the series' number in each.
    more: Vec<Vec<(u32, u32)>>,
    origins: Vec<Arc<Origin>>,
    pub directories: Vec<Directory>,
}

/// The series of a shard as the router numbers them.
#[derive(Default)]
pub struct Directory {
    numbers: HashMap<(Name, TagSet), u32>,
    pub unlogged: Vec<Series>,
    pub logged: u32,
}

impl Directory {
    fn number(&mut self, origin: &Arc<Origin>, tags: &TagSet) -> u32 {
        let next = self.numbers.len() as u32;
        let number = *self.numbers.entry((origin.name.clone(), tags.clone())).or_insert(next);
        if number == next {
            self.unlogged.push(Series { origin: origin.clone(), tags: tags.clone() });
        }
        number
    }
}

impl Routes {
    pub fn new(task: Arc<Task>, shards: u32) -> Routes {
        let directories = (0..shards).map(|_| Directory::default()).collect();
        Routes { task, neighbors: BTreeMap::new(), more: Vec::new(), origins: Vec::new(), directories }
    }

    fn origin_number(&mut self, measurement: &str) -> u32 {
        let known = self.origins.iter().position(|origin| *origin.name == *measurement);
        let at = known.unwrap_or_else(|| {
            let db = DBRP.0.into();
            let rp = DBRP.1.into();
            self.origins.push(Arc::new(Origin { db, rp, name: measurement.into() }));
            self.origins.len() - 1
        });
        at as u32
    }
}

impl line::Router for Routes {
    fn resolve(&mut self, measurement: &str, tags: &TagSet) -> Slot {
        let number = self.origin_number(measurement);
        let origin = self.origins[number as usize].clone();
        let mut slot = Slot { origin: number, plan: number, lane: LANE_NONE, series: 0, more: MORE_NONE };
        let readers = self.neighbors.values().chain([&self.task]).filter(|task| task.reads(&origin));
        let lanes: BTreeSet<u32> =
            readers.map(|task| task.placement.shard(tags, self.directories.len() as u32)).collect();
        let mut lanes =
            lanes.into_iter().map(|lane| (lane, self.directories[lane as usize].number(&origin, tags)));

        if let Some(first) = lanes.next() {
            (slot.lane, slot.series) = first;
        }

        if lanes.len() > 0 {
            slot.more = self.more.len() as u32;
            self.more.push(lanes.collect());
        }
        slot
    }

    fn more(&self, list: u32) -> &[(u32, u32)] {
        &self.more[list as usize]
    }

    fn origin(&self, origin: u32) -> &Arc<Origin> {
        &self.origins[origin as usize]
    }
}
