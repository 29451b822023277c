//! Ends groups: those that are idle for too long, those that are evicted when memory is short, and
//! those that a barrier has ended in every node.

#[cfg(test)]
mod tests;

use super::walk::Cause;
use super::{RunningTask, Shard};
use crate::node::Effects;
use model::{Identity, Time};
use std::sync::atomic::Ordering::Relaxed;

impl RunningTask {
    /// Drops all state that nodes have of groups of a space.
    pub(super) fn forget(&mut self, space: usize, groups: &[u32], shard: u32) {
        for (summary, spaces) in self.summaries.iter_mut().zip(&self.spaces) {
            if let Some(summary) = summary
                && summary.space(*spaces) == space
            {
                summary.forget(groups);
            }
        }

        for (node, operator) in self.task.operators.iter().enumerate() {
            let (Some(operator), Some(Some(states))) = (operator, self.states.get_mut(node)) else {
                continue;
            };
            if self.spaces[node].0 != space {
                continue;
            }

            if operator.node.by_group() {
                for &group in groups.iter() {
                    operator.node.forget(&mut **states, group);
                }
            }

            if let Some(traces) = &mut self.traces[node] {
                for &group in groups.iter() {
                    traces.remove(group);
                }
            }

            let seen = &mut self.seen[node];
            for &group in groups.iter() {
                seen.remove(group);
            }
            operator.stats.groups[shard as usize].store(seen.count(), Relaxed);
        }
    }

    /// True if some node has a state for the group.
    pub(super) fn holds(&self, space: usize, group: u32) -> bool {
        let nodes = self.task.operators.iter().zip(&self.states).zip(&self.spaces);
        nodes.into_iter().any(|((operator, states), &(input, _))| {
            let by_group = operator.as_ref().is_some_and(|operator| operator.node.by_group());
            input == space && by_group && states.as_ref().is_some_and(|states| states.is_used(group))
        })
    }
}

impl Shard {
    /// The time in nanoseconds that the longest idle `part` of all groups has been idle. [`Self::tick`] ends
    /// these groups if it gets this as `idle`. `None` if that would end no group, or if idle times are not recorded.
    pub fn oldest(&self, now: Time, part: f64) -> Option<i64> {
        let mut seen: Vec<Time> = Vec::new();
        for space in &self.spaces {
            let times = (0..).zip(space.idle.iter().flat_map(|idle| idle.times()));
            seen.extend(times.filter(|(group, _)| space.contains(*group)).map(|(_, time)| time));
        }

        let last = seen.len().checked_sub(1)?;
        let at = ((seen.len() as f64 * part) as usize).min(last);
        let (before, &mut time, _) = seen.select_nth_unstable(at);
        before.iter().any(|seen| *seen < time).then(|| now.saturating_sub(time).max(0))
    }

    /// Number of groups that ended since the last call because they were idle or memory was short.
    pub fn take_expired(&mut self) -> u64 {
        std::mem::take(&mut self.expired)
    }

    pub fn groups(&self) -> usize {
        self.spaces.iter().map(crate::group::GroupTable::len).sum()
    }

    /// Sets the time at which groups count as seen when they get points.
    pub(super) fn set_idle_clock(&mut self, now: Time) {
        for idle in self.spaces.iter_mut().filter_map(|space| space.idle.as_mut()) {
            idle.set_now(now);
        }
    }

    /// Ends expired groups, and sets the time of the next search.
    pub(crate) fn sweep(&mut self, now: Time, identity: &mut Identity, effects: &mut Effects) {
        let expired = self.spaces.iter_mut().map(|space| {
            let ttl = space.idle.as_ref().map_or(0, |idle| idle.ttl);
            if ttl > 0 { space.idle_for(now, ttl) } else { Vec::new() }
        });
        let expired: Vec<Vec<u32>> = expired.collect();

        if expired.iter().any(|groups| !groups.is_empty()) {
            for at in self.tasks.slots().collect::<Vec<_>>() {
                if self.tasks[at].failed.is_none() && self.tasks[at].task.graph.resolves_on_expiry() {
                    self.walk(at, Cause::Expire(&expired), now, identity, effects);
                }
            }
        }

        for (space, groups) in expired.iter().enumerate() {
            self.end_idle(space, groups);
        }

        let every = self.spaces.iter().filter_map(|space| space.idle.as_ref()?.sweep_every()).min();
        self.sweep = every.map_or(Time::MAX, |every| now.saturating_add(every));
    }

    /// Ends all groups that have been idle for `idle` nanoseconds.
    pub(crate) fn end_longer_idle(&mut self, now: Time, idle: i64) {
        for space in 0..self.spaces.len() {
            let groups = self.spaces[space].idle_for(now, idle);
            self.end_idle(space, &groups);
        }
    }

    fn end_idle(&mut self, space: usize, groups: &[u32]) {
        if groups.is_empty() {
            return;
        }
        for running in self.tasks.iter_mut() {
            running.forget(space, groups, self.number);
        }
        self.expired += groups.len() as u64;
        self.orphaned += self.spaces[space].release(groups);
    }

    /// Frees the numbers of groups that marks have ended, unless a node of any task still has state of them.
    pub(crate) fn release_deleted(&mut self, mut deleted: Vec<(usize, u32)>) {
        deleted.sort_unstable();
        deleted.dedup();
        deleted.retain(|&(space, group)| !self.tasks.iter().any(|running| running.holds(space, group)));
        for of_space in deleted.chunk_by(|a, b| a.0 == b.0) {
            let space = of_space[0].0;
            let groups: Vec<u32> = of_space.iter().map(|&(_, group)| group).collect();
            // Nodes without state may have counted them.
            for running in self.tasks.iter_mut() {
                running.forget(space, &groups, self.number);
            }
            self.orphaned += self.spaces[space].release(&groups);
        }
    }
}
