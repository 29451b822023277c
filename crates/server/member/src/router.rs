//! Maps each series to the shards in which running tasks need it.

mod destinations;
mod sampling;

use crate::tap::Taps;
use destinations::Destinations;
use handler::AlertTemplates;
use hashbrown::HashMap;
use line::{LANE_NONE, MORE_NONE, SeriesIndex, Slot};
use model::{Name, Origin, SourceRun, TagSet};
use parking_lot::{Mutex, RwLock};
use pipeline::task::Task;
use sampling::Sampling;
use shard::directory::{Directory, SharedDirectory};
use shard::series_memory::{Quota, QuotaCharge, SeriesMemory};
use smallvec::SmallVec;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use tokio::sync::watch;

/// Maximum database and retention policy pairs whose series are cached between writes.
const DATABASES_MAX: usize = 4096;

/// The points of a write, by shard in ascending order.
pub type Lanes = Vec<(u32, Vec<SourceRun>)>;

/// The router's numbers for the series of each shard.
pub type Directories = Arc<[SharedDirectory]>;

/// The points of a write, and the directories that number their series.
pub struct Points {
    pub lanes: Lanes,
    pub directories: Directories,
    /// By shard.
    pub named: BTreeMap<u32, Vec<model::NamedWrite>>,
    /// The points are the batch of a commit window that has just ended, as have those of the other members.
    pub is_windowed: bool,
}

type Databases = BTreeMap<(String, String), Arc<Mutex<Database>>>;

#[derive(Default)]
struct RunningTasks {
    by_id: BTreeMap<Name, Arc<Task>>,
    /// The sum of their [`Task::bytes`].
    bytes: usize,
    /// The ids of the tasks that each database and retention policy can reach.
    by_database: BTreeMap<Name, BTreeMap<Name, BTreeSet<Name>>>,
}

impl RunningTasks {
    /// Adds, replaces or removes a task, and returns the previous one.
    fn replace(&mut self, id: &Name, task: Option<Arc<Task>>) -> Option<Arc<Task>> {
        let before = self.by_id.remove(id);
        for (db, rp) in &before.as_deref().map_or_default(Task::inputs) {
            let Some(policies) = self.by_database.get_mut(db) else { continue };
            if policies.get_mut(rp).is_some_and(|ids| ids.remove(id) && ids.is_empty()) {
                policies.remove(rp);
            }
            if policies.is_empty() {
                self.by_database.remove(db);
            }
        }

        self.bytes -= before.as_ref().map_or(0, |before| before.bytes);
        if let Some(task) = task {
            for (db, rp) in task.inputs() {
                self.by_database.entry(db).or_default().entry(rp).or_default().insert(id.clone());
            }
            self.bytes += task.bytes;
            self.by_id.insert(id.clone(), task);
        }
        before
    }

    fn of_database(&self, db: &str, rp: &str) -> impl Iterator<Item = &Arc<Task>> {
        let ids = self.by_database.get(db).and_then(|policies| policies.get(rp));
        ids.into_iter().flatten().map(|id| &self.by_id[id])
    }
}

pub struct Router {
    tasks: RwLock<RunningTasks>,
    /// The active stream recordings.
    pub taps: watch::Sender<Taps>,
    /// By name and retention policy.
    databases: RwLock<Databases>,
    /// Replaced only while `databases` is locked.
    directories: RwLock<Directories>,
    pub memory: SeriesMemory,
}

impl Router {
    pub fn new(shards: u32, memory: SeriesMemory) -> Router {
        let directories = RwLock::new(empty_directories(shards as usize, &memory));
        let taps = watch::Sender::new([].into());
        Router { tasks: RwLock::default(), taps, databases: RwLock::default(), directories, memory }
    }

    pub fn directories(&self) -> Directories {
        self.directories.read().clone()
    }

    /// The number of series that the router has for each shard.
    pub fn series(&self) -> Vec<u32> {
        self.directories().iter().map(|directory| directory.lock().len()).collect()
    }

    /// Frees all series. Writes in progress keep their databases and directories.
    pub fn free_series(&self) {
        let mut databases = self.databases.write();
        let directories = empty_directories(self.directories().len(), &self.memory);
        let previous = std::mem::replace(&mut *self.directories.write(), directories.clone());

        // A slow write must not keep later ones from adding series.
        let quota = Quota::new(self.memory.series.bytes_max().saturating_mul(2));
        for directory in previous.iter() {
            directory.lock().charge_to(&quota);
        }

        for database in databases.values_mut() {
            let successor = database.lock().successor(directories.clone(), &self.memory);
            *database = Arc::new(Mutex::new(successor));
        }
    }

    /// Adds, replaces or removes a running task.
    pub fn set_task(&self, id: &Name, task: Option<Arc<Task>>) {
        // Held throughout, so that a new database has either the previous task or this one.
        let databases = self.databases.read();
        let before = self.tasks.write().replace(id, task.clone());
        let inputs: BTreeSet<_> = before.iter().chain(&task).flat_map(|task| task.inputs()).collect();
        for (db, rp) in inputs {
            if let Some(database) = databases.get(&(db.to_string(), rp.to_string())) {
                database.lock().replace_task(before.as_deref(), task.as_deref());
            }
        }
    }

    /// The memory of the running tasks before they have state.
    pub fn task_bytes(&self) -> usize {
        self.tasks.read().bytes
    }

    /// Another retention policy of the database that tasks read, if no task reads `rp`.
    pub fn policy_read(&self, db: &str, rp: &str) -> Option<Name> {
        let tasks = self.tasks.read();
        let policies = tasks.by_database.get(db).filter(|policies| !policies.contains_key(rp))?;
        policies.keys().next().cloned()
    }

    /// The retention policy for a write that names none, while the cluster has version 5. Its members give such points
    /// only to tasks that declare the empty policy, and its images and packages had the default policy `autogen`.
    pub fn policy_in_version_5(&self, db: &str) -> &'static str {
        let tasks = self.tasks.read();
        let all_declare = |policy: &str| {
            let declares =
                |task: &Arc<Task>| task.dbrps.iter().any(|(own, rp)| **own == *db && **rp == *policy);
            tasks.of_database(db, "").all(declares)
        };
        if all_declare(model::AUTOGEN) && !all_declare("") { model::AUTOGEN } else { "" }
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
        self.tasks.read().by_id.get(id).cloned()
    }

    /// The templates of an alert node.
    pub fn message_template(&self, task: &str, node: &str) -> Option<AlertTemplates> {
        AlertTemplates::of(&*self.task(task)?, node)
    }

    /// The tasks that run, in order of their ids.
    pub fn tasks(&self) -> Tasks {
        self.tasks.read().by_id.values().cloned().collect()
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
            let mut database = Database::new(db, rp, self.directories(), &self.memory);
            for task in self.tasks.read().of_database(db, rp) {
                database.replace_task(None, Some(task));
            }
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

fn empty_directories(shards: usize, memory: &SeriesMemory) -> Directories {
    (0..shards).map(|_| Directory::default().shared_in(&memory.series)).collect()
}

pub type Tasks = Arc<[Arc<Task>]>;

/// Routing state of one database and retention policy. Its lock is held while a chunk of a write is parsed: parsing is far
/// faster than the network, and all writers share one series index.
pub struct Database {
    /// Maps raw series keys to their destinations.
    pub index: SeriesIndex,
    pub routes: Routes,
    /// Memory of the index.
    keys: QuotaCharge,
    pub sampling: Sampling,
}

/// The tasks and measurements from which [`Database::index`] is filled.
pub struct Routes {
    db: Name,
    rp: Name,
    directories: Directories,
    destinations: Destinations,
    taps: Taps,
    /// Memory of the measurements' names.
    names: QuotaCharge,
    origins: Vec<OriginRoutes>,
    numbers: HashMap<Name, u32>,
    more: Vec<Box<[(u32, u32)]>>,
}

#[derive(Clone)]
struct OriginRoutes {
    origin: Arc<Origin>,
    /// Points accepted since the process started.
    points: Arc<AtomicU64>,
}

impl Database {
    pub fn new(db: &str, rp: &str, directories: Directories, memory: &SeriesMemory) -> Database {
        let routes = Routes {
            db: db.into(),
            rp: rp.into(),
            destinations: Destinations::new(directories.len() as u32),
            directories,
            taps: [].into(),
            names: QuotaCharge::new(&memory.measurements),
            origins: Vec::new(),
            numbers: HashMap::new(),
            more: Vec::new(),
        };

        let keys = QuotaCharge::new(&memory.keys);
        Database { index: SeriesIndex::default(), routes, keys, sampling: Sampling::default() }
    }

    /// A database with the same routes and counters, and no series.
    fn successor(&mut self, directories: Directories, memory: &SeriesMemory) -> Database {
        let mut next = Database::new(&self.routes.db, &self.routes.rp, directories, memory);
        next.routes.destinations.clone_from(&self.routes.destinations);
        next.routes.taps.clone_from(&self.routes.taps);
        next.routes.origins.clone_from(&self.routes.origins);
        next.routes.numbers.clone_from(&self.routes.numbers);
        std::mem::swap(&mut next.routes.names, &mut self.routes.names);
        std::mem::swap(&mut next.sampling, &mut self.sampling);
        next
    }

    pub fn directories(&self) -> &Directories {
        &self.routes.directories
    }

    /// Keeps the index unless a measurement in it gains or loses a destination.
    fn replace_task(&mut self, before: Option<&Task>, now: Option<&Task>) {
        let Routes { db, rp, destinations, numbers, .. } = &mut self.routes;
        let input = (db.clone(), rp.clone());
        let before = before.filter(|task| task.inputs().contains(&input));
        let now = now.filter(|task| task.inputs().contains(&input));

        let mut is_stale = false;
        // Adding comes first, so that a destination that both have stays.
        let changes =
            [(now, Destinations::add as fn(&mut _, &_, &_) -> bool), (before, Destinations::remove)];
        for (task, change) in changes.into_iter().filter_map(|(task, change)| Some((task?, change))) {
            for source in task.sources.iter().filter(|source| source.reads_from(db, rp)) {
                let measurement = source.measurement.as_ref();
                let is_changed = change(destinations, task, measurement.map_or("", |name| name));
                // Measurements for whose names there was no memory share the empty one.
                is_stale |= is_changed
                    && measurement.is_none_or(|name| numbers.contains_key(name) || numbers.contains_key(""));
            }
        }
        if is_stale {
            self.index.clear();
            self.routes.more.clear();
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
        self.routes.origins[plan as usize / 2].points.fetch_add(points, Relaxed);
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

    /// Accepted points, by origin.
    pub fn points(&self) -> impl Iterator<Item = (&Arc<Origin>, u64)> {
        self.routes.origins.iter().map(|origin| (&origin.origin, origin.points.load(Relaxed)))
    }
}

impl Routes {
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
        self.origins.push(OriginRoutes { origin, points: Arc::default() });
        self.numbers.insert(name, number);
        number
    }

    /// The number of a series in a shard. `None` if it is new and the directory is full.
    fn series(&self, shard: u32, origin: &Arc<Origin>, tags: &TagSet) -> Option<u32> {
        let mut directory = self.directories[shard as usize].lock();
        directory.find(origin, tags).or_else(|| (!directory.is_full()).then(|| directory.add(origin, tags)))
    }
}

impl line::Router for Routes {
    fn cleared(&mut self) {
        self.more.clear();
    }

    fn resolve(&mut self, measurement: &str, tags: &TagSet) -> Slot {
        let number = self.number(measurement);
        let origin = self.origins[number as usize].origin.clone();
        let shards = self.directories.len() as u32;
        let lanes = self.destinations.shards(measurement, tags);

        // There was no memory for the measurement's name.
        let unknown = *origin.name != *measurement;
        let places = lanes.iter().filter(|_| !unknown);
        let places = places.filter_map(|&lane| Some((lane, self.series(lane, &origin, tags)?)));
        let mut places: SmallVec<(u32, u32), 4> = places.collect();
        let plan = 2 * number + u32::from(places.len() < lanes.len());
        let taps = self.taps.iter().filter(|tap| !unknown && tap.selects(&origin));
        places.extend(taps.filter_map(|tap| tap.place(&origin, tags, shards)));

        let mut slot = Slot { origin: number, plan, lane: LANE_NONE, series: 0, more: MORE_NONE };
        if let Some((&first, others)) = places.split_first() {
            (slot.lane, slot.series) = first;
            if !others.is_empty() {
                slot.more = self.more.len() as u32;
                self.more.push(others.into());
            }
        }
        slot
    }

    fn more(&self, list: u32) -> &[(u32, u32)] {
        &self.more[list as usize]
    }

    fn origin(&self, origin: u32) -> &Arc<Origin> {
        &self.origins[origin as usize].origin
    }
}
