//! Loads the next tasks into the processor's cache while one runs. With thousands of tasks that each get a few points of an entry,
//! a shard would otherwise spend most of its time waiting for memory.

use super::RunningTask;
use super::tasks::Tasks;
use crate::task_index::Reader;
use model::prefetch;

/// With fewer readers, the tasks stay in the cache.
const READERS_MIN: usize = 128;

/// Each stage follows the pointers that the one below it has loaded, so it is for an earlier task.
const STAGES: [fn(&RunningTask); 5] = [
    prefetch_groups,
    prefetch_nodes,
    prefetch_lists,
    |running| prefetch(&*running.task),
    prefetch::<RunningTask>,
];

impl Tasks {
    /// Call this before each task runs. `next` is the position of the first reader after those of that task.
    pub(super) fn prefetch(&self, readers: &[Reader], next: usize) {
        if readers.len() < READERS_MIN {
            return;
        }

        for (stage, reader) in STAGES.iter().zip(&readers[next..]) {
            stage(&self[reader.slot]);
        }
    }
}

fn prefetch_lists(running: &RunningTask) {
    let task = &running.task;
    prefetch(&*task.id);
    prefetch(&*task.operators);
    prefetch(&*task.graph.nodes);
    prefetch(&*task.names);
    prefetch(&*task.sources);

    prefetch(&*running.states);
    prefetch(&*running.spaces);
    prefetch(&*running.views);
    prefetch(&*running.seen);
    prefetch(&*running.traces);
    prefetch(&*running.summaries);
}

fn prefetch_nodes(running: &RunningTask) {
    let task = &running.task;
    prefetch(&*task.source_stats);
    for operator in task.operators.iter().flatten() {
        prefetch(&*operator.node);
        prefetch(&*operator.parents);
        prefetch(&*operator.stats);
    }
    for node in &task.graph.nodes {
        prefetch(&*node.children);
    }

    for states in running.states.iter().flatten() {
        prefetch(&**states);
    }
    for traces in running.traces.iter().flatten() {
        prefetch(&**traces);
    }
    for summary in running.summaries.iter().flatten() {
        prefetch(&**summary);
    }
}

fn prefetch_groups(running: &RunningTask) {
    for operator in running.task.operators.iter().flatten() {
        prefetch(&*operator.stats.groups);
    }

    for states in running.states.iter().flatten() {
        states.prefetch();
    }
    for summary in running.summaries.iter().flatten() {
        summary.prefetch();
    }
}
