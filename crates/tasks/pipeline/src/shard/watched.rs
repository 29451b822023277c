//! Remembers whom deadmen watch beyond the run of their task, and whom they must not watch any more.

use super::Shard;
use super::observed::typed;
use crate::group::Group;
use crate::nodes::stats::PointCount;
use crate::observation::{GroupSelector, Retirement, StoppedTask};
use crate::task::Task;
use model::Time;
use std::collections::{BTreeMap, BTreeSet};

/// Nanoseconds for which the groups of a stopped task are kept. Chronograf saves a rule by disabling and enabling it.
const STOPPED_MAX: i64 = 60_000_000_000;

/// Nanoseconds after which no query is expected to return the points of a retired host.
const RETIRED_MAX: i64 = 31 * 86_400_000_000_000;

const RETIREMENTS_MAX: usize = 1000;

impl Shard {
    /// Keeps the groups that still report to the deadmen of a task. Call it before the task stops.
    pub fn remember_watched(&mut self, id: &str, now: Time) {
        let Some(at) = self.position(id) else { return };
        let Some(observation) = &mut self.observation else { return };
        let running = &mut self.tasks[at];
        let task = running.task.clone();

        let mut groups = BTreeMap::new();
        for (deadman, _) in task.graph.deadmen() {
            let table = &self.spaces[running.spaces[deadman].0];
            let Some(counts) = typed::<PointCount>(&mut running.states[deadman]) else { continue };
            let reporting = counts.iter().filter(|(_, count)| count.is_reporting());
            let reporting: Vec<Group> = reporting.map(|(group, _)| table.get(group)).collect();
            if !reporting.is_empty() {
                groups.insert(fingerprint(&task, deadman), reporting);
            }
        }

        if !groups.is_empty() {
            observation.stopped.insert(task.id.clone(), StoppedTask { at: now, groups });
            observation.is_saved = false;
            self.due = self.due.min(now.saturating_add(STOPPED_MAX));
        }
    }

    /// Gives the remembered groups to the deadmen of a task that has just started.
    pub fn recall_watched(&mut self, id: &str, now: Time) {
        self.expire_stopped_tasks(now);
        let Some(stopped) = self.take_stopped(id) else { return };
        let Some(at) = self.position(id) else { return };
        self.set_idle_clock(now);

        let running = &mut self.tasks[at];
        let task = running.task.clone();
        for (deadman, _) in task.graph.deadmen() {
            let table = &mut self.spaces[running.spaces[deadman].0];
            let Some(counts) = typed::<PointCount>(&mut running.states[deadman]) else { continue };

            // The new run may be divided among the shards in another way.
            let remembered = stopped.groups.get(&fingerprint(&task, deadman)).into_iter().flatten();
            for group in
                remembered.filter(|group| task.placement.shard(&group.tags, self.shards) == self.number)
            {
                counts.get(table.intern(group.clone()));
            }
        }
    }

    /// Drops the remembered groups of a task that has started without them.
    pub fn discard_watched(&mut self, id: &str) {
        self.take_stopped(id);
    }

    fn take_stopped(&mut self, id: &str) -> Option<StoppedTask> {
        let observation = self.observation.as_mut()?;
        let stopped = observation.stopped.remove(id)?;
        observation.is_saved = false;
        Some(stopped)
    }

    /// When the next remembered groups expire.
    pub(super) fn stopped_tasks_due(&self) -> Time {
        let stopped = self.observation.iter().flat_map(|observation| observation.stopped.values());
        stopped.map(|stopped| stopped.at.saturating_add(STOPPED_MAX)).min().unwrap_or(Time::MAX)
    }

    pub(super) fn expire_stopped_tasks(&mut self, now: Time) {
        if self.stopped_tasks_due() <= now
            && let Some(observation) = &mut self.observation
        {
            observation.stopped.retain(|_, stopped| stopped.at.saturating_add(STOPPED_MAX) > now);
            observation.is_saved = false;
        }
    }

    /// Keeps forgotten groups from returning without a new point.
    pub(super) fn retire(&mut self, selector: &GroupSelector, now: Time) {
        let Some(observation) = &mut self.observation else { return };
        observation.is_saved = false;
        for (task, stopped) in &mut observation.stopped {
            for groups in stopped.groups.values_mut() {
                groups.retain(|group| !selector.selects(task, &group.tags));
            }
        }

        let mut selector = selector.clone();
        let tasks = &self.tasks;
        selector.exact.retain(|id, _| tasks.slot_of(id).is_some_and(|at| !tasks[at].task.queries.is_empty()));

        let retirements = &mut observation.retirements;
        retirements.retain(|retirement| now.saturating_sub(retirement.at) < RETIRED_MAX);
        if retirements.len() >= RETIREMENTS_MAX {
            retirements.remove(0);
        }
        retirements.push(Retirement { at: now, selector });
    }
}

/// Identifies a deadman by the points that reach it, and by its place among the deadmen of the same node. After an edit above it,
/// a healthy group may be filtered out, and must not be expected.
fn fingerprint(task: &Task, deadman: usize) -> u64 {
    let nodes = &task.graph.nodes;
    let dbrps: BTreeSet<_> = task.dbrps.iter().collect();
    let above = task.graph.above(deadman).into_iter();
    let calls: Vec<(&str, &str)> = above.map(|at| (nodes[at].kind.name, nodes[at].calls.as_str())).collect();
    let place = nodes[nodes[deadman].parents[0]].taps.iter().position(|tap| *tap == deadman);
    let bytes = postcard::to_vec(&(dbrps, calls, place)).expect("plain values always encode");
    xxhash_rust::xxh3::xxh3_64(&bytes)
}
