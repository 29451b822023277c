//! Maps each series to the shards in which running tasks need it.

use crate::samples::Sampling;
use crate::tap::Taps;
use hashbrown::HashMap;
use line::{LANE_NONE, MORE_NONE, SeriesIndex, Slot};
use model::{Name, Origin, SourceRun, TagSet};
use parking_lot::{Mutex, RwLock};
use pipeline::nodes::alert::Alert;
use pipeline::partition::Placement;
use pipeline::task::Task;
use shard::directory::Directory;
use shard::series_memory::{Kept, SeriesMemory};
use smallvec::SmallVec;
use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::watch;

/// Maximum database and retention policy pairs whose series are cached between writes.
const DATABASES_MAX: usize = 4096;

/// The points of a write, by shard in ascending order.
pub type Lanes = Vec<(u32, Vec<SourceRun>)>;

type Databases = BTreeMap<(String, String), Arc<Mutex<Database>>>;

pub struct Router {
    /// By id.
    tasks: RwLock<BTreeMap<String, Arc<Task>>>,
    /// The active stream recordings.
    pub taps: watch::Sender<Taps>,
    /// By name and retention policy.
    databases: RwLock<Databases>,
    /// The series of each shard.
    pub directories: Vec<Arc<Mutex<Directory>>>,
    pub memory: SeriesMemory,
}

impl Router {
    pub fn new(shards: u32, memory: SeriesMemory) -> Router {
        let directory = |_| {
            let mut directory = Directory::default();
            directory.charge_to(&memory);
            Arc::new(Mutex::new(directory))
        };
        let directories = (0..shards).map(directory).collect();
        let taps = watch::Sender::new([].into());
        Router { tasks: RwLock::default(), taps, databases: RwLock::default(), directories, memory }
    }

    /// Replaces the set of running tasks.
    pub fn set_tasks(&self, tasks: BTreeMap<String, Arc<Task>>) {
        *self.tasks.write() = tasks;
        let tasks = self.tasks();
        for database in self.databases.read().values() {
            database.lock().set_tasks(tasks.clone());
        }
    }

    /// Replaces the set of active recordings.
    pub fn set_taps(&self, taps: Taps) {
        self.taps.send_replace(taps.clone());
        for database in self.databases.read().values() {
            database.lock().set_taps(taps.clone());
        }
    }

    pub fn taps(&self) -> Taps {
        self.taps.borrow().clone()
    }

    pub fn task(&self, id: &str) -> Option<Arc<Task>> {
        self.tasks.read().get(id).cloned()
    }

    /// The message template of an alert node.
    pub fn message_template(&self, task: &str, node: &str) -> Option<String> {
        let task = self.task(task)?;
        let index = task.names.iter().position(|name| &**name == node)?;
        let definition: &dyn Any = &*task.graph.nodes[index].definition;
        Some(definition.downcast_ref::<Alert>()?.message_template().to_owned())
    }

    /// The tasks that run, in order of their ids.
    pub fn tasks(&self) -> Tasks {
        self.tasks.read().values().cloned().collect()
    }

    /// The database that a write goes to.
    pub fn database(&self, db: &str, rp: &str) -> Arc<Mutex<Database>> {
        let key = (db.to_owned(), rp.to_owned());
        if let Some(database) = self.databases.read().get(&key) {
            return database.clone();
        }
        let mut databases = self.databases.write();
        // Created under the lock, so that it misses no update of tasks or recordings.
        let fresh = || {
            let mut database = Database::new(db, rp, self.tasks(), &self.memory);
            database.set_taps(self.taps());
            Arc::new(Mutex::new(database))
        };
        if databases.len() >= DATABASES_MAX {
            // Not cached: a client that invents names gets slower writes, but cannot exhaust memory.
            return fresh();
        }
        databases.entry(key).or_insert_with(fresh).clone()
    }

    pub fn databases(&self) -> Vec<Arc<Mutex<Database>>> {
        self.databases.read().values().cloned().collect()
    }
}

pub type Tasks = Arc<[Arc<Task>]>;

/// Routing state of one database and retention policy. Its lock is held while a chunk of a write is parsed: parsing is far
/// faster than the network, and all writers share one series index.
pub struct Database {
    /// Maps raw series keys to their destinations.
    pub index: SeriesIndex,
    pub routes: Routes,
    /// Memory of the index.
    keys: Kept,
    pub sampling: Sampling,
}

/// The tasks and measurements from which [`Database::index`] is filled.
pub struct Routes {
    db: Name,
    rp: Name,
    tasks: Tasks,
    taps: Taps,
    /// Memory of the measurements' names.
    names: Kept,
    origins: Vec<OriginRoutes>,
    numbers: HashMap<Name, u32>,
    more: Vec<Box<[(u32, u32)]>>,
    /// Another retention policy of the database that tasks read, if no task reads this one.
    policy_read: Option<Name>,
}

struct OriginRoutes {
    origin: Arc<Origin>,
    /// The distinct placements of the tasks that read it.
    placements: Vec<Placement>,
    /// Points accepted since the process started.
    points: u64,
}

/// Resolves new series for the parser.
pub struct Resolver<'a> {
    pub routes: &'a mut Routes,
    pub shards: &'a [Arc<Mutex<Directory>>],
}

impl Database {
    pub fn new(db: &str, rp: &str, tasks: Tasks, memory: &SeriesMemory) -> Database {
        let routes = Routes {
            db: db.into(),
            rp: rp.into(),
            policy_read: None,
            tasks: [].into(),
            taps: [].into(),
            names: Kept::new(&memory.measurements),
            origins: Vec::new(),
            numbers: HashMap::new(),
            more: Vec::new(),
        };
        let keys = Kept::new(&memory.keys);
        let mut database =
            Database { index: SeriesIndex::default(), routes, keys, sampling: Sampling::default() };
        database.set_tasks(tasks);
        database
    }

    pub fn set_tasks(&mut self, tasks: Tasks) {
        self.index.clear();
        self.routes.more.clear();
        self.routes.tasks = tasks;
        self.routes.policy_read = self.routes.policy_read();
        for at in 0..self.routes.origins.len() {
            let placements = self.routes.placements(&self.routes.origins[at].origin);
            self.routes.origins[at].placements = placements;
        }
    }

    pub fn set_taps(&mut self, taps: Taps) {
        self.index.clear();
        self.routes.more.clear();
        self.routes.taps = taps;
    }

    /// Counts accepted points under the parser's `plan`. Returns false if their series is missing from a shard that needs
    /// it.
    pub fn count(&mut self, plan: u32, points: u64) -> bool {
        self.routes.origins[plan as usize / 2].points += points;
        plan.is_multiple_of(2)
    }

    /// Resets the index when the indexes of all databases together exceed their memory limit.
    pub fn bound_index(&mut self) {
        self.keys.set(self.index.bytes());
        if self.keys.is_full() {
            self.index = SeriesIndex::default();
            self.keys.set(0);
            self.routes.more.clear();
        }
    }

    pub fn name(&self) -> &Name {
        &self.routes.db
    }

    pub fn policy(&self) -> &Name {
        &self.routes.rp
    }

    /// Another retention policy of the database that tasks read, if no task reads this one.
    pub fn policy_read(&self) -> Option<&Name> {
        self.routes.policy_read.as_ref()
    }

    /// Accepted points, by origin.
    pub fn points(&self) -> impl Iterator<Item = (&Arc<Origin>, u64)> {
        self.routes.origins.iter().map(|origin| (&origin.origin, origin.points))
    }
}

impl Routes {
    fn policy_read(&self) -> Option<Name> {
        let dbrps = || self.tasks.iter().flat_map(|task| &task.dbrps).filter(|(db, _)| *db == self.db);
        if dbrps().any(|(_, rp)| *rp == self.rp) {
            return None;
        }
        dbrps().map(|(_, rp)| rp).min().cloned()
    }

    fn placements(&self, origin: &Origin) -> Vec<Placement> {
        let mut placements: Vec<Placement> = Vec::new();
        for task in self.tasks.iter().filter(|task| task.reads(origin)) {
            if !placements.contains(&task.placement) {
                placements.push(task.placement.clone());
            }
        }
        placements
    }

    /// Whether any task reads this measurement.
    fn is_read(&self, measurement: &str) -> bool {
        let origin = Origin { db: self.db.clone(), rp: self.rp.clone(), name: measurement.into() };
        self.tasks.iter().any(|task| task.reads(&origin))
    }

    fn number(&mut self, measurement: &str) -> u32 {
        if let Some(&number) = self.numbers.get(measurement) {
            return number;
        }
        if self.names.is_full() && !measurement.is_empty() {
            // Further measurements share the empty name, which no real one has.
            return self.number("");
        }
        self.names.add(measurement.as_bytes());
        let name = Name::from(measurement);
        let origin = Arc::new(Origin { db: self.db.clone(), rp: self.rp.clone(), name: name.clone() });
        let number = self.origins.len() as u32;
        let placements = self.placements(&origin);
        self.origins.push(OriginRoutes { origin, placements, points: 0 });
        self.numbers.insert(name, number);
        number
    }
}

impl Resolver<'_> {
    /// The number of a series in a shard. `None` if it is new and the directory is full.
    fn series(&self, shard: u32, origin: &Arc<Origin>, tags: &TagSet) -> Option<u32> {
        let mut directory = self.shards[shard as usize].lock();
        directory.find(origin, tags).or_else(|| (!directory.is_full()).then(|| directory.add(origin, tags)))
    }
}

impl line::Router for Resolver<'_> {
    fn cleared(&mut self) {
        self.routes.more.clear();
    }

    fn resolve(&mut self, measurement: &str, tags: &TagSet) -> Slot {
        let number = self.routes.number(measurement);
        let routes = &self.routes.origins[number as usize];
        let origin = routes.origin.clone();
        let shards = self.shards.len() as u32;
        let mut lanes: SmallVec<[u32; 4]> = routes.placements.iter().map(|p| p.shard(tags, shards)).collect();
        lanes.sort_unstable();
        lanes.dedup();
        // There was no memory for the measurement's name.
        let unknown = *origin.name != *measurement;
        let missed = unknown && self.routes.is_read(measurement);
        let places = lanes.iter().filter(|_| !unknown);
        let places = places.filter_map(|&lane| Some((lane, self.series(lane, &origin, tags)?)));
        let mut places: SmallVec<[(u32, u32); 4]> = places.collect();
        let plan = 2 * number + u32::from(missed || places.len() < lanes.len());
        let taps = self.routes.taps.iter().filter(|tap| !unknown && tap.selects(&origin));
        places.extend(taps.filter_map(|tap| tap.place(&origin, tags, shards)));
        let mut slot = Slot { origin: number, plan, lane: LANE_NONE, series: 0, more: MORE_NONE };
        if let Some((&first, others)) = places.split_first() {
            (slot.lane, slot.series) = first;
            if !others.is_empty() {
                slot.more = self.routes.more.len() as u32;
                self.routes.more.push(others.into());
            }
        }
        slot
    }

    fn more(&self, list: u32) -> &[(u32, u32)] {
        &self.routes.more[list as usize]
    }

    fn origin(&self, origin: u32) -> &Arc<Origin> {
        &self.routes.origins[origin as usize].origin
    }
}
