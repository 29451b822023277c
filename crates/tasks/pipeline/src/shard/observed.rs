//! Moves the timers of a shard past a gap in [observed time](crate::observed).

#[cfg(test)]
mod tests;

use super::{RunningTask, Shard};
use crate::graph::Graph;
use crate::nodes::derivative::{self, PreviousPoint};
use crate::nodes::stats::{PointCount, Stats};
use crate::observed::Gap;
use crate::state::{AnyStates, GroupState, States};
use model::Time;
use std::any::Any;

impl Graph {
    /// The `stats` nodes of which only the rate is used, as in a deadman.
    pub fn deadmen(&self) -> impl Iterator<Item = (usize, &Stats)> {
        let is_rate = |child: &usize| std::ptr::eq(self.nodes[*child].kind, &derivative::KIND);
        let nodes = self.nodes.iter().enumerate().filter(move |(_, node)| node.children.iter().all(is_rate));
        nodes.filter_map(|(at, node)| Some((at, (&*node.definition as &dyn Any).downcast_ref()?)))
    }
}

impl RunningTask {
    /// Visits the last count of each group, as the nodes that compute a deadman's rate have it.
    pub(super) fn visit_last_counts(
        &mut self,
        deadman: usize,
        mut visit: impl FnMut(u32, &mut PreviousPoint),
    ) {
        for &child in &self.task.graph.nodes[deadman].children {
            let Some(counts) = typed::<PreviousPoint>(&mut self.states[child]) else { continue };
            for group in counts.used() {
                visit(group, counts.get(group));
            }
        }
    }

    fn skip_gap(&mut self, gap: Gap) {
        let task = self.task.clone();
        for (operator, states) in task.operators.iter().zip(&mut self.states) {
            if let (Some(operator), Some(states)) = (operator, states) {
                operator.node.skip_gap(&mut **states, gap);
            }
        }

        for (deadman, _) in task.graph.deadmen() {
            self.visit_last_counts(deadman, |_, count| count.shift(gap.step));
        }
    }
}

impl Shard {
    /// Moves all timers past a gap. If points may be missing, deadmen also need [`Self::resume`].
    pub fn skip_gap(&mut self, gap: Gap) {
        let observation = self.observation.get_or_insert_default();
        if gap.step == 0 && gap.unobserved == 0 {
            return;
        }

        observation.is_saved = false;
        for stopped in observation.stopped.values_mut() {
            stopped.at = gap.moved(stopped.at);
        }
        for retirement in &mut observation.retirements {
            retirement.at = gap.corrected(retirement.at);
        }

        for running in self.tasks.iter_mut() {
            running.skip_gap(gap);
        }
        for idle in self.spaces.iter_mut().filter_map(|space| space.idle.as_mut()) {
            idle.skip_gap(gap, |_| true);
        }

        if self.sweep < Time::MAX {
            self.sweep = self.sweep.saturating_add(gap.step);
        }
        self.due = self.next_due();
    }

    /// Starts the counts of deadmen again after `gap` nanoseconds without observation. As after the start of a task, the next
    /// count is only the base for the one after it. Alert levels stay.
    pub fn resume(&mut self, gap: i64) {
        for at in self.tasks.timed().collect::<Vec<_>>() {
            let running = &mut self.tasks[at];
            let task = running.task.clone();
            for (node, _) in task.graph.deadmen().filter(|(_, stats)| stats.is_distorted_by(gap)) {
                if let Some(counts) = typed::<PointCount>(&mut running.states[node]) {
                    counts.set_due(Time::MIN);
                }
                running.visit_last_counts(node, |_, count| *count = PreviousPoint::default());
            }
        }

        self.due = self.next_due();
    }
}

pub(super) fn typed<S: GroupState>(states: &mut Option<Box<dyn AnyStates>>) -> Option<&mut States<S>> {
    (states.as_deref_mut()? as &mut dyn Any).downcast_mut()
}
