//! Builds the tasks that the catalog lists as running, for the router and the shards.

use super::Host;
use crate::wanted::{Known, Wanted};
use shard::definition::Run;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::task::block_in_place;

/// Rebuilds the tasks whenever the catalog changes.
pub async fn follow(host: Arc<Host>) {
    let mut applied = host.replicated.applied.subscribe();
    loop {
        applied.borrow_and_update();
        // Compiling scripts is CPU-bound and must not block the runtime.
        block_in_place(|| host.update_runs());
        if applied.changed().await.is_err() {
            return;
        }
    }
}

impl Host {
    /// Updates the router with the catalog's current tasks.
    pub fn update_runs(&self) {
        // Read first: the catalog is at least as new.
        let index = *self.replicated.applied.borrow();
        // Tasks that start after an override are built with it.
        self.update_configuration();
        let catalog = self.catalog();
        // Only the outer engine of an isolated member forwards points to recordings.
        if self.options.provisional.is_none() {
            self.update_taps(&catalog);
        }
        let revisions: Vec<u64> = catalog.runs().map(|(_, run)| run.revision).collect();
        if self.runs.known.lock().revisions != revisions {
            let run = |(id, of): (&model::Name, &catalog::Run)| {
                let definition = of.definition.to_vec();
                (id.to_string(), Run { revision: of.revision, since: of.since, definition })
            };
            let runs: Vec<(String, Run)> = catalog.runs().map(run).collect();
            drop(catalog);
            let wanted = self.build(runs);
            self.router.set_tasks(wanted.iter().map(|(id, (_, task))| (id.clone(), task.clone())).collect());
            self.throughput.keep(|id| wanted.contains_key(id));
            *self.runs.known.lock() = Known { index, revisions, wanted: Arc::new(wanted) };
        } else {
            self.runs.known.lock().index = index;
        }
        self.runs.routed.send_replace(index);
    }

    fn build(&self, runs: Vec<(String, Run)>) -> Wanted {
        let tasks = &self.recovery.tasks;
        let build = |(id, run): (String, Run)| Some((id, (run.clone(), tasks.build_or_log(&run.encode())?)));
        let wanted: Wanted = runs.into_iter().filter_map(build).collect();
        let encoded: BTreeSet<Vec<u8>> = wanted.values().map(|(run, _)| run.encode()).collect();
        tasks.keep(|run| encoded.contains(run));
        wanted
    }
}
