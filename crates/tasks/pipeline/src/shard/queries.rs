//! The nodes below a query observe nothing while it fails or hangs.

use super::observed::typed;
use super::{RunningTask, Shard};
use crate::graph::Graph;
use crate::group::{GroupBy, GroupTable};
use crate::nodes::alert::Alert;
use crate::nodes::barrier::Barrier;
use crate::nodes::derivative::PreviousPoint;
use crate::nodes::query::runs::Runs;
use crate::nodes::stats::{Stats, placeholder};
use crate::observation::Withheld;
use crate::observed::Gap;
use crate::task::Task;
use model::Time;

impl Shard {
    /// Moves the timers of a task past the time that its queries have lost since the last call.
    pub(super) fn discount_failing_queries(&mut self, at: usize, now: Time) {
        let running = &mut self.tasks[at];
        if self.observation.is_none() || running.task.queries.is_empty() {
            return;
        }

        let task = running.task.clone();
        let lost = running.take_lost_time(&task.graph, now);
        let longest = lost.iter().copied().max().unwrap_or_default();
        if longest == 0 {
            return;
        }

        let gap = |unobserved| Gap { now, step: 0, unobserved };
        for (node, operator) in task.operators.iter().enumerate() {
            let Some(operator) = operator else { continue };
            let unobserved = if task.graph.nodes[node].downcast::<Barrier>().is_some() {
                lost[node]
            } else if task.graph.nodes[node].downcast::<Alert>().is_some() {
                // A pending period has no deadline to move. It depends on the length of the whole outage.
                running.total_lost_time(node)
            } else {
                continue;
            };

            if let Some(states) = &mut running.states[node] {
                operator.node.skip_gap(&mut **states, gap(unobserved));
            }
        }

        for (deadman, _) in grouped_deadmen(&task) {
            running.visit_last_counts(deadman, |_, count| count.shift(lost[deadman]));
        }

        for (space, table) in self.spaces.iter_mut().enumerate() {
            if let Some(idle) = &mut table.idle
                && running.spaces.iter().any(|&(input, _)| input == space)
            {
                idle.skip_gap(gap(longest), |group| running.holds(space, group));
            }
        }
    }

    /// Decides which deadmen of a task must not count their groups in the tick that follows.
    pub(super) fn withhold_counts(&mut self, at: usize, now: Time) {
        let Some(observation) = &mut self.observation else { return };
        observation.withheld.clear();
        let running = &mut self.tasks[at];
        if running.task.queries.is_empty() {
            return;
        }

        let task = running.task.clone();
        for (deadman, stats) in grouped_deadmen(&task) {
            if running.due_of(deadman) == Time::MIN || running.due_of(deadman) > now {
                continue;
            }

            let groups = &mut self.spaces[running.spaces[deadman].1];
            let Some(reason) = running.reason_to_withhold(deadman, stats, groups, now) else { continue };
            observation.withheld.insert(task.names[deadman].clone(), reason);
            if reason == Withheld::QueriesFail {
                // A rate needs an earlier count.
                let group = groups.intern(placeholder());
                let earlier = stats.time_of_count(now).saturating_sub(stats.interval());
                for &child in &task.graph.nodes[deadman].children {
                    if let Some(counts) = typed::<PreviousPoint>(&mut running.states[child]) {
                        *counts.get(group) = PreviousPoint::zero_at(earlier);
                    }
                }
            }
        }
    }
}

/// A deadman without groups blames no host. Its alert is that of the task, so failing queries must fire it.
fn grouped_deadmen(task: &Task) -> impl Iterator<Item = (usize, &Stats)> {
    task.graph.deadmen().filter(move |(node, _)| {
        task.operators[*node].as_ref().is_some_and(|operator| operator.by_in != GroupBy::default())
    })
}

impl RunningTask {
    pub(super) fn is_query(&self, node: usize) -> bool {
        self.task.queries.iter().any(|(name, _)| *name == self.task.names[node])
            || self.task.rules.as_ref().is_some_and(|(source, _)| *source == node)
    }

    /// `None` unless the node is a query that runs in this shard.
    fn query_runs(&mut self, node: usize) -> Option<&mut Runs> {
        let states = typed::<Runs>(&mut self.states[node])?;
        if states.count() == 0 { None } else { Some(states.get(0)) }
    }

    /// For each node, the most nanoseconds that a query at or above it has lost since the last call.
    fn take_lost_time(&mut self, graph: &Graph, now: Time) -> Vec<i64> {
        let mut lost: Vec<i64> = Vec::with_capacity(graph.nodes.len());
        for (at, node) in graph.nodes.iter().enumerate() {
            let own = self.query_runs(at).map_or(0, |runs| runs.progress.take_lost_time(now));
            let longest = node.parents.iter().map(|&parent| lost[parent]).fold(own, i64::max);
            lost.push(longest);
        }
        lost
    }

    /// The most nanoseconds that a query above a node has lost since its last success.
    fn total_lost_time(&mut self, node: usize) -> i64 {
        let above = self.task.graph.above(node).into_iter();
        let lost = above.filter_map(|at| Some(self.query_runs(at)?.progress.total_lost_time()));
        lost.max().unwrap_or_default()
    }

    fn reason_to_withhold(
        &mut self,
        deadman: usize,
        stats: &Stats,
        groups: &GroupTable,
        now: Time,
    ) -> Option<Withheld> {
        let interval_start = now.saturating_sub(stats.interval());
        let mut lacks_result = false;
        for node in self.task.graph.above(deadman) {
            let Some(runs) = self.query_runs(node) else { continue };
            if runs.progress.keeps_failing_since(interval_start, now) {
                return Some(Withheld::QueriesFail);
            }
            lacks_result |= runs.progress.lacks_result_since(interval_start)
                || runs.progress.has_just_recovered(stats.interval(), now);
        }

        // The times of the last counts were moved past the time that was lost.
        let of_task = groups.find(&placeholder());
        let mut counted_at: Option<Time> = None;
        self.visit_last_counts(deadman, |group, count| {
            if Some(group) != of_task {
                counted_at = counted_at.max(count.time());
            }
        });

        let is_short = counted_at.is_some_and(|at| stats.is_distorted_by(at.saturating_sub(interval_start)));
        (lacks_result || is_short).then_some(Withheld::TooEarly)
    }
}
