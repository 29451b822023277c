//! The tasks of a shard, indexed so that an entry or a tick need not visit all of them.

use super::backfill::{Admission, Admissions};
use crate::group::GroupTable;
use crate::group_set::GroupSet;
use crate::memory::Account;
use crate::node::AnyNode;
use crate::state::AnyStates;
use crate::summary::Summary;
use crate::task::{Failure, RestoredLevels, Task};
use crate::task_index::{Arrivals, Reader, TaskIndex};
use crate::traces::Traces;
use crate::view::IncomingRun;
use model::{Name, SeriesTable, Time};
use slab::Slab;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::ops::{Index, IndexMut};
use std::sync::Arc;

/// A task in a shard.
pub(crate) struct RunningTask {
    pub(crate) task: Arc<Task>,
    /// The caller builds the task again from this. The shard only keeps it.
    pub(crate) definition: Arc<[u8]>,
    pub(crate) restored: RestoredLevels,
    /// By operator. Empty until [`RunningTask::allocate`], like `seen` and `traces`.
    pub(crate) states: Vec<Option<Box<dyn AnyStates>>>,
    /// The spaces of each operator's first input and output.
    pub(crate) spaces: Vec<(usize, usize)>,
    /// The view of each source.
    pub(super) views: Vec<usize>,
    /// The groups that have reached each operator since the task or the server was started.
    pub(crate) seen: Vec<GroupSet>,
    /// By operator.
    pub(crate) traces: Vec<Option<Box<Traces>>>,
    /// By operator. Empty unless `has_summaries`.
    pub(crate) summaries: Vec<Option<Box<Summary>>>,
    pub(super) has_summaries: bool,
    pub(super) budget: Option<Arc<crate::budget::Budget>>,
    /// The operators that want ticks.
    pub(crate) timed: Vec<usize>,
    /// Set if the task took too much memory, an agent of it failed, or it panicked, which is a bug. It takes no more points
    /// until it is started again.
    pub(crate) failed: Option<Failure>,
    pub(crate) account: Account,
    /// If there are any, they count the points that reach the source and the `from` nodes.
    pub(super) arrivals: Vec<Arrivals>,
}

impl RunningTask {
    pub(crate) fn is_allocated(&self) -> bool {
        !self.states.is_empty()
    }

    /// Creates the nodes' states, unless they exist. A task with a narrow filter never needs them in most shards.
    pub(crate) fn allocate(&mut self) -> &mut RunningTask {
        if !self.is_allocated() {
            let Task { operators, graph, .. } = &*self.task;
            self.states =
                operators.iter().map(|operator| Some(AnyNode::states(&*operator.as_ref()?.node))).collect();
            self.seen = operators.iter().map(|_| GroupSet::default()).collect();

            let traces = |node: usize| {
                let budget = self.budget.clone().filter(|budget| budget.allows_traces())?;
                Some(Box::new(Traces::new(graph.nodes.get(node)?.definition.traced()?, budget)))
            };
            self.traces = (0..operators.len()).map(traces).collect();
            self.allocate_summaries();
        }
        self
    }

    pub(super) fn summary(&mut self, node: usize) -> Option<&mut Summary> {
        self.summaries.get_mut(node)?.as_deref_mut()
    }

    /// Counts what has reached the source of the task: points of a stream, or batches and their points.
    pub(super) fn count_arrived(
        &mut self,
        spaces: &mut [GroupTable],
        (messages, points): (u64, u64),
        entry: u64,
        admissions: &Admissions,
    ) {
        let task = self.task.clone();
        task.source_stats.collected.add(messages);
        task.source_stats.emitted.add(messages);
        if points > 0 {
            for &tap in &task.graph.nodes[0].taps {
                let ungrouped = crate::group::Group { tags: model::TagSet::empty(), name: None };
                let group = spaces[self.spaces[tap].0].intern(ungrouped);
                if let Some(states) = &mut self.states[tap] {
                    let counted = if admissions.of(tap) == Admission::Points { points } else { 0 };
                    crate::nodes::stats::count_arrived(&mut **states, group, counted, entry);
                }
            }
        }
    }
}

/// Slots depend on the shard's history, so anything that decides the order of effects goes by id.
pub(crate) struct Tasks {
    shard: u32,
    slots: Slab<RunningTask>,
    by_id: BTreeMap<Name, usize>,
    /// By slot: numbers in the order of the ids, which are cheaper to compare. A new task clears them, and
    /// [`Self::readers`] makes them again.
    ranks: Vec<u32>,
    /// The tasks with nodes that want ticks.
    timed: BTreeMap<Name, usize>,
    /// By slot: a cache of [`RunningTask::due`], so that a tick need not visit the nodes of every task. Each
    /// mutable access to a task clears its entry.
    dues: Vec<Cell<Option<Time>>>,
    failed: BTreeMap<Name, usize>,
    /// The number of tasks whose graphs are not light.
    heavy: usize,
    /// The sources of the tasks that have not failed.
    index: TaskIndex,
}

impl Tasks {
    pub fn new(shard: u32, shards: u32) -> Tasks {
        let (by_id, timed, failed) = Default::default();
        Tasks {
            shard,
            slots: Slab::new(),
            by_id,
            ranks: Vec::new(),
            timed,
            dues: Vec::new(),
            failed,
            heavy: 0,
            index: TaskIndex::new(shard, shards),
        }
    }

    /// Adds a task that has not failed, and whose id is free.
    pub fn insert(&mut self, mut running: RunningTask) {
        let slot = self.slots.vacant_key();
        let task = &running.task.clone();
        self.by_id.insert(task.id.clone(), slot);
        self.ranks.clear();
        if !running.timed.is_empty() {
            self.timed.insert(task.id.clone(), slot);
            running.allocate();
        }

        self.heavy += usize::from(!task.graph.is_light());
        running.arrivals = self.index.add(task, slot);
        self.slots.insert(running);
        self.dues.resize(self.slots.capacity(), Cell::default());
        self.dues[slot].set(None);
    }

    pub fn remove(&mut self, slot: usize) -> RunningTask {
        let mut running = self.slots.remove(slot);
        for list in [&mut self.by_id, &mut self.timed, &mut self.failed] {
            list.remove(&running.task.id);
        }
        self.heavy -= usize::from(!running.task.graph.is_light());
        self.index.remove(&running.task);
        running.arrivals.clear();
        running
    }

    /// Marks a task as failed. It takes no more points.
    pub fn fail(&mut self, slot: usize, failure: Failure) {
        self.dues[slot].set(None);
        let running = &mut self.slots[slot];
        running.failed = Some(failure.clone());
        running.task.fail(self.shard, failure);
        running.arrivals.clear();
        self.index.remove(&running.task);
        self.failed.insert(running.task.id.clone(), slot);
    }

    /// The readers of the runs of an entry, sorted by task id, source and run.
    pub fn readers(&mut self, runs: &[IncomingRun], series: &SeriesTable, now: Time) -> Vec<Reader> {
        let mut wanted = self.index.find(runs, series, now);
        if self.ranks.is_empty() {
            self.rank();
        }

        wanted.sort_by_key(|reader| (self.ranks[reader.slot], reader.source, reader.run));
        wanted
    }

    fn rank(&mut self) {
        self.ranks.resize(self.slots.capacity(), 0);
        for (rank, &slot) in (0..).zip(self.by_id.values()) {
            self.ranks[slot] = rank;
        }
    }

    pub fn forget_series(&mut self) {
        self.index.forget_series();
    }

    pub fn slot_of(&self, id: &str) -> Option<usize> {
        self.by_id.get(id).copied()
    }

    /// In order of the ids.
    pub fn slots(&self) -> impl Iterator<Item = usize> {
        self.by_id.values().copied()
    }

    /// The slots of the tasks with nodes that want ticks, in order of the ids.
    pub fn timed(&self) -> impl Iterator<Item = usize> {
        self.timed.values().copied()
    }

    /// The time of a task's next tick.
    pub fn due(&self, slot: usize) -> Time {
        let due = self.dues[slot].get().unwrap_or_else(|| self.slots[slot].due());
        self.dues[slot].set(Some(due));
        due
    }

    /// In order of the ids.
    pub fn iter(&self) -> impl Iterator<Item = &RunningTask> {
        self.slots().map(|slot| &self.slots[slot])
    }

    /// In no particular order.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut RunningTask> {
        self.dues.fill(Cell::default());
        self.slots.iter_mut().map(|(_, running)| running)
    }

    /// In order of the ids.
    pub fn failed(&self) -> impl Iterator<Item = &RunningTask> {
        self.failed.values().map(|slot| &self.slots[*slot])
    }

    pub fn is_light(&self) -> bool {
        self.heavy == 0
    }
}

impl Index<usize> for Tasks {
    type Output = RunningTask;

    fn index(&self, slot: usize) -> &RunningTask {
        &self.slots[slot]
    }
}

impl IndexMut<usize> for Tasks {
    fn index_mut(&mut self, slot: usize) -> &mut RunningTask {
        self.dues[slot].set(None);
        &mut self.slots[slot]
    }
}
