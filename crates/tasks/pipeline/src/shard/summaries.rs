//! Finds, saves and loads the [summaries](crate::summary) of a shard.
//!
//! Those of nodes are saved among the traces, under node numbers from [`FIRST_SUMMARY`]. So releases without summaries ignore them,
//! and delete them with their task. Such a release does not update them either, so a byte after the outline marks them as
//! current.

#[cfg(test)]
mod tests;

use super::checkpoint::{
    ARRIVALS, Error, FIRST_SUMMARY, Sink, Source, number, summaries_prefix, traces_prefix, with_number,
};
use super::{RunningTask, Shard};
use crate::budget::Budget;
use crate::fusion::Half;
use crate::group::GroupTable;
use crate::nodes::alert::Alert;
use crate::summary::{Activity, Records, Summary};
use crate::task::Task;
use std::sync::Arc;

/// An empty summary for each node of a task. A node has none if another record has the same information.
fn of_nodes(task: &Task, budget: &Arc<Budget>) -> Vec<Option<Box<Summary>>> {
    let nodes = &task.graph.nodes;
    let is_alert = |node: usize| nodes[node].downcast::<Alert>().is_some();
    let mut leads_to_alert = vec![false; nodes.len()];
    for (at, node) in nodes.iter().enumerate().rev() {
        let mut readers = node.children.iter().chain(&node.taps);
        leads_to_alert[at] = is_alert(at) || readers.any(|reader| leads_to_alert[*reader]);
    }

    let summary = |node: usize| {
        if !leads_to_alert[node] {
            return None;
        }
        let operator = task.operators[node].as_ref()?;
        if is_alert(node) {
            return Some(Box::new(Summary::Alert(Records::new(budget.clone()))));
        }

        let is_source = task.sources.iter().any(|source| source.node == node);
        let passes_all =
            operator.half == Some(Half::Window) || (is_source && nodes[node].definition.filter().is_none());
        let feeds_only_alert =
            matches!(nodes[node].children[..], [child] if is_alert(child)) && nodes[node].taps.is_empty();
        (!passes_all && !feeds_only_alert).then(|| Box::new(Summary::Output(Records::new(budget.clone()))))
    };
    (0..nodes.len()).map(summary).collect()
}

impl Shard {
    /// Keeps summaries within the budget. Must be called after [`Self::with_budget`].
    pub fn with_summaries(self) -> Shard {
        Shard { arrivals: self.share.budget().cloned().map(Records::new), ..self }
    }

    /// When points of each series have arrived, since the series were last freed.
    pub fn arrivals(&self) -> Option<&Records<Activity>> {
        self.arrivals.as_ref()
    }

    pub fn task(&self, id: &str) -> Option<&Arc<Task>> {
        Some(&self.tasks[self.position(id)?].task)
    }

    /// The summaries of a task's nodes, each with the number of its node and the table of its groups.
    pub fn summaries(&self, id: &str) -> Vec<(usize, &Summary, &GroupTable)> {
        let Some(running) = self.position(id).map(|at| &self.tasks[at]) else { return Vec::new() };
        let summaries = running.summaries.iter().enumerate();
        let summaries = summaries.filter_map(|(node, summary)| Some((node, summary.as_deref()?)));
        summaries
            .map(|(node, summary)| (node, summary, &self.spaces[summary.space(running.spaces[node])]))
            .collect()
    }

    pub(super) fn reset_arrivals(&mut self) {
        self.arrivals = self.arrivals.take().and(self.share.budget().cloned().map(Records::new));
    }

    pub(super) fn save_arrivals(&mut self, sink: &mut dyn Sink, is_due: bool) {
        if let Some(arrivals) = &mut self.arrivals {
            arrivals.save(is_due, &mut |chunk, bytes| sink.put(with_number(ARRIVALS.to_vec(), chunk), bytes));
        }
    }

    pub(super) fn load_arrivals(&mut self, source: &dyn Source) -> Result<(), Error> {
        let Some(arrivals) = &mut self.arrivals else { return Ok(()) };
        source.scan(ARRIVALS, &mut |key, value| {
            arrivals.load(number(key)?, value);
            Ok(())
        })
    }
}

impl RunningTask {
    pub(super) fn allocate_summaries(&mut self) {
        if let Some(budget) = self.budget.as_ref()
            && self.has_summaries
        {
            self.summaries = of_nodes(&self.task, budget);
        }
    }

    pub(super) fn save_summaries(&mut self, sink: &mut dyn Sink, is_due: bool) {
        for (node, summary) in (FIRST_SUMMARY..).zip(&mut self.summaries) {
            let Some(summary) = summary else { continue };
            let key = |chunk| with_number(with_number(traces_prefix(&self.task.id), node), chunk);
            summary.save(is_due, &mut |chunk, bytes| sink.put(key(chunk), bytes));
        }
    }

    pub(super) fn load_summaries(&mut self, source: &dyn Source) -> Result<(), Error> {
        source.scan(&summaries_prefix(&self.task.id), &mut |key, value| {
            let node = number(&key[..key.len().saturating_sub(4)])?.wrapping_sub(FIRST_SUMMARY);
            if let Some(Some(summary)) = self.allocate().summaries.get_mut(node as usize) {
                summary.load(number(key)?, value);
            }
            Ok(())
        })
    }

    /// Continues the summaries of the run that it replaces, if the two have the same nodes and groups. `is_continued` selects the
    /// nodes whose groups keep their levels and pending periods.
    pub(crate) fn take_summaries(&mut self, old: &mut RunningTask, is_continued: impl Fn(usize) -> bool) {
        let outline = |running: &RunningTask| -> Vec<_> {
            let nodes = running.task.graph.nodes.iter().zip(&running.summaries);
            nodes
                .map(|(node, summary)| (node.kind.name, node.definition.traced(), summary.is_some()))
                .collect()
        };

        let has_same_groups = self.task.placement == old.task.placement && self.spaces == old.spaces;
        if old.summaries.is_empty() || !has_same_groups || outline(self.allocate()) != outline(old) {
            return;
        }

        self.summaries = std::mem::take(&mut old.summaries);
        for (node, summary) in self.summaries.iter_mut().enumerate() {
            if let Some(summary) = summary {
                summary.transfer(is_continued(node));
            }
        }
    }
}
