//! Builds the tasks that the catalog lists as running, for the router and the shards.

use super::Host;
use crate::wanted::WantedTasks;
use model::Name;
use shard::definition::Run;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::task::block_in_place;

/// Minimum number of changed tasks for a parallel build.
const PARALLEL_MIN: usize = 100;

/// Builds the changed tasks whenever the catalog changes.
pub async fn follow(host: Arc<Host>) {
    let mut defined = host.replicated.defined.subscribe();
    loop {
        defined.borrow_and_update();
        // Compiling scripts is CPU-bound and must not block the runtime.
        block_in_place(|| host.update_runs());
        if defined.changed().await.is_err() {
            return;
        }
    }
}

impl Host {
    /// Waits until the router has the tasks as of the catalog's entry `index`. Returns an index with the same tasks,
    /// which `routed` has reached.
    pub async fn wait_routed(&self, index: u64) -> u64 {
        self.replicated.wait_applied(index).await;
        let index = index.min(*self.replicated.defined.borrow());
        // The sender lives as long as `self`.
        let _ = self.runs.routed.subscribe().wait_for(|routed| *routed >= index).await;
        index
    }

    /// Updates the router with the catalog's current tasks.
    pub fn update_runs(&self) {
        let mut unbuilt = self.runs.unbuilt.lock();
        // Read first: the catalog is at least as new.
        let index = *self.replicated.defined.borrow();

        // Tasks that start after an override are built with it.
        self.update_configuration();

        // Only the outer engine of an isolated member forwards points to recordings.
        if self.options.isolated.is_none() {
            self.update_taps(&self.catalog());
        }

        let mut changed = std::mem::take(&mut *self.replicated.changed_runs.lock());
        if !changed.is_empty() {
            changed.append(&mut unbuilt);
            self.set_tasks(self.build(changed, &mut unbuilt));
        }

        self.runs.known.lock().index = index;
        self.runs.routed.send_replace(index);
    }

    /// Builds the current runs of these tasks. Adds those that fail to `unbuilt`.
    fn build(&self, ids: BTreeSet<Name>, unbuilt: &mut BTreeSet<Name>) -> WantedTasks {
        let runs: Vec<Option<Run>> = {
            let catalog = self.catalog();
            let to_run = |run: &catalog::Run| Run {
                revision: run.revision,
                since: run.since,
                definition: run.definition.to_vec(),
            };
            ids.iter().map(|id| catalog.run(id).map(to_run)).collect()
        };

        if runs.len() >= PARALLEL_MIN {
            // Fills the cache of built tasks.
            std::thread::scope(|scope| {
                for part in runs.chunks(runs.len().div_ceil(self.workers.len())) {
                    scope.spawn(|| {
                        for run in part.iter().flatten() {
                            drop(self.recovery.tasks.build(&run.encode()));
                        }
                    });
                }
            });
        }

        let mut tasks = WantedTasks::new();
        for (id, run) in ids.into_iter().zip(runs) {
            let Some(run) = run else {
                tasks.insert(id, None);
                continue;
            };

            let task = self.recovery.tasks.build_or_log(&run.encode());
            if task.is_none() {
                unbuilt.insert(id.clone());
            }
            tasks.insert(id, task.map(|task| (Arc::new(run), task)));
        }
        tasks
    }

    fn set_tasks(&self, tasks: WantedTasks) {
        for (id, task) in &tasks {
            self.router.set_task(id, task.as_ref().map(|(_, task)| task.clone()));
            if task.is_none() {
                self.throughput.forget(id);
            }
        }

        let mut known = self.runs.known.lock();
        let mut ended: Vec<Arc<Run>> = Vec::new();
        for (id, task) in tasks {
            let revision = task.as_ref().map(|(run, _)| run.revision);
            if let Some(previous) = known.set(id, task)
                && Some(previous.revision) != revision
            {
                ended.push(previous);
            }
        }

        self.recovery.tasks.forget(&ended, known.tasks.len(), |task| {
            known.tasks.get(&task.id).is_some_and(|(_, wanted)| Arc::ptr_eq(wanted, task))
        });
    }
}
