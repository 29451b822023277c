//! Finds the `from` nodes that need the points of an entry, by measurement and by the tag values that their `where` requires.
//! A point thus costs nothing in the tasks that it does not match.

#[cfg(test)]
mod tests;

use crate::counter::SharedTally;
use crate::partition::Placement;
use crate::stats::NodeStats;
use crate::task::Task;
use crate::view::{Candidates, IncomingRun};
use hashbrown::HashMap;
use model::{Name, Origin, SeriesTable, TagSet, Time};
use slab::Slab;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// The slots of tasks in their shard, by task id and number of the source.
type Readers = BTreeMap<(Name, usize), usize>;

/// A run that a `from` node must look at.
pub(crate) struct Reader {
    /// The task's slot in its shard.
    pub slot: usize,
    pub source: usize,
    pub run: usize,
    /// `None` for all rows.
    pub candidates: Option<Arc<Candidates>>,
}

pub(crate) struct TaskIndex {
    shard: u32,
    shards: u32,
    /// An empty name stands for all measurements.
    origins: HashMap<Origin, OriginReaders>,
    /// The number of `origins` with an empty name.
    wildcards: usize,
}

#[derive(Default)]
struct OriginReaders {
    /// The readers that get every run.
    unfiltered: Readers,
    partitions: Vec<Partition>,
}

/// The readers with the same placement that require values of the same tags.
struct Partition {
    /// `None` if all points belong to this shard.
    placement: Option<Placement>,
    keys: Vec<Name>,
    /// The number of the list for each combination of values.
    by_values: HashMap<TagSet, usize>,
    lists: Slab<Readers>,
    /// By series: a cached [`Route`], or 0.
    routes: Vec<u32>,
    /// Points of this shard that have arrived, whatever their tags.
    arrived: SharedTally,
}

/// Where the points of a series go: the number of a list plus [`FIRST_LIST`], or one of the other constants.
type Route = u32;

/// Another shard runs these tasks for the series.
const ELSEWHERE: Route = 1;
/// The series lacks a key, so each reader must evaluate its filter.
const UNDECIDED: Route = 2;
const NO_READER: Route = 3;
const FIRST_LIST: Route = 4;

/// Makes a node's statistics include the points that arrive at a partition, until it is dropped.
pub(crate) struct Arrivals {
    stats: Arc<NodeStats>,
    /// The source of a task also emits all that it collects.
    is_source: bool,
    arrived: SharedTally,
}

impl Arrivals {
    fn new(task: &Task, node: usize, arrived: &SharedTally) -> Arrivals {
        let stats = task.stats(node).clone();
        let is_source = node == 0;
        stats.collected.follow(arrived);
        if is_source {
            stats.emitted.follow(arrived);
        }
        Arrivals { stats, is_source, arrived: arrived.clone() }
    }
}

impl Drop for Arrivals {
    fn drop(&mut self) {
        self.stats.collected.unfollow(&self.arrived);
        if self.is_source {
            self.stats.emitted.unfollow(&self.arrived);
        }
    }
}

impl TaskIndex {
    pub fn new(shard: u32, shards: u32) -> TaskIndex {
        TaskIndex { shard, shards, origins: HashMap::new(), wildcards: 0 }
    }

    /// Adds the sources of a task. If it has [`Task::required_tags`], the result counts the points that reach them.
    pub fn add(&mut self, task: &Task, slot: usize) -> Vec<Arrivals> {
        let required = task.required_tags.as_ref();
        let mut arrivals = Vec::new();
        for (origin, sources) in self.origins_of(task) {
            self.wildcards += usize::from(origin.name.is_empty() && !self.origins.contains_key(&origin));
            let readers = self.origins.entry(origin).or_default();
            for &source in &sources {
                let reader = (task.id.clone(), source);
                let Some(required) = required else {
                    readers.unfiltered.insert(reader, slot);
                    continue;
                };
                let tags = &required[source].tags;
                let at = readers.partition_of(task, tags).unwrap_or_else(|| {
                    readers.partitions.push(Partition::new(task, tags));
                    readers.partitions.len() - 1
                });
                let partition = &mut readers.partitions[at];
                partition.add(tags, reader, slot);
                arrivals.push(Arrivals::new(task, task.sources[source].node, &partition.arrived));

                if source == sources[0] {
                    arrivals.push(Arrivals::new(task, 0, &partition.arrived));
                }
            }
        }
        arrivals
    }

    /// Removes the sources of a task, if it has any here.
    pub fn remove(&mut self, task: &Task) {
        for (origin, sources) in self.origins_of(task) {
            let Some(readers) = self.origins.get_mut(&origin) else { continue };
            for source in sources {
                let reader = (task.id.clone(), source);
                readers.unfiltered.remove(&reader);
                if let Some(tags) = task.required_tags.as_ref().map(|required| &required[source].tags)
                    && let Some(at) = readers.partition_of(task, tags)
                {
                    readers.partitions[at].remove(tags, &reader);
                }
            }

            readers.partitions.retain(|partition| !partition.lists.is_empty());
            if readers.unfiltered.is_empty() && readers.partitions.is_empty() {
                self.wildcards -= usize::from(origin.name.is_empty());
                self.origins.remove(&origin);
            }
        }
    }

    /// Clears the routes that are cached by series number.
    pub fn forget_series(&mut self) {
        let partitions = self.origins.values_mut().flat_map(|readers| &mut readers.partitions);
        for partition in partitions {
            partition.routes = Vec::new();
        }
    }

    /// What a task reads in this shard, each with the numbers of its sources.
    fn origins_of(&self, task: &Task) -> Vec<(Origin, Vec<usize>)> {
        if task.placement.fixed_shard(self.shards).is_some_and(|shard| shard != self.shard) {
            return Vec::new();
        }

        let inputs = task.inputs();
        let mut found: BTreeMap<(&Name, &Name, Option<&Name>), Vec<usize>> = BTreeMap::new();
        for (number, source) in task.sources.iter().enumerate() {
            for (db, rp) in inputs.iter().filter(|(db, rp)| source.reads_from(db, rp)) {
                found.entry((db, rp, source.measurement.as_ref())).or_default().push(number);
            }
        }

        let origin = |(db, rp, name): (&Name, &Name, Option<&Name>)| Origin {
            db: db.clone(),
            rp: rp.clone(),
            name: name.cloned().unwrap_or_else(|| "".into()),
        };
        found.into_iter().map(|(key, sources)| (origin(key), sources)).collect()
    }

    /// The readers of the runs of an entry, in no particular order.
    pub fn find(&mut self, runs: &[IncomingRun], series: &SeriesTable, now: Time) -> Vec<Reader> {
        let mut wanted = Vec::new();
        for (run, arrived) in runs.iter().enumerate() {
            let named: &Origin = arrived.rows.origins.get(0);
            let has_wildcard = self.wildcards > 0 && !named.name.is_empty();
            let all = has_wildcard.then(|| Origin { name: "".into(), ..named.clone() });
            for origin in std::iter::once(named).chain(&all) {
                let Some(readers) = self.origins.get_mut(origin) else { continue };
                let mut add = |readers: &Readers, candidates: Option<Arc<Candidates>>| {
                    wanted.extend(readers.iter().map(|(&(_, source), &slot)| Reader {
                        slot,
                        source,
                        run,
                        candidates: candidates.clone(),
                    }));
                };
                add(&readers.unfiltered, None);

                for partition in &mut readers.partitions {
                    for (list, rows) in partition.split(arrived, series, (self.shard, self.shards), now) {
                        add(&partition.lists[list], Some(Arc::new(rows)));
                    }
                }
            }
        }
        wanted
    }
}

/// The placement of a task, unless all its points are in one shard.
fn spread_by(task: &Task) -> Option<&Placement> {
    Some(&task.placement).filter(|placement| !matches!(placement, Placement::Whole(_)))
}

impl OriginReaders {
    fn partition_of(&self, task: &Task, tags: &TagSet) -> Option<usize> {
        self.partitions.iter().position(|partition| {
            partition.placement.as_ref() == spread_by(task)
                && partition.keys.iter().map(|key| &**key).eq(tags.iter().map(|(key, _)| key))
        })
    }
}

impl Partition {
    fn new(task: &Task, tags: &TagSet) -> Partition {
        Partition {
            placement: spread_by(task).cloned(),
            keys: tags.iter().map(|(key, _)| key.into()).collect(),
            by_values: HashMap::new(),
            lists: Slab::new(),
            routes: Vec::new(),
            arrived: SharedTally::default(),
        }
    }

    fn add(&mut self, tags: &TagSet, reader: (Name, usize), slot: usize) {
        let list = *self.by_values.entry(tags.clone()).or_insert_with(|| {
            self.routes.clear();
            self.lists.insert(Readers::new())
        });
        self.lists[list].insert(reader, slot);
    }

    fn remove(&mut self, tags: &TagSet, reader: &(Name, usize)) {
        let Some(&list) = self.by_values.get(tags) else { return };
        self.lists[list].remove(reader);
        if self.lists[list].is_empty() {
            self.lists.remove(list);
            self.by_values.remove(tags);
            self.routes.clear();
        }
    }

    #[inline]
    fn route(&mut self, series: u32, table: &SeriesTable, shard: (u32, u32)) -> Route {
        match self.routes.get(series as usize) {
            Some(&route) if route != 0 => route,
            _ => self.find_route(series, table, shard),
        }
    }

    #[cold]
    fn find_route(&mut self, series: u32, table: &SeriesTable, (shard, shards): (u32, u32)) -> Route {
        let tags = &table.get(series).tags;
        let route = if self.placement.as_ref().is_some_and(|placement| placement.shard(tags, shards) != shard)
        {
            ELSEWHERE
        } else if self.keys.iter().any(|key| tags.get(key).is_none()) {
            UNDECIDED
        } else {
            self.by_values.get(&tags.project(&self.keys)).map_or(NO_READER, |list| *list as u32 + FIRST_LIST)
        };

        if self.routes.len() <= series as usize {
            self.routes.resize(series as usize + 1, 0);
        }

        self.routes[series as usize] = route;
        route
    }

    /// Counts the points of a run, and returns the rows for each list that has any.
    fn split(
        &mut self,
        run: &IncomingRun,
        table: &SeriesTable,
        shard: (u32, u32),
        now: Time,
    ) -> Vec<(usize, Candidates)> {
        // A filter reads a field with the name of a key, or finds the name ambiguous.
        let is_shadowed = self.keys.iter().any(|key| run.rows.column(key).is_some());
        let mut arrived = 0;
        let mut undecided = Vec::new();
        let mut matched = Vec::new();
        for (row, &series) in (0..).zip(run.series.iter()) {
            match self.route(series, table, shard) {
                ELSEWHERE => continue,
                route if is_shadowed || route == UNDECIDED => undecided.push(row),
                NO_READER => {}
                route => matched.push(((route - FIRST_LIST) as usize, row)),
            }
            arrived += 1;
        }

        self.arrived.points.fetch_add(arrived, Relaxed);
        let own = if self.lists.len() == 1 { matched.len() } else { 0 };
        if arrived > (undecided.len() + own) as u64 {
            self.arrived.skipped_at.store(now, Relaxed);
        }

        let candidates = |rows| Candidates { rows, arrived, has_tags: undecided.is_empty() };
        matched.sort_unstable();
        let rows_of = |matches: &[(usize, u32)]| matches.iter().map(|&(_, row)| row).collect::<Vec<u32>>();
        if undecided.is_empty() {
            let by_list = matched.chunk_by(|a, b| a.0 == b.0);
            return by_list.map(|matches| (matches[0].0, candidates(rows_of(matches)))).collect();
        }

        let with_undecided = |(list, _)| {
            let from = matched.partition_point(|&(other, _)| other < list);
            let to = matched.partition_point(|&(other, _)| other <= list);
            let mut rows = rows_of(&matched[from..to]);
            rows.extend(&undecided);
            rows.sort();
            (list, candidates(rows))
        };
        self.lists.iter().map(with_undecided).collect()
    }
}
