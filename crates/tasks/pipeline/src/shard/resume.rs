//! Time in which a shard could not observe its points is no evidence for a deadman.

use super::Shard;
use crate::graph::Graph;
use crate::nodes::derivative::{self, PreviousPoint};
use crate::nodes::stats::{PointCount, Stats};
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

impl Shard {
    /// Starts the counts of deadmen again after `gap` nanoseconds without observation. As after the start of a task, the next
    /// count is only the base for the one after it. Alert levels stay.
    pub fn resume(&mut self, gap: i64) {
        for at in self.tasks.timed().collect::<Vec<_>>() {
            let running = &mut self.tasks[at];
            let graph = &running.task.graph;
            for (node, _) in graph.deadmen().filter(|(_, stats)| stats.is_distorted_by(gap)) {
                if let Some(counts) = typed::<PointCount>(&mut running.states[node]) {
                    counts.set_due(Time::MIN);
                }

                for &child in &graph.nodes[node].children {
                    if let Some(bases) = typed::<PreviousPoint>(&mut running.states[child]) {
                        for group in bases.used() {
                            *bases.get(group) = PreviousPoint::default();
                        }
                    }
                }
            }
        }

        self.due = self.next_due();
    }
}

fn typed<S: GroupState>(states: &mut Option<Box<dyn AnyStates>>) -> Option<&mut States<S>> {
    (states.as_deref_mut()? as &mut dyn Any).downcast_mut()
}
